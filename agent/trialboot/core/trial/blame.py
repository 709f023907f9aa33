"""Decides what a failure is blamed on, which updates it stops, and when it ends (ADR 29).

The suspects are the parts that the trial changed, or only the files that the kernel has named. No
boot set with all of them is tried, until something changes that the failure depended on.

If a kernel and an argument have failed together, the kernel gets a new trial without the argument,
and a newer kernel even with it. A CNI's image is known by the name that its pod gives it, because
nodes compare that name on the board. So without a digest, another registry is another image.
"""

import re
from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import Final

from trialboot.core.check_table import CheckName, CniDependence, traits_of
from trialboot.core.checks.firmware_errors_in_log import is_file_not_found_message
from trialboot.core.failure_cause import KERNEL_REPORTS
from trialboot.core.trial.state_types import Blame, BootSetWithEntry, Failure
from trialboot.core.update.firmware_parts import group_by_content, select_firmware_parts
from trialboot.core.update.part import PartKind, select_parts
from trialboot.core.update.suspects import mentions_word, select_parts_about_panic_handling
from trialboot.core.update.update import (
    FailureDependency,
    FirmwareRequest,
    Update,
    find_changed_dependency,
)
from trialboot.core.verdict import CheckAnswer, Verdict

_CODE: Final = (
    PartKind.KERNEL,
    PartKind.MODULE,
    PartKind.MODULES,
    PartKind.NO_MODULE,
    PartKind.DEVICE_TREE,
)
"""The parts that may work in another build of the kernel, or with other firmware."""
_UNUSABLE_INITRD: Final = re.compile(r"Unable to mount root fs|No working init found")
"""The kernel's panics if it finds nothing to run in the initrd."""


def assign_blame(
    failed: Failure, update: Update, verdict: Verdict | None = None, *, may_split: bool = False
) -> Blame:
    """Return what the failure of an update is blamed on; `verdict` is what has ended it."""
    errors = list_kernel_errors(failed)
    named = tuple(each for each in update.requests if _find_lines(each.name, errors))
    repacked = {*update.repacked}
    innocent = repacked.difference(*(each.parts for each in named))
    if _was_refused_by_verifier(failed):  # no firmware takes part in the verifier's decision
        innocent.update(select_firmware_parts(update.parts))
    return Blame(
        parts=update.parts,
        named=named,
        # If the packing itself is at fault, another packing may work.
        plain_names=tuple(x for x in update.plain_names if x[0] not in repacked),
        cleared=() if innocent.issuperset(update.parts) else tuple(sorted(innocent)),
        depends_on=tuple(_select_dependencies(failed, update.dependencies, verdict)),
        may_split=may_split,
    )


def _was_refused_by_verifier(failed: Failure) -> bool:
    return bool(failed.programs) or is_caused_by_verifier(failed)


def is_caused_by_verifier(failed: Failure) -> bool:
    """Return whether the cause of a failure is that the kernel refused a CNI's program."""
    return failed.refused_by_verifier and not list_kernel_errors(failed)


def list_kernel_errors(failed: Failure) -> tuple[str, ...]:
    """Return the kernel's lines that count against a boot. They may only be quoted."""
    quotes = (each for each in failed.reasons if each.startswith(KERNEL_REPORTS))
    return failed.kernel_errors or tuple(each.removeprefix(KERNEL_REPORTS) for each in quotes)


def _find_lines(name: str, lines: Iterable[str]) -> list[str]:
    return [line for line in lines if mentions_word(line, name)]


def _is_missing_from_initrd(request: FirmwareRequest, errors: Iterable[str]) -> bool:
    """Return whether the kernel has not found an installed file, and so never saw its content."""
    return request.is_installed and any(
        map(is_file_not_found_message, _find_lines(request.name, errors))
    )


def _select_dependencies(
    failed: Failure, present: Sequence[str], verdict: Verdict | None
) -> Iterator[str]:
    checks = verdict.checks if verdict else ()
    faults = {each.name: each.reasons for each in checks if each.answer is CheckAnswer.FAIL}
    errors = list_kernel_errors(failed)
    layers = {traits_of(name).layer for name in faults}
    # A panic has no reasons, and a soak begins only after the CNI has passed its checks.
    is_by_verdict = bool(failed.reasons) and not failed.recalled
    if _was_refused_by_verifier(failed) or (
        is_by_verdict and CniDependence.HOST not in layers and layers != {CniDependence.BESIDE}
    ):
        yield from FailureDependency.CNI.select(present)
    yield from (f"{FailureDependency.PROGRAMS} {each}" for each in failed.programs)
    yield from FailureDependency.KERNEL.select(present)
    yield from FailureDependency.INITRD.select(present)
    lines = (*errors, *faults.get(CheckName.DEVICES, ()))
    yield from (
        x for x in FailureDependency.DRIVER.select(present) if _find_lines(x.split(" ")[1], lines)
    )


