"""Tracks the return of the boot loader to the host. It counts as pinned until `Unpin` succeeds."""

from dataclasses import replace

from trialboot.core.trial.actions import Action, Unpin, UpdateNode
from trialboot.core.trial.desired_node_state import DesiredNodeState
from trialboot.core.trial.state import (
    Decision,
    with_boot_loader_given_back,
    with_recurring_timeline_entry,
    with_timeline_entry,
)
from trialboot.core.trial.state_types import Pinned


def without_completed_actions(decision: Decision, done: int) -> Decision:
    """Return the remaining decision after its first `done` actions were performed."""
    performed, rest = decision.todo[:done], decision.todo[done:]
    trial = decision.trial
    if trial.pinned and any(isinstance(action, Unpin) for action in performed):
        trial = with_boot_loader_given_back(trial)
        for desired in _extract_desired_states(decision.todo):
            trial = with_timeline_entry(trial, desired.at, desired.message)
    return Decision(trial=trial, todo=rest)


def on_unpin_failed(decision: Decision, why: str) -> Decision:
    """Return the remaining decision after its `Unpin` has failed, with messages that report this.

    This decision does not retry `Unpin`, because that would block every verdict. A later snapshot
    requests it again as long as the record says that the known-good is pinned.
    """
    trial = decision.trial
    place = next(i for i, action in enumerate(decision.todo) if isinstance(action, Unpin))
    rest = decision.todo[place + 1 :]
    good = trial.known_good.release if trial.known_good else "the known-good"
    words = f"the boot loader could not be given back, and {good} is still its default: {why}"
    # An older version may have recorded the boot loader as unpinned before it was.
    if trial.known_good and not trial.pinned:
        trial = replace(trial, pin=Pinned(trial.known_good, trial.previous))
    for desired in _extract_desired_states(rest):
        trial = with_recurring_timeline_entry(trial, desired.at, words)
    return Decision(
        trial=trial, todo=tuple(_replace_node_update_message(action, words) for action in rest)
    )


def _extract_desired_states(todo: tuple[Action, ...]) -> tuple[DesiredNodeState, ...]:
    return tuple(action.desired for action in todo if isinstance(action, UpdateNode))


def _replace_node_update_message(action: Action, words: str) -> Action:
    """Return a Node update with another message and new Event keys; other actions unchanged."""
    if not isinstance(action, UpdateNode):
        return action
    notices = tuple(
        replace(notice, key=f"{notice.key}-held", message=words)
        for notice in action.desired.notices
    )
    return UpdateNode(replace(action.desired, message=words, notices=notices))
