"""Tests how the actions of a decision are batched, and what follows if one fails."""

from dataclasses import replace

import pytest

from tests.unit.core.trial.flat import flat_replace
from tests.unit.core.trial.samples import (
    ARMED,
    AT,
    GOOD,
    HERE,
    LATER,
    LEAVING,
    NEW,
    OTHER,
    RETRY,
    STEADY,
    TRYING,
    WAITING,
    booted,
)
from trialboot.core.errors import (
    BootStoreError,
    BootStoreFullError,
    HostError,
    NotGivenBackError,
    StoreError,
)
from trialboot.core.trial.actions import (
    BootOnce,
    Discard,
    ForgetOnce,
    Keep,
    PinKnownGood,
    Reboot,
    Repair,
    SecureRollback,
    Unpin,
)
from trialboot.core.trial.events import DrillCalledOff, KeepFailed
from trialboot.core.trial.execution.action_order import (
    ActionBatch,
    event_if_decidable_at_once,
    is_boot_store_failure,
    may_execute_unsaved_decision,
    may_retry_failed_unpin_later,
    must_store_decision_again,
    next_action_batch,
    skip_failed_action_if_allowed,
)
from trialboot.core.trial.state import Decision
from trialboot.core.trial.state_machine.node_object_updates import make_node_update_action
from trialboot.core.trial.state_types import Drill, DrillFault

KEEP, ONCE, FORGET = Keep(NEW.boot_set, NEW.entry), BootOnce(NEW.entry), ForgetOnce()
PIN, REPAIR, SECURE, GIVE_UP = (
    kind(GOOD.boot_set) for kind in (PinKnownGood, Repair, SecureRollback, Discard)
)
TELL = make_node_update_action(STEADY, AT, "BootProven", "it is sound")
REBOOT, PAST_REBOOT = Reboot("worse", HERE), Reboot("worse", LATER)
FAILED, FULL = HostError("refused"), StoreError("the disk is full")


@pytest.mark.parametrize(
    ("todo", "batch"),
    [
        ((TELL, SECURE, REBOOT), ActionBatch(size=1, then=TELL)),
        ((PIN, KEEP, ONCE), ActionBatch(size=3, pins=(PIN, KEEP, ONCE))),
        ((KEEP, PIN, TELL, FORGET), ActionBatch(size=2, pins=(KEEP, PIN))),
        ((SECURE, REBOOT), ActionBatch(size=2, pins=(SECURE,), then=REBOOT)),
        ((REPAIR, SECURE, REBOOT), ActionBatch(size=3, pins=(REPAIR, SECURE), then=REBOOT)),
        ((SECURE, PAST_REBOOT), ActionBatch(size=1)),
        ((PAST_REBOOT,), ActionBatch(size=1)),
        ((REPAIR, SECURE, PAST_REBOOT), ActionBatch(size=3, pins=(REPAIR, SECURE))),
    ],
)
def test_next_batch_is_one_action_or_all_consecutive_pin_actions(todo, batch) -> None:
    assert next_action_batch(todo, HERE) == batch


@pytest.mark.parametrize(
    ("trial", "todo", "expected"),
    [
        (LEAVING, (TELL, SECURE, REBOOT), True),
        (TRYING, (FORGET, TELL, REPAIR), True),
        (TRYING, (), True),
        (TRYING, (TELL, ONCE), False),
        (WAITING, (PIN, KEEP, ONCE), False),
        (STEADY, (FORGET, TELL), False),
        (STEADY, (REPAIR,), False),
        (STEADY, (TELL,), True),
        (WAITING, (), True),
        (LEAVING, (ForgetOnce(spent=True), TELL), True),
    ],
)
def test_only_a_rollback_changes_what_boots_next_if_saving_fails(trial, todo, expected) -> None:
    assert may_execute_unsaved_decision(Decision(trial=trial, todo=todo)) is expected


def test_arming_that_has_failed_is_given_up_even_if_saving_fails() -> None:
    failed = KeepFailed(at=AT, boot=HERE, why="no room")
    assert may_execute_unsaved_decision(Decision(trial=STEADY, todo=(FORGET,)), failed)


