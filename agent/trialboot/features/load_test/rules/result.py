"""Judges the load test: whether this kernel accepts the CNI's compiled programs, as another did.

An object is evidence only if the same loader could load it on the kernel that it was kept on, and
only a program that the kernel's verifier refuses counts as refused. Any other failure is
`Unknown(why)`, so that a healthy kernel is never blamed.

A refusal fails no trial if the CNI has changed or is seen to work in spite of it, or if the object
was compiled on the node and the kernel is older than before.
"""

import re
from collections.abc import Collection, Iterable, Iterator
from dataclasses import dataclass, replace
from typing import ClassVar, Final, TypeAlias

from trialboot.core.basic_host_facts import BootId, Unknown
from trialboot.core.check_table import CheckName
from trialboot.core.verdict import Check, CheckAnswer

_LOG_LINES_SHOWN: Final = 3
_NAMES_SHOWN: Final = 4
_CNI_CHECKS: Final = frozenset({CheckName.ROLES, CheckName.PODS, CheckName.AGENTS})
"""Checks that all pass only if the CNI has loaded what it needs."""
_STATISTICS: Final = ("processed ", "insns processed ", "verification time ", "stack depth ")
_LIMIT: Final = 1_000_000
"""The verifier's limit, in instructions: BPF_COMPLEXITY_LIMIT_INSNS of kernel/bpf/verifier.c."""
_NOTE_ABOVE: Final = 100_000
"""Programs with more verified instructions than this get a note."""
_WARN_ABOVE: Final = 400_000
"""The next kernel may refuse programs with more verified instructions than this."""


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class AcceptedProgram:
    """One program of an object, as the kernel accepted it."""

    STORED_AS: ClassVar[str] = "Program"

    name: str
    tag: str
    """Hash over its instructions, in hex (`bpf_prog_info.tag`); it differs between kernels."""
    verified_instructions: int
    """0 where the kernel does not report it (before 5.16)."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Accepted:
    """The kernel accepted every program."""

    programs: tuple[AcceptedProgram, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class RefusedProgram:
    """The kernel's verifier refused a program."""

    STORED_AS: ClassVar[str] = "Refused"

    program: str
    error: str
    """`E2BIG`, `EINVAL` ..."""
    log: tuple[str, ...]
    """The verifier's last lines."""


Result: TypeAlias = Accepted | RefusedProgram | Unknown


@dataclass(frozen=True, slots=True, kw_only=True)
class KeptBpfObject:
    """One compiled object of a CNI, with the result of loading it on the kernel it was kept on."""

    STORED_AS: ClassVar[str] = "KeptObject"
    name: str
    """Its path; for one inside an agent's image, with the agent's name in front."""
    digest: str
    """SHA-256, and the file name of the copy."""
    size: int
    shipped: bool
    """It is part of the CNI's image, not compiled on this node, so the next boot has it too."""
    control: Result
    used: tuple[AcceptedProgram, ...] = ()
    """The programs that the CNI had loaded when the object was kept. For an object compiled on
    this node, empty means unknown, and then all programs count."""


@dataclass(frozen=True, slots=True, kw_only=True)
class KernelFeatureProbe:
    """One small program that tests a kernel feature, as CNIs do themselves."""

    STORED_AS: ClassVar[str] = "Probe"
    name: str
    result: Result


@dataclass(frozen=True, slots=True, kw_only=True)
class KeptObjectsManifest:
    """All objects that are kept, and the kernel that they were tried on."""

    STORED_AS: ClassVar[str] = "Manifest"

    boot: BootId
    release: str
    version: str
    """From /proc/version: two builds of one release differ in it."""
    seen: str
    """SHA-256 over all objects that were found. While it is unchanged, nothing new is kept."""
    objects: tuple[KeptBpfObject, ...]
    left_out: tuple[str, ...] = ()
    """A sentence for each thing that was found and not kept."""
    probes: tuple[KernelFeatureProbe, ...] = ()
    cnis_without_objects: tuple[str, ...] = ()
    """The known CNIs whose programs were loaded although no object could be kept."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ObjectLoadResult:
    """The result of loading one kept object on the kernel of this boot."""

    STORED_AS: ClassVar[str] = "Tried"

    name: str
    digest: str
    result: Result


@dataclass(frozen=True, slots=True, kw_only=True)
class LoadTestResults:
    """All results of the load test of one boot."""

    STORED_AS: ClassVar[str] = "LoadTest"
    boot: BootId
    release: str
    objects: tuple[ObjectLoadResult, ...] = ()
    probes: tuple[KernelFeatureProbe, ...] = ()
    not_needed: str = ""
    """Why nothing had to be loaded; empty if the test was needed."""
    seconds: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class VerifierRefusal:
    """A program that a kernel's verifier refuses."""

    name: str
    """The name of the object that contains the program."""
    digest: str
    program: str
    error: str
    log: str
    uncertainty: str = ""
    """Why the refusal proves nothing; empty if it is conclusive."""


