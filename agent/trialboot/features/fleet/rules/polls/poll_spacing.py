"""Spaces the polls that nobody waits for, so that all nodes together read at a fixed rate.

Each poll reads a row for every node. At fixed intervals, the traffic would grow with the square of
the cluster. Shutdowns and reservations always read the board, so the budget does not rely on this.

Below about 25 nodes there is no pause. At 200 it is about an hour, and at 2,000 several hours. A
node is then slower to notice a free turn, and to answer another node's comparison of applications.
"""

from typing import Final

from trialboot.core.rollout.board import Board, Gate
from trialboot.core.rollout.board_answer_age import FRESH
from trialboot.core.rollout.board_entries import (
    ApplicationComparisonReport,
    Entry,
    Proven,
    RollbackFinished,
)
from trialboot.core.status_enums import Outcome
from trialboot.core.timestamp import Timestamp, seconds_between
from trialboot.core.trial.state import is_exempt_from_permission
from trialboot.features.fleet.rules.board.evidence_on_update import DAY
from trialboot.features.fleet.rules.own_node_facts import OwnNodeFacts
from trialboot.features.fleet.rules.polls.poll_times import jitter_fraction
from trialboot.features.fleet.rules.trials.turn_decision import is_named_as_canary

CLUSTER_RATE: Final = 4000
"""Bytes a second for these polls in a whole cluster."""


def decide_poll_spacing(
    board: Board, this: OwnNodeFacts, now: Timestamp, *, nodes: int, received: int
) -> float:
    """Return `LastBoardAnswer.spacing` after a poll that has received so many bytes.

    The pauses are random, so that some node soon notices a free turn or a recall.
    """
    mean = nodes * received / CLUSTER_RATE
    if mean < FRESH or _is_urgent(board, this, now):
        return 0.0
    return float(round(min(DAY, FRESH + 2 * mean * jitter_fraction(f"{this.node} {now}"))))


def _is_urgent(board: Board, this: OwnNodeFacts, now: Timestamp) -> bool:
    """Return whether this node needs a repair, or other nodes or the operator may wait for it."""
    trial = this.trial
    reasons = (
        not all(_is_settled(each, now) for each in board.reports_by(this.node)),
        this.is_control_plane,
        trial.wants_reboot,
        trial.outcome not in {None, Outcome.SOUND},
        is_exempt_from_permission(trial),
        is_named_as_canary(board.rules, this.node),
        board.rules.gate is Gate.OPEN,
    )
    return any(reasons)


def _is_settled(report: Entry, now: Timestamp) -> bool:
    if isinstance(report, Proven):
        return not (report.is_unhealthy or _may_get_load(report, now))
    return isinstance(report, RollbackFinished | ApplicationComparisonReport)


def _may_get_load(report: Proven, now: Timestamp) -> bool:
    """Return whether the next drain may let a node soak under load, which widens the rollout."""
    return report.lacks_usual_work and seconds_between(report.at, now) < DAY
