"""Judges a rehearsal: what the next kernel refuses although the running one accepts it.

A kernel that passes everything is booted once. If it refuses something, it is booted again, and so
is the running kernel, in the same virtual machine. Anything that both kernels refuse is not a
loss.
"""

import re
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, replace
from typing import ClassVar, Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.boot_set import Fingerprint
from trialboot.core.status_enums import ChangeRisk
from trialboot.core.timestamp import Timestamp, seconds_between
from trialboot.core.update.change_summary import format_count, format_truncated_name_list
from trialboot.core.update.next_boot_change import Change, ChangeKind, make_change
from trialboot.features.load_test.rules.result import (
    Accepted,
    KeptObjectsManifest,
    RefusedProgram,
    find_refusals,
    format_untried_objects_with_reasons,
)
from trialboot.features.rehearsal.rules.virtual_machine import (
    GuestResults,
    map_failed_steps_to_errors,
)

_NOT_PROVEN: Final = "refused, but not twice, or by the running kernel, too"
_FEATURE: Final = "network feature"


@dataclass(frozen=True, slots=True, kw_only=True)
class NewlyRefusedProgram:
    """A program of the CNI that the next kernel refuses and the running one accepts."""

    STORED_AS: ClassVar[str] = "Refused"

    name: str
    program: str
    why: str
    """The error, and the verifier's last line."""
    shipped: bool
    """It comes from the CNI's image. If not, the CNI compiles it on this node, for each kernel."""


@dataclass(frozen=True, slots=True, kw_only=True)
class NewlyMissingFeature:
    """Another feature of this node's network that only the running kernel supports."""

    STORED_AS: ClassVar[str] = "Lost"

    name: str
    why: str


@dataclass(frozen=True, slots=True, kw_only=True)
class RehearsalResult:
    """The stored result of a rehearsal."""

    STORED_AS: ClassVar[str] = "Rehearsal"
    fingerprint: Fingerprint
    """The boot set whose kernel was tried."""
    release: str
    programs: str
    """`KeptObjectsManifest.seen` of the CNI's programs that it was tried with."""
    at: Timestamp
    taken: int = 0
    """The number of CNI objects that loaded completely."""
    untried: str = ""
    """Which objects could not be tried, and why."""
    steps: int = 0
    """The number of steps that succeeded."""
    unmade: tuple[str, ...] = ()
    """The steps and modules that failed, but not twice, or under the running kernel too."""
    refused: tuple[NewlyRefusedProgram, ...] = ()
    lost: tuple[NewlyMissingFeature, ...] = ()
    probes: tuple[NewlyMissingFeature, ...] = ()
    """trialboot's own probes that only the running kernel accepts. A CNI may not need them."""
    initrd: str = ""
    """Why the boot set's own initrd cannot work, as its kernel reports it."""
    finds_root: bool = False
    """The initrd found a root like this host's, and started a program there."""
    unknown: str = ""
    """Why the kernel gave no answer; empty if it did."""
    seconds: float = 0.0


def has_guest_passed_all_tests(manifest: KeptObjectsManifest | None, report: GuestResults) -> bool:
    """Return whether a kernel passed everything, in which case no other guest is needed."""
    refused = [each for each in find_refusals(manifest, report.test) if not each.uncertainty]
    return not (
        refused
        or map_failed_steps_to_errors(report.modules)
        or map_failed_steps_to_errors(report.steps)
    )


_NOT_NEEDED: Final = Unknown("not needed")


def add_guest_results_to_rehearsal(
    found: RehearsalResult,
    manifest: KeptObjectsManifest | None,
    first: GuestResults,
    again: GuestResults | Unknown = _NOT_NEEDED,
    control: GuestResults | Unknown = _NOT_NEEDED,
) -> RehearsalResult:
    """Return the rehearsal with the results of its guests.

    `again` is from the same kernel, `control` from the running one. Both run only after a refusal.
    """
    found = replace(
        found,
        taken=sum(isinstance(each.result, Accepted) for each in first.test.objects),
        untried=_describe_untried_bpf_objects(manifest, first),
        steps=sum(not done.why for done in first.steps),
        probes=tuple(_find_newly_refused_probes(manifest, first, control)),
    )
    if has_guest_passed_all_tests(manifest, first):
        return found
    if isinstance(again, Unknown) or isinstance(control, Unknown):
        uncertainties = [report.why for report in (again, control) if isinstance(report, Unknown)]
        return replace(found, unknown=f"it refuses something, and {'; '.join(uncertainties)}")
    refused = tuple(_find_newly_refused_programs(manifest, first, again, control))
    lost = tuple(_find_regressed_modules_and_steps(first, again, control))
    unmade = map_failed_steps_to_errors([*first.modules, *first.steps]).keys() - {
        each.name for each in lost
    }
    return replace(
        found,
        refused=refused,
        lost=lost,
        untried=_describe_untried_bpf_objects(manifest, first, {each.name for each in refused}),
        unmade=tuple(sorted(unmade)),
    )