@pytest.mark.parametrize(("todo", "expected"), [((PIN, ONCE), True), ((PIN, FORGET), False)])
def test_unfinished_decision_is_saved_again_before_it_sets_a_one_shot(todo, expected) -> None:
    assert must_store_decision_again(Decision(trial=WAITING, todo=todo)) is expected


@pytest.mark.parametrize(
    ("trial", "event", "expected"),
    [
        (WAITING, booted(NEW), booted(NEW, pending=True)),
        # A power cut came before the one-shot of the candidate that replaced it.
        (
            flat_replace(WAITING, candidate=OTHER, replaced=NEW),
            booted(NEW),
            booted(NEW, pending=True),
        ),
        (WAITING, booted(GOOD), None),
        (WAITING, RETRY, None),
        (STEADY, booted(NEW), None),
        (TRYING, booted(NEW), None),
    ],
)
def test_unfinished_arming_is_preempted_only_when_candidate_boots(trial, event, expected) -> None:
    assert (
        event_if_decidable_at_once(Decision(trial=trial, todo=(ONCE,)), event, ARMED) == expected
    )


def test_unfinished_drill_setup_is_preempted_only_by_cancellation() -> None:
    off = DrillCalledOff(at=AT, why="the loader takes no write")
    drill = Drill(failure=DrillFault.PANIC, at=AT, boot=HERE, entry=GOOD.entry)
    unfinished = Decision(trial=flat_replace(STEADY, drill=drill), todo=(BootOnce(GOOD.entry),))
    assert event_if_decidable_at_once(unfinished, off, ARMED) == off
    assert event_if_decidable_at_once(unfinished, RETRY, ARMED) is None
    assert event_if_decidable_at_once(replace(unfinished, trial=STEADY), off, ARMED) is None


@pytest.mark.parametrize(
    ("pins", "armed", "once_pending", "expected"),
    [
        ((FORGET, Unpin()), True, True, True),
        ((FORGET, Unpin()), False, False, True),
        ((FORGET, Unpin()), False, True, False),
        ((FORGET,), True, False, False),
    ],
)
def test_failed_unpin_is_postponed_unless_one_shot_is_pending_in_observe_mode(
    pins, armed, once_pending, expected
) -> None:
    assert may_retry_failed_unpin_later(pins, armed=armed, once_pending=once_pending) is expected


@pytest.mark.parametrize(
    ("todo", "error", "expected"),
    [
        ((KEEP, ONCE), BootStoreError("changed"), True),
        ((PIN,), BootStoreFullError("no room"), True),
        ((SECURE, REBOOT), BootStoreError("damaged"), True),
        ((FORGET, ONCE), BootStoreError("damaged"), False),
        ((KEEP, ONCE), FAILED, False),
    ],
)
def test_only_boot_store_error_while_storing_boot_set_becomes_keep_failed_event(
    todo, error, expected
) -> None:
    assert is_boot_store_failure(Decision(trial=WAITING, todo=todo), error) is expected


@pytest.mark.parametrize(
    ("trial", "todo", "error", "rest"),
    [
        (STEADY, (REPAIR, TELL), FAILED, (TELL,)),
        (STEADY, (GIVE_UP,), FAILED, ()),
        (STEADY, (FORGET, Unpin()), NotGivenBackError("update-grub fails"), ()),
        (LEAVING, (TELL, SECURE, REBOOT), FAILED, (SECURE, REBOOT)),
        (LEAVING, (PIN, TELL, SECURE, REBOOT), FAILED, (TELL, SECURE, REBOOT)),
        (TRYING, (TELL,), FULL, ()),
        (TRYING, (TELL,), FAILED, None),
        (STEADY, (TELL,), FULL, None),
        (TRYING, (FORGET, TELL), FULL, None),
        (LEAVING, (SECURE, REBOOT), FAILED, None),
        (WAITING, (PIN, KEEP, ONCE), FAILED, None),
    ],
)
def test_failed_action_is_skipped_only_if_optional(trial, todo, error, rest) -> None:
    expected = None if rest is None else Decision(trial=trial, todo=rest)
    assert skip_failed_action_if_allowed(Decision(trial=trial, todo=todo), error) == expected
