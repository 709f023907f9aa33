"""When a node looks at the board: rarely while nothing waits, and at once when it has news."""

from dataclasses import replace
from datetime import datetime, timedelta, timezone

import pytest

from tests.unit.core.trial import samples as trials
from tests.unit.core.trial.flat import flat_replace
from tests.unit.features.fleet.rules.answers import GO, NO
from tests.unit.features.fleet.rules.nodes import RECALLED
from tests.unit.features.fleet.rules.own_entries import BLESSED, CLAIM, SOUND, soaking
from tests.unit.features.fleet.rules.package_polls import FAILURE, fleet, poll, with_failures
from tests.unit.features.fleet.rules.samples import NEW, at, says
from trialboot.core.rollout.board import BoardMembership, LastTakenTurn, Permission
from trialboot.core.rollout.board_entries import Entry, Failed, Soaking
from trialboot.core.status_enums import BoardAnswer, BoardReportKind, Phase
from trialboot.core.timestamp import add_seconds
from trialboot.core.trial.state import Trial
from trialboot.core.trial.state_types import BootSetWithEntry
from trialboot.core.verdict import Verdict
from trialboot.features.fleet.rules.board.board_format import boot_id_on_board
from trialboot.features.fleet.rules.board.evidence_on_update import DAY
from trialboot.features.fleet.rules.polls.poll_state import PollState
from trialboot.features.fleet.rules.polls.poll_times import (
    RARELY,
    SHORTEST_POLL_PAUSE,
    SOON,
    LocalFleetState,
    jitter_fraction,
    seconds_until_next_poll,
    seconds_until_slot_release,
    why_keep_fleetlock_slot,
)
from trialboot.features.fleet.rules.turns.turn_reservation import TurnReservation
from trialboot.package_rollout.failures.failure_states import FailureState
from trialboot.package_rollout.failures.package_results import PackageFacts

SEEN = BoardMembership(seen=True, polled_at=at(60))
IDLE = LocalFleetState(
    trial=trials.STEADY, wanted=None, membership=SEEN, asked=None, last=None, share=0.5
)
WAITING = replace(IDLE, trial=trials.WAITING, wanted=NEW, asked=NO)
FAILED = replace(NO, permission=Permission(answer=BoardAnswer.FAILED, why="it failed on worker-1"))
MINUTE = 60.0


def test_idle_node_polls_daily_at_node_specific_time() -> None:
    midnight = datetime(2026, 1, 1, tzinfo=timezone.utc)
    known, now, looks = IDLE, midnight + timedelta(hours=1), []
    for _ in range(5):
        now += timedelta(
            seconds=seconds_until_next_poll(known, now=now.strftime("%Y-%m-%dT%H:%M:%SZ"))
        )
        looks.append((now - midnight) / timedelta(days=1))
        looked = replace(SEEN, polled_at=now.strftime("%Y-%m-%dT%H:%M:%SZ"))
        known = replace(known, membership=looked)
    assert looks == [1.5, 2.5, 3.5, 4.5, 5.5]  # the first look was at one o'clock


def test_node_with_a_reservation_polls_each_minute_to_give_it_back() -> None:
    held = TurnReservation(fingerprint=NO.fingerprint, boot="b", at=at(60), is_held=True)
    pauses = [
        seconds_until_next_poll(replace(WAITING, reservation=each), now=at(60))
        for each in (held, replace(held, is_held=False))
    ]
    assert pauses == [MINUTE, SOON]


FAILURE_PAUSES = pytest.mark.parametrize(
    ("minutes", "pause"), [(0, MINUTE), (30, 3 * MINUTE), (47 * 60, SOON), (48 * 60, RARELY)]
)


@FAILURE_PAUSES
def test_node_polls_often_until_all_others_know_its_failed_kernel(minutes, pause) -> None:
    failed = Failed(node="a", at=add_seconds(at(60), -minutes * MINUTE), update=NEW)
    known = replace(IDLE, last=PollState(boot=trials.STEADY.boot, entry=failed))
    assert seconds_until_next_poll(known, now=at(60)) == pause


