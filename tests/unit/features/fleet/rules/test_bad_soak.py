"""A node whose soak stays bad goes back, tries once more, and never loops."""

from dataclasses import replace

import pytest

from tests.unit.core.trial import samples as trials
from tests.unit.features.fleet.rules.nodes import BLESSED, CRASHED, NOT_SURE, RECALLED, this_node
from tests.unit.features.fleet.rules.own_entries import BROKEN, SOUND, TRYING, mine
from tests.unit.features.fleet.rules.samples import NEW, at, board
from trialboot.core.gate.entries import Stalled
from trialboot.core.trial.events import SnapshotTaken
from trialboot.core.trial.machine.step import step
from trialboot.core.words import Said
from trialboot.features.fleet.rules.decision import decide_permission
from trialboot.features.fleet.rules.messages import parse_board
from trialboot.features.fleet.rules.own_entry import build_own_entry
from trialboot.features.fleet.rules.poll import decide_entry_and_permission
from trialboot.features.fleet.rules.recall import (
    decide_non_trial_reboot_permission,
    find_bad_soak,
    make_recall_event,
)
from trialboot.features.fleet.rules.settings import SHIPPED
from trialboot.features.fleet.rules.soak import boot_digest

POLICY = replace(trials.ARMED, second_trial=True)
STALLED = SOUND.as_kind(Stalled, boot=boot_digest(BLESSED), why="pods crash")
LOCKUP = replace(mine(Said.WORSE, 50), why="lockup", doubts=1)
SOAKS = {
    "applications fail": (STALLED, BLESSED, True),
    "not long enough": (replace(STALLED, at=at(21)), BLESSED, None),
    "for the second time": (replace(STALLED, doubted=at(1)), BLESSED, False),
    "after they had worked": (replace(STALLED, relapsed=True), BLESSED, None),
    "of another boot set": (replace(STALLED, boot_set="0"), BLESSED, None),
    "the verdict is unsure": (STALLED, NOT_SURE, None),
    "worse in doubt": (LOCKUP, BROKEN, True),
    "worse with proof": (replace(LOCKUP, doubts=0), BROKEN, False),
    "worse, perhaps elsewhere": (replace(TRYING, why="no peer"), BROKEN, True),
    "a crash is left to the probation": (replace(LOCKUP, doubts=0), CRASHED, None),
}


def recall_for(own, trial=BLESSED, *, second_trial=True):
    return find_bad_soak(board(own), "me", trial, at(80), second_trial=second_trial)


def leave(own):
    return step(BLESSED, make_recall_event(recall_for(own), at(80)), POLICY).trial


@pytest.mark.parametrize(("own", "trial", "in_doubt"), SOAKS.values(), ids=SOAKS)
def test_whether_node_goes_back_and_in_doubt(own, trial, in_doubt):
    recall = recall_for(own, trial)
    assert (recall and recall.in_doubt) is in_doubt


def test_bad_soak_is_final_without_second_trials():
    assert not recall_for(STALLED, second_trial=False).in_doubt


def test_node_asks_for_its_reboot_and_reports_a_doubt():
    trial = leave(STALLED)
    assert trial.known_good == trials.GOOD.boot_set
    assert trial.wants_reboot.endswith("has failed its soak: pods crash")
    found = decide_entry_and_permission(board(STALLED), this_node(trial), now=at(81))
    assert (found.entry.doubts, found.entry.retries, found.entry.unwell) == (1, True, True)
    assert found.return_turn.is_granted


def test_second_trial_is_not_armed_before_the_node_is_back():
    later = SnapshotTaken(at=at(600), wanted=trials.NEW, once=None)
    assert step(leave(STALLED), later, POLICY).trial.condemned == leave(STALLED).condemned


def test_board_remembers_the_doubt_through_the_second_trial_until_retry():
    second = board(replace(TRYING, doubts=1, doubted=at(5)))
    for trial, doubted in ((BLESSED, at(5)), (replace(BLESSED, forgiven_at=at(6)), "")):
        assert build_own_entry(second, this_node(trial), now=at(20)).doubted == doubted


def test_broken_node_goes_back_before_healthy_ones_reboot_and_after_other_broken_ones():
    def turn(node, trial, *entries):
        return decide_non_trial_reboot_permission(board(*entries), node, trial, at(90))

    _, healthy = turn("a", RECALLED)
    permission, broken = turn("b", leave(STALLED), healthy)
    assert permission.is_granted
    shipped = board(broken, rules=parse_board(SHIPPED, "").rules)
    answers = (
        turn("a", RECALLED, healthy, broken)[0],
        turn("c", leave(STALLED), healthy, broken)[0],
        decide_permission(shipped, "d", NEW, now=at(90)),
    )
    assert {each.why for each in answers} == {"b is to be rebooted first"}