def _describe_untried_bpf_objects(
    manifest: KeptObjectsManifest | None, report: GuestResults, proven: Collection[str] = ()
) -> str:
    """Return which objects are neither accepted nor certainly refused, and why.

    `proven` names those whose refusal is proven.
    """
    uncertainties = {
        each.digest: Unknown(each.uncertainty or _NOT_PROVEN)
        for each in find_refusals(manifest, report.test)
        if each.name not in proven
    }
    tried = report.test.objects
    return format_untried_objects_with_reasons(
        [(each.name, uncertainties.get(each.digest, each.result)) for each in tried]
    )


def _find_newly_refused_programs(
    manifest: KeptObjectsManifest | None,
    first: GuestResults,
    again: GuestResults,
    control: GuestResults,
) -> Iterator[NewlyRefusedProgram]:
    """Yield the programs that a kernel refuses in both guests and the running one accepts."""
    accepted = {each.digest for each in control.test.objects if isinstance(each.result, Accepted)}
    twice = {(each.digest, each.program) for each in find_refusals(manifest, again.test)}
    shipped = {kept.digest for kept in manifest.objects if kept.shipped} if manifest else set()
    for each in find_refusals(manifest, first.test):
        if (
            not each.uncertainty
            and (each.digest, each.program) in twice
            and each.digest in accepted
        ):
            yield NewlyRefusedProgram(
                name=each.name,
                program=each.program,
                why=f"{each.error}: {each.log.rpartition(' / ')[2]}",
                shipped=each.digest in shipped,
            )


def _find_newly_refused_probes(
    manifest: KeptObjectsManifest | None, first: GuestResults, control: GuestResults | Unknown
) -> Iterator[NewlyMissingFeature]:
    """Yield the probes that a kernel refuses and the running one accepts.

    They are only a caution, so they cost no further guest: the host's result is the control.
    """
    known = manifest.probes if manifest else ()
    if isinstance(control, GuestResults):
        known = control.test.probes
    accepted = {each.name for each in known if isinstance(each.result, Accepted)}
    for each in first.test.probes:
        if isinstance(each.result, RefusedProgram) and each.name in accepted:
            words = [x for x in each.result.log if not x.startswith("processed ")][-1:]
            yield NewlyMissingFeature(name=each.name, why=": ".join((each.result.error, *words)))


def _find_regressed_modules_and_steps(
    first: GuestResults, again: GuestResults, control: GuestResults
) -> Iterator[NewlyMissingFeature]:
    """Yield the modules and steps that fail in both guests but not under the running kernel."""
    parts = (
        (first.modules, again.modules, control.modules),
        (first.steps, again.steps, control.steps),
    )
    for once, twice, then in parts:
        for name, why in map_failed_steps_to_errors(once).items():
            if name in map_failed_steps_to_errors(
                twice
            ) and name not in map_failed_steps_to_errors(then):
                yield NewlyMissingFeature(name=name, why=why)


# --- what it means for the next boot ------------------------------------------------------------


def list_rehearsal_failures_as_changes(
    rehearsal: RehearsalResult, *, proven: str = ""
) -> tuple[Change, ...]:
    """Return what a rehearsal adds to the changes of the next boot.

    `proven` names a node like this one whose network works with the same boot set. In that case
    the programs that the CNI compiles locally must have compiled differently there.
    """
    rows = (
        [_build_change_for_refusal(ChangeKind.REHEARSAL_INITRD, "initrd", rehearsal.initrd)]
        if rehearsal.initrd
        else []
    )
    for each in rehearsal.refused:
        kind, why = ChangeKind.REHEARSAL_REFUSED, each.why
        if not each.shipped:
            kind = ChangeKind.REHEARSAL_LOST if proven else ChangeKind.REHEARSAL_REFUSED_HERE
            why += f"; but {proven} keeps its network with this update" if proven else ""
        rows.append(_build_change_for_refusal(kind, f"program {each.program} of {each.name}", why))
    rows += [
        _build_change_for_refusal(ChangeKind.REHEARSAL_LOST, each.name, each.why)
        for each in (*rehearsal.lost, *rehearsal.probes)
    ]
    return tuple(rows)