@FAILURE_PAUSES
@pytest.mark.parametrize("is_hold", [False, True])
def test_node_polls_often_until_all_others_know_its_failed_package(minutes, pause, is_hold):
    failure = replace(FAILURE, at=add_seconds(at(60), -minutes * MINUTE))
    if is_hold:
        failure = replace(failure, losses=("d",)).with_state(FailureState.APPLICATIONS_HOLD)
    facts = with_failures(PackageFacts(), failure)
    known = replace(IDLE, packages=facts, last=poll(fleet(), facts, now=at(60)).poll_state)
    assert seconds_until_next_poll(known, now=at(60)) == (max(SOON, pause) if is_hold else pause)


def test_missed_daily_poll_runs_immediately() -> None:
    assert (
        seconds_until_next_poll(IDLE, now="2026-01-01T12:00:10Z") > 0
    )  # half a day after the last one
    assert seconds_until_next_poll(IDLE, now="2026-01-02T12:00:00Z") == 0
    assert seconds_until_next_poll(IDLE, now="2026-01-09T07:00:00Z") == 0


@pytest.mark.parametrize("polled_at", ["", "2027-01-01T00:00:00Z"])
def test_node_polls_immediately_if_last_poll_is_missing_or_in_future(polled_at: str) -> None:
    known = replace(IDLE, membership=BoardMembership(polled_at=polled_at))
    assert seconds_until_next_poll(known, now=at(60)) == 0


def test_newly_armed_candidate_triggers_poll_even_without_known_board() -> None:
    for membership in (SEEN, BoardMembership()):
        known = replace(WAITING, asked=None, membership=membership)
        assert seconds_until_next_poll(known, now=at(60)) == 0
        other = replace(
            known, asked=GO, trial=flat_replace(trials.WAITING, candidate=trials.OTHER)
        )
        assert seconds_until_next_poll(other, now=at(60)) == 0


def test_waiting_node_polls_every_ten_minutes_but_hourly_if_change_has_failed() -> None:
    assert seconds_until_next_poll(WAITING, now=at(60)) == SOON
    assert seconds_until_next_poll(WAITING, now=at(67)) == 3 * MINUTE
    assert seconds_until_next_poll(WAITING, now=at(70)) == 0
    assert seconds_until_next_poll(WAITING, now=at(50)) == SOON  # the clock was set back
    ahead = replace(SEEN, polled_at="2036-01-01T00:00:00Z")
    assert seconds_until_next_poll(replace(WAITING, membership=ahead), now=at(60)) == 0
    failed = replace(WAITING, asked=FAILED)
    assert seconds_until_next_poll(failed, now=at(60)) == RARELY
    assert seconds_until_next_poll(failed, now=at(120)) == 0


def test_armed_node_without_board_keeps_daily_poll_interval() -> None:
    off = replace(NO, permission=Permission(answer=BoardAnswer.OFF, why="no board"))
    known = replace(WAITING, asked=off, membership=replace(SEEN, seen=False))
    assert seconds_until_next_poll(known, now=at(61)) > DAY / 2


def test_trial_result_triggers_immediate_poll_only_if_board_exists() -> None:
    blessed = replace(IDLE, trial=BLESSED, membership=replace(SEEN, last_turn=CLAIM))
    assert seconds_until_next_poll(blessed, now=at(60)) == 0
    without = replace(blessed, membership=replace(SEEN, last_turn=CLAIM, seen=False))
    assert seconds_until_next_poll(without, now=at(60)) > DAY / 2


def test_daily_poll_times_are_spread_evenly_by_node_identity() -> None:
    shares = sorted(jitter_fraction(f"node {number}") for number in range(1000))
    assert 0 <= shares[0] < 0.02
    assert 0.98 < shares[-1] < 1
    assert 0.45 < shares[500] < 0.55
    assert jitter_fraction("node 1") == jitter_fraction("node 1")


