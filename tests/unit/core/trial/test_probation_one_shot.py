"""When the previous known-good is the default during a probation."""

from dataclasses import replace

import pytest

from tests.unit.core.trial.flat import flat_replace, flat_trial
from tests.unit.core.trial.probations import (
    AT,
    BLESSED,
    BOOT,
    DISPLACED,
    DRILL,
    GUARDED,
    LATER,
    NEW,
    NEXT,
    OLD,
    POLICY,
    UNKEPT,
    after,
    seen,
)
from tests.unit.core.trial.samples import condemned, todo_of, with_other_firmware
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.status_enums import KNOWN_GOOD, Outcome, Phase
from trialboot.core.trial import events
from trialboot.core.trial.actions import BootOnce, ForgetOnce, PinKnownGood, Repair
from trialboot.core.trial.execution import loader_handback
from trialboot.core.trial.how_boots_ended import BootEndKind
from trialboot.core.trial.state import Decision, desired_loader_state, one_shot_for_probation
from trialboot.core.trial.state_machine.probation_one_shot import (
    snapshot_after_probation_one_shot_ended,
)
from trialboot.core.trial.state_machine.transitions import step
from trialboot.core.trial.state_types import Hold, Pinned, StartedStage, SteadyStage
from trialboot.core.trial.trial_settings import TrialSettings
from trialboot.core.verdict import Verdict

ONCE_FREE = seen(once=None)


@pytest.mark.parametrize(
    ("trial", "event"),
    [
        (replace(BLESSED, hold=Hold(at=AT, why="not now")), seen(with_other_firmware(NEW), None)),
        (BLESSED, seen(replace(NEW, entry=KNOWN_GOOD), None)),
        (BLESSED, seen(once=Unknown("unread"))),
        (replace(BLESSED, stage=StartedStage(Phase.CONDEMNED, NEXT)), ONCE_FREE),
        (replace(BLESSED, condemned=(condemned(OLD),)), ONCE_FREE),
        (replace(BLESSED, running=None), ONCE_FREE),
        (flat_replace(BLESSED, probation=None), ONCE_FREE),
        (replace(BLESSED, running=OLD), seen(once=None, crowded=True)),
    ],
)
def test_no_guard_is_set_unless_its_one_shot_and_its_fallback_are_sure(trial, event):
    assert step(trial, event, POLICY) == Decision(trial=trial)
    assert snapshot_after_probation_one_shot_ended(trial, trial, event) is None


def test_guard_stays_until_it_is_known_what_runs():
    trial = replace(GUARDED, running=None)
    assert step(trial, seen(NEXT), POLICY) == Decision(trial=trial)


def test_renewed_one_shot_adds_nothing_to_the_timeline():
    assert step(GUARDED, ONCE_FREE, POLICY).trial == GUARDED


@pytest.mark.parametrize("event", [seen(NEXT, NEXT), seen(once=replace(NEW, entry="by hand"))])
def test_one_shot_for_any_other_entry_ends_the_guard_and_stays(event):
    assert step(GUARDED, event, POLICY) == Decision(
        trial=BLESSED, todo=(PinKnownGood(NEW.boot_set),)
    )


@pytest.mark.parametrize(
    ("trial", "pin"),
    [(GUARDED, Pinned(NEW.boot_set, OLD.boot_set)), (DISPLACED, Pinned(OLD.boot_set))],
)
def test_probation_that_is_switched_off_leaves_what_runs_as_the_default(trial, pin):
    assert step(trial, seen(clock_is_right=False), TrialSettings(armed=True)).trial.pin == pin


def test_probation_outlasts_a_drill():
    trial = replace(GUARDED, stage=SteadyStage(DRILL))
    assert step(trial, seen(at=LATER), POLICY).trial.pin == BLESSED.pin


def test_damaged_fallback_ends_the_guard_but_not_the_probation():
    assert step(GUARDED, UNKEPT, POLICY).trial.pin == Pinned(NEW.boot_set, None, BLESSED.probation)


@pytest.mark.parametrize(
    "trial",
    [
        flat_replace(BLESSED, drill=replace(DRILL, entry=NEW.entry)),
        flat_replace(BLESSED, drill=DRILL, probation=None),
    ],
)
def test_failed_pin_for_a_drill_takes_no_blessing_back(trial):
    left = step(trial, UNKEPT, POLICY).trial
    assert (left.stage, left.pin) == (SteadyStage(), trial.pin)


def test_blessing_starts_probation_unless_probation_is_disabled() -> None:
    trial = flat_trial(phase=Phase.TRIAL, boot=BOOT, running=NEW, candidate=NEW)
    sound = events.Judgement(
        boot=BOOT, at=AT, verdict=Verdict(outcome=Outcome.SOUND, reasons=("fine",))
    )
    assert step(trial, sound, POLICY).trial.probation == BLESSED.probation
    assert step(trial, sound, TrialSettings(armed=True)).trial.probation is None