def _build_change_for_refusal(kind: ChangeKind, subject: str, why: str) -> Change:
    risk = ChangeRisk.CAUTION if kind is ChangeKind.REHEARSAL_LOST else ChangeRisk.DANGER
    return make_change(kind, subject, "works", "refused", risk, why)


def summarize_rehearsal(rehearsal: RehearsalResult) -> str:
    """Return a sentence with the result of a rehearsal, or with why it has none."""
    if rehearsal.unknown:
        return f"Not rehearsed: {rehearsal.unknown}."
    accepted = _format_counts((rehearsal.taken, "eBPF object"), (rehearsal.steps, _FEATURE))
    refused = _format_counts(
        (len(rehearsal.refused), "eBPF program"),
        (len(rehearsal.lost), _FEATURE),
        (len(rehearsal.probes), "probe"),
    )
    clauses = [f"accepted {accepted}" if accepted else "", f"refused {refused}" if refused else ""]
    result = ", but ".join(filter(None, clauses)) or "was not tested against the network"
    sentences = [f"Rehearsed: {rehearsal.release} {result}"]
    if rehearsal.initrd:
        sentences.append("It cannot use its initrd")
    if rehearsal.finds_root:
        sentences.append("Its initrd found the root file system")
    if rehearsal.untried:
        sentences.append(rehearsal.untried)
    if names := rehearsal.unmade:
        sentences.append(
            f"{format_count(len(names), _FEATURE)} could not be tried: "
            f"{format_truncated_name_list(names)}"
        )
    return f"{'. '.join(sentences)}."


def _format_counts(*counts: tuple[int, str]) -> str:
    """Return the counts that are not zero, each with its noun: `2 files and 1 link`."""
    return " and ".join(format_count(number, noun) for number, noun in counts if number)


# --- when it is due -----------------------------------------------------------------------------

_RETRY_SECONDS: Final = 3600.0
"""Seconds after which a kernel that gave no answer is asked again."""


def is_rehearsal_due(known: RehearsalResult | None, programs: str, now: Timestamp) -> bool:
    """Return whether a rehearsal is due; `known` is the last one of the same boot set."""
    if known is None or known.programs != programs:
        return True
    age = seconds_between(known.at, now)  # below 0: the clock was ahead then
    return bool(known.unknown) and not 0 <= age < _RETRY_SECONDS


_MIN_MEMORY: Final = 2048
"""The memory that must be available, in MiB: the kubelet evicts pods when it runs low."""
_MIN_FREE_BYTES: Final = 1 << 30
"""The disk space that must be free: a guest uses some hundred MiB, and others write there too."""
_MAX_PRESSURE: Final = 10.0
"""The pressure limit: the percentage of the last minute in which some task was stalled."""

_AVAILABLE: Final = re.compile(r"^MemAvailable: +(\d+) kB$", re.MULTILINE)
_SOME: Final = re.compile(r"^some .*avg60=(\d+\.\d+)", re.MULTILINE)


def why_rehearsal_must_wait(meminfo: str, pressure: Mapping[str, str], room: int) -> str:
    """Return why a rehearsal has to wait; empty if it can begin.

    `pressure` has the contents of /proc/pressure by name; it is empty if the kernel has none.
    `room` is the free space for the guest's files, in bytes.
    """
    available = _AVAILABLE.search(meminfo)
    if not available or int(available[1]) >> 10 < _MIN_MEMORY:
        return f"less than {_MIN_MEMORY >> 10} GiB of memory are available"
    if room < _MIN_FREE_BYTES:
        return "less than 1 GiB of the disk is free"
    for name, text in pressure.items():
        some = _SOME.search(text)
        if some and float(some[1]) > _MAX_PRESSURE:
            return f"programs wait for {name} ({some[1]} % of the last minute)"
    return ""


def keep_earlier_refusal_if_undecided(
    known: RehearsalResult | None, found: RehearsalResult
) -> RehearsalResult:
    """Return the result to store: a refusal is kept until a later rehearsal gives an answer."""
    if known is None or known.fingerprint != found.fingerprint or not found.unknown:
        return found
    if not (known.refused or known.initrd):
        return found
    return replace(known, programs=found.programs, at=found.at, unknown=found.unknown)


def were_programs_and_initrd_accepted(rehearsal: RehearsalResult) -> bool:
    """Return whether a kernel accepted all programs of the CNI, and can use its initrd."""
    uncertainties = rehearsal.refused or rehearsal.initrd or rehearsal.unknown or rehearsal.untried
    return bool(rehearsal.programs and rehearsal.taken and not uncertainties)
