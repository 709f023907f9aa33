"""A host whose boot loader could not be given back goes on being told that it is held."""

from dataclasses import replace

import pytest

from tests.unit.core.trial.flat import flat_replace
from tests.unit.core.trial.samples import ARMED, AT, GOOD, HELD, OBSERVE, STEADY, TOO_LONG, seen
from trialboot.core.trial.actions import Discard, Unpin, UpdateNode
from trialboot.core.trial.execution.loader_handback import (
    on_unpin_failed,
    without_completed_actions,
)
from trialboot.core.trial.state import Decision, Trial
from trialboot.core.trial.state_machine.transitions import step
from trialboot.core.trial.state_types import Drill, DrillFault

WHY = "update-grub fails"
WORDS = f"the boot loader could not be given back, and 6.1-good is still its default: {WHY}"
OWN_AGAIN = {
    "held for a day": (
        step(HELD, TOO_LONG, ARMED),
        (
            "for a day it was not known what this host itself boots next (no permission): the "
            "boot loader is its own again, and 6.1-good is not the default any more"
        ),
    ),
    "observe mode": (
        step(STEADY, seen(GOOD), OBSERVE),
        "observe mode: boot loader and cordon are the host's own again",
    ),
}
every_way = pytest.mark.parametrize(("decision", "words"), OWN_AGAIN.values(), ids=OWN_AGAIN)


@every_way
def test_record_stays_pinned_until_unpin_has_completed(decision: Decision, words: str) -> None:
    assert (decision.trial.pinned, decision.trial.story) == (True, ())
    forgotten = without_completed_actions(decision, 1)
    assert forgotten == replace(decision, todo=decision.todo[1:])
    for before, done in ((decision, 2), (forgotten, 1)):
        left = without_completed_actions(before, done)
        assert (left.trial.pinned, left.trial.story[-1].text) == (False, words)
        assert left.todo == decision.todo[2:]
        assert without_completed_actions(left, 1) == replace(left, todo=())


@every_way
def test_failed_unpin_is_reported_once_and_can_be_retried(decision: Decision, words: str) -> None:
    held = on_unpin_failed(decision, WHY)
    (tell,) = held.todo
    assert isinstance(tell, UpdateNode)
    assert (tell.desired.message, tell.desired.cordoned) == (WORDS, False)
    assert [notice.message for notice in tell.desired.notices] in ([], [WORDS])
    assert all(notice.key.endswith("-held") for notice in tell.desired.notices)
    assert (held.trial.pinned, [moment.text for moment in held.trial.story]) == (True, [WORDS])
    again = replace(held, todo=decision.todo)
    assert on_unpin_failed(again, WHY).trial == held.trial
    assert without_completed_actions(again, 2).trial.story[-1].text == words


def test_failed_unpin_restores_pinned_flag_in_record_of_older_version() -> None:
    todo = step(HELD, TOO_LONG, ARMED).todo
    older = Decision(trial=flat_replace(HELD, pinned=False), todo=todo)
    assert on_unpin_failed(older, WHY).trial.pinned
    assert without_completed_actions(older, 2) == replace(older, todo=todo[2:])
    lost = on_unpin_failed(Decision(trial=Trial(), todo=(Unpin(), *todo[2:])), WHY).trial
    assert not lost.pinned
    assert "the known-good is still its default" in lost.story[-1].text


def test_failed_unpin_keeps_other_pending_actions() -> None:
    give_up = Discard(GOOD.boot_set)
    assert on_unpin_failed(Decision(trial=STEADY, todo=(Unpin(), give_up)), WHY).todo == (give_up,)


def test_unpinning_cancels_pending_drill() -> None:
    drill = Drill(failure=DrillFault.PANIC, at=AT, boot=HELD.boot)
    assert step(flat_replace(HELD, drill=drill), TOO_LONG, ARMED).trial.drill is None
    assert step(flat_replace(STEADY, drill=drill), seen(GOOD), OBSERVE).trial.drill is None
