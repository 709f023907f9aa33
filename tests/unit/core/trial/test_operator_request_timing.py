"""Tests which requests are refused, or have to wait, while a decision is unfinished."""

from dataclasses import replace

import pytest

from tests.unit.core.trial.flat import flat_replace
from tests.unit.core.trial.samples import AT, HERE, LEAVING, RETRY, SOUND, STEADY, TRYING
from trialboot.core.trial.actions import ForgetOnce, Reboot
from trialboot.core.trial.events import Blessed, DrillCalledOff, DrillWanted, Held, Released
from trialboot.core.trial.execution.operator_request_timing import why_request_not_admitted
from trialboot.core.trial.state import Decision
from trialboot.core.trial.state_types import Drill, DrillFault
from trialboot.core.trial.trial_settings import TrialSettings

BLESS, HOLD = Blessed(at=AT, boot=HERE, why="fine"), Held(at=AT, why="freeze")
DRILL = DrillWanted(at=AT, boot=HERE, failure=DrillFault.PANIC)
ROLLBACK = Decision(trial=LEAVING, todo=(Reboot("worse", HERE),))
UNFINISHED = Decision(trial=TRYING, todo=(ForgetOnce(),))
AT_REST = Decision(trial=replace(STEADY, judged=SOUND))
BEFORE_DRILL = replace(
    UNFINISHED, trial=flat_replace(STEADY, drill=Drill(failure=DrillFault.PANIC, at=AT, boot=HERE))
)


@pytest.mark.parametrize(
    ("decision", "event", "is_busy", "waiting", "begins"),
    [
        (ROLLBACK, HOLD, True, "bless", ""),
        (ROLLBACK, Released(at=AT), True, "", "nothing is held"),
        (ROLLBACK, BLESS, True, "", "a rollback is under way"),
        (ROLLBACK, RETRY, False, "", "a rollback is under way"),
        (UNFINISHED, RETRY, False, "", ""),
        (UNFINISHED, BLESS, True, "", ""),
        (UNFINISHED, BLESS, True, "roll-back", "'roll-back' is being carried out"),
        (UNFINISHED, BLESS, False, "", "the last decision could not be performed"),
        (AT_REST, DRILL, True, "", "the boot loader is being written"),
        (AT_REST, DRILL, False, "", ""),
        (BEFORE_DRILL, DrillCalledOff(at=AT, why="no"), False, "", ""),
    ],
)
def test_request_is_refused_unless_it_can_take_effect(decision, event, is_busy, waiting, begins):
    why = why_request_not_admitted(
        decision, event, TrialSettings(armed=True), is_busy=is_busy, waiting=waiting
    )
    assert why.startswith(begins)
    assert bool(why) is bool(begins)
