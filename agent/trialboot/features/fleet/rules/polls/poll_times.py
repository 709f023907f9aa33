"""Decides when a node next polls the fleet's board.

While no update waits and there is nothing to report, it polls once a day, because a board may
have been created or deleted in the meantime. After a trial or a package run it polls each hour:
the update may be recalled, or break an application that arrives later. In a large cluster
`poll_spacing.py` stretches these pauses. A node whose board was deleted keeps looking for it.
"""

from collections.abc import Iterator
from dataclasses import dataclass, field
from hashlib import sha256
from typing import Final

from trialboot.core.basic_host_facts import BootId, Unknown
from trialboot.core.kubernetes.remembered_pods import MOVE_LASTS
from trialboot.core.rollout.armed_update import find_armed_update, has_board_answer_for_update
from trialboot.core.rollout.board import (
    BoardMembership,
    BoardSettings,
    BoardUpdate,
    LastBoardAnswer,
    LastTakenTurn,
)
from trialboot.core.rollout.board_entries import (
    Entry,
    Failed,
    Proven,
    Rebooting,
    Soaking,
    Trying,
    Upgrading,
    list_reports,
)
from trialboot.core.rollout.may_reboot import list_cluster_holds
from trialboot.core.status_enums import (
    BoardAnswer,
    KnownGoodComparison,
    Outcome,
    Phase,
    short_fingerprint,
)
from trialboot.core.timestamp import NEVER, Timestamp, seconds_between
from trialboot.core.trial.state import Trial, is_known_good
from trialboot.core.trial.state_machine.probation import why_crashes_pause_rollout
from trialboot.core.trial.state_machine.second_trial import (
    first_inconclusive_failure,
    open_inconclusive_failures,
)
from trialboot.features.fleet.rules.board.evidence_on_update import DAY, RECENT_DAYS
from trialboot.features.fleet.rules.own_node_facts import OwnNodeFacts
from trialboot.features.fleet.rules.polls.poll_state import (
    CONTROL_PLANE_ROLE,
    PollState,
    has_own_entry_changed,
)
from trialboot.features.fleet.rules.soaks.soak import can_success_still_fail
from trialboot.features.fleet.rules.trials.trial_report import PERMISSION_LASTS
from trialboot.features.fleet.rules.turns.broken_nodes import is_report_on_boot_without_trial
from trialboot.features.fleet.rules.turns.turn_reservation import (
    TurnReservation,
    reservation_time_if_still_valid,
)
from trialboot.package_rollout.failures.failure_states import FailureState
from trialboot.package_rollout.failures.package_results import (
    APPLICATIONS_RECOVER_WITHIN,
    PackageFacts,
    PackageResults,
    find_end_of_wait_for_applications,
)
from trialboot.package_rollout.turn.turn_states import UPGRADED

SOON, RARELY = 600.0, 3600.0
"""Seconds between two polls while an update waits; `RARELY` once it has failed somewhere."""
SHORTEST_POLL_PAUSE: Final = 15.0
_WITH_TURN: Final = 60.0
_IN_PACKAGE_SOAK: Final = 150.0
_IN_REPAIR: Final = 30.0
_SOAK: Final = BoardSettings().soak


@dataclass(frozen=True, slots=True, kw_only=True)
class LocalFleetState:
    """What a node knows without asking the cluster."""

    trial: Trial
    wanted: BoardUpdate | None
    """What the armed update changes, if that is known."""
    refused: Entry | None = None
    """The report of a rehearsal on this node; None if it refused nothing."""
    membership: BoardMembership
    asked: LastBoardAnswer | None
    last: PollState | None
    share: float
    """See `jitter_fraction`."""
    reservation: TurnReservation | None = None
    packages: PackageFacts = field(default_factory=PackageFacts)
    has_failing_application: bool = False
    """An application failed here at the last poll, and other nodes may yet say why."""
    failures_changed_at: Timestamp = NEVER
    """As in `UsualApplicationHealth`."""
    has_waiting_packages: bool = False