def why_refusal_would_be_inconclusive(kept: KeptBpfObject) -> Unknown | None:
    """Return why a refusal of this object would prove nothing; None if it would be evidence."""
    if isinstance(kept.control, Unknown):
        return kept.control
    if isinstance(kept.control, RefusedProgram):
        return Unknown(f"the kernel that it was kept on refuses {kept.control.program}, too")
    if kept.shipped and not kept.used:
        return Unknown("the CNI does not use it")
    return None


def why_no_objects_kept(manifest: Unknown | None) -> str:
    """Return why there are no kept objects to load."""
    if manifest is None:
        return "no compiled programs of a CNI are kept"
    return f"what is kept cannot be read: {manifest.why}"


def describe_missing_objects(manifest: KeptObjectsManifest) -> str:
    """Return that a CNI uses eBPF and none of its objects is kept, with what was left out."""
    cnis = " and ".join(manifest.cnis_without_objects)
    words = f"{cnis} uses eBPF, but none of its objects is kept"
    return "; ".join((words, *manifest.left_out[:1]))


def judge_load_test(
    manifest: KeptObjectsManifest | Unknown | None,
    test: LoadTestResults | Unknown | None,
    boot: BootId,
) -> Check:
    """Judge this boot by its load test. What could not be tested does not count against it."""
    passed = Check(name=CheckName.LOAD, answer=CheckAnswer.PASS)
    if isinstance(manifest, Unknown):
        return replace(passed, untried=(f"load test: {why_no_objects_kept(manifest)}",))
    if manifest and manifest.cnis_without_objects:
        passed = replace(passed, untried=(f"load test: {describe_missing_objects(manifest)}",))
    elif manifest is None or not manifest.objects:
        passed = replace(passed, idle=f"load test: {why_no_objects_kept(None)}")
    elif words := describe_untried_objects(manifest, test, boot):
        passed = replace(passed, untried=(f"load test: {words}",))
    if manifest is None or not isinstance(test, LoadTestResults) or test.boot != boot:
        return passed
    reasons, notes = _format_refusals_as_reasons_or_notes(manifest, test)
    notes += [
        *_iter_verifier_limit_warnings(test),
        *_describe_newly_refused_features(manifest, test),
    ]
    answer = CheckAnswer.FAIL if reasons else CheckAnswer.PASS
    return replace(
        passed,
        answer=answer,
        reasons=tuple(reasons),
        notes=tuple(notes),
        conclusive=bool(reasons),
        is_proof=bool(reasons),
    )


def describe_untried_objects(
    manifest: KeptObjectsManifest, test: LoadTestResults | Unknown | None, boot: BootId
) -> str:
    """Return which objects were not tried on the running kernel, and why; empty if all were."""
    if manifest.boot == boot or (isinstance(test, LoadTestResults) and test.not_needed):
        # The kernel that runs is the one on which they were kept.
        return format_untried_objects_with_reasons(
            [(kept.name, kept.control) for kept in manifest.objects]
        )
    if isinstance(test, LoadTestResults) and test.boot == boot:
        return format_untried_objects_with_reasons(
            [(tried.name, tried.result) for tried in test.objects]
        )
    why = test.why if isinstance(test, Unknown) else "it did not run in this boot"
    return f"not tested: {why}"


def format_untried_objects_with_reasons(results: Collection[tuple[str, Result]]) -> str:
    """Return `3 of 4 objects could not be tried: ...`; empty if all have a result."""
    names: dict[str, list[str]] = {}
    for path, result in results:
        if isinstance(result, Unknown):
            names.setdefault(result.why, []).append(path.rpartition("/")[2])
    if not names:
        return ""
    reasons = "; ".join(f"{_format_unique_names(some)} ({why})" for why, some in names.items())
    objects = "1 object" if len(results) == 1 else f"{len(results)} objects"
    return f"{sum(map(len, names.values()))} of {objects} could not be tried: {reasons}"


def _format_unique_names(names: Iterable[str]) -> str:
    """Return each name once: every pod may have a `bpf_lxc.o` of its own."""
    different = list(dict.fromkeys(names))
    more = len(different) - _NAMES_SHOWN
    return ", ".join([*different[:_NAMES_SHOWN], *([f"{more} more"] if more > 0 else [])])