# --- what it stops ------------------------------------------------------------------------------


def list_suspects(failed: Failure, others: Iterable[Failure] = ()) -> frozenset[str]:
    """Return the parts that may have caused a failure; none if they are not known.

    If some of its parts have failed without the rest, in one of the `others`, that explains it.
    """
    blame = failed.blame
    if blame is None:
        return frozenset()
    errors = list_kernel_errors(failed)
    named = frozenset(
        part
        for request in blame.named
        if _find_lines(request.name, errors) and not _is_missing_from_initrd(request, errors)
        for part in request.parts
    )
    parts = frozenset(blame.parts)
    # panic= makes no check fail and no kernel panic. It only resets a boot that has stopped.
    others_than_panic = parts - select_parts_about_panic_handling(parts)
    parts = others_than_panic if others_than_panic or failed.reasons else parts
    causes = (list_suspects(each) for each in others if each != failed and each.is_conclusive)
    explained = next((each for each in causes if each and each < parts), None)
    return named.difference(blame.cleared) or explained or parts.difference(blame.cleared)


def list_content_hashes_of_suspects(failed: Failure, suspects: Collection[str]) -> tuple[str, ...]:
    """Return the digests by which some suspects are recognised after they were repacked."""
    return tuple(
        sorted(group_by_content(suspects, failed.blame.plain_names if failed.blame else ()))
    )


def find_stopping_failure(failures: Sequence[Failure], target: BootSetWithEntry) -> Failure | None:
    """Return the newest of these failures that stops a boot set; None if none does."""
    return next(
        (each for each in reversed(failures) if does_failure_stop_boot_set(each, target)), None
    )


def does_failure_stop_boot_set(failed: Failure, target: BootSetWithEntry) -> bool:
    """Return whether a failure stops a boot set. An inconclusive one stops only its own update."""
    if failed.fingerprint == target.boot_set.fingerprint:
        return True
    if not (failed.blame and target.update and (suspects := list_suspects(failed))):
        return False
    if not failed.is_conclusive:
        return failed.blame.parts == target.update.parts
    present = group_by_content(target.update.parts, target.update.plain_names)
    is_repacked = present.keys() >= {*list_content_hashes_of_suspects(failed, suspects)}
    return is_repacked or suspects.issubset(target.update.parts)


# --- when it ends -------------------------------------------------------------------------------


def list_dependencies_of_failure(
    failed: Failure, others: Sequence[Failure] = ()
) -> tuple[str, ...]:
    """Return what a failure depends on, by its present suspects and the kernel's lines."""
    if failed.blame is None:
        return ()
    tried, errors = failed.blame.depends_on, list_kernel_errors(failed)
    found: list[str] = []
    if not _is_firmware_to_blame(failed, others):
        found += (*FailureDependency.CNI.select(tried), *FailureDependency.PROGRAMS.select(tried))
    if select_parts(list_suspects(failed, others), *_CODE):
        drivers = FailureDependency.DRIVER.select(tried)
        found += FailureDependency.KERNEL.select(tried)
        found += (each for each in drivers if _find_lines(each.split(" ")[1], failed.reasons))
    lacks_file = any(_is_missing_from_initrd(each, errors) for each in failed.blame.named)
    if lacks_file or _UNUSABLE_INITRD.search(failed.why):
        found += FailureDependency.INITRD.select(tried)
    return tuple(found)


def _is_firmware_to_blame(failed: Failure, others: Iterable[Failure]) -> bool:
    suspects = list_suspects(failed, others)
    return 0 < len(suspects) == len(select_firmware_parts(suspects))


def find_dependency_that_ends_failure(
    failed: Failure, others: Sequence[Failure], wanted: BootSetWithEntry
) -> str:
    """Return the changed dependency that ends a failure; empty while it stands.

    All but the CNI belong to a boot set: the files of a later kernel end no failure of this one.
    """
    present = wanted.update.dependencies if wanted.update else ()
    if not (does_failure_stop_boot_set(failed, wanted) or _is_firmware_to_blame(failed, others)):
        present = FailureDependency.CNI.select(present)
    return find_changed_dependency(list_dependencies_of_failure(failed, others), present)


def describe_new_dependency_version(dependency: str) -> str:
    """Return what another version of a dependency is called on screens."""
    kind, name, *_ = *dependency.split(" "), ""
    words: dict[str, str] = {
        FailureDependency.CNI: f"another image of {name}",
        FailureDependency.PROGRAMS: "other eBPF programs of the CNI that pass a rehearsal",
        FailureDependency.KERNEL: "other files of this kernel or its modules",
        FailureDependency.INITRD: "a rebuilt initrd",
        FailureDependency.DRIVER: f"other firmware for {name}",
    }
    return words.get(kind, f"another {kind}")
