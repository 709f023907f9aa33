"""A node whose soak stays bad goes back, tries once more, and never loops."""

from dataclasses import replace

import pytest

from tests.unit.core.trial import samples as trials
from tests.unit.features.fleet.rules.nodes import BLESSED, CRASHED, NOT_SURE, RECALLED, this_node
from tests.unit.features.fleet.rules.own_entries import BROKEN, SOUND, TRYING, mine
from tests.unit.features.fleet.rules.samples import NEW, at, board
from trialboot.core.rollout.board_entries import Failed, Soaking, Stalled
from trialboot.core.status_enums import BoardReportKind
from trialboot.core.trial.events import SnapshotTaken
from trialboot.core.trial.how_boots_ended import BootEnd, BootEndKind
from trialboot.core.trial.state import without_previous_known_good
from trialboot.core.trial.state_machine.transitions import step
from trialboot.features.fleet.rules.board.board_format import boot_id_on_board, parse_board
from trialboot.features.fleet.rules.entries.board_entry import build_own_entry
from trialboot.features.fleet.rules.polls.entry_and_permission import decide_entry_and_permission
from trialboot.features.fleet.rules.polls.poll_and_shutdown_decisions import decide_poll
from trialboot.features.fleet.rules.soaks.bad_soak import why_bad_soak_rolls_back
from trialboot.features.fleet.rules.soaks.soak import SoakObservation
from trialboot.features.fleet.rules.trials.recall import (
    decide_non_trial_reboot_permission,
    make_recall_event,
)
from trialboot.features.fleet.rules.trials.turn_decision import decide_permission

POLICY = replace(trials.ARMED, second_trial=True)
STALLED = SOUND.as_kind(Stalled, boot=boot_id_on_board(BLESSED), why="pods crash")
LOCKUP = replace(mine(BoardReportKind.WORSE, 50), why="lockup", inconclusive_count=1)
SOAKS = {
    "applications fail": (STALLED, BLESSED, True),
    "not long enough": (replace(STALLED, at=at(21)), BLESSED, None),
    "for the second time": (replace(STALLED, inconclusive_at=at(1)), BLESSED, False),
    "after they had worked": (replace(STALLED, relapsed=True), BLESSED, None),
    "of another boot set": (replace(STALLED, boot_set="0"), BLESSED, None),
    "the verdict is unsure": (STALLED, NOT_SURE, None),
    "worse, but inconclusive": (LOCKUP, BROKEN, True),
    "worse with proof": (replace(LOCKUP, inconclusive_count=0), BROKEN, False),
    "worse, perhaps elsewhere": (replace(TRYING, why="no peer"), BROKEN, True),
    "a crash is left to the probation": (replace(LOCKUP, inconclusive_count=0), CRASHED, None),
}


def recall_for(own, trial=BLESSED, *, second_trial=True):
    return why_bad_soak_rolls_back(board(own), "me", trial, at(80), second_trial=second_trial)


def leave(own):
    return step(BLESSED, make_recall_event(recall_for(own), at(80)), POLICY).trial


@pytest.mark.parametrize(("own", "trial", "in_doubt"), SOAKS.values(), ids=SOAKS)
def test_whether_node_rolls_back_and_failure_is_inconclusive(own, trial, in_doubt):
    recall = recall_for(own, trial)
    assert (recall and recall.in_doubt) is in_doubt


def test_bad_soak_is_final_without_second_trials():
    assert not recall_for(STALLED, second_trial=False).in_doubt


def test_node_asks_for_its_reboot_and_reports_an_inconclusive_failure():
    trial = leave(STALLED)
    assert trial.known_good == trials.GOOD.boot_set
    assert trial.wants_reboot.endswith("has failed its soak: pods crash")
    found = decide_entry_and_permission(board(STALLED), this_node(trial), now=at(81))
    assert (found.entry.inconclusive_count, found.entry.retries, found.entry.is_unhealthy) == (
        1,
        True,
        True,
    )
    assert found.return_turn.is_granted


def test_second_trial_is_not_armed_before_the_node_is_back():
    later = SnapshotTaken(at=at(600), wanted=trials.NEW, once=None)
    assert step(leave(STALLED), later, POLICY).trial.condemned == leave(STALLED).condemned


def test_board_remembers_the_inconclusive_failure_through_the_second_trial_until_retry():
    second = board(replace(TRYING, inconclusive_count=1, inconclusive_at=at(5)))
    for trial, inconclusive_at in ((BLESSED, at(5)), (replace(BLESSED, forgiven_at=at(6)), "")):
        assert (
            build_own_entry(second, this_node(trial), now=at(20)).inconclusive_at
            == inconclusive_at
        )


def test_broken_node_goes_back_before_healthy_ones_reboot_and_after_other_broken_ones():
    def turn(node, trial, *entries):
        return decide_non_trial_reboot_permission(board(*entries), node, trial, at(90))

    _, healthy = turn("a", RECALLED)
    permission, broken = turn("b", leave(STALLED), healthy)
    assert permission.is_granted
    shipped = board(broken, rules=parse_board({}, "").rules)
    answers = (
        turn("a", RECALLED, healthy, broken)[0],
        turn("c", leave(STALLED), healthy, broken)[0],
        decide_permission(shipped, "d", NEW, now=at(90)),
    )
    assert {each.why for each in answers} == {"b is to be rebooted first"}