def downgrade_harmless_refusal_to_note(
    check: Check, others: Iterable[Check], *, changed: bool
) -> Check:
    """Turn a refusal into a note if the CNI does not need the refused program.

    That is the case if the CNI was changed since its objects were kept, or if its own checks pass:
    an agent recompiles its programs for the running kernel.
    """
    whole = {c.name for c in others if c.answer is CheckAnswer.PASS} >= _CNI_CHECKS
    if check.answer is CheckAnswer.PASS or not (changed or whole):
        return check
    why = "the CNI itself was changed since" if changed else "the CNI works without it"
    notes = (*(f"{reason} ({why})" for reason in check.reasons), *check.notes)
    return replace(
        check, answer=CheckAnswer.PASS, reasons=(), notes=notes, conclusive=False, is_proof=False
    )


def _format_refusals_as_reasons_or_notes(
    manifest: KeptObjectsManifest, test: LoadTestResults
) -> tuple[list[str], list[str]]:
    """Return refusals that prove that the CNI cannot work on this kernel, and notes on others."""
    reasons: list[str] = []
    notes: list[str] = []
    for refusal in find_refusals(manifest, test):
        words = (
            f"load test: {refusal.name}: program {refusal.program} is refused by "
            f"{test.release} ({refusal.error}), {manifest.release} accepted it: {refusal.log}"
        )
        if refusal.uncertainty:
            notes.append(f"{words}; {refusal.uncertainty}")
        else:
            reasons.append(words)
    return reasons, notes


def find_refusals(
    manifest: KeptObjectsManifest | None, test: LoadTestResults
) -> tuple[VerifierRefusal, ...]:
    """Return the programs that the tested kernel refuses, each with its uncertainty, if any."""
    if manifest is None:
        return ()
    return tuple(
        VerifierRefusal(
            name=tried.name,
            digest=tried.digest,
            program=tried.result.program,
            error=tried.result.error,
            log=" / ".join(_strip_verifier_statistics(tried.result.log)[-_LOG_LINES_SHOWN:]),
            uncertainty=_why_refusal_inconclusive(
                manifest, test, tried.digest, tried.result.program
            ),
        )
        for tried in test.objects
        if isinstance(tried.result, RefusedProgram)
    )


def _why_refusal_inconclusive(
    manifest: KeptObjectsManifest, test: LoadTestResults, digest: str, program: str
) -> str:
    """Return why the refusal of a program proves nothing; empty if it is conclusive."""
    kept = next((one for one in manifest.objects if one.digest == digest), None)
    if kept is None or why_refusal_would_be_inconclusive(kept):
        return "this is inconclusive: the kernel it was kept on is not known to have accepted it"
    if kept.used and program not in {used.name for used in kept.used}:
        return "the CNI did not use that program"
    if kept.shipped:
        return ""
    if _parse_kernel_version(test.release) < _parse_kernel_version(manifest.release):
        return "it was compiled for a newer kernel, and the CNI compiles it again"
    return ""


def _parse_kernel_version(release: str) -> tuple[int, ...]:
    """Return the numbers that a kernel's release begins with: `6.12.57+deb13` -> 6, 12, 57."""
    version = re.match(r"\d+(\.\d+)*", release)
    return tuple(map(int, version.group().split("."))) if version else ()


def _strip_verifier_statistics(log: tuple[str, ...]) -> tuple[str, ...]:
    """Return the lines of a verifier's log without its statistics, unless there are no others."""
    return tuple(line for line in log if not line.startswith(_STATISTICS)) or log


def _iter_verifier_limit_warnings(test: LoadTestResults) -> Iterator[str]:
    for tried in test.objects:
        programs = tried.result.programs if isinstance(tried.result, Accepted) else ()
        for program in sorted(programs, key=lambda p: -p.verified_instructions):
            note = format_verifier_limit_warning(program.name, program.verified_instructions)
            if note:
                yield f"load test: {tried.name}: {note}"


def format_verifier_limit_warning(program: str, instructions: int) -> str:
    """Return a note on a program that is near the verifier's limit; empty for one that is not.

    It is never judged, because counts were measured to differ two to five times between kernels,
    in both directions.
    """
    if instructions <= _NOTE_ABOVE:
        return ""
    word = "warning: " if instructions > _WARN_ABOVE else ""
    return f"{word}{program} took the verifier {instructions:,} of {_LIMIT:,} instructions"


def _describe_newly_refused_features(
    manifest: KeptObjectsManifest, test: LoadTestResults
) -> Iterator[str]:
    """Yield a note for each feature that this kernel refuses and the previous one accepted."""
    had = {probe.name for probe in manifest.probes if isinstance(probe.result, Accepted)}
    for probe in test.probes:
        if isinstance(probe.result, RefusedProgram) and probe.name in had:
            last = "".join(_strip_verifier_statistics(probe.result.log)[-1:])
            error = f"{probe.result.error}: {last}" if last else probe.result.error
            yield (
                f"load test: {test.release} refuses «{probe.name}» ({error}), "
                f"{manifest.release} accepted it"
            )
