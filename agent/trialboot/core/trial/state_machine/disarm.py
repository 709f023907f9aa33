"""Undoes in observe mode what an armed host has set: the cordon, the one-shot and the pin."""

from dataclasses import replace

from trialboot.core.boot_set import BootSet
from trialboot.core.trial.events import SnapshotTaken
from trialboot.core.trial.handback_delay import find_handback_delay
from trialboot.core.trial.state import (
    Decision,
    Trial,
    is_previous_known_good_running,
    one_shot_for_probation,
    with_boot_loader_given_back,
    with_timeline_entry,
    without_candidate,
)
from trialboot.core.trial.state_machine.boot_loader_actions import why_one_shot_is_wrong
from trialboot.core.trial.state_machine.node_object_updates import make_node_update_action
from trialboot.core.trial.state_types import DelayedHandback, Pinned


def on_snapshot_in_observe_mode(trial: Trial, event: SnapshotTaken) -> Decision:
    """End whatever is under way, in any phase. The pin stays while it keeps a failure out."""
    delay = find_handback_delay(trial, event.wanted, event.handback)
    if delay and trial.known_good:
        return _uncordon_and_stay_pinned(trial, event, trial.known_good, delay)
    return _unpin_and_uncordon(replace(trial, delayed_handback=None), event)


def _uncordon_and_stay_pinned(
    before: Trial, event: SnapshotTaken, good: BootSet, delay: DelayedHandback
) -> Decision:
    pin = Pinned(good, before.previous)
    if one_shot_for_probation(before) and is_previous_known_good_running(before):
        # The one on probation may no longer come up, so it does not become the default.
        pin = Pinned(before.previous or good)
    trial = replace(without_candidate(before), pin=pin, hold=None, delayed_handback=delay)
    if words := why_one_shot_is_wrong(trial, event):
        trial = with_timeline_entry(trial, event.at, words)
    if before.delayed_handback and not before.cordon:
        return Decision(trial=trial)
    words = f"observe mode: {pin.known_good.release} stays the default, because {delay.why}"
    update = make_node_update_action(trial, event.at, "Observing", words)
    return Decision(trial=with_timeline_entry(trial, event.at, words), todo=(update,))


def _unpin_and_uncordon(trial: Trial, event: SnapshotTaken) -> Decision:
    if not trial.pinned and not trial.cordon:
        return Decision(trial=trial)
    words = "observe mode: boot loader and cordon are the host's own again"
    update = make_node_update_action(trial, event.at, "Observing", words)
    if not trial.pinned:  # otherwise `loader_handback` adds it, once it is true
        trial = with_timeline_entry(trial, event.at, words)
    return Decision(
        trial=replace(with_boot_loader_given_back(without_candidate(trial)), hold=None),
        todo=(update,),
    )
