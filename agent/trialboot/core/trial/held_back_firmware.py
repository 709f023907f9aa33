"""Chooses the installed firmware and microcode that a trial does without (ADR 27, ADR 29).

Suspects are held back if their failure would otherwise stop the whole update. Under a weaker
suspicion they stay out of the next kernel's trial only, and then get a trial of their own.

Files that have failed together are held back together. A failed file is known by its unpacked
content. A node that cannot hold it back, because its new kernel needs it, may try it once, unless
it has failed on that very node.
"""

from collections.abc import Collection, Iterable, Iterator
from dataclasses import dataclass, replace
from typing import Final

from trialboot.core.boot_set import BootSet
from trialboot.core.trial.blame import list_content_hashes_of_suspects, list_suspects
from trialboot.core.trial.state import Trial
from trialboot.core.trial.state_machine.second_trial import open_inconclusive_failures
from trialboot.core.update.firmware_parts import (
    group_by_content,
    has_other_version,
    select_firmware_parts,
    stands_for_many_firmware_files,
)
from trialboot.core.update.part import GONE, PartKind, parse_part, select_parts
from trialboot.core.update.recall_matching import matches_recall
from trialboot.core.update.update import PlainNames

THIS_NODE: Final = "this node"


@dataclass(frozen=True, slots=True, kw_only=True)
class FirmwareFailure:
    """The firmware and microcode among the suspects of a failure, here or on the board."""

    parts: tuple[str, ...]
    is_proven: bool
    """The failure is conclusive, and stops the installed update unless they are held back."""
    release: str
    """The kernel that it has failed with; empty if another node kept its kernel."""
    node: str = THIS_NODE
    works_on: tuple[str, ...] = ()
    """The node groups for which it does not count, because they have proven that firmware."""
    works_with: tuple[tuple[str, str], ...] = ()
    """Further such groups, each with a merged part. Only their nodes know if it has the files."""
    contents: tuple[str, ...] = ()
    """The keys of `group_by_content` for its parts; may be empty if those are plain files."""
    recall: str = ""
    """The operator's words instead of `parts`: each node finds the files that they name."""


@dataclass(frozen=True, slots=True, kw_only=True)
class InstalledFirmware:
    """The parts in which the host's own entry differs from the known-good."""

    changed: frozenset[str]
    used: frozenset[str]
    """Those that this host loads."""
    chains: tuple[tuple[str, ...], ...] = ()
    """Those behind each name that a driver asks for. Half a chain of links would lead nowhere."""
    plain_names: PlainNames = ()
    needed: frozenset[str] = frozenset()
    """New files that the new kernel's drivers ask for. They are never hidden."""
    on_board: frozenset[str] = frozenset()
    """All parts of the change, as the fleet names them."""
    node_group: str = ""


def list_own_firmware_failures(
    trial: Trial, installed: Collection[str]
) -> Iterator[FirmwareFailure]:
    """Yield this node's failures that suspect firmware; `installed` are the update's parts."""
    for failed in dict.fromkeys((*trial.condemned, *open_inconclusive_failures(trial))):
        suspects = list_suspects(failed, trial.condemned)
        firmware = select_firmware_parts(sorted(suspects))
        if firmware and failed.blame and not failed.is_shared:
            rest = suspects.difference(firmware, installed if failed.blame.may_split else ())
            is_proven = failed.is_conclusive and not rest
            yield FirmwareFailure(
                parts=firmware,
                is_proven=is_proven,
                release=failed.release,
                contents=list_content_hashes_of_suspects(failed, firmware)
                if failed.blame.plain_names
                else (),
            )


def expand_recalls_to_firmware_failures(
    failures: Iterable[FirmwareFailure], parts: Collection[str]
) -> Iterator[FirmwareFailure]:
    """Yield the failures, and in place of a recall one for each of these parts that it names."""
    for failure in failures:
        if failure.recall:
            named = (part for part in parts if matches_recall(failure.recall, part))
            yield from (replace(failure, parts=(part,), recall="") for part in named)
        else:
            yield failure


def choose_firmware_to_hold_back(
    failures: Collection[FirmwareFailure],
    installed: InstalledFirmware,
    good: BootSet,
    own: BootSet,
) -> dict[str, str]:
    """Return the parts of the host's `own` boot set to hold back, and where each has failed."""
    chosen: dict[str, str] = {}
    # A mere suspicion gives no second trial to a kernel that has failed here with those parts.
    here = (each for each in failures if (each.node, each.release) == (THIS_NODE, own.release))
    tried = {part for each in here for part in each.parts}
    for failure in failures:
        parts = _find_installed_parts(failure, installed) | find_renamed_or_repacked_suspects(
            failure, installed
        )
        parts = _with_whole_chains(parts, installed.chains) - installed.needed
        if not failure.is_proven:
            is_later = own.release not in {good.release, failure.release}
            parts = parts - tried if is_later else set()
        chosen = dict.fromkeys(parts, failure.node) | chosen
    return dict(sorted(chosen.items()))


def find_renamed_or_repacked_suspects(
    failure: FirmwareFailure, installed: InstalledFirmware
) -> set[str]:
    """Return the parts in use that are a suspect under another path, or all suspects repacked."""
    if installed.changed.issuperset(failure.parts) or _has_passed_in_node_group(
        failure, installed
    ):
        return set()
    left = select_parts({*failure.parts} - installed.changed, PartKind.FIRMWARE)
    stored = {parse_part(part).version for part in left} - {GONE}
    moved = {part for part in installed.used if parse_part(part).version in stored}
    contents = {*(failure.contents or group_by_content(failure.parts))}
    present = group_by_content(installed.used, installed.plain_names)
    return moved.union(*(present[x] for x in contents)) if contents <= present.keys() else moved


def _has_passed_in_node_group(failure: FirmwareFailure, installed: InstalledFirmware) -> bool:
    own = ((installed.node_group, part) for part in installed.on_board)
    return installed.node_group in failure.works_on or any(
        each in failure.works_with for each in own
    )


def _with_whole_chains(parts: set[str], chains: Collection[Collection[str]]) -> set[str]:
    whole = parts.union(*(chain for chain in chains if not parts.isdisjoint(chain)))
    return parts if whole == parts else _with_whole_chains(whole, chains)


def _find_installed_parts(failure: FirmwareFailure, installed: InstalledFirmware) -> set[str]:
    parts = {*failure.parts}
    if failure.node == THIS_NODE:
        return parts if parts <= installed.changed else set()
    is_mended = has_other_version(installed.changed | installed.on_board, parts)
    if is_mended or _has_passed_in_node_group(failure, installed):
        return set()
    if any(map(stands_for_many_firmware_files, parts & installed.on_board)):
        parts.update(select_parts(installed.used, PartKind.FIRMWARE))
    return parts & installed.used
