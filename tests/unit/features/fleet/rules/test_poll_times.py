"""When a node looks at the board: rarely while nothing waits, and at once when it has news."""

from dataclasses import replace
from datetime import datetime, timedelta, timezone

import pytest

from tests.unit.core.trial import samples as trials
from tests.unit.features.fleet.rules.answers import GO, NO
from tests.unit.features.fleet.rules.own_entries import BLESSED, CLAIM
from tests.unit.features.fleet.rules.samples import NEW, at
from trialboot.core.gate.board import Claim, Membership, Permission
from trialboot.core.trial.values import Choice, Trial
from trialboot.core.verify.verdict import Verdict
from trialboot.core.words import Answer, Phase
from trialboot.features.fleet.rules.poll import Looked
from trialboot.features.fleet.rules.poll_times import (
    DAY,
    RARELY,
    SOON,
    Remembered,
    share_of,
    until_look,
    until_slot_is_back,
    why_keep_slot,
)
from trialboot.features.fleet.rules.reservation import Reservation

SEEN = Membership(seen=True, looked_at=at(60))
IDLE = Remembered(
    trial=trials.STEADY, wanted=None, membership=SEEN, asked=None, last=None, share=0.5
)
WAITING = replace(IDLE, trial=trials.WAITING, wanted=NEW, asked=NO)
FAILED = replace(NO, permission=Permission(answer=Answer.FAILED, why="it failed on worker-1"))
MINUTE = 60.0


def test_a_node_at_rest_looks_once_a_day_at_its_own_time() -> None:
    midnight = datetime(2026, 1, 1, tzinfo=timezone.utc)
    known, now, looks = IDLE, midnight + timedelta(hours=1), []
    for _ in range(5):
        now += timedelta(seconds=until_look(known, now=now.strftime("%Y-%m-%dT%H:%M:%SZ")))
        looks.append((now - midnight) / timedelta(days=1))
        looked = replace(SEEN, looked_at=now.strftime("%Y-%m-%dT%H:%M:%SZ"))
        known = replace(known, membership=looked)
    assert looks == [1.5, 2.5, 3.5, 4.5, 5.5]  # the first look was at one o'clock


def test_a_time_that_was_missed_is_made_up_for() -> None:
    assert until_look(IDLE, now="2026-01-01T12:00:10Z") > 0  # half a day after the last one
    assert until_look(IDLE, now="2026-01-02T12:00:00Z") == 0
    assert until_look(IDLE, now="2026-01-09T07:00:00Z") == 0


@pytest.mark.parametrize("looked_at", ["", "2027-01-01T00:00:00Z"])
def test_who_has_never_looked_does_so_now(looked_at: str) -> None:
    known = replace(IDLE, membership=Membership(looked_at=looked_at))
    assert until_look(known, now=at(60)) == 0


def test_what_is_armed_is_asked_for_at_once_also_where_no_board_was_seen() -> None:
    for membership in (SEEN, Membership()):
        known = replace(WAITING, asked=None, membership=membership)
        assert until_look(known, now=at(60)) == 0
        other = replace(known, asked=GO, trial=replace(trials.WAITING, candidate=trials.OTHER))
        assert until_look(other, now=at(60)) == 0


def test_who_waits_asks_again_every_ten_minutes_and_hourly_once_it_has_failed() -> None:
    assert until_look(WAITING, now=at(60)) == SOON
    assert until_look(WAITING, now=at(67)) == 3 * MINUTE
    assert until_look(WAITING, now=at(70)) == 0
    assert until_look(WAITING, now=at(50)) == SOON  # the clock was set back
    ahead = replace(SEEN, looked_at="2036-01-01T00:00:00Z")
    assert until_look(replace(WAITING, membership=ahead), now=at(60)) == 0
    failed = replace(WAITING, asked=FAILED)
    assert until_look(failed, now=at(60)) == RARELY
    assert until_look(failed, now=at(120)) == 0


def test_where_no_board_is_a_candidate_waits_for_nobody() -> None:
    off = replace(NO, permission=Permission(answer=Answer.OFF, why="no board"))
    known = replace(WAITING, asked=off, membership=replace(SEEN, seen=False))
    assert until_look(known, now=at(61)) > DAY / 2


def test_a_result_is_told_at_once_but_only_to_a_board() -> None:
    blessed = replace(IDLE, trial=BLESSED, membership=replace(SEEN, claim=CLAIM))
    assert until_look(blessed, now=at(60)) == 0
    without = replace(blessed, membership=replace(SEEN, claim=CLAIM, seen=False))
    assert until_look(without, now=at(60)) > DAY / 2


