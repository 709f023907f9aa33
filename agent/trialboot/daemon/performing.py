"""The order in which a decision is stored and performed, safe against failures and power cuts."""

from collections.abc import Sequence
from dataclasses import replace
from itertools import takewhile
from typing import Protocol

from trialboot.core.errors import NotGivenBackError, StoreError, TrialbootError
from trialboot.core.facts import BootId
from trialboot.core.language import assert_never
from trialboot.core.trial.actions import (
    PIN_ACTIONS,
    Action,
    BootOnce,
    ForgetOnce,
    GiveUp,
    Keep,
    PinKnownGood,
    Reboot,
    Repair,
    Secure,
    Tell,
    Unpin,
)
from trialboot.core.trial.events import Booted, DrillCalledOff, Event
from trialboot.core.trial.loader_release import after, not_given_back
from trialboot.core.trial.machine import step
from trialboot.core.trial.node import DesiredState
from trialboot.core.trial.values import Decision, Policy, Trial
from trialboot.core.words import Phase


class Effects(Protocol):
    """The effects on the host, implemented by `TrialRunner`.

    Only the order is decided here, so that tests can cut the power between any two effects.
    """

    @property
    def boot(self) -> BootId:
        """The boot that this process runs in."""

    def save(self, decision: Decision) -> None:
        """Store a decision on disk. Raises `StoreError` if the disk is full or broken."""

    def save_for_this_boot(self, decision: Decision) -> None:
        """Store a decision for this boot only, where the pin worker finds it."""

    def pin(self, actions: Sequence[Action]) -> None:
        """Perform these loader and vault actions, the first ones of the stored decision."""

    def tell(self, desired: DesiredState) -> None:
        """Store the desired state of the Node object, without waiting for its delivery."""

    def reboot(self, why: str) -> None:
        """Reboot. Raises as long as the reboot is wanted and has not happened.

        A requested reboot can be cancelled; it then remains to be performed.
        """


def advance(trial: Trial, event: Event, policy: Policy, effects: Effects) -> Decision:
    """Decide what an event changes, store the decision, and perform it.

    Return the decision with the actions that are left: none. If an action fails, the error is
    raised, and `finish` can perform the rest, which is on disk.
    """
    decision = step(trial, event, policy)
    if decision.trial == trial and not decision.todo:
        return decision
    return _perform_all(decision, effects, store_first=True)


def finish(decision: Decision, effects: Effects) -> Decision:
    """Perform the remaining actions of a stored decision. Each may be performed twice."""
    # A one-shot may have been set and booted already, and its candidate may be running. If the
    # disk accepts no record, each boot would set it again, and a panicking candidate would loop.
    sets_one_shot = any(isinstance(action, BootOnce) for action in decision.todo)
    return _perform_all(decision, effects, store_first=sets_one_shot)


def overtaking(decision: Decision, event: Event, policy: Policy) -> Event | None:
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


def _perform_all(decision: Decision, effects: Effects, *, store_first: bool) -> Decision:
    """Perform the actions of a decision, and store what is left after each."""
    needs_disk = not may_be_forgotten(decision)
    if store_first:
        _store(decision, effects, needs_disk=needs_disk)
    while decision.todo:
        try:
            decision = after(decision, _perform_next(decision, effects))
        except TrialbootError as error:
            rest = without_failed(decision, error)
            if rest is None:
                raise
            decision = rest
        _store(decision, effects, needs_disk=needs_disk)
    return decision


def _store(decision: Decision, effects: Effects, *, needs_disk: bool) -> None:
    try:
        effects.save(decision)
    except StoreError:
        if needs_disk:
            raise
        effects.save_for_this_boot(decision)


def may_be_forgotten(decision: Decision) -> bool:
    """Return whether a decision is performed even if it cannot be stored on disk.

    A full disk must not keep a node on a bad candidate, so this is true for decisions that only
    run or end a trial. The previous record (armed, or on trial with this candidate) arms nothing,
    and leads to the same result once the known-good boots.
    """
    if any(isinstance(action, Reboot) for action in decision.todo):
        return True
    harmless = all(isinstance(action, ForgetOnce | Tell | Repair) for action in decision.todo)
    return decision.trial.phase is Phase.TRIAL and harmless


def without_failed(decision: Decision, error: TrialbootError) -> Decision | None:
    """Return the rest of a decision if it continues after its first action failed, or None.

    - `Unpin`: a later snapshot requests it again; until then the loader is reported as pinned.
    - `Repair`: the next snapshot requests it again, and it must not delay a verdict.
    - `GiveUp`: the next run of the pin worker deletes what is still there.
    - `Tell` before a reboot: the desired state is sent again afterwards. Also during a trial, if a
      full disk cannot store the desired state.

    `Secure` is not among them: a reboot must end on the known-good.
    """
    if isinstance(error, NotGivenBackError):
        return not_given_back(decision, str(error))
    return replace(decision, todo=decision.todo[1:]) if _is_left_out(decision, error) else None


def _is_left_out(decision: Decision, error: TrialbootError) -> bool:
    first, *rest = decision.todo
    match first:
        case Repair() | GiveUp():
            return True
        case Tell():
            rolls_back = any(isinstance(action, Reboot) for action in rest)
            is_full = isinstance(error, StoreError) and decision.trial.phase is Phase.TRIAL
            return rolls_back or is_full
        case _:
            return False


def _perform_next(decision: Decision, effects: Effects) -> int:
    """Perform the next action, or all consecutive pin actions; return how many were performed.

    `Secure` and the reboot after it count as one: if the reboot fails, both are performed again.
    """
    match decision.todo:
        case (Secure(), Reboot(_, leaving), *_) if leaving != effects.boot:
            return 1  # the boot to leave has ended already, so there is nothing to secure
        case _:
            pins = tuple(takewhile(lambda each: isinstance(each, PIN_ACTIONS), decision.todo))
    if pins:
        effects.pin(pins)
        if not isinstance(pins[-1], Secure):
            return len(pins)
    _perform(decision.todo[len(pins)], effects)
    return len(pins) + 1


def _perform(action: Action, effects: Effects) -> None:
    match action:
        case Tell(desired):
            effects.tell(desired)
        case Reboot(why, leaving):
            if leaving == effects.boot:
                effects.reboot(why)
        case (
            Keep()
            | PinKnownGood()
            | BootOnce()
            | ForgetOnce()
            | Unpin()
            | Repair()
            | Secure()
            | GiveUp()
        ):
            raise AssertionError(f"{action} is the pin worker's")
        case _:
            assert_never(action)
