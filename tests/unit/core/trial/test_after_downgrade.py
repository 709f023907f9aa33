"""What counts of a decision that an older release has set aside."""

from dataclasses import replace

import pytest

from tests.unit.core.trial import samples as trials
from tests.unit.core.trial.samples import AT, GOOD, LATER, NEW
from trialboot.core.trial.actions import BootOnce, Reboot
from trialboot.core.trial.after_downgrade import only_reports, recalled
from trialboot.core.trial.arming import seen
from trialboot.core.trial.machine import step
from trialboot.core.trial.values import Decision, Hold, Trial
from trialboot.core.words import Phase

FAILED = trials.condemned(trials.OTHER)
HOLD = Hold(at=AT, why="a fair")
ARMED = replace(trials.WAITING, condemned=(FAILED,))


def test_in_the_same_boot_all_of_it_counts() -> None:
    older = Decision(trial=ARMED, todo=(BootOnce(NEW.entry),))
    assert recalled(older, AT, ARMED.boot) == older


@pytest.mark.parametrize("phase", [Phase.ARMED, Phase.TRIAL, Phase.CONDEMNED, Phase.STRANDED])
def test_after_another_boot_no_trial_goes_on_and_nothing_else_is_lost(phase: Phase) -> None:
    before = replace(ARMED, phase=phase, hold=HOLD, cordon=True)
    found = recalled(Decision(trial=before, todo=(Reboot("worse", before.boot),)), AT, LATER)
    trial = found.trial
    assert (found.todo, trial.phase, trial.candidate) == ((), Phase.STEADY, None)
    assert (trial.known_good, trial.pinned, trial.cordon) == (GOOD.boot_set, True, True)
    assert (trial.condemned, trial.hold) == ((FAILED,), HOLD)
    assert trial.story[-1].text == "restored the record that an older release could not read"


def test_a_candidate_whose_trial_nobody_saw_is_armed_anew_and_not_condemned() -> None:
    trial = recalled(Decision(trial=ARMED), AT, LATER).trial
    trial = step(trial, trials.booted(GOOD), trials.ARMED).trial
    trial = seen(trial, trials.seen(NEW, None), trials.ARMED).trial
    assert (trial.phase, trial.candidate, trial.condemned) == (Phase.ARMED, NEW, (FAILED,))


@pytest.mark.parametrize(
    ("trial", "expected"),
    [
        (Trial(report_only="unreadable"), True),
        (Trial(), False),
        (replace(ARMED, report_only="unreadable"), False),
    ],
)
def test_a_record_that_stands_in_for_another_has_no_known_good(
    trial: Trial, *, expected: bool
) -> None:
    assert only_reports(trial) is expected
