"""Decides how the actions of a decision are performed, and what follows if one of them fails."""

from collections.abc import Sequence
from dataclasses import dataclass, replace

from trialboot.core.basic_host_facts import BootId
from trialboot.core.errors import BootStoreError, NotGivenBackError, StoreError, TrialbootError
from trialboot.core.status_enums import Phase
from trialboot.core.trial.actions import (
    PIN_ACTIONS,
    Action,
    BootOnce,
    Discard,
    ForgetOnce,
    Keep,
    PinKnownGood,
    Reboot,
    Repair,
    SecureRollback,
    Unpin,
    UpdateNode,
)
from trialboot.core.trial.events import Booted, DrillCalledOff, Event, KeepFailed
from trialboot.core.trial.execution.loader_handback import on_unpin_failed
from trialboot.core.trial.state import Decision
from trialboot.core.trial.state_machine.transitions import step
from trialboot.core.trial.trial_settings import TrialSettings


@dataclass(frozen=True, slots=True, kw_only=True)
class ActionBatch:
    """The actions that are performed before the rest of a decision is stored again."""

    size: int
    """How many actions are done afterwards, including those that are skipped."""
    pins: tuple[Action, ...] = ()
    """The actions for one run of the pin worker."""
    then: UpdateNode | Reboot | None = None
    """The action that the daemon performs after them."""


def next_action_batch(todo: Sequence[Action], boot: BootId) -> ActionBatch:
    """Return the next action, or all consecutive pin actions. `boot` is the running boot.

    `SecureRollback` and the reboot after it are one batch: if the reboot fails, both are performed
    again. Both are skipped if the boot to leave has ended already.
    """
    pins: tuple[Action, ...] = ()
    for action in todo:
        if isinstance(action, PIN_ACTIONS):
            pins = (*pins, action)
        elif pins and not isinstance(pins[-1], SecureRollback):
            break
        elif isinstance(action, UpdateNode) or action.leaving == boot:
            return ActionBatch(size=len(pins) + 1, pins=pins, then=action)
        else:
            return (
                ActionBatch(size=1)
                if len(pins) <= 1
                else ActionBatch(size=len(pins) + 1, pins=pins)
            )
    return ActionBatch(size=len(pins), pins=pins)


def may_execute_unsaved_decision(decision: Decision, event: Event | None = None) -> bool:
    """Return whether a decision is performed even if it cannot be stored on disk.

    A full disk must neither keep a node on a bad candidate, nor a broken one in service. So this
    is true for a decision that rolls back, or leaves what boots next as it is. The record before
    it arms nothing, and the next boot comes to the same result from there.

    `event` has led to the decision; None for the rest of one. After `KeepFailed` the record on
    disk has yet to set its one-shot, so nobody will miss one that is deleted.
    """
    if _has_action(decision.todo, Reboot):
        return True
    is_on_trial = decision.trial.phase is Phase.TRIAL
    return all(
        isinstance(action, UpdateNode)
        or (isinstance(action, ForgetOnce) and (action.spent or isinstance(event, KeepFailed)))
        or (isinstance(action, ForgetOnce | Repair) and is_on_trial)
        for action in decision.todo
    )


def must_store_decision_again(decision: Decision) -> bool:
    """Return whether an unfinished decision is stored once more before it is continued.

    A one-shot may have been set and booted already, and its candidate may be running. If the disk
    accepts no record, each boot would set it again, and a panicking candidate would loop.
    """
    return _has_action(decision.todo, BootOnce)


def event_if_decidable_at_once(
    decision: Decision, event: Event, policy: TrialSettings
) -> Event | None:
    """Return the event if it can be decided before the stored decision is finished, or None.

    Two events can. If the armed candidate is running, the rest of arming it is no longer needed;
    the returned event says that a one-shot is pending, as it would be if that rest had been
    performed. And a drill that cannot be prepared can be cancelled.
    """
    trial = decision.trial
    if isinstance(event, DrillCalledOff) and trial.drill:
        return event
    if not isinstance(event, Booted) or trial.phase is not Phase.ARMED:
        return None
    event = replace(event, once_pending=True)
    return event if step(trial, event, policy).trial.phase is Phase.TRIAL else None


# --- failures


def may_retry_failed_unpin_later(
    pins: Sequence[Action], *, armed: bool, once_pending: bool
) -> bool:
    """Return whether a failed run of the pin worker counts as a `NotGivenBackError`.

    After any failure, a later decision may give the loader back. But not in observe mode while a
    one-shot is pending: the record no longer names a candidate, so a later decision might mistake
    its one-shot for a foreign one.
    """
    return _has_action(pins, Unpin) and (armed or not once_pending)


def is_boot_store_failure(decision: Decision, error: TrialbootError) -> bool:
    """Return whether an error becomes the event `KeepFailed`, which replaces the decision."""
    return isinstance(error, BootStoreError) and _has_action(
        decision.todo, Keep, PinKnownGood, SecureRollback
    )


def skip_failed_action_if_allowed(decision: Decision, error: TrialbootError) -> Decision | None:
    """Return the rest of a decision if it continues after its first action failed, or None.

    - `Unpin`: a later snapshot requests it again; until then the loader is reported as pinned.
    - `Repair`: the next snapshot requests it again, and it must not delay a verdict.
    - `Discard`: the next run of the pin worker deletes what is still there.
    - `PinKnownGood` before `SecureRollback`: that writes the same, and decides what a failure
      means.
    - `UpdateNode` before a reboot: the desired state is sent again afterwards. Also during a
      trial, if not even memory takes the desired state.

    `SecureRollback` is not among them: a reboot must end on the known-good.
    """
    if isinstance(error, NotGivenBackError):
        return on_unpin_failed(decision, str(error))
    return (
        replace(decision, todo=decision.todo[1:])
        if _may_skip_first_action(decision, error)
        else None
    )


def _may_skip_first_action(decision: Decision, error: TrialbootError) -> bool:
    first, *rest = decision.todo
    if isinstance(first, UpdateNode):
        is_full = isinstance(error, StoreError) and decision.trial.phase is Phase.TRIAL
        return _has_action(rest, Reboot) or is_full
    if isinstance(first, PinKnownGood):
        return _has_action(rest, SecureRollback)
    return isinstance(first, Repair | Discard)


def _has_action(actions: Sequence[Action], *kinds: type) -> bool:
    return any(isinstance(action, kinds) for action in actions)
