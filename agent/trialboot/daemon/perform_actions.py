"""The order in which a decision is stored and performed, safe against failures and power cuts."""

from collections.abc import Sequence
from typing import Protocol

from trialboot.core.basic_host_facts import BootId
from trialboot.core.errors import StoreError, TrialbootError
from trialboot.core.trial.actions import Action, Reboot, UpdateNode
from trialboot.core.trial.desired_node_state import DesiredNodeState
from trialboot.core.trial.events import Event
from trialboot.core.trial.execution.action_order import (
    may_execute_unsaved_decision,
    must_store_decision_again,
    next_action_batch,
    skip_failed_action_if_allowed,
)
from trialboot.core.trial.execution.loader_handback import without_completed_actions
from trialboot.core.trial.state import Decision, Trial
from trialboot.core.trial.state_machine.transitions import step
from trialboot.core.trial.trial_settings import TrialSettings


class StillRunningError(Exception):
    """An effect has started a worker. `perform_remaining_actions` continues after its end."""


class ActionEffects(Protocol):
    """The effects on the host, implemented by `TrialRunner`.

    Only the order is decided here, so that tests can cut the power between any two effects.
    """

    @property
    def boot(self) -> BootId:
        """The boot that this process runs in."""

    def persist_decision(self, decision: Decision) -> None:
        """Store a decision on disk. Raises `StoreError` if the disk is full or broken."""

    def persist_decision_for_this_boot(self, decision: Decision) -> None:
        """Store a decision for this boot only, where the pin worker finds it."""

    def perform_pin_actions(self, actions: Sequence[Action]) -> None:
        """Perform these loader and boot store actions, the first ones of the stored decision."""

    def set_desired_state(self, desired: DesiredNodeState) -> None:
        """Store the desired state of the Node object, without waiting for its delivery."""

    def reboot(self, why: str) -> None:
        """Reboot. Raises as long as the reboot is wanted and has not happened.

        A requested reboot can be cancelled; it then remains to be performed.
        """


def decide_and_perform(
    trial: Trial, event: Event, policy: TrialSettings, effects: ActionEffects
) -> Decision:
    """Decide what an event changes, store the decision, and perform it.

    Return the decision with the actions that are left: none. If an action fails, the error is
    raised, and `perform_remaining_actions` can perform the rest, which is on disk.
    """
    decision = step(trial, event, policy)
    if decision.trial == trial and not decision.todo:
        return decision
    _save_decision(decision, effects, event)
    return _perform_all_actions(decision, effects)


def perform_remaining_actions(decision: Decision, effects: ActionEffects) -> Decision:
    """Perform the remaining actions of a stored decision. Each may be performed twice."""
    if must_store_decision_again(decision):
        effects.persist_decision(decision)
    return _perform_all_actions(decision, effects)


def _perform_all_actions(decision: Decision, effects: ActionEffects) -> Decision:
    """Perform the actions of a decision, and store what is left after each."""
    while decision.todo:
        try:
            decision = without_completed_actions(
                decision, _perform_next_action_batch(decision, effects)
            )
        except TrialbootError as error:
            rest = skip_failed_action_if_allowed(decision, error)
            if rest is None:
                raise
            decision = rest
        _save_decision(decision, effects)
    return decision


def _save_decision(decision: Decision, effects: ActionEffects, event: Event | None = None) -> None:
    try:
        effects.persist_decision(decision)
    except StoreError:
        if not may_execute_unsaved_decision(decision, event):
            raise
        effects.persist_decision_for_this_boot(decision)


def _perform_next_action_batch(decision: Decision, effects: ActionEffects) -> int:
    """Perform the next batch of actions; return its size."""
    batch = next_action_batch(decision.todo, effects.boot)
    if batch.pins:
        effects.perform_pin_actions(batch.pins)
    if isinstance(batch.then, UpdateNode):
        effects.set_desired_state(batch.then.desired)
    if isinstance(batch.then, Reboot):
        effects.reboot(batch.then.why)
    return batch.size
