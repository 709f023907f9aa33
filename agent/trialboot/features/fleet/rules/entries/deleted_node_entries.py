"""Selects the entries of deleted Nodes that no decision needs any more."""

from itertools import islice
from typing import Final

from trialboot.core.rollout.board import Board, BoardUpdate
from trialboot.core.rollout.board_entries import Entry, PackageReport, Proven
from trialboot.core.status_enums import BoardReportKind
from trialboot.core.timestamp import Timestamp, seconds_between
from trialboot.features.fleet.rules.board.evidence_on_update import DAY, RECENT_DAYS
from trialboot.features.fleet.rules.entries.board_entry import CROWDED
from trialboot.features.fleet.rules.trials.new_update_limit import (
    has_peer_run_update_for_a_day,
    is_node_deleted_within_a_day,
)
from trialboot.features.fleet.rules.trials.recall import is_report_on_non_trial_reboot

MAX_AT_ONCE: Final = 100
"""Entries removed by one request. The admission policy reads each, within a cost limit."""


def find_obsolete_entries(board: Board, now: Timestamp) -> list[str]:
    """Return the deleted nodes whose entries any node may remove.

    A failure or an unfinished trial stays, because it may be why its Node was deleted. So may
    its last success, until another node has run that update for a day.
    """
    gone = (entry for entry in board.entries if entry.node in board.nodes.gone)
    old = (e for e in gone if all(_is_obsolete(each, now) for each in e.all_reports))
    known: dict[BoardUpdate, bool] = {}
    return [
        *islice((e.node for e in old if not _may_have_hung(board, e, now, known)), MAX_AT_ONCE)
    ]


def _may_have_hung(
    board: Board, entry: Entry, now: Timestamp, known: dict[BoardUpdate, bool]
) -> bool:
    """Return whether the limit for a young update needs an entry. A full board stops all.

    `known` keeps for each update whether it has lasted, because that takes a pass over the board.
    """
    if board.size > CROWDED:
        return False
    successes = [each for each in entry.all_reports if isinstance(each, Proven)]
    last = max(successes, key=lambda each: each.at, default=None)
    if last is None or not is_node_deleted_within_a_day(board, last):
        return False
    if last.update not in known:
        known[last.update] = has_peer_run_update_for_a_day(board, last, now)
    return not known[last.update]


def _is_obsolete(report: Entry, now: Timestamp) -> bool:
    if seconds_between(report.at, now) < RECENT_DAYS * DAY or report.to_stored_form().is_unhealthy:
        return False
    if isinstance(report, PackageReport):
        return False
    if isinstance(report, Proven):
        return not report.inconclusive_at
    return report.kind is BoardReportKind.NEXT or is_report_on_non_trial_reboot(report)