def jitter_fraction(identity: str) -> float:
    """Return a node's time of day as a fraction from 0 to 1, so that not all poll at once."""
    digits = sha256(identity.encode("utf-8", "replace")).hexdigest()[:8]
    return int(digits, 16) / 0x1_0000_0000


def seconds_until_next_poll(known: LocalFleetState, *, now: Timestamp) -> float:
    """Return the seconds until the next poll of the board; 0 means now."""
    trial, membership = known.trial, known.membership
    armed = find_armed_update(trial)
    if armed and not has_board_answer_for_update(armed, known.asked):
        return 0.0
    wanted = known.wanted or Unknown("it was not read")
    this = OwnNodeFacts(
        node="",
        trial=trial,
        last_turn=membership.last_turn,
        wanted=wanted,
        refused=known.refused,
        packages=known.packages,
        reserved=reservation_time_if_still_valid(known.reservation, now),
    )
    if membership.seen and (
        has_own_entry_changed(known.last, this, now=now) or _needs_fresh_fleet_answer(known)
    ):
        return 0.0
    pause = min(_applicable_poll_intervals(known, now), default=None) if membership.seen else None
    if known.last and known.last.board.missing_since:  # it may come back, with a pause or a stop
        pause = SOON
    if pause is None:
        return _seconds_until_daily_poll(membership.polled_at, now, known.share)
    age = seconds_between(membership.polled_at, now)
    # A last poll far in the future was stamped by a clock that was ahead.
    return 0.0 if age < -pause else min(pause, max(0.0, pause - age))


def _needs_fresh_fleet_answer(known: LocalFleetState) -> bool:
    """Return whether a node has not asked about the reboot that it wants, or has just had."""
    trial, last = known.trial, known.last
    if trial.wants_reboot:
        return known.asked is None or known.asked.return_turn is None
    is_first_in_boot = last is not None and last.boot != trial.boot
    if is_first_in_boot and trial.pinned and trial.judged:
        return True  # the board may still say that it is rebooting
    is_server = last is not None and last.role == CONTROL_PLANE_ROLE
    return known.asked is None and (is_server or trial.phase is Phase.RECOVERED)


def _applicable_poll_intervals(known: LocalFleetState, now: Timestamp) -> Iterator[float]:
    """Yield the longest pause after the last poll for each reason to poll."""
    trial, last_turn, last = known.trial, known.membership.last_turn, known.last
    spacing = _spacing(known)
    if find_armed_update(trial):
        has_failed = known.asked and known.asked.permission.answer is BoardAnswer.FAILED
        yield max(spacing, RARELY if has_failed else SOON)
    if trial.wants_reboot or known.packages.turn:
        yield SOON
    does_upgrade_wait = known.asked and known.asked.upgrade_wait
    if last_turn or known.has_waiting_packages or does_upgrade_wait:
        yield max(spacing, RARELY)
    yield from _poll_intervals_for_packages(known, now)
    if known.asked and any(list_cluster_holds(trial, known.asked)):
        yield max(spacing, SOON)
    if (last and last.has_quorum_turn) or reservation_time_if_still_valid(known.reservation, now):
        yield _WITH_TURN
    if last:
        yield from _poll_intervals_for_reports(known, last, now)


def _poll_intervals_for_packages(known: LocalFleetState, now: Timestamp) -> Iterator[float]:
    turn, results = known.packages.turn, known.packages.results
    if turn and turn.new and known.packages.turn_state in UPGRADED:  # others wait for its soak
        yield max(SHORTEST_POLL_PAUSE, min(_IN_PACKAGE_SOAK, turn.sound_for))
    if known.last and known.last.awaits_new_pods:  # a question and its answer fit into one soak
        yield max(SHORTEST_POLL_PAUSE, min(SOON, known.last.soak / 6))
    if results.watch and results.watch.versions:  # others may ask if an application has worked
        yield max(_spacing(known), RARELY)
        if known.has_failing_application and seconds_between(results.watch.since, now) < DAY:
            yield SOON
    changed_at = known.failures_changed_at
    if results.watch and changed_at and abs(seconds_between(changed_at, now)) < MOVE_LASTS:
        yield SOON  # the node before or after this one knows more about that application
    yield from _poll_intervals_for_failures(results, now)


