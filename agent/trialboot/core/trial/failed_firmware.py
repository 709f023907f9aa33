"""Decides which installed firmware and microcode a trial replaces by the known-good's (ADR 27).

Firmware that has failed alone, or that the kernel has named, stays out of each later boot set.
Firmware that has failed in company, or in doubt, stays out of the next kernel's trial only, and
then gets a trial of its own. Another version of it ends both.
"""

from collections.abc import Collection, Iterable, Iterator
from dataclasses import dataclass
from typing import Final

from trialboot.core.boot_set import BootSet, Fingerprint
from trialboot.core.facts import EntryId
from trialboot.core.nextboot.firmware_parts import (
    FIRMWARE,
    has_other_version,
    is_file_named,
    is_merged_part,
)
from trialboot.core.trial.machine.doubt import open_doubts
from trialboot.core.trial.state import Trial, is_failed_boot_set

THIS_NODE: Final = "this node"


@dataclass(frozen=True, slots=True, kw_only=True)
class BroughtFirmware:
    """The firmware in use and the microcode in which a boot set differed from the known-good."""

    fingerprint: Fingerprint
    parts: tuple[str, ...]
    is_alone: bool
    """Kernel, modules and arguments were those of the known-good."""


@dataclass(frozen=True, slots=True, kw_only=True)
class FirmwareFailure:
    """The firmware and microcode of a change that has failed."""

    parts: tuple[str, ...]
    is_proven: bool
    """Nothing else of that change can be the cause."""
    release: str
    """The kernel that it has failed with; empty if another node kept its kernel."""
    node: str = THIS_NODE
    works_on: tuple[str, ...] = ()
    """The cohorts for which it does not count, because they have proven that firmware."""


@dataclass(frozen=True, slots=True, kw_only=True)
class InstalledFirmware:
    """The parts in which the host's own entry differs from the known-good."""

    changed: frozenset[str]
    used: frozenset[str]
    """Those that this host loads."""
    added: frozenset[str] = frozenset()
    """The files that the known-good lacks. A new kernel may need them."""
    on_board: frozenset[str] = frozenset()
    """All parts of the change, as the fleet names them."""
    cohort: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class Substitution:
    """How to make a candidate of the host's own entry and some of the known-good's firmware."""

    entry: EntryId
    source: BootSet
    files: tuple[str, ...]
    """The paths in the firmware tree that are as in `source`, which may lack them."""
    linked: tuple[str, ...] = ()
    """The unchanged links that lead to them, and the unchanged files that they lead to."""
    microcode: tuple[str, ...] = ()
    """The vendors' files that are taken from the initrd of `source`."""


def make_failure(
    parts: Collection[str], reasons: Iterable[str], *, is_alone: bool, is_final: bool, release: str
) -> FirmwareFailure:
    """Return what a failure says about its firmware. A named file clears the microcode."""
    is_named = is_file_named(parts, reasons)
    blamed = tuple(part for part in parts if part.startswith(FIRMWARE) or not is_named)
    is_proven = is_final and (is_alone or is_named)
    return FirmwareFailure(parts=blamed, is_proven=is_proven, release=release)


def update_brought_firmware(
    known: Iterable[BroughtFirmware], trial: Trial, seen: Iterable[BroughtFirmware]
) -> tuple[BroughtFirmware, ...]:
    """Return what to remember: that of boot sets which have failed, or still may."""
    choices = filter(None, (trial.candidate, trial.replaced))
    sets = (trial.known_good, trial.previous, *(choice.boot_set for choice in choices))
    needed = {each.fingerprint for each in sets if each}
    needed.update(each.fingerprint for each in (*trial.condemned, *open_doubts(trial)))
    # The first view counts: in a bad boot the driver may be gone, and its file seem unused.
    kept = {each.fingerprint: each for each in seen if each.parts}
    kept |= {each.fingerprint: each for each in known if each.fingerprint in needed}
    return tuple(kept[name] for name in sorted(kept))


def list_own_failures(trial: Trial, known: Iterable[BroughtFirmware]) -> Iterator[FirmwareFailure]:
    """Yield this node's failures that may be those of firmware or microcode."""
    brought = {each.fingerprint: each for each in known}
    for failed in dict.fromkeys((*trial.condemned, *open_doubts(trial))):
        found = brought.get(failed.fingerprint)
        if found and not (failed.is_shared or failed.programs):
            yield make_failure(
                found.parts,
                failed.reasons,
                is_alone=found.is_alone,
                is_final=not failed.in_doubt,
                release=failed.release,
            )


def choose_parts_to_replace(
    failures: Collection[FirmwareFailure],
    installed: InstalledFirmware,
    good: BootSet,
    own: BootSet,
) -> dict[str, str]:
    """Return the parts of the host's `own` boot set to leave behind, and where each has failed."""
    chosen: dict[str, str] = {}
    # A mere suspicion gives no second trial to a kernel that has failed here with those parts.
    tried = (each for each in failures if (each.node, each.release) == (THIS_NODE, own.release))
    staying = installed.added.union(*(each.parts for each in tried))
    for failure in failures:
        parts = _find_installed_parts(failure, installed)
        if not failure.is_proven:
            is_later = own.release not in {good.release, failure.release}
            parts = parts - staying if is_later else set()
        chosen = dict.fromkeys(parts, failure.node) | chosen
    return dict(sorted(chosen.items()))


def _find_installed_parts(failure: FirmwareFailure, installed: InstalledFirmware) -> set[str]:
    parts = {*failure.parts}
    if failure.node == THIS_NODE:
        return parts if parts <= installed.changed else set()
    is_mended = has_other_version(installed.changed | installed.on_board, parts)
    if is_mended or installed.cohort in failure.works_on:
        return set()
    if any(map(is_merged_part, parts & installed.on_board)):
        parts.update(part for part in installed.used if part.startswith(FIRMWARE))
    return parts & installed.used


def differs_only_in_firmware(good: BootSet, other: BootSet) -> bool:
    """Return whether two boot sets are equal but for their firmware and initrds."""
    old, new = ((s.kernel, s.modules, s.command_line, s.devicetree) for s in (good, other))
    return old == new


def is_rest_worth_a_trial(
    trial: Trial, chosen: dict[str, str], installed: InstalledFirmware, good: BootSet, own: BootSet
) -> bool:
    """Return whether there is a reason to boot the host's `own` set without the `chosen` parts.

    If they are its whole change, it stays the wanted one, which its failure or the board holds
    back. But neither would hold back this node's failed firmware in a rebuilt initrd.
    """
    if installed.used - chosen.keys() or not differs_only_in_firmware(good, own):
        return True
    return THIS_NODE in chosen.values() and not is_failed_boot_set(trial, own)
