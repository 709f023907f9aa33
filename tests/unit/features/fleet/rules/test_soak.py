"""A success counts once its node confirms it: in the same boot, in service, and still sound."""

import json
from dataclasses import replace

import pytest

from tests.unit.core.trial import samples as trials
from tests.unit.features.fleet.rules.nodes import (
    BLESSED,
    CLAIM,
    CRASHED,
    NOT_SURE,
    WAITING,
    this_node,
)
from tests.unit.features.fleet.rules.samples import NEW, at, board, says
from trialboot.core.facts import BootId
from trialboot.core.gate.board import Entry, Membership, Permission, Rules
from trialboot.core.trial.values import Trial
from trialboot.core.words import Answer, Said
from trialboot.features.fleet.rules.decision import decide_permission
from trialboot.features.fleet.rules.messages import parse_board, serialize_entry
from trialboot.features.fleet.rules.own_entry import (
    build_own_entry,
    is_soaking,
    merge_reports_into_entry,
)
from trialboot.features.fleet.rules.poll import Looked
from trialboot.features.fleet.rules.poll_times import (
    RARELY,
    SOON,
    LocalFleetState,
    seconds_until_next_poll,
)
from trialboot.features.fleet.rules.soak import SoakObservation

WELL, CORDONED = SoakObservation(), SoakObservation(out_of_service="it is cordoned")
STUCK = SoakObservation(trouble="pods do not start")
REBOOTED = replace(BLESSED, boot=BootId("another"))


def poll(
    before: Entry | None,
    minute: int,
    seen: SoakObservation | None = WELL,
    trial: Trial = BLESSED,
    soak: float = 1800,
) -> Entry:
    """Return the first node's entry after a poll, as other nodes read it from the board."""
    found = board(*filter(None, (before,)), rules=Rules(soak=soak))
    entry = build_own_entry(found, this_node(trial, observed=seen), now=at(minute))
    assert entry is not None
    return parse_board({"node.me": serialize_entry(entry)}, "1").entries[0]


def next_node(entry: Entry, minute: int) -> Permission:
    return decide_permission(board(entry), "other", NEW, now=at(minute))


BEGUN = poll(None, 20)
CONFIRMED = poll(BEGUN, 50)


def test_next_node_gets_permission_once_soak_is_confirmed() -> None:
    assert poll(BEGUN, 49) == BEGUN
    assert next_node(BEGUN, 52).why == "me has just proven it, and its soak time has not passed"
    assert next_node(CONFIRMED, 50).is_granted


def test_unconfirmed_soak_blocks_fleet_and_reason_names_unresponsive_node() -> None:
    answer = next_node(BEGUN, 1400)
    assert (answer.answer, answer.why[:13]) == (Answer.WAIT, "me is silent:")
    assert poll(BEGUN, 60, seen=None) == BEGUN


def test_soak_is_serialized_as_trying_until_confirmed_for_backward_compatibility() -> None:
    beside_failure = merge_reports_into_entry(BEGUN, says("me", Said.WORSE, 0, "kernel 1"))
    assert beside_failure is not None
    assert json.loads(serialize_entry(beside_failure))["is"] == "trying"
    written = json.loads(serialize_entry(CONFIRMED))
    assert (written["is"], written["at"]) == ("sound", at(20))


def test_success_from_older_trialboot_permits_next_node_after_soak_time() -> None:
    old = says("old", Said.SOUND, 20)
    assert [next_node(old, minute).is_granted for minute in (49, 50)] == [False, True]


def test_reboot_starts_the_soak_again() -> None:
    again = poll(BEGUN, 45, trial=REBOOTED)
    assert not next_node(poll(again, 74, trial=REBOOTED), 74).is_granted
    assert next_node(poll(again, 75, trial=REBOOTED), 75).is_granted


@pytest.mark.parametrize(
    ("seen", "trial", "why"),
    [
        (CORDONED, BLESSED, "it is cordoned"),
        (WELL, replace(BLESSED, judged=None), "it has rebooted, and has no verdict yet"),
        (WELL, replace(BLESSED, running=trials.OTHER), "it does not run the change now"),
    ],
)
def test_time_out_of_service_does_not_count_towards_soak(
    seen: SoakObservation, trial: Trial, why: str
) -> None:
    paused = poll(BEGUN, 40, seen, trial)
    assert poll(paused, 100, seen, trial) == paused
    assert next_node(paused, 100).why == f"me cannot confirm its soak: {why}"
    assert poll(paused, 100) == replace(BEGUN, at=at(100))


@pytest.mark.parametrize(("seen", "trial"), [(STUCK, BLESSED), (WELL, NOT_SURE)])
def test_pod_problems_or_unsure_verdict_delay_soak_confirmation(
    seen: SoakObservation, trial: Trial
) -> None:
    assert poll(BEGUN, 30, seen, trial) == BEGUN
    held = poll(BEGUN, 50, seen, trial)
    assert next_node(held, 600).why.startswith("me cannot confirm its soak: ")
    assert poll(held, 600) == CONFIRMED


def test_worse_verdict_is_reported_only_until_soak_is_confirmed() -> None:
    broken = replace(BLESSED, judged=trials.WORSE)
    assert poll(BEGUN, 600, trial=broken).said is Said.WORSE
    assert poll(CONFIRMED, 600, STUCK, broken) == CONFIRMED


def test_increasing_soak_time_resets_confirmed_soak_to_unconfirmed() -> None:
    assert poll(CONFIRMED, 60, soak=7200) == BEGUN


def test_zero_soak_time_confirms_success_without_checks() -> None:
    assert not poll(poll(None, 20, CORDONED), 21, None, soak=0).soaking


def test_crash_after_confirmed_soak_still_blocks_the_fleet() -> None:
    crashed = poll(CONFIRMED, 600, trial=CRASHED)
    assert next_node(crashed, 600).answer is Answer.FAILED
    assert "has crashed once" in crashed.why
    assert poll(crashed, 700, trial=CRASHED) == crashed
    moved_on = this_node(CRASHED, claim=None)
    assert build_own_entry(board(crashed), moved_on, now=at(700)) == crashed


def test_only_unconfirmed_success_counts_as_soaking() -> None:
    found = [is_soaking(board(entry), "me", CLAIM, at(60)) for entry in (BEGUN, CONFIRMED)]
    assert found == [True, False]


def test_permission_granted_before_retry_creates_no_board_entry() -> None:
    retried = this_node(replace(WAITING, forgiven_at=at(14)), wanted=NEW)
    assert build_own_entry(board(), retried, now=at(15)) is None
    permitted_again = replace(retried, claim=replace(CLAIM, at=at(15)))
    assert build_own_entry(board(), permitted_again, now=at(15)) is not None


@pytest.mark.parametrize(
    ("entry", "trial", "minute", "pause"),
    [
        (BEGUN, BLESSED, 20, SOON),
        (BEGUN, BLESSED, 47, 180),
        (BEGUN, REBOOTED, 47, 0),
        (poll(None, 20, CORDONED), BLESSED, 22, 120),
        (CONFIRMED, BLESSED, 50, RARELY),
    ],
)
def test_next_poll_is_scheduled_no_later_than_end_of_soak(
    entry: Entry, trial: Trial, minute: int, pause: float
) -> None:
    known = LocalFleetState(
        trial=trial,
        wanted=None,
        membership=Membership(seen=True, looked_at=at(minute), claim=CLAIM),
        asked=None,
        last=Looked(boot=BLESSED.boot, entry=entry),
        share=0.5,
    )
    assert seconds_until_next_poll(known, now=at(minute)) == pause