def test_nodes_are_spread_over_the_day_by_their_identity() -> None:
    shares = sorted(share_of(f"node {number}") for number in range(1000))
    assert 0 <= shares[0] < 0.02
    assert 0.98 < shares[-1] < 1
    assert 0.45 < shares[500] < 0.55
    assert share_of("node 1") == share_of("node 1")


# --- FleetLock ----------------------------------------------------------------------------------

PROVEN = replace(IDLE, trial=BLESSED, membership=Membership(claim=CLAIM, looked_at=at(1)))


def until_back(known: Remembered, uptime: float = 1800.0) -> float | None:
    return until_slot_is_back(known, boot=trials.HERE, uptime=uptime, now=at(60))


def test_a_slot_is_given_back_once_a_boot_when_it_has_lasted() -> None:
    assert until_back(PROVEN, uptime=1799.0) == SOON
    assert until_back(PROVEN) == 0
    assert until_back(replace(PROVEN, last=Looked(boot=trials.LATER))) == 0
    assert until_back(replace(PROVEN, last=Looked(boot=trials.HERE))) is None


def test_a_slot_is_given_back_after_a_reboot_that_was_called_off() -> None:
    given = replace(PROVEN, last=Looked(boot=trials.HERE), asked=replace(GO, at=at(2)))
    assert until_back(given) == 0
    assert until_back(replace(given, membership=replace(SEEN, looked_at=at(2)))) is None
    ahead = replace(SEEN, looked_at="2036-01-01T00:00:00Z")
    assert until_back(replace(given, membership=ahead)) == 0


def test_reserved_slot_is_kept_until_the_reservation_expires() -> None:
    held = Reservation(fingerprint=CLAIM.fingerprint, boot=trials.HERE, at=at(1), is_held=True)
    assert until_back(replace(PROVEN, reservation=held)) == SOON
    assert until_back(replace(PROVEN, reservation=replace(held, at=at(0)))) == 0


def test_a_slot_is_kept_while_the_trial_does_not_know_this_boot() -> None:
    assert until_back(replace(PROVEN, trial=replace(BLESSED, boot=trials.LATER))) == SOON
    assert until_back(replace(PROVEN, trial=replace(BLESSED, judged=trials.WORSE))) == SOON


WAITS = replace(trials.WAITING, judged=trials.SOUND)
FAILED_HERE = replace(trials.RECOVERED, judged=trials.SOUND)


def why(
    trial: Trial, claim: Claim | None = CLAIM, *, minute: int = 50, uptime: float = 2000.0
) -> str:
    return why_keep_slot(trial, claim, now=at(minute), uptime=uptime)


def test_a_proven_candidate_gives_its_slot_back_after_the_soak() -> None:
    assert why(BLESSED) == why(BLESSED, minute=11) == ""
    assert why(BLESSED, uptime=1799.0) == "this boot is younger than 30 minutes"


def test_a_candidate_that_was_not_tried_gives_its_slot_back() -> None:
    assert why(WAITS) == why(WAITS, None) == why(WAITS, minute=20) == ""
    assert why(WAITS, minute=19) == "the reboot that it is for may be under way"


def test_a_failed_candidate_keeps_its_slot_until_it_is_forgiven() -> None:
    kept = "6.1-new failed here: bad"
    assert why(FAILED_HERE) == kept
    assert why(replace(FAILED_HERE, phase=Phase.ARMED, candidate=trials.OTHER)) == kept
    assert why(replace(FAILED_HERE, phase=Phase.STEADY, condemned=())) == ""
    before = replace(BLESSED, condemned=(trials.condemned(trials.OTHER),))
    assert why(before) == why(before, None) == "", "another one failed"


@pytest.mark.parametrize("phase", [Phase.TRIAL, Phase.CONDEMNED, Phase.RECOVERED, Phase.STRANDED])
def test_a_node_that_is_not_well_keeps_a_slot_that_it_may_have(phase: Phase) -> None:
    told = f"the node is not well: its trial is in phase {phase}"
    assert why(replace(BLESSED, phase=phase), None) == told


@pytest.mark.parametrize("verdict", [None, trials.UNSURE, trials.WORSE])
def test_only_a_sound_verdict_gives_it_back(verdict: Verdict | None) -> None:
    assert why(replace(BLESSED, judged=verdict)) == "this boot has no sound verdict"


@pytest.mark.parametrize("running", [None, trials.GOOD])
def test_it_is_kept_while_something_else_runs(running: Choice | None) -> None:
    assert why(replace(BLESSED, running=running)) == "what runs is not the known-good"
