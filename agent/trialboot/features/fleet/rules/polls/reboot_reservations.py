"""Decides whether a yes of `may-reboot` reserves a turn, and when an unused one is given back."""

from dataclasses import replace

from trialboot.core.rollout.armed_update import find_armed_update
from trialboot.core.rollout.board import Board
from trialboot.core.timestamp import NEVER, Timestamp, seconds_between
from trialboot.features.fleet.rules.own_node_facts import OwnNodeFacts
from trialboot.features.fleet.rules.packages.package_turns import must_reserve_for_packages
from trialboot.features.fleet.rules.turns.turn_reservation import UNUSED_TURN_LASTS


def must_reserve_turn(board: Board, this: OwnNodeFacts, *, is_armed: bool, now: Timestamp) -> bool:
    """Return whether a yes of `may-reboot` needs a turn. Observe mode writes nothing.

    Each trial needs one: the budget can fill up before the shutdown, as when the node's drained
    pods make another node soak again.
    """
    is_trial = find_armed_update(this.trial) is not None
    return is_trial or (is_armed and _does_any_reboot_need_turn(board, this, now))


def without_unused_reservation(
    board: Board, this: OwnNodeFacts, *, was_missed: bool, clock: Timestamp, now: Timestamp
) -> OwnNodeFacts:
    """End a worker's reservation if neither a drain nor a reboot has followed its yes.

    If that reboot still comes, its shutdown asks again. That would be too late where the reboot
    itself needs the turn, and it may not work on a node whose last reboot has missed the update.
    """
    is_old = bool(this.reserved) and seconds_between(this.reserved, clock) >= UNUSED_TURN_LASTS
    if not is_old or board.nodes.is_draining or was_missed:
        return this
    return this if _does_any_reboot_need_turn(board, this, now) else replace(this, reserved=NEVER)


def _does_any_reboot_need_turn(board: Board, this: OwnNodeFacts, now: Timestamp) -> bool:
    is_scarce = bool(this.is_control_plane) or this.has_replicas
    return is_scarce or must_reserve_for_packages(board, this, now)
