"""Decides what becomes of an operator's request while the last decision is unfinished."""

from trialboot.core.trial.actions import Reboot
from trialboot.core.trial.events import (
    Allowed,
    DrillWanted,
    Event,
    GoesAlone,
    Held,
    Released,
    Retried,
)
from trialboot.core.trial.execution.action_order import event_if_decidable_at_once
from trialboot.core.trial.state import Decision
from trialboot.core.trial.state_machine.operator_requests import why_request_refused
from trialboot.core.trial.state_machine.transitions import step
from trialboot.core.trial.trial_settings import TrialSettings


def must_request_wait(decision: Decision, event: Event, policy: TrialSettings) -> bool:
    """Return whether a request can only be decided once the last decision is performed.

    The others only change the record, and leave the boot loader to the next snapshot.
    """
    if isinstance(event, Retried):  # a rollback needs the failure that a retry forgets
        return _is_rolling_back(decision) or bool(step(decision.trial, event, policy).todo)
    return not isinstance(event, Held | Released | Allowed | GoesAlone)


def why_request_not_admitted(
    decision: Decision, event: Event, policy: TrialSettings, *, is_busy: bool, waiting: str
) -> str:
    """Return why a request is refused now; empty if it is decided, or stored until its turn.

    `is_busy`: a worker is performing the decision. `waiting` names a request that is stored.
    """
    why = why_request_refused(decision.trial, event, policy)
    if why or not must_request_wait(decision, event, policy):
        return why
    if _is_rolling_back(decision):
        return "a rollback is under way, and only 'trialboot disarm' stops it"
    if waiting:
        return f"'{waiting}' is being carried out: try again in a moment"
    if is_busy:
        # A stored drill could not be called off, and would make some later boot fail.
        is_drill = isinstance(event, DrillWanted)
        return "the boot loader is being written: try again in a moment" if is_drill else ""
    if decision.todo and not event_if_decidable_at_once(decision, event, policy):
        return "the last decision could not be performed yet: 'trialboot status' says why"
    return ""


def _is_rolling_back(decision: Decision) -> bool:
    return any(isinstance(action, Reboot) for action in decision.todo)
