"""Selects the entries of deleted Nodes that no decision needs any more."""

from typing import Final

from trialboot.core.gate.board import Board
from trialboot.core.gate.entries import Entry, Proven
from trialboot.core.timestamp import Timestamp, seconds_between
from trialboot.core.words import Said
from trialboot.features.fleet.rules.evidence import DAY, RECENT_DAYS
from trialboot.features.fleet.rules.recall import is_report_on_non_trial_reboot

MAX_AT_ONCE: Final = 100
"""Entries removed by one request. The admission policy reads each, within a cost limit."""


def find_obsolete_entries(board: Board, now: Timestamp) -> list[str]:
    """Return the deleted nodes whose entries any node may remove.

    A failure or an unfinished trial stays, because it may be why its Node was deleted. A recent
    success stays too, because its node still counts against the budget.
    """
    gone = (entry for entry in board.entries if entry.node in board.nodes.gone)
    names = [e.node for e in gone if all(_is_obsolete(each, now) for each in e.all_reports)]
    return names[:MAX_AT_ONCE]


def _is_obsolete(report: Entry, now: Timestamp) -> bool:
    if seconds_between(report.at, now) < RECENT_DAYS * DAY or report.to_stored_form().unwell:
        return False
    if isinstance(report, Proven):
        return not report.doubted
    return report.said is Said.NEXT or is_report_on_non_trial_reboot(report)
