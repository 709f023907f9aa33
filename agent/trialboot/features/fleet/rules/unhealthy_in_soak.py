"""Reads from a node's reports whether it is unhealthy on an update that has passed its trial."""

from trialboot.core.rollout.board import Board
from trialboot.core.rollout.board_entries import Entry, Proven, Soaking, Stalled
from trialboot.features.fleet.rules.board_entry import OwnNodeFacts, find_watched_update


def describe_soak_trouble(report: Entry) -> str:
    """Return what does not work according to a report; empty if it is not about that."""
    if isinstance(report, Soaking) and (report.unwell or report.blamed) and not report.why:
        return "applications fail that have worked before"
    is_unhealthy = isinstance(report, Stalled) or (isinstance(report, Proven) and report.unwell)
    return report.why if is_unhealthy else ""


def find_own_soak_trouble(board: Board, this: OwnNodeFacts) -> str:
    """Return `LastBoardAnswer.soak_trouble`: what holds this node's update, or its packages."""
    watched = find_watched_update(board, this)
    tried = watched.candidate if watched else None
    reports = (each for each in board.reports_by(this.node) if each.candidate == tried)
    trouble = next(filter(None, map(describe_soak_trouble, reports)), "")
    if trouble and this.observed:  # the board has no names before the soak ends
        return this.observed.trouble or this.observed.risk or trouble
    failures = (each for each in this.packages.results.failures if each.is_of_applications)
    return trouble or next((each.why for each in failures if each.losses), "")