# --- FleetLock ----------------------------------------------------------------------------------

PROVEN = replace(IDLE, trial=BLESSED, membership=BoardMembership(last_turn=CLAIM, polled_at=at(1)))


def until_back(known: LocalFleetState, uptime: float = 1800.0) -> float | None:
    return seconds_until_slot_release(known, boot=trials.HERE, uptime=uptime, now=at(60))


def test_fleetlock_slot_is_released_once_per_boot_after_30_minutes() -> None:
    assert until_back(PROVEN, uptime=1799.0) == SOON
    assert until_back(PROVEN) == 0
    assert until_back(replace(PROVEN, last=PollState(boot=trials.LATER))) == 0
    assert until_back(replace(PROVEN, last=PollState(boot=trials.HERE))) is None


def test_slot_is_released_after_cancelled_reboot() -> None:
    given = replace(PROVEN, last=PollState(boot=trials.HERE), asked=replace(GO, at=at(2)))
    assert until_back(given) == 0
    assert until_back(replace(given, membership=replace(SEEN, polled_at=at(2)))) is None
    ahead = replace(SEEN, polled_at="2036-01-01T00:00:00Z")
    assert until_back(replace(given, membership=ahead)) == 0


def test_reserved_slot_is_kept_until_the_reservation_expires() -> None:
    held = TurnReservation(fingerprint=CLAIM.fingerprint, boot=trials.HERE, at=at(1), is_held=True)
    assert until_back(replace(PROVEN, reservation=held)) == SOON
    assert until_back(replace(PROVEN, reservation=replace(held, at=at(0)))) == 0


def test_slot_is_kept_if_record_is_from_another_boot_or_verdict_is_worse() -> None:
    assert until_back(replace(PROVEN, trial=replace(BLESSED, boot=trials.LATER))) == SOON
    assert until_back(replace(PROVEN, trial=replace(BLESSED, judged=trials.WORSE))) == SOON


WAITS = replace(trials.WAITING, judged=trials.SOUND)
FAILED_HERE = replace(trials.RECOVERED, judged=trials.SOUND)


def why(
    trial: Trial, claim: LastTakenTurn | None = CLAIM, *, minute: int = 50, uptime: float = 2000.0
) -> str:
    return why_keep_fleetlock_slot(trial, claim, now=at(minute), uptime=uptime)


def test_slot_of_blessed_candidate_is_released_after_soak() -> None:
    assert why(BLESSED) == why(BLESSED, minute=11) == ""
    assert why(BLESSED, uptime=1799.0) == "this boot is younger than 30 minutes"


def test_slot_of_untried_candidate_is_released_after_ten_minutes() -> None:
    assert why(WAITS) == why(WAITS, None) == why(WAITS, minute=20) == ""
    assert why(WAITS, minute=19) == "the reboot that it is for may be under way"


def test_slot_of_failed_candidate_is_kept_until_retry() -> None:
    kept = "6.1-new failed here: bad"
    assert why(FAILED_HERE) == kept
    assert why(flat_replace(FAILED_HERE, phase=Phase.ARMED, candidate=trials.OTHER)) == kept
    assert why(flat_replace(FAILED_HERE, phase=Phase.STEADY, condemned=())) == ""
    before = replace(BLESSED, condemned=(trials.condemned(trials.OTHER),))
    assert why(before) == why(before, None) == "", "another one failed"


@pytest.mark.parametrize("phase", [Phase.TRIAL, Phase.CONDEMNED, Phase.RECOVERED, Phase.STRANDED])
def test_slot_is_kept_during_trial_and_after_failure(phase: Phase) -> None:
    told = f"the node is not well: its trial is in phase {phase}"
    assert why(flat_replace(BLESSED, phase=phase), None) == told


@pytest.mark.parametrize("verdict", [None, trials.UNSURE, trials.WORSE])
def test_slot_is_kept_without_a_sound_verdict(verdict: Verdict | None) -> None:
    assert why(replace(BLESSED, judged=verdict)) == "this boot has no sound verdict"


