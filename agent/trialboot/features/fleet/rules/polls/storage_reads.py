"""Decides which polls read Longhorn: those on which a turn depends.

Any other poll shows what the last reading found. That may keep a no, but never gives a turn.
"""

from dataclasses import dataclass, replace
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.kubernetes.replicated_volumes import ReplicatedVolume
from trialboot.core.rollout.armed_update import find_armed_update
from trialboot.core.rollout.board import Board, Gate
from trialboot.core.rollout.board_entries import Soaking
from trialboot.core.status_enums import Phase
from trialboot.core.timestamp import Timestamp, seconds_between
from trialboot.features.fleet.rules.board.evidence_on_update import DAY
from trialboot.features.fleet.rules.own_node_facts import OwnNodeFacts
from trialboot.features.fleet.rules.packages.package_turns import decide_upgrade
from trialboot.features.fleet.rules.polls.entry_and_permission import decide_entry_and_permission
from trialboot.features.fleet.rules.soaks.soak import WATCH_LASTS
from trialboot.features.fleet.rules.turns.storage import is_reboot_a_repair, why_storage_holds

READING_LASTS: Final = DAY / 2
"""Seconds for which a reading is shown, so that it is no older than that of a node at rest."""
HOLD_LASTS: Final = 300.0
"""The same for a reading that holds the node. The end of a rebuild must end its alert."""
WAITING_RATE: Final = 4000
"""Bytes a second that a node reads of Longhorn while it waits for it."""


@dataclass(frozen=True, slots=True, kw_only=True)
class VolumeReading:
    """What a poll has read of Longhorn."""

    at: Timestamp
    volumes: tuple[ReplicatedVolume, ...] | Unknown
    has_failed: bool = False
    """As `OwnNodeFacts.is_storage_failing`."""
    received: int = 0
    """The bytes that it has cost."""


def with_reading(
    board: Board, this: OwnNodeFacts, reading: VolumeReading | None, *, is_new: bool
) -> OwnNodeFacts:
    """Return the facts of a node that runs Longhorn, with this poll's reading or the last one."""
    if board.rules.gate is Gate.OPEN:
        return this
    if reading is None or _is_on_trial(this):
        return replace(this, is_storage_unread=True)
    return replace(
        this,
        volumes=reading.volumes,
        is_storage_failing=reading.has_failed,
        is_storage_unread=not is_new,
    )


def must_read_volumes(
    board: Board,
    this: OwnNodeFacts,
    last: VolumeReading | None,
    *,
    is_asked: bool,
    clock: Timestamp,
    now: Timestamp,
) -> bool:
    """Return whether a poll reads Longhorn. `is_asked`: a command asks whether it may reboot."""
    if board.rules.gate is Gate.OPEN or _is_on_trial(this):
        return False
    if last is None or not 0 <= (age := seconds_between(last.at, clock)) < READING_LASTS:
        return True
    before = with_reading(board, this, last, is_new=False)
    if is_asked or _does_turn_depend_on_volumes(board, this, clock, now):
        is_waiting = why_storage_holds(board, this.node, before.replicas, now)
        pause = min(HOLD_LASTS, last.received // WAITING_RATE)
        return not is_waiting or is_reboot_a_repair(this.trial) or age >= pause
    alone = replace(board, entries=())  # the board itself shows when other nodes are back
    return age >= HOLD_LASTS and bool(why_storage_holds(alone, this.node, before.replicas, now))


def _is_on_trial(this: OwnNodeFacts) -> bool:
    return this.trial.phase in {Phase.TRIAL, Phase.CONDEMNED}


def _does_turn_depend_on_volumes(
    board: Board, this: OwnNodeFacts, clock: Timestamp, now: Timestamp
) -> bool:
    """Return whether the board would let a node upgrade or reboot, and the node means to."""
    unread = replace(this, is_storage_unread=True)
    waits = {decide_upgrade(board, each, clock=clock, now=now)[1] for each in (this, unread)}
    if len(waits) > 1 or this.trial.wants_reboot:
        return True
    if find_armed_update(this.trial):
        return decide_entry_and_permission(board, this, now=now).permission.is_granted
    return _is_at_rest(board, this, clock)


def _is_at_rest(board: Board, this: OwnNodeFacts, clock: Timestamp) -> bool:
    """Return whether a node follows no update, so that a poll only renews its word on a reboot."""
    is_watching = this.last_turn and seconds_between(this.last_turn.at, clock) < WATCH_LASTS
    is_soaking = any(isinstance(each, Soaking) for each in board.reports_by(this.node))
    is_upgrading = this.packages.request or this.packages.turn
    return not (is_watching or is_soaking or is_upgrading)
