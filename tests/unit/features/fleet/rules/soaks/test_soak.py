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
from trialboot.core.basic_host_facts import BootId
from trialboot.core.rollout.board import BoardMembership, BoardSettings, Permission
from trialboot.core.rollout.board_entries import Entry, Proven
from trialboot.core.status_enums import BoardAnswer, BoardReportKind
from trialboot.core.trial.how_boots_ended import BootEnd, BootEndKind
from trialboot.core.trial.state import Trial
from trialboot.features.fleet.rules.board.board_format import parse_board, serialize_entry
from trialboot.features.fleet.rules.board.wait_reasons import BoardWaitReason
from trialboot.features.fleet.rules.entries.board_entry import build_own_entry
from trialboot.features.fleet.rules.entries.merge_reports import merge_reports_into_entry
from trialboot.features.fleet.rules.polls.poll_and_shutdown_decisions import (
    must_read_pods_for_soak,
)
from trialboot.features.fleet.rules.polls.poll_state import PollState
from trialboot.features.fleet.rules.polls.poll_times import (
    RARELY,
    SOON,
    LocalFleetState,
    seconds_until_next_poll,
)
from trialboot.features.fleet.rules.soaks.soak import (
    SoakObservation,
    reset_success_age_after_crash,
)
from trialboot.features.fleet.rules.trials.turn_decision import decide_permission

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
    found = board(*filter(None, (before,)), rules=BoardSettings(soak=soak))
    entry = build_own_entry(found, this_node(trial, observed=seen), now=at(minute))
    assert entry is not None
    return parse_board({"node.me": serialize_entry(entry)}, "1").entries[0]


def next_node(entry: Entry, minute: int) -> Permission:
    return decide_permission(board(entry), "other", NEW, now=at(minute))


BEGUN = poll(None, 20)
CONFIRMED = poll(BEGUN, 50)


def test_next_node_gets_permission_once_soak_is_confirmed() -> None:
    assert poll(BEGUN, 49) == BEGUN
    assert next_node(BEGUN, 52).why == "me has passed its trial, and is still in its soak"
    assert next_node(CONFIRMED, 50).is_granted


def test_unconfirmed_soak_blocks_fleet_and_reason_names_unresponsive_node() -> None:
    answer = next_node(BEGUN, 1400)
    assert (answer.answer, answer.why[:20]) == (BoardAnswer.WAIT, "me is not reporting:")
    assert poll(BEGUN, 60, seen=None) == BEGUN


def test_soak_is_serialized_as_trying_until_confirmed_for_backward_compatibility() -> None:
    beside_failure = merge_reports_into_entry(
        BEGUN, says("me", BoardReportKind.WORSE, 0, "kernel 1")
    )
    assert beside_failure is not None
    assert json.loads(serialize_entry(beside_failure))["is"] == "trying"
    written = json.loads(serialize_entry(CONFIRMED))
    assert (written["is"], written["at"]) == ("sound", at(20))


def test_success_from_older_trialboot_permits_next_node_after_soak_time() -> None:
    old = says("old", BoardReportKind.SOUND, 20)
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
    assert poll(held, 600) == replace(CONFIRMED, at=at(570))


def test_worse_verdict_is_a_failure_only_until_soak_is_confirmed() -> None:
    broken = replace(BLESSED, judged=trials.WORSE)
    assert poll(BEGUN, 600, trial=broken).kind is BoardReportKind.WORSE
    assert poll(CONFIRMED, 600, WELL, broken) == replace(CONFIRMED, is_unhealthy=True)


def test_increasing_soak_time_resets_confirmed_soak_to_unconfirmed() -> None:
    assert poll(CONFIRMED, 60, soak=7200) == BEGUN


def test_zero_soak_time_confirms_success_without_checks() -> None:
    assert isinstance(poll(poll(None, 20, CORDONED), 21, None, soak=0), Proven)


def test_crash_after_confirmed_soak_still_blocks_the_fleet() -> None:
    crashed = poll(CONFIRMED, 600, trial=CRASHED)
    assert next_node(crashed, 600).answer is BoardAnswer.FAILED
    assert "has crashed once" in crashed.why
    assert poll(crashed, 700, trial=CRASHED) == crashed
    moved_on = this_node(CRASHED, last_turn=None)
    assert build_own_entry(board(crashed), moved_on, now=at(700)) == replace(
        crashed, is_unhealthy=False
    )


