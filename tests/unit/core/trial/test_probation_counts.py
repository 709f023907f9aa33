"""Which ends of a boot count against a probation, and what the node's past excuses."""

from dataclasses import replace

import pytest

from tests.unit.core.trial.flat import flat_replace
from tests.unit.core.trial.probations import (
    AT,
    BLESSED,
    BOOT,
    DISPLACED,
    GUARDED,
    NEW,
    NEXT,
    OLD,
    PANIC,
    POLICY,
    RESET,
    after,
    ended,
    old_panic,
)
from tests.unit.core.trial.samples import condemned, with_other_firmware
from trialboot.core.status_enums import Phase
from trialboot.core.timestamp import add_seconds
from trialboot.core.trial.actions import UpdateNode
from trialboot.core.trial.events import Booted, Retried
from trialboot.core.trial.how_boots_ended import BootEndKind
from trialboot.core.trial.state import Decision
from trialboot.core.trial.state_machine.probation import why_crashes_pause_rollout
from trialboot.core.trial.state_machine.transitions import step
from trialboot.core.trial.state_types import ArmedStage, LostOneShots, StartedStage

CRASHED = after(BLESSED, BootEndKind.PANIC)
FAILED = StartedStage(Phase.CONDEMNED, NEW)


def node_updates(decision):
    return [
        (each.desired.reason, each.desired.cordoned)
        for each in decision.todo
        if isinstance(each, UpdateNode)
    ]


@pytest.mark.parametrize(
    ("phase", "ran", "crashes"),
    [
        (Phase.STEADY, NEW, 1),
        (Phase.RECOVERED, NEW, 1),
        (Phase.STEADY, OLD, 0),
        (Phase.ARMED, NEW, 0),
    ],
)
def test_crash_of_a_boot_without_daemon_counts_by_kernel_unless_it_was_a_trial(
    phase, ran, crashes
):
    candidate = None if phase is Phase.STEADY else with_other_firmware(NEW)
    trial = flat_replace(BLESSED, phase=phase, candidate=candidate)
    early = replace(old_panic(AT, ran.boot_set.release), found_in=f"{BOOT}+")
    assert after(trial, BootEndKind.ORDERLY, past=(early,)).probation.crashes == crashes


def test_two_crashes_found_by_one_boot_fail_it_with_the_last_cause():
    first = replace(old_panic(AT, NEW.boot_set.release), found_in=f"{BOOT}+")
    (failed,) = after(BLESSED, BootEndKind.PANIC, past=(first,)).condemned
    assert failed.why == f"{NEW.boot_set.release} has crashed twice on probation: {PANIC}"


@pytest.mark.parametrize(
    ("past", "failed", "usual"),
    [
        (replace(old_panic(), how=BootEndKind.ORDERLY), (), (0, 0)),
        (old_panic(release=NEXT.boot_set.release), (condemned(NEXT),), (0, 0)),
        (old_panic(), (condemned(with_other_firmware(OLD)),), (1, 1)),
    ],
)
def test_usual_ends_are_the_abrupt_ones_of_kernels_that_were_in_service(past, failed, usual):
    probation = after(
        replace(BLESSED, condemned=failed), BootEndKind.PANIC, past=(past,)
    ).probation
    assert (probation.usual_crashes, probation.usual_abrupt_ends) == usual


def test_usual_ends_are_counted_once():
    trial = after(BLESSED, BootEndKind.UNKNOWN, past=(old_panic(),))
    assert after(trial, BootEndKind.PANIC).probation.usual_crashes == 1


def test_earlier_power_cut_does_not_excuse_a_second_panic():
    power_cut = replace(old_panic(), how=BootEndKind.UNKNOWN)
    assert after(BLESSED, BootEndKind.PANIC, BootEndKind.PANIC, past=(power_cut,)).stage == FAILED


def test_burst_of_resets_before_the_blessing_hides_no_incident():
    burst = tuple(replace(RESET, at=add_seconds(AT, -30 * 86400 + s)) for s in (0, 60))
    trial = flat_replace(BLESSED, probation=replace(BLESSED.probation, abrupt_ends=2))
    assert after(trial, BootEndKind.UNKNOWN, past=burst).stage == FAILED


def test_retry_forgets_all_counts():
    assert step(CRASHED, Retried(at=AT), POLICY).trial.probation == BLESSED.probation


def test_orderly_reboot_changes_nothing_but_the_boot():
    assert ended(CRASHED, BootEndKind.ORDERLY) == Decision(
        trial=replace(CRASHED, boot=f"{CRASHED.boot}+")
    )


def test_only_a_new_crash_is_reported_and_keeps_the_cordon():
    power_cut = ended(replace(BLESSED, cordon=True), BootEndKind.UNKNOWN)
    assert node_updates(power_cut) == []
    assert node_updates(ended(power_cut.trial, BootEndKind.PANIC)) == [("Crashed", True)]


def test_crashes_count_while_the_next_change_waits():
    first = ended(replace(BLESSED, stage=ArmedStage(NEXT)), BootEndKind.PANIC, once_pending=True)
    assert node_updates(first) == [("Crashed", False)]
    assert after(first.trial, BootEndKind.PANIC, once_pending=True).stage == FAILED


@pytest.mark.parametrize(
    ("runs", "phase", "reason"),
    [(NEXT, Phase.TRIAL, "TrialRunning"), (NEW, Phase.CONDEMNED, "TrialFailed")],
)
def test_crash_does_not_interrupt_the_trial_of_the_next_change(runs, phase, reason):
    decision = ended(replace(CRASHED, stage=ArmedStage(NEXT)), BootEndKind.PANIC, runs)
    assert (decision.trial.stage, node_updates(decision)) == (
        StartedStage(phase, NEXT),
        [(reason, True)],
    )


def test_restart_of_the_daemon_causes_no_rollback():
    trial = flat_replace(BLESSED, probation=replace(BLESSED.probation, crashes=2, abrupt_ends=2))
    again = Booted(at=AT, boot=BOOT, running=NEW, once_pending=False)
    assert step(trial, again, POLICY) == Decision(trial=trial)


def test_host_that_may_only_report_counts_no_crash():
    decision = ended(replace(CRASHED, report_only="a lost record"), BootEndKind.PANIC)
    assert (decision.trial.probation, decision.todo) == (CRASHED.probation, ())


def test_power_cut_on_the_fallback_does_not_excuse_a_start_that_failed():
    assert after(DISPLACED, BootEndKind.UNKNOWN, runs=OLD).probation.abrupt_ends == 1


def test_boot_without_guard_does_not_prove_that_one_shots_work():
    assert after(replace(BLESSED, lost=LostOneShots()), BootEndKind.ORDERLY).lost == LostOneShots()


def test_earlier_power_cut_does_not_excuse_a_panic_to_the_fleet() -> None:
    power_cut = replace(old_panic(), how=BootEndKind.UNKNOWN)
    assert why_crashes_pause_rollout(after(GUARDED, BootEndKind.PANIC, past=(power_cut,)))


def test_crash_of_same_kernel_with_other_firmware_does_not_count() -> None:
    other = replace(NEW, boot_set=replace(NEW.boot_set, firmware="other"))
    assert after(replace(BLESSED, running=other), BootEndKind.PANIC).probation == BLESSED.probation