@pytest.mark.parametrize("running", [None, trials.GOOD])
def test_slot_is_kept_while_known_good_is_not_running(running: BootSetWithEntry | None) -> None:
    assert why(replace(BLESSED, running=running)) == "what runs is not the known-good"


def pause_with(report: Entry, soak: float, now: str) -> float:
    """Return the pause after a poll of a node that has accepted the change."""
    report = replace(report, boot=boot_id_on_board(BLESSED))
    last = PollState(boot=BLESSED.boot, entry=report, soak=soak)
    membership = BoardMembership(seen=True, polled_at=now, last_turn=CLAIM)
    return seconds_until_next_poll(
        replace(IDLE, trial=BLESSED, membership=membership, last=last), now=now
    )


@pytest.mark.parametrize(
    ("report", "soak", "now", "pause"),
    [
        (soaking(20), 1800, at(45), 300),
        (soaking(20), 1800, at(50), SHORTEST_POLL_PAUSE),
        (soaking(20), 1800, at(54), 240),
        (replace(SOUND, idle=True), 300, at(25), 100),
        (replace(SOUND, idle=True), 300, at(70), 300),
        (replace(SOUND, idle=True), 300, at(600), SOON),
        (SOUND, 1800, "2026-01-07T12:00:00Z", RARELY),
        (replace(SOUND, idle=True, rechecked=True), 1800, "2026-02-01T12:00:00Z", RARELY),
    ],
)
def test_polls_thin_out_after_the_end_of_a_soak(
    report: Entry, soak: float, now: str, pause: float
) -> None:
    assert pause_with(report, soak, now) == pause


def test_refusal_of_a_rehearsal_and_a_recall_are_news() -> None:
    for known in (
        replace(IDLE, refused=says("", BoardReportKind.REFUSED)),
        replace(IDLE, trial=RECALLED, asked=GO),
    ):
        assert seconds_until_next_poll(known, now=at(60)) == 0


def test_node_with_a_failing_application_keeps_polling_after_its_soak() -> None:
    entry = replace(SOUND, boot=boot_id_on_board(BLESSED))
    known = replace(
        IDLE,
        trial=BLESSED,
        membership=replace(SEEN, last_turn=CLAIM),
        last=PollState(boot=BLESSED.boot, entry=entry),
    )
    assert seconds_until_next_poll(known, now=at(60)) == RARELY
    failing = replace(known, has_failing_application=True)
    assert seconds_until_next_poll(failing, now=at(60)) == SOON


def test_node_that_has_given_an_update_up_answers_the_others_each_hour() -> None:
    now = "2026-03-01T12:00:00Z"
    seen = replace(SEEN, polled_at=now, last_turn=replace(CLAIM, fingerprint="given up"))
    assert seconds_until_next_poll(replace(IDLE, membership=seen), now=now) == RARELY


def test_spacing_stretches_the_polls_of_waiting_and_updated_nodes() -> None:
    spaced = replace(NO, spacing=5000)
    updated = replace(
        IDLE,
        trial=BLESSED,
        membership=replace(SEEN, last_turn=CLAIM),
        last=PollState(boot=BLESSED.boot, entry=SOUND),
    )
    for known in (WAITING, updated):
        assert seconds_until_next_poll(replace(known, asked=spaced), now=at(60)) == 5000


@pytest.mark.parametrize("report", [SOUND, SOUND.as_kind(Soaking)])
def test_node_that_watches_a_success_polls_even_before_its_verdict_after_a_reset(report) -> None:
    last = PollState(boot="the boot before", entry=replace(report, boot="its digest"))
    trial = replace(BLESSED, judged=None)
    known = replace(IDLE, trial=trial, membership=replace(SEEN, last_turn=CLAIM), last=last)
    assert seconds_until_next_poll(known, now=at(60)) == 0