def _poll_intervals_for_failures(results: PackageResults, now: Timestamp) -> Iterator[float]:
    for each in results.failures:
        left = seconds_between(now, find_end_of_wait_for_applications(each, results.last_run))
        if 0 < left <= APPLICATIONS_RECOVER_WITHIN:  # an operator waits
            yield _IN_REPAIR
        is_common = each.state is FailureState.APPLICATIONS_HOLD  # no budget limits their number
        yield _failure_poll_interval(each.at, now, shortest=SOON if is_common else _WITH_TURN)


def _failure_poll_interval(failed_at: Timestamp, now: Timestamp, *, shortest: float) -> float:
    """Return the pause of a node with a failure, which it writes again if the board loses it.

    Each other node remembers the failure once it has polled: most within an hour, all within two
    days. Meanwhile they may also say that they have had the same loss.
    """
    age = abs(seconds_between(failed_at, now))
    return min(SOON, max(shortest, age / 10)) if age < RECENT_DAYS * DAY else RARELY


def _poll_intervals_for_reports(
    known: LocalFleetState, last: PollState, now: Timestamp
) -> Iterator[float]:
    trial, last_turn = known.trial, known.membership.last_turn
    for report in list_reports(last.entry):
        if isinstance(report, Failed):
            yield _failure_poll_interval(report.at, now, shortest=_WITH_TURN)
        is_watched = _is_watching(report, last, last_turn, now)
        awaits_load = is_watched and isinstance(report, Proven) and report.lacks_usual_work
        if is_watched and last.boot != trial.boot:
            yield 0.0  # servers must not take the time of a hang for the age of its success
        elif isinstance(report, Rebooting):  # others wait until it is withdrawn
            yield SOON
        elif isinstance(report, Soaking):
            yield _soak_poll_interval(report, last, trial, known.membership.polled_at)
        elif awaits_load or _may_go_back(report, trial):
            yield max(_spacing(known), _idle_poll_interval(report, last, now))
        elif is_watched and known.has_failing_application:
            yield SOON


def _spacing(known: LocalFleetState) -> float:
    return known.asked.spacing if known.asked and not known.has_failing_application else 0.0


def do_others_wait_for_own_report(last: PollState | None) -> bool:
    """Return whether other nodes may be waiting for this node's next report."""
    return any(map(_is_awaited, list_reports(last.entry if last else None)))


def _is_awaited(report: Entry) -> bool:
    match report:
        case Soaking() | Upgrading() | Failed(is_unhealthy=True) | Proven(lacks_usual_work=True):
            return True
        case _:
            return report.is_under_way or is_report_on_boot_without_trial(report)


def _may_go_back(report: Entry, trial: Trial) -> bool:
    """Return whether a report is that of a fault in the soak of the known-good."""
    good = short_fingerprint(trial.known_good.fingerprint) if trial.known_good else None
    return report.boot_set == good and isinstance(report, Trying | Failed)


def _is_watching(
    report: Entry, last: PollState, last_turn: LastTakenTurn | None, now: Timestamp
) -> bool:
    if not (last_turn and isinstance(report, Proven)) or last_turn.update != report.update:
        return False
    return can_success_still_fail(report, BoardSettings(soak=last.soak), now)


def _idle_poll_interval(report: Entry, last: PollState, now: Timestamp) -> float:
    """Return a pause in which the next node's soak cannot end; `SOON` once the rollout rests."""
    return min(SOON, max(SHORTEST_POLL_PAUSE, last.soak / 3, seconds_between(report.at, now) / 10))


