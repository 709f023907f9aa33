"""Carries a node's record of a failure to the board: its suspects, its CNI and its withdrawal.

Of a large firmware update, the board names the file that the kernel's log names, or else as many
whole folders as fit. Nodes with the same set of files then hold all of them back. Other nodes hold
back the named files, and their own canary tries the rest.
"""

import posixpath
from collections.abc import Collection, Iterable
from dataclasses import replace
from typing import Final

from trialboot.core.rollout.board_entries import Entry, Failed, Rejected
from trialboot.core.status_enums import short_fingerprint
from trialboot.core.trial.blame import (
    list_content_hashes_of_suspects,
    list_dependencies_of_failure,
    list_suspects,
)
from trialboot.core.trial.state import Trial, list_withdrawn_failures
from trialboot.core.trial.state_types import Failure
from trialboot.core.update.firmware_parts import (
    has_other_version,
    path_or_processor_of_part,
    select_firmware_parts,
    select_most_specific_firmware_parts,
    stands_for_many_firmware_files,
)
from trialboot.core.update.part import PartKind, select_parts
from trialboot.core.update.update import (
    FailureDependency,
    dependency_name,
    find_changed_dependency,
)
from trialboot.core.update.update_on_board import BoardUpdate
from trialboot.features.fleet.rules.board.board_format import (
    BYTES_BY_PART_KIND,
    MAX_PARTS_OF_A_KIND,
    json_size,
)

_MAX_CONTENTS: Final = 12
"""The most digests that an entry has room for."""


def limit_report_to_suspects(
    report: Failed, failed: Failure, trial: Trial, *, is_new: bool = False
) -> Failed | None:
    """Return a report without the parts that its failure has cleared; None if none is left.

    One that `is_new` also names the suspect files behind a merged part, which stays for nodes that
    know no other name. Later it only loses parts, so that those which a new trial has go for good.
    """
    suspects = list_suspects(failed, trial.condemned)
    if not (failed.blame and suspects):
        return report
    cleared = {*failed.blame.parts} - suspects
    files = select_parts(suspects, PartKind.FIRMWARE)
    merged = [*filter(stands_for_many_firmware_files, report.update.parts)]
    if not files:
        cleared.update(merged)
    # The second trial after an inconclusive failure repeats the whole update.
    parts = tuple(x for x in report.update.parts if x not in cleared or not failed.is_conclusive)
    if merged and is_new and failed.is_conclusive:
        parts = tuple(sorted({*parts, *_select_files_to_name(files, merged)}))
    images = FailureDependency.CNI.select(list_dependencies_of_failure(failed, trial.condemned))
    newest = sorted({dependency_name(each): each for each in images}.values())
    update = replace(report.update, parts=parts, unmerged=())
    report = replace(report, update=update, depends_on=tuple(newest))
    contents = list_content_hashes_of_suspects(failed, select_firmware_parts(suspects))
    is_useful = bool(failed.blame.plain_names)
    if merged and any(part in suspects for part in select_parts(parts, PartKind.FIRMWARE)):
        is_useful = {*files} <= {*parts}
    has_room = len(contents) <= _MAX_CONTENTS
    return replace(report, contents=contents if is_useful and has_room else ()) if parts else None


def _select_files_to_name(files: Collection[str], merged: Collection[str]) -> list[str]:
    """Return the files that fit into an entry beside a merged part, the smallest folders first.

    A folder is named whole or not at all, or other nodes would mix two versions of its files.
    """
    folders: dict[str, list[str]] = {}
    for part in sorted(files):
        folders.setdefault(posixpath.dirname(path_or_processor_of_part(part)), []).append(part)
    named: list[str] = []
    for folder in sorted(folders.values(), key=len):
        more = [*named, *folder]
        if len(more) > MAX_PARTS_OF_A_KIND:
            break
        if sum(map(json_size, (*merged, *more))) <= BYTES_BY_PART_KIND[PartKind.FIRMWARE]:
            named = more
    return named


def list_suspect_firmware(report: Entry) -> tuple[str, ...]:
    """Return a report's firmware and microcode, without a merged part if each suspect is named."""
    is_named = isinstance(report, Failed) and report.contents
    return (select_most_specific_firmware_parts if is_named else select_firmware_parts)(
        report.update.parts
    )


def is_report_withdrawn(report: Entry, trial: Trial) -> bool:
    """Return whether this node has withdrawn the failure behind one of its reports."""
    return any(
        short_fingerprint(each.fingerprint) == report.boot_set and report.at <= each.at
        for each in list_withdrawn_failures(trial)
    )


def has_cni_changed_since(report: Entry, update: BoardUpdate) -> bool:
    """Return whether a failure depended on another CNI than the asking node has."""
    tried = report.depends_on if isinstance(report, Rejected) else ()
    return bool(find_changed_dependency(tried, update.cni))


def is_retried_without_firmware(report: Entry, wanted: BoardUpdate, trial: Trial) -> bool:
    """Return whether this node is to try its failed update without the firmware.

    The report stays whole until then, so that no other node runs that risk.
    """
    failures = (each for each in trial.condemned if each.blame and each.blame.may_split)
    is_own = any(short_fingerprint(each.fingerprint) == report.boot_set for each in failures)
    return is_own and _lacks_only_firmware(wanted, report)


def list_failures_that_firmware_may_explain(
    reports: Iterable[Entry], node: str, update: BoardUpdate
) -> list[Entry]:
    """Return the failures that a node's trial without firmware would explain, like its own.

    They do not stop it, or two such nodes would wait for each other.
    """
    alike = [each for each in reports if _lacks_only_firmware(update, each)]
    return alike if any(each.node == node for each in alike) else []


def _lacks_only_firmware(update: BoardUpdate, report: Entry) -> bool:
    if not isinstance(report, Failed):
        return False
    lacked = {*report.update.parts}.difference(update.all_parts)
    is_shared = len(lacked) < len(report.update.parts)
    is_mended = has_other_version(update.all_parts, lacked)
    return is_shared and not is_mended and 0 < len(lacked) == len(select_firmware_parts(lacked))
