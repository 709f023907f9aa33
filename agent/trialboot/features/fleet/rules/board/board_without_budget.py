"""Gives a board without the key `budget` the pace of 0.5.0, on which released plays rely.

The pace grows with the age of the successes. A fresh one lets one node update, a day-old one three
nodes at once, and so on, tripling each day up to `MAX_DAYS`.
"""

from collections.abc import Iterable
from typing import Final

from trialboot.core.rollout.board import ENOUGH, BoardSettings
from trialboot.core.rollout.board_entries import Proven
from trialboot.features.fleet.rules.board.evidence_on_update import ReportsOnUpdate

MAX_DAYS: Final = 6
"""The days on an update that a node reports."""
_GROWTH: Final = 3


def is_budget_unlimited(rules: BoardSettings, evidence: ReportsOnUpdate) -> bool:
    """Return whether all nodes may try an update at once, without taking a turn."""
    return rules.budget is None and evidence.loaded >= ENOUGH


def count_allowed_turns(proofs: Iterable[Proven]) -> int:
    """Return how many nodes may try a part at once, given its successes under load."""
    return sum({each.node: _GROWTH ** min(each.days, MAX_DAYS) for each in proofs}.values())
