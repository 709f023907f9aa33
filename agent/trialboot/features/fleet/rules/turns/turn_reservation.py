"""Decides when a node takes its turn before it goes down, and when it stops asking for reboots.

A yes of `may-reboot` reserves the turn, and the shutdown relies on that. Any other reboot asks
during its shutdown, where a node that carries the API server, or the way to it, gets no answer.
A FleetLock slot is reserved only after a reboot that did not try the update.
"""

from dataclasses import dataclass, replace
from typing import ClassVar, Final

from trialboot.core.basic_host_facts import BootId
from trialboot.core.boot_set import Fingerprint
from trialboot.core.rollout.armed_update import find_armed_update
from trialboot.core.rollout.board import Permission
from trialboot.core.status_enums import IN_VAIN, BoardAnswer
from trialboot.core.timestamp import NEVER, Timestamp, seconds_between
from trialboot.core.trial.order_of_events import (
    is_permission_for_withdrawn_failure,
    list_past_events,
)
from trialboot.core.trial.state import Trial
from trialboot.core.trial.state_machine.failure_list import find_blame_ended_by_new_dependency
from trialboot.core.trial.state_machine.second_trial import first_inconclusive_failure
from trialboot.core.trial.state_types import BootSetWithEntry
from trialboot.core.trial.timeline_tags import TimelineTag

RESERVATION_LASTS: Final = 3600.0
"""Seconds from `may-reboot` to the shutdown, which include a drain."""
UNUSED_TURN_LASTS: Final = 180.0
"""Seconds after a yes at which an uncordoned node gives back a turn that it can do without."""
RESERVED: Final = Permission(
    answer=BoardAnswer.GO,
    why="this node reserved its turn before it went down",
    must_report_turn=True,
)
MAX_MISSED: Final = 2
"""Reboots with a reservation that may miss the update. A lost one-shot is set once more."""


@dataclass(frozen=True, slots=True, kw_only=True)
class TurnReservation:
    """A node's turn for an update."""

    STORED_AS: ClassVar[str] = "Reservation"

    fingerprint: Fingerprint
    boot: BootId
    at: Timestamp
    """When it was last changed."""
    is_held: bool = False
    """False if it was given up, or if this only records a shutdown that got no answer."""
    missed: int = 0
    """Earlier boots that ended with a reservation, without a trial of the update."""
    unanswered: int = 0
    """Shutdowns that did not reach the API server, although the poll before them did."""
    follows: tuple[Timestamp, ...] = ()
    """As in `DatedPermission`."""


def reservation_for_this_boot(
    stored: TurnReservation | None, trial: Trial
) -> TurnReservation | None:
    """Return a stored reservation as it stands in the trial's boot; None if it is obsolete."""
    armed = find_armed_update(trial)
    if not (stored and armed) or stored.fingerprint != armed.boot_set.fingerprint:
        return None
    if is_permission_for_withdrawn_failure(trial, stored):
        return None
    if stored.boot == trial.boot:
        return stored
    return replace(stored, boot=trial.boot, is_held=False, missed=stored.missed + stored.is_held)


def has_reboot_skipped_update(trial: Trial, now: Timestamp, uptime: float) -> bool:
    """Return whether the update was armed before this boot, so that a reboot has missed it.

    The trial's timeline names that boot. Once it has dropped the line, the dates tell.
    """
    lines = (each for each in reversed(trial.story) if each.tag is TimelineTag.ARMED)
    by_date = seconds_between(trial.armed_at, now) > uptime
    is_earlier = next((each.boot != trial.boot for each in lines), by_date)
    return find_armed_update(trial) is not None and is_earlier


def is_second_trial_armed(trial: Trial) -> bool:
    """Return whether the update repeats a failed trial, or a part of it.

    No package asks for that reboot.
    """
    armed = find_armed_update(trial)
    if armed is None:
        return False
    parts = {*armed.update.parts} if armed.update else set()
    is_split = parts and any(parts < {*x.blame.parts} for x in trial.condemned if x.blame)
    inconclusive = first_inconclusive_failure(trial, armed.boot_set.fingerprint)
    return bool(inconclusive or is_split or find_blame_ended_by_new_dependency(trial, armed))


def reservation_time_if_still_valid(
    reservation: TurnReservation | None, now: Timestamp
) -> Timestamp:
    """Return when a current reservation was last renewed; empty if it is not valid now."""
    at = reservation.at if reservation and reservation.is_held else NEVER
    return at if 0 <= seconds_between(at, now) < RESERVATION_LASTS else NEVER


def why_stop_requesting_reboots(reservation: TurnReservation | None) -> str:
    """Return why no further reboot is requested for the armed update; or empty."""
    return IN_VAIN if reservation and reservation.missed >= MAX_MISSED else ""


def expects_no_fleet_answer_at_shutdown(
    reservation: TurnReservation | None, *, control_plane: bool
) -> bool:
    """Return whether a reboot that does not ask `may-reboot` would again get no answer.

    On a worker, a single missing answer may be chance.
    """
    return reservation is not None and reservation.unanswered >= (1 if control_plane else 2)


def renew_reservation(
    before: TurnReservation | None, trial: Trial, armed: BootSetWithEntry, now: Timestamp
) -> TurnReservation:
    """Return a reservation that is held from now on."""
    return replace(before or _new_reservation(trial, armed), at=now, is_held=True)


def update_reservation(
    before: TurnReservation | None, trial: Trial, reserved: Timestamp
) -> TurnReservation | None:
    """Return the record of a node that holds its turn since `reserved`; empty: it does not."""
    if reserved and (armed := find_armed_update(trial)):
        return renew_reservation(before, trial, armed, reserved)
    return before and release_reservation(before)


def release_reservation(before: TurnReservation) -> TurnReservation:
    """Return a reservation that has expired or was refused: a reboot without it is not missed."""
    return replace(before, is_held=False)


def count_shutdown_without_board_answer(
    before: TurnReservation | None, trial: Trial, armed: BootSetWithEntry, now: Timestamp
) -> TurnReservation:
    """Return the record of a shutdown that had neither a reservation nor an answer."""
    before = before or _new_reservation(trial, armed)
    return replace(before, at=now, is_held=False, unanswered=before.unanswered + 1)


def _new_reservation(trial: Trial, armed: BootSetWithEntry) -> TurnReservation:
    return TurnReservation(
        fingerprint=armed.boot_set.fingerprint,
        boot=trial.boot,
        at=NEVER,
        follows=list_past_events(trial),
    )
