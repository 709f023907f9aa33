"""Determines the budget, and which nodes count against it, over all updates together."""

from collections.abc import Mapping

from trialboot.core.rollout.board import Board
from trialboot.core.rollout.board_entries import (
    ControlPlaneTurn,
    Entry,
    Rebooting,
    Upgrading,
)
from trialboot.core.timestamp import Timestamp, seconds_between
from trialboot.core.update.update_on_board import BoardUpdate
from trialboot.features.fleet.rules.board.board_format import NOTE_PREFIX
from trialboot.features.fleet.rules.turns.at_risk import (
    LONGEST_TRIAL,
    OVERDUE,
    AtRiskReason,
    ReportOfNode,
    find_risk,
)
from trialboot.features.fleet.rules.turns.broken_nodes import is_broken


def budget_size(board: Board) -> int:
    """Return how many nodes may be at risk. If Nodes cannot be listed, entries are counted."""
    return board.rules.budget.of(board.nodes.count or len(board.entries))


def find_nodes_at_risk(
    board: Board, update: BoardUpdate, now: Timestamp, *, with_reboots: bool = False
) -> dict[str, AtRiskReason]:
    """Return the nodes that count against the budget for a node with this update.

    Reboots without an update count `with_reboots`, or once a node is broken.
    """
    broken = find_broken_nodes(board, now)
    found = dict(broken)
    reports = [each for each in board.reports if each.node not in board.nodes.gone]
    for report in reports:
        is_node = not report.node.startswith(NOTE_PREFIX)
        if is_node and (reason := find_risk(ReportOfNode(board, report, update, now))):
            found.setdefault(report.node, reason)
    for report in reports if broken or with_reboots else ():
        is_away = isinstance(report, ControlPlaneTurn) and not report.is_in_service
        if is_away or isinstance(report, Rebooting):
            found.setdefault(report.node, AtRiskReason.REBOOTING)
    return found


def find_broken_nodes(board: Board, now: Timestamp) -> dict[str, AtRiskReason]:
    """Return the nodes that have come up broken, or have not come back from a reboot."""
    found: dict[str, AtRiskReason] = {}
    for report in board.reports:
        if report.node in board.nodes.gone or report.node.startswith(NOTE_PREFIX):
            continue
        if is_broken(report):
            found[report.node] = AtRiskReason.BROKEN
        elif _is_not_back(board, report, now):
            found.setdefault(report.node, AtRiskReason.SILENT)
    return found


def _is_not_back(board: Board, report: Entry, now: Timestamp) -> bool:
    if isinstance(report, Rebooting) and board.nodes.count is None:
        return seconds_between(report.at, now) >= LONGEST_TRIAL
    return report.node in board.nodes.down and is_reboot_overdue(report, now)


def is_reboot_overdue(report: Entry, now: Timestamp) -> bool:
    """Return whether a report is of a reboot or upgrade after which a node should be Ready now."""
    is_reboot = report.is_under_way or isinstance(report, Rebooting | Upgrading)
    return is_reboot and seconds_between(report.at, now) >= OVERDUE


def describe_nodes_at_risk(users: Mapping[str, AtRiskReason], most: int = 3) -> str:
    """Return the first nodes at risk with their reasons, the most urgent first."""
    names = sorted(users, key=lambda name: ([*AtRiskReason].index(users[name]), name))
    more = f" and {len(names) - most} more" if len(names) > most else ""
    return ", ".join(f"{name} ({users[name]})" for name in names[:most]) + more