def test_guard_sets_one_shot_before_changing_default() -> None:
    todo = (BootOnce(NEW.entry), PinKnownGood(OLD.boot_set))
    assert step(BLESSED, seen(once=None), POLICY) == Decision(trial=GUARDED, todo=todo)
    assert (desired_loader_state(BLESSED).default, desired_loader_state(GUARDED).default) == (
        NEW.boot_set,
        OLD.boot_set,
    )


def test_guard_one_shot_is_set_again_only_after_it_was_consumed() -> None:
    assert step(GUARDED, seen(once=None), POLICY).todo == (BootOnce(NEW.entry),)
    assert step(GUARDED, seen(), POLICY) == Decision(trial=GUARDED)
    assert snapshot_after_probation_one_shot_ended(GUARDED, GUARDED, seen()) is None


@pytest.mark.parametrize(
    "event",
    [
        seen(NEXT),
        seen(Unknown("unread")),
        seen(crowded=True),
        seen(replace(NEW, obstacles=("no one-shot",))),
    ],
)
def test_guard_ends_when_no_one_shot_can_boot_the_known_good(event: events.SnapshotTaken) -> None:
    todo = (ForgetOnce(), PinKnownGood(NEW.boot_set))
    decision = step(GUARDED, event, POLICY)
    assert (decision.trial.probation, decision.todo) == (BLESSED.probation, todo)
    assert snapshot_after_probation_one_shot_ended(GUARDED, BLESSED, event) == replace(
        event, once=None
    )
    assert one_shot_for_probation(step(BLESSED, replace(event, once=None), POLICY).trial) is None


def test_foreign_one_shot_is_kept_and_ends_guard() -> None:
    event = seen(once=NEXT)
    assert step(GUARDED, event, POLICY).todo == (PinKnownGood(NEW.boot_set),)
    assert snapshot_after_probation_one_shot_ended(GUARDED, BLESSED, event) == event


def test_drill_ends_the_guard_and_its_panic_is_not_counted() -> None:
    trial = step(flat_replace(GUARDED, drill=DRILL), seen(), POLICY).trial
    assert one_shot_for_probation(trial) is None
    assert after(trial, BootEndKind.PANIC).probation == BLESSED.probation
    assert step(trial, UNKEPT, POLICY).trial.known_good == OLD.boot_set


def test_previous_known_good_stays_default_if_guarded_boot_set_does_not_boot() -> None:
    decision = step(DISPLACED, seen(NEXT), POLICY)
    assert (decision.trial.known_good, decision.trial.condemned) == (OLD.boot_set, ())
    assert decision.todo == (ForgetOnce(),)
    assert step(DISPLACED, seen(at=LATER), POLICY).trial == DISPLACED


def test_probation_ends_only_if_disabled_or_expired_on_trusted_clock() -> None:
    assert step(GUARDED, seen(at=LATER, clock_is_right=False), POLICY).trial == GUARDED
    for over in (
        step(GUARDED, seen(at=LATER), POLICY),
        step(GUARDED, seen(), TrialSettings(armed=True)),
    ):
        assert (over.trial.probation, todo_of(over)) == (None, "ForgetOnce, PinKnownGood new")


def test_previous_known_good_is_repaired_and_never_deleted_while_guard_is_active() -> None:
    damaged = events.Damaged(at=AT, why=("apt has removed its modules",))
    assert step(GUARDED, damaged, POLICY).todo == (Repair(OLD.boot_set),)
    full = events.BootPartitionFull(at=AT, fingerprint=OLD.boot_set.fingerprint, why="full")
    assert (todo_of(step(GUARDED, full, POLICY)), todo_of(step(BLESSED, full, POLICY))) == (
        "",
        "Discard old",
    )


def test_damaged_previous_known_good_is_dropped_not_made_default() -> None:
    decision = step(GUARDED, UNKEPT, POLICY)
    assert (desired_loader_state(decision.trial).default, decision.trial.previous) == (
        NEW.boot_set,
        None,
    )
    assert decision.todo == (ForgetOnce(),)


def test_disarming_deletes_the_one_shot_and_ends_the_probation() -> None:
    decision = step(GUARDED, seen(NEXT), TrialSettings())
    assert todo_of(decision) == "ForgetOnce, Unpin, uncordon"
    assert loader_handback.without_completed_actions(decision, 2).trial.probation is None


def test_blessing_previous_known_good_ends_probation_and_clears_one_shot() -> None:
    decision = step(DISPLACED, events.Blessed(at=AT, boot=BOOT, why="stay"), POLICY)
    assert (decision.trial.previous, decision.trial.probation) == (None, None)
    assert ForgetOnce() in decision.todo


def test_no_guard_is_set_while_the_loader_reads_another_menu() -> None:
    misled = replace(BLESSED, misled="another menu")
    snapshot = events.SnapshotTaken(at=AT, wanted=NEW, once=None)
    assert step(misled, snapshot, POLICY) == Decision(trial=misled)