def _soak_poll_interval(
    report: Soaking, last: PollState, trial: Trial, polled_at: Timestamp
) -> float:
    """Return the pause in a soak: up to its end, or growing while it cannot begin or end."""
    if last.boot != trial.boot:
        return 0.0
    age = seconds_between(report.at, polled_at)
    return min(SOON, max(SHORTEST_POLL_PAUSE, abs(last.soak - age) if report.boot else age))


def _seconds_until_daily_poll(polled_at: Timestamp, now: Timestamp, share: float) -> float:
    """Return the seconds until this node's daily poll, at least half a day after the last."""
    age = seconds_between(polled_at, now)
    if not polled_at or age < 0:  # never, or the clock was set back
        return 0.0
    midnight = Timestamp(f"{polled_at[:10]}T00:00:00Z")
    passed = seconds_between(midnight, polled_at)
    pause = DAY / 2 + (share * DAY - passed - DAY / 2) % DAY
    return max(0.0, pause - age)


# --- FleetLock ----------------------------------------------------------------------------------


def seconds_until_slot_release(
    known: LocalFleetState, *, boot: BootId, uptime: float, now: Timestamp
) -> float | None:
    """Return the seconds until this node may release its FleetLock slot; None if it already has.

    It releases the slot once in each boot and after each request, because an answer may have been
    lost.
    """
    asked_at = known.asked.at if known.asked else ""
    has_given = known.last is not None and known.last.boot == boot
    # A time in the future comes from a clock that was ahead, and proves no order of events.
    if has_given and asked_at <= known.membership.polled_at <= now:
        return None
    trial, last_turn = known.trial, known.membership.last_turn
    if reservation_time_if_still_valid(known.reservation, now) or trial.boot != boot:
        return SOON
    return SOON if why_keep_fleetlock_slot(trial, last_turn, now=now, uptime=uptime) else 0.0


def why_keep_fleetlock_slot(
    trial: Trial, last_turn: LastTakenTurn | None, *, now: Timestamp, uptime: float
) -> str:
    """Return why this node keeps its slot for now; empty if it releases it.

    `last_turn` is the last update for which it had a slot. Without a turn it may still hold a
    slot, if the server's answer was lost.
    """
    reasons = _reasons_to_keep_slot(trial, last_turn, now, uptime)
    return why_crashes_pause_rollout(trial) or next(reasons, "")


def _reasons_to_keep_slot(
    trial: Trial, last_turn: LastTakenTurn | None, now: Timestamp, uptime: float
) -> Iterator[str]:
    for failed in (*trial.condemned, *open_inconclusive_failures(trial)):
        is_explained = failed.control is KnownGoodComparison.OVER
        is_open = first_inconclusive_failure(trial, failed.fingerprint) or not is_explained
        if is_open and last_turn and failed.fingerprint == last_turn.fingerprint:
            what = "did not pass" if failed.is_shared else "failed"
            yield f"{failed.release} {what} here: {failed.why}"
    is_over = bool(trial.condemned) and trial.condemned[-1].control is KnownGoodComparison.OVER
    well = {Phase.STEADY, Phase.ARMED, *((Phase.RECOVERED,) if is_over else ())}
    if trial.phase not in well:
        yield f"the node is not well: its trial is in phase {trial.phase}"
    if (
        last_turn
        and trial.phase is Phase.ARMED
        and seconds_between(last_turn.at, now) < PERMISSION_LASTS
    ):
        yield "the reboot that it is for may be under way"
    if trial.running is None or not is_known_good(trial, trial.running):
        yield "what runs is not the known-good"
    if trial.outcome is not Outcome.SOUND:
        yield "this boot has no sound verdict"
    if uptime < _SOAK:
        yield f"this boot is younger than {_SOAK / 60:.0f} minutes"