def test_permission_granted_before_retry_creates_no_board_entry() -> None:
    retried = this_node(replace(WAITING, forgiven_at=at(14)), wanted=NEW)
    assert build_own_entry(board(), retried, now=at(15)) is None
    permitted_again = replace(retried, last_turn=replace(CLAIM, at=at(15)))
    assert build_own_entry(board(), permitted_again, now=at(15)) is not None


@pytest.mark.parametrize(
    ("entry", "trial", "minute", "pause"),
    [
        (BEGUN, BLESSED, 20, SOON),
        (BEGUN, BLESSED, 47, 180),
        (BEGUN, REBOOTED, 47, 0),
        (poll(None, 20, CORDONED), BLESSED, 22, 120),
        (CONFIRMED, BLESSED, 50, RARELY),
        (replace(CONFIRMED, idle=True), BLESSED, 50, SOON),
    ],
)
def test_next_poll_is_scheduled_no_later_than_end_of_soak(
    entry: Entry, trial: Trial, minute: int, pause: float
) -> None:
    known = LocalFleetState(
        trial=trial,
        wanted=None,
        membership=BoardMembership(seen=True, polled_at=at(minute), last_turn=CLAIM),
        asked=None,
        last=PollState(boot=BLESSED.boot, entry=entry),
        share=0.5,
    )
    assert seconds_until_next_poll(known, now=at(minute)) == pause


# --- load, and the time after the confirmation --------------------------------------------------

EMPTY = SoakObservation(missing_work="no application runs here")
IDLE = replace(CONFIRMED, idle=True, rechecked=True)
SECOND = replace(IDLE, node="second", at=at(60))


def watch(entry: Entry, seen: SoakObservation, now: str, trial: Trial = BLESSED) -> Entry | None:
    return build_own_entry(board(entry, SECOND), this_node(trial, observed=seen), now=now)


def why_third(*entries: Entry) -> str:
    return decide_permission(board(*entries), "third", NEW, now=at(600)).why


def test_empty_soaks_let_one_node_go_at_a_time() -> None:
    assert poll(BEGUN, 50, EMPTY) == IDLE
    many = [replace(IDLE, node=str(n)) for n in range(20)]
    assert why_third(*many) == "passed on 20: this node is next"
    assert why_third(*many, says("a", BoardReportKind.TRYING, 590)) == "a tries it first"


def test_node_says_for_as_long_as_all_its_applications_fail() -> None:
    failing, blind = replace(EMPTY, do_all_fail=True), replace(IDLE, rechecked=False)
    assert poll(BEGUN, 50, failing) == watch(IDLE, failing, at(75)) == blind
    assert watch(blind, CORDONED, at(75)) == blind
    assert watch(blind, EMPTY, at(75)) == watch(blind, STUCK, "2026-02-01T00:00:00Z") == IDLE


def test_idle_node_soaks_again_when_load_comes() -> None:
    assert poll(IDLE, 70) == replace(BEGUN, at=at(70), since=IDLE.at)
    assert (
        poll(IDLE, 70, trial=replace(BLESSED, judged=trials.WORSE)).kind is BoardReportKind.WORSE
    )


@pytest.mark.parametrize("entry", [IDLE, CONFIRMED])
def test_trouble_takes_a_success_back_and_holds_all_until_it_ends(entry: Entry) -> None:
    back, proofs = poll(entry, 70, STUCK), [says(str(n), BoardReportKind.SOUND) for n in range(16)]
    assert why_third(back, *proofs) == BoardWaitReason.STALLED.describe("me", STUCK.trouble)
    assert poll(back, 80) == replace(CONFIRMED, at=at(50), since=entry.at)


def test_success_counts_its_days_while_the_node_is_sound() -> None:
    now, aged = "2026-01-03T01:00:00Z", replace(CONFIRMED, days=2)
    assert watch(CONFIRMED, WELL, now) == watch(CONFIRMED, EMPTY, now) == aged
    assert watch(CONFIRMED, WELL, now, NOT_SURE) == CONFIRMED


