"""What counts of a decision that an older release has set aside."""

from dataclasses import replace

import pytest

from tests.unit.core.trial import samples as trials
from tests.unit.core.trial.flat import flat_replace
from tests.unit.core.trial.samples import AT, GOOD, LATER, NEW
from trialboot.core.status_enums import Phase
from trialboot.core.trial.actions import BootOnce, Reboot
from trialboot.core.trial.execution.after_downgrade import (
    is_placeholder_record,
    restore_pre_downgrade_decision,
)
from trialboot.core.trial.state import Decision, Trial
from trialboot.core.trial.state_machine.arm_update import on_snapshot
from trialboot.core.trial.state_machine.transitions import step
from trialboot.core.trial.state_types import Hold

FAILED = trials.condemned(trials.OTHER)
HOLD = Hold(at=AT, why="a fair")
ARMED = replace(trials.WAITING, condemned=(FAILED,))


def test_decision_is_restored_unchanged_within_same_boot() -> None:
    older = Decision(trial=ARMED, todo=(BootOnce(NEW.entry),))
    assert restore_pre_downgrade_decision(older, AT, ARMED.boot) == older


@pytest.mark.parametrize("phase", [Phase.ARMED, Phase.TRIAL, Phase.CONDEMNED, Phase.STRANDED])
def test_restoring_decision_after_reboot_ends_trial_but_keeps_other_state(phase: Phase) -> None:
    before = flat_replace(ARMED, phase=phase, hold=HOLD, cordon=True)
    found = restore_pre_downgrade_decision(
        Decision(trial=before, todo=(Reboot("worse", before.boot),)), AT, LATER
    )
    trial = found.trial
    assert (found.todo, trial.phase, trial.candidate) == ((), Phase.STEADY, None)
    assert (trial.known_good, trial.pinned, trial.cordon) == (GOOD.boot_set, True, True)
    assert (trial.condemned, trial.hold) == ((FAILED,), HOLD)
    assert trial.story[-1].text == "restored the record that an older release could not read"


def test_candidate_is_rearmed_not_failed_if_trial_result_was_lost() -> None:
    trial = restore_pre_downgrade_decision(Decision(trial=ARMED), AT, LATER).trial
    trial = step(trial, trials.booted(GOOD), trials.ARMED).trial
    trial = on_snapshot(trial, trials.seen(NEW, None), trials.ARMED).trial
    assert (trial.phase, trial.candidate, trial.condemned) == (Phase.ARMED, NEW, (FAILED,))


@pytest.mark.parametrize(
    ("trial", "expected"),
    [
        (Trial(report_only="unreadable"), True),
        (Trial(), False),
        (replace(ARMED, report_only="unreadable"), False),
    ],
)
def test_record_is_placeholder_if_marked_report_only_and_has_no_known_good(
    trial: Trial, *, expected: bool
) -> None:
    assert is_placeholder_record(trial) is expected
