"""Lays out the budget in `kubectl trialboot status`: its size, who uses it, and who is next."""

from collections.abc import Iterator, Sequence
from typing import Final

from trialboot.core.rollout.board import Board
from trialboot.core.timestamp import Timestamp
from trialboot.features.fleet.rules.overview.budget_usage import (
    KEEP_UP_DAYS,
    count_nodes_long_without_turn,
    find_next_nodes,
    find_users_of_budget,
)
from trialboot.features.fleet.rules.overview.rollout_overview import NodeRolloutStatus
from trialboot.features.fleet.rules.turns.budget import budget_size, describe_nodes_at_risk
from trialboot.report.layout.screen_layout import Cell, warning_text

_MAX_NAMES: Final = 6


def render_budget_rows(
    found: Sequence[NodeRolloutStatus], board: Board, now: Timestamp
) -> Iterator[tuple[Cell, Cell]]:
    """Yield the rows. `board` has what the Node objects show."""
    budget, size = board.rules.budget, budget_size(board)
    users = find_users_of_budget(found, board, now)
    share = f" ({budget} of {board.nodes.count}, at least 2)" if budget.is_percent else ""
    yield "budget", f"{len(users)} of {size} in use{share}"
    if users:
        yield "at risk", describe_nodes_at_risk(users, _MAX_NAMES)
    if names := [each.node.name for each in find_next_nodes(found)]:
        more = f" and {len(names) - _MAX_NAMES} more" if len(names) > _MAX_NAMES else ""
        first = ", ".join(names[:_MAX_NAMES])
        yield "next", f"whichever is rebooted first in a free turn: {first}{more}"
    if late := count_nodes_long_without_turn(found, board, now):
        remedy = "reboot more often, or in a longer window with kured, or raise «budget»"
        text = f"{late} nodes have had no turn in {KEEP_UP_DAYS} days: {remedy}"
        yield warning_text("too slow"), text
