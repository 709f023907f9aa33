"""Limits how many nodes get an update that has not yet lasted on any of them.

The budget frees a node's place after its soak. Without this limit, a kernel that hangs after two
hours would take node after node, for as long as a controller replaces the dead ones.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from trialboot.core.rollout.board import Board, BoardUpdate, Permission
from trialboot.core.rollout.board_entries import Entry, Passed, Trying
from trialboot.core.status_enums import BoardAnswer
from trialboot.core.timestamp import Timestamp, seconds_between
from trialboot.features.fleet.rules.board.evidence_on_update import (
    DAY,
    MAX_DAYS,
    count_days_with_update,
    count_distinct_nodes,
    find_kernel_part,
    is_entry_about_any_part,
    is_same_node_group,
    select_successes_of_healthy_nodes,
)
from trialboot.features.fleet.rules.board.wait_reasons import BoardWaitReason
from trialboot.features.fleet.rules.turns.budget import budget_size

YOUNG_SOAKS: Final = 6
"""For how many times the length of the soak an update is young: three hours, as shipped."""


def limit_nodes_on_new_update(
    board: Board, node: str, update: BoardUpdate, now: Timestamp
) -> Iterator[Permission]:
    """Yield why a node must not join those that have got an update, in the cluster or its group.

    Twice the budget may get it until it has run for some hours on a healthy node. Once one of them
    is deleted, it must run for a day: a late hang looks like an autoscaler's work.
    """
    reports = _select_reports_on(board.reports_by_others(node), update)
    for got in (reports, [each for each in reports if is_same_node_group(each, update)]):
        lost = [each for each in got if is_node_deleted_within_a_day(board, each)]
        present = [each for each in got if each.node not in board.nodes.gone]
        wait = DAY if lost else min(DAY, YOUNG_SOAKS * board.rules.soak)
        is_full = count_distinct_nodes((*lost, *present)) >= 2 * budget_size(board)
        if not is_full or _has_lasted(wait, board, present, now):
            continue
        if present:
            yield BoardWaitReason.YOUNG.answer(min(present, key=running_since).node)
        else:
            count, first = count_distinct_nodes(lost), min(each.node for each in lost)
            why = f"all {count} nodes that got it were deleted within a day, such as {first}"
            yield Permission(answer=BoardAnswer.FAILED, why=why)


def is_node_deleted_within_a_day(board: Board, report: Entry) -> bool:
    """Return whether a node was deleted before it had reported a whole day with an update."""
    return report.node in board.nodes.gone and not (isinstance(report, Passed) and report.days)


def has_peer_run_update_for_a_day(board: Board, report: Entry, now: Timestamp) -> bool:
    """Return whether a healthy node of the same group has run a report's update for a day."""
    same = _select_reports_on(board.reports, report.update)
    peers = [each for each in same if is_same_node_group(each, report.update)]
    return _has_lasted(DAY, board, peers, now)


def running_since(report: Trying | Passed) -> Timestamp:
    """Return since when a node has run an update without a reset."""
    return (isinstance(report, Passed) and report.since) or report.at


def has_run_update_for(seconds: float, report: Trying | Passed, now: Timestamp) -> bool:
    """Return whether a node has run an update for so long, and has reported the whole days of it.

    The clock alone also counts the time of a hang, until the node has been reset and has polled.
    """
    since = running_since(report)
    days = count_days_with_update(report, now) if isinstance(report, Passed) else 0
    reported = days + max(0.0, seconds_between(since, report.at)) / DAY
    return reported >= min(seconds // DAY, MAX_DAYS) and seconds_between(since, now) >= seconds


def _has_lasted(seconds: float, board: Board, reports: Sequence[Entry], now: Timestamp) -> bool:
    successes = select_successes_of_healthy_nodes(board, reports, now)
    return any(has_run_update_for(seconds, each, now) for each in successes)


def _select_reports_on(reports: Sequence[Entry], update: BoardUpdate) -> list[Trying | Passed]:
    """Return the trials and successes of an update. Another kernel makes another update."""
    return [
        each
        for each in reports
        if isinstance(each, Trying | Passed)
        and is_entry_about_any_part(each, update.parts)
        and find_kernel_part(each.update) == find_kernel_part(update)
    ]
