"""An update of firmware keeps the kernel's release, so only fingerprints tell boot sets apart."""

from dataclasses import replace

import pytest

from tests.unit.core.trial.flat import flat_replace
from tests.unit.core.trial.next_boots import NEXT_BOOT
from tests.unit.core.trial.samples import (
    ARMED,
    AT,
    DEFAULTS,
    GOOD,
    HERE,
    IN_DOUBT,
    INCONCLUSIVE,
    NEW,
    RECOVERED,
    REFUSED,
    STEADY,
    TRYING,
    WAITING,
    booted,
    judged,
    outcome,
    seen,
    with_other_firmware,
)
from trialboot.core.status_enums import KNOWN_GOOD, Phase
from trialboot.core.trial.actions import BootOnce, Keep, PinKnownGood
from trialboot.core.trial.events import Recalled
from trialboot.core.trial.queries.next_reboot import (
    why_change_held_back,
    will_next_boot_set_differ,
)
from trialboot.core.trial.state_machine.transitions import step
from trialboot.core.trial.state_types import (
    ArmedStage,
    Drill,
    DrillFault,
    Hold,
    LostOneShots,
    Pinned,
    StartedStage,
    SteadyStage,
)

UPDATE = with_other_firmware(GOOD)
MENDED = with_other_firmware(NEW)
UPDATE_WAITS = flat_replace(WAITING, candidate=UPDATE)
UPDATE_RUNS = flat_replace(TRYING, candidate=UPDATE, running=UPDATE)


def arming(candidate):
    keep = Keep(candidate.boot_set, candidate.entry)
    return (PinKnownGood(GOOD.boot_set), keep, BootOnce(candidate.entry))


@pytest.mark.parametrize(
    ("trial", "wanted"), [(STEADY, UPDATE), (RECOVERED, MENDED), (WAITING, MENDED)]
)
def test_other_firmware_is_a_change_of_its_own(trial, wanted):
    decision = step(trial, seen(wanted), ARMED)
    assert decision.trial.stage == ArmedStage(wanted, NEW if trial is WAITING else None, since=AT)
    assert decision.todo == arming(wanted)


def test_boot_with_new_firmware_is_a_trial():
    assert step(UPDATE_WAITS, booted(UPDATE), ARMED).trial.stage == StartedStage(
        Phase.TRIAL, UPDATE
    )


@pytest.mark.parametrize("trial", [UPDATE_WAITS, UPDATE_RUNS])
def test_return_to_old_firmware_fails_the_trial(trial):
    assert step(trial, booted(GOOD), ARMED).trial.stage == StartedStage(Phase.CONDEMNED, UPDATE)


def test_one_shot_for_another_entry_of_the_kernel_is_left_alone():
    assert outcome(WAITING, seen(NEW, replace(MENDED, entry="rescue"))) == "steady"


def test_new_firmware_gives_lost_one_shots_another_chance():
    stopped = replace(STEADY, lost=LostOneShots("twice"), refused=REFUSED)
    assert step(stopped, seen(MENDED), ARMED).todo == arming(MENDED)


def test_new_firmware_calls_a_drill_off():
    drill = Drill(failure=DrillFault.PANIC, at=AT, boot=HERE)
    decision = step(replace(STEADY, stage=SteadyStage(drill)), seen(UPDATE), ARMED)
    assert decision.trial.stage == ArmedStage(UPDATE, since=AT)


def test_recall_of_firmware_asks_for_a_reboot():
    blessed = replace(STEADY, running=UPDATE, pin=Pinned(UPDATE.boot_set, GOOD.boot_set))
    recall = Recalled(at=AT, fingerprint=UPDATE.boot_set.fingerprint, why="slow")
    why = f"{GOOD.boot_set.release} is recalled: slow"
    assert step(blessed, recall, ARMED).trial.pin == Pinned(
        GOOD.boot_set, UPDATE.boot_set, wants_reboot=why
    )


def test_inconclusive_failure_about_a_kernel_does_not_use_up_the_trials_of_its_next_firmware():
    trial = flat_replace(TRYING, candidate=MENDED, running=MENDED, forgiven=(INCONCLUSIVE,))
    assert step(trial, judged(IN_DOUBT), DEFAULTS).trial.condemned[-1].in_doubt


@pytest.mark.parametrize(
    ("trial", "wanted", "why"),
    [
        (
            replace(STEADY, hold=Hold(at=AT, why="freeze")),
            UPDATE,
            "the operator holds it (freeze)",
        ),
        (STEADY, UPDATE, "it is not armed yet"),
        (WAITING, MENDED, "it is not armed yet"),
        (RECOVERED, MENDED, "it is not armed yet"),
    ],
)
def test_other_firmware_is_held_back_for_a_reason_of_its_own(trial, wanted, why):
    next_boot = replace(NEXT_BOOT, wanted=wanted, next_entry=KNOWN_GOOD)
    assert why_change_held_back(trial, next_boot, no_permission="wait", is_current=True) == why


def test_reboot_out_of_a_trial_of_firmware_changes_what_runs():
    assert will_next_boot_set_differ(UPDATE_RUNS, replace(NEXT_BOOT, wanted=UPDATE)) is True