def poll(this, minute, *entries):
    now = at(minute)
    return decide_poll(board(*entries), this, None, renews=False, boot="b", clock=now, now=now)


# --- a reset in the soak ------------------------------------------------------------------------

BEFORE = SOUND.as_kind(Soaking, boot="earlier")
RESET = BootEnd(
    boot="earlier",
    found_in=BLESSED.boot,
    at=at(79),
    release=BLESSED.known_good.release,
    how=BootEndKind.UNKNOWN,
)
LATE = replace(RESET, at=at(80))
RESETS = {
    "soon": (BEFORE, RESET, True),
    "after a long silence": (BEFORE, LATE, True),
    "in the second trial": (replace(BEFORE, inconclusive_at=at(1)), RESET, False),
    "before its first poll": (TRYING, LATE, True),
    "while it was cordoned": (replace(BEFORE, boot="", why="cordoned"), LATE, True),
    "before it was cordoned": (replace(BEFORE, boot="", at=at(80)), RESET, None),
    "before this soak": (replace(BEFORE, boot=STALLED.boot), RESET, None),
    "after the soak": (replace(SOUND, boot="earlier"), RESET, None),
    "in a relapse": (replace(STALLED, boot="earlier", relapsed=True), RESET, None),
    "a reboot": (BEFORE, replace(RESET, how=BootEndKind.ORDERLY), None),
    "a panic is left to the probation": (BEFORE, replace(RESET, how=BootEndKind.PANIC), None),
    "of another kernel": (BEFORE, replace(RESET, release="other"), None),
    "of an older boot": (BEFORE, replace(RESET, found_in="earlier"), None),
}


@pytest.mark.parametrize(("own", "end", "in_doubt"), RESETS.values(), ids=RESETS)
def test_whether_a_reset_ends_the_soak_and_failure_is_inconclusive(own, end, in_doubt):
    recall = poll(this_node(BLESSED, ends=(end,)), 81, own).orders.recall
    assert (recall and recall.in_doubt) is in_doubt


def test_reset_is_found_at_each_poll_unless_there_is_no_fallback():
    this = this_node(BLESSED, ends=(RESET,), observed=SoakObservation())
    assert poll(this, 82, poll(this, 81, BEFORE).entry).orders.recall
    found = poll(replace(this, trial=without_previous_known_good(BLESSED)), 81, BEFORE)
    assert (found.orders.recall, found.entry.at) == (None, at(81))


def test_reset_after_the_soak_restarts_the_age_of_a_success():
    assert poll(this_node(BLESSED, ends=(RESET,)), 81, SOUND).entry.since == RESET.at


# --- the node without load ----------------------------------------------------------------------

EMPTY = SoakObservation(missing_work="no application runs here")
IDLE = replace(SOUND, boot=STALLED.boot, idle=True)
OTHER = Failed(
    node="a", at=at(80), update=NEW, inconclusive_count=1, is_unhealthy=True, blamed=("db",)
)
LOADED = replace(SOUND, node="c")
FOLLOWERS = {
    "it has soaked without load": ([IDLE, OTHER], True),
    "it still soaks": ([IDLE.as_kind(Soaking, at=at(90)), OTHER], True),
    "it has begun in spite of that": ([IDLE.as_kind(Soaking, at=at(100)), OTHER], False),
    "the other is back": ([IDLE, replace(OTHER, is_unhealthy=False)], False),
    "no application has failed": ([IDLE, replace(OTHER, blamed=())], False),
    "in its second trial": ([replace(IDLE, inconclusive_at=at(1)), OTHER], False),
    "after a final failure": (
        [replace(IDLE, inconclusive_at=at(1)), replace(OTHER, inconclusive_count=0)],
        True,
    ),
    "a drain has passed it by": ([replace(IDLE, rechecked=True), OTHER, LOADED], True),
    "the budget has room for a later one": (
        [IDLE, OTHER, replace(IDLE, node="c", at=at(21))],
        False,
    ),
    "which has gone back": ([IDLE, OTHER, replace(OTHER, node="c", blamed=())], False),
    "another update": ([IDLE, replace(OTHER, update=replace(NEW, parts=("x",)))], False),
    "another node group": (
        [IDLE, LOADED, replace(OTHER, update=replace(NEW, node_group="x"))],
        False,
    ),
}


@pytest.mark.parametrize(("entries", "follows"), FOLLOWERS.values(), ids=FOLLOWERS)
def test_whether_a_node_without_load_goes_back_with_a_broken_one(entries, follows):
    assert bool(poll(this_node(BLESSED, observed=EMPTY), 101, *entries).orders.recall) is follows
    assert not poll(this_node(BLESSED, observed=SoakObservation()), 101, *entries).orders.recall


def test_broken_node_is_drained_after_the_one_that_would_get_its_pods():
    this, idle = this_node(leave(STALLED)), replace(IDLE, node="b")
    first = poll(this, 80, replace(STALLED, blamed=("db",)), LOADED, idle)
    assert first.asked.return_turn.why == "b is to be rebooted first"
    assert poll(this, 80, first.entry, LOADED).asked.return_turn.is_granted
    impatient = poll(this, 100, first.entry, idle)
    assert impatient.asked.return_turn.is_granted, "an older release never follows"
    follower = poll(replace(this, node="b"), 101, impatient.entry, idle)
    assert follower.asked.return_turn.is_granted
    assert not poll(this, 102, impatient.entry, follower.entry).asked.return_turn.is_granted
