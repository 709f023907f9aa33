"""Derives for the plugin who uses the budget, who is next, and whether a rollout keeps up."""

from collections.abc import Sequence
from typing import Final

from trialboot.core.rollout.board import Board
from trialboot.core.rollout.board_entries import ANY_UPDATE, Proven
from trialboot.core.timestamp import Timestamp, add_seconds
from trialboot.features.fleet.rules.board.evidence_on_update import DAY
from trialboot.features.fleet.rules.overview.rollout_overview import (
    NodeRolloutStatus,
    RolloutStage,
)
from trialboot.features.fleet.rules.turns.at_risk import AtRiskReason
from trialboot.features.fleet.rules.turns.budget import budget_size, find_nodes_at_risk

KEEP_UP_DAYS: Final = 8
"""Two weekly windows. A rollout that needs more is overtaken by a kernel every two weeks."""


def find_users_of_budget(
    found: Sequence[NodeRolloutStatus], board: Board, now: Timestamp
) -> dict[str, AtRiskReason]:
    """Return the nodes that count against the budget for any of the waiting changes."""
    summaries = (each.node.summary for each in found)
    waiting = dict.fromkeys(each.update for each in summaries if each and each.waits)
    by_parts = {each.parts: each for each in reversed(waiting)}  # node groups share the budget
    return {
        name: exposure
        for update in [*reversed(by_parts.values())] or (ANY_UPDATE,)
        for name, exposure in find_nodes_at_risk(board, update, now).items()
    }


def find_next_nodes(found: Sequence[NodeRolloutStatus]) -> list[NodeRolloutStatus]:
    """Return the nodes that may go now; if there are none, those that only lack a free turn."""
    cleared = [each for each in found if each.stage is RolloutStage.CLEARED]
    return cleared or [each for each in found if each.is_queued]


def count_nodes_long_without_turn(
    found: Sequence[NodeRolloutStatus], board: Board, now: Timestamp
) -> int:
    """Count the nodes that have long lacked a turn for a proven change; 0 if they fit in one."""
    before = add_seconds(now, -KEEP_UP_DAYS * DAY)
    old = (each for each in board.reports if isinstance(each, Proven) and each.at <= before)
    proven = {part for each in old for part in each.update.parts}
    summaries = (each.node.summary for each in find_next_nodes(found))
    late = sum(
        each.since <= before and not proven.isdisjoint(each.parts) for each in summaries if each
    )
    return late if late > budget_size(board) else 0