def test_days_count_from_the_last_reset_also_after_the_watch() -> None:
    end = BootEnd(
        boot="a", found_in="b", at="2026-01-03T00:00:00Z", release="", how=BootEndKind.UNKNOWN
    )
    reset = reset_success_age_after_crash(replace(CONFIRMED, days=2), end)
    times = ("2026-01-03T23:00:00Z", "2026-01-04T00:00:00Z", "2026-02-01T00:00:00Z")
    assert [reset.days, *(watch(reset, WELL, now).days for now in times)] == [0, 0, 1, 6]


def test_node_that_never_has_applications_reports_no_load_and_awaits_none() -> None:
    vacant = poll(BEGUN, 50, SoakObservation(is_vacant=True))
    assert (vacant.idle, vacant.rechecked, vacant.lacks_usual_work) == (True, True, False)
    assert poll(vacant, 60, SoakObservation(is_vacant=True)) == vacant
    assert poll(vacant, 60, STUCK).relapsed
    assert poll(poll(vacant, 60), 90) == replace(CONFIRMED, at=at(60), since=at(20))


def test_worse_verdict_without_proof_is_an_inconclusive_failure_until_proof_comes() -> None:
    locked_up = replace(BLESSED, judged=replace(trials.WORSE, in_doubt=True))
    inconclusive = poll(BEGUN, 30, trial=locked_up)
    assert poll(inconclusive, 40, trial=locked_up) == inconclusive
    assert [next_node(inconclusive, minute).answer for minute in (89, 90)] == [
        BoardAnswer.WAIT,
        BoardAnswer.GO,
    ]
    for trial in (replace(BLESSED, judged=trials.WORSE), CRASHED):
        assert next_node(poll(inconclusive, 40, trial=trial), 600).answer is BoardAnswer.FAILED
    strict = this_node(locked_up, second_trial=False)
    assert build_own_entry(board(BEGUN), strict, now=at(30)) == replace(
        inconclusive, inconclusive_count=0
    )


@pytest.mark.parametrize("trial", [BLESSED, replace(BLESSED, judged=trials.WORSE)])
def test_retry_withdraws_trouble_that_lasts(trial: Trial) -> None:
    retried = this_node(replace(trial, forgiven_at=at(70)), observed=STUCK)
    for found in (board(poll(BEGUN, 60, STUCK, trial)), board()):
        assert build_own_entry(found, retried, now=at(71)) is None


def test_days_in_another_node_group_do_not_widen_this_one() -> None:
    other = replace(says("a", BoardReportKind.SOUND, node_group="mlx"), days=6)
    assert why_third(other, says("b", BoardReportKind.TRYING, 590)) == "b tries it first"


def test_trouble_outlasts_a_drain_and_the_next_update() -> None:
    stalled, moved_on = poll(BEGUN, 50, STUCK), this_node(BLESSED, last_turn=None)
    assert poll(stalled, 60, CORDONED) == stalled
    failure = replace(says("me", BoardReportKind.WORSE, 20), why=STUCK.trouble)
    for before in (stalled, failure):
        assert build_own_entry(board(before), moved_on, now=at(70)) == failure


@pytest.mark.parametrize("report", [BEGUN, CONFIRMED])
def test_success_is_watched_for_as_long_as_the_node_runs_it(report) -> None:
    assert must_read_pods_for_soak(board(report), this_node(BLESSED), "2026-03-01T00:00:00Z")


LACKS_ROUTE = replace(BLESSED, judged=replace(trials.WORSE, is_bearable=True, is_mere_loss=True))


def test_mere_loss_fails_the_first_soak() -> None:
    assert poll(BEGUN, 30, trial=LACKS_ROUTE).kind is BoardReportKind.WORSE


@pytest.mark.parametrize("success", [CONFIRMED, IDLE])
def test_mere_loss_after_the_soak_does_not_stop_the_days(success: Entry) -> None:
    seen, later = EMPTY if success.idle else WELL, "2026-01-02T12:00:00Z"
    found = watch(success, seen, later, LACKS_ROUTE)
    assert (found, found.days, found.is_unhealthy) == (watch(success, seen, later), 1, False)


def test_mere_loss_does_not_fail_the_soak_with_which_an_idle_node_gets_its_load() -> None:
    again = poll(IDLE, 100, trial=LACKS_ROUTE)
    assert not isinstance(again, Proven)
    assert isinstance(poll(again, 130, trial=LACKS_ROUTE), Proven)
