"""Joins a node's reports into its one entry on the board.

If space is short, the newest failures are kept first and successes last.
"""

from dataclasses import replace
from functools import lru_cache
from typing import Final

from trialboot.core.rollout.board_entries import (
    ApplicationComparisonReport,
    Entry,
    PackageReport,
    PackagesFailed,
    Soaking,
    Undecided,
)
from trialboot.core.status_enums import BoardReportKind
from trialboot.features.fleet.rules.board.board_format import MAX_ENTRY_BYTES, serialize_entry
from trialboot.features.fleet.rules.turns.broken_nodes import is_report_on_boot_without_trial
from trialboot.features.fleet.rules.turns.etcd_quorum import is_control_plane_turn

MAX_SUCCESSES: Final = 4
"""The successes that an entry keeps, for nodes that are a few updates behind."""
_REPORT_ORDER: Final = (
    BoardReportKind.TRYING,
    BoardReportKind.WORSE,
    BoardReportKind.REFUSED,
    BoardReportKind.NEXT,
    BoardReportKind.SOUND,
)
"""The order of reports: first whom to wait for, then failures."""


def merge_reports_into_entry(*reports: Entry | None) -> Entry | None:
    """Join a node's reports into one entry, as many as fit; None if there are none."""
    newest = sorted(filter(None, reports), key=lambda each: each.at, reverse=True)
    if not newest:
        return None
    surplus = [each for each in newest if each.kind is BoardReportKind.SOUND][MAX_SUCCESSES:]
    first, *rest = sorted((each for each in newest if each not in surplus), key=_report_sort_key)
    if not rest:
        return first
    earlier = _fit_reports(first, rest)
    left_out = [each for each in rest if isinstance(each, PackagesFailed) and each not in earlier]
    if stops := [each for each in left_out if not each.inconclusive_count]:
        earlier = _fit_reports(first, [_stand_in_for(stops[0]), *rest])
    return replace(first, earlier=earlier)


def _fit_reports(first: Entry, rest: list[Entry]) -> tuple[Entry, ...]:
    room, earlier = MAX_ENTRY_BYTES - _size(first) - len(',"earlier":[]'), []
    for each in sorted(rest, key=lambda each: not _is_about_no_update(each)):
        if (size := _size(each)) <= room:
            earlier.append(each)
            room -= size + 1
    return tuple(earlier)


def _stand_in_for(failure: PackagesFailed) -> PackagesFailed:
    """Return a short report that holds all upgrades, in place of one that does not fit."""
    return PackagesFailed(node=failure.node, at=failure.at, update=failure.update, overflows=True)


def _is_about_no_update(report: Entry) -> bool:
    """Return whether a report is one of the few that limit all reboots, and so must fit."""
    is_on_boot = is_control_plane_turn(report) or is_report_on_boot_without_trial(report)
    return is_on_boot or isinstance(report, PackageReport)


@lru_cache(256)  # one poll joins the same reports several times
def _size(report: Entry) -> int:
    return len(serialize_entry(report).encode())


def _report_sort_key(report: Entry) -> int:
    """Return a report's place in its entry. A fault from elsewhere must not hide a failure."""
    if isinstance(report, ApplicationComparisonReport):
        return len(_REPORT_ORDER) + 1
    if _is_about_no_update(report):
        return len(_REPORT_ORDER)
    is_elsewhere = isinstance(report, Undecided)
    kind = BoardReportKind.TRYING if isinstance(report, Soaking) else report.kind
    return _REPORT_ORDER.index(BoardReportKind.SOUND if is_elsewhere else kind)
