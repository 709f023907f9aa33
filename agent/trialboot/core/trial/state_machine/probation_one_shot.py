"""Decides when the boot loader guards a known-good on probation, and when the probation ends.

Under the guard the default is the previous known-good, and a one-shot for the host's own entry
boots the new one. Each boot that comes up sets the one-shot again. So a power cut leads to the new
boot set, and a crash before any of our programs starts leads to the previous one.

There is only one one-shot. If the next update, a drill or somebody else needs it, the boot set
that runs becomes the default. If that is the previous known-good, the update needs a new trial. A
shutdown that comes before the snapshot ends the guard by itself (`boot_loader_at_shutdown`). A
person who picks the default in the menu causes no count with GRUB, and counts as a reset with
systemd-boot.
"""

from dataclasses import replace

from trialboot.core.boot_set import BootSet
from trialboot.core.status_enums import KNOWN_GOOD, Phase
from trialboot.core.timestamp import Timestamp, seconds_between
from trialboot.core.trial.events import KeepFailed, SnapshotTaken
from trialboot.core.trial.state import (
    Decision,
    Trial,
    is_known_good,
    is_previous_known_good_running,
    one_shot_for_probation,
    trial_obstacles,
    usable_previous_known_good,
    with_previous_as_known_good,
    with_probation,
    with_timeline_entry,
    without_previous_known_good,
)
from trialboot.core.trial.state_machine.boot_loader_actions import find_foreign_one_shot
from trialboot.core.trial.state_types import BootSetWithEntry, Probation
from trialboot.core.trial.trial_settings import TrialSettings


def why_probation_one_shot_impossible(trial: Trial, event: SnapshotTaken, good: BootSet) -> str:
    """Return why no one-shot can boot the known-good now; empty if one can."""
    wanted, once = event.wanted, event.once
    if (
        not isinstance(wanted, BootSetWithEntry)
        or wanted.boot_set != good
        or wanted.entry == KNOWN_GOOD
    ):
        return "the host's own entry does not boot it"
    if isinstance(once, BootSetWithEntry) and once.entry != wanted.entry:
        return f"«{once.entry}» is to boot once"
    if trial.drill or trial.phase is not Phase.STEADY:
        return "a drill or a trial needs the one-shot"
    if event.crowded:
        return "the boot partition is too full"
    return next(iter(trial_obstacles(trial, wanted)), "")


def end_probation_or_its_one_shot(
    trial: Trial, event: SnapshotTaken, policy: TrialSettings
) -> Trial:
    """End a guard that cannot stay, and a probation whose time is over."""
    probation, guard = trial.probation, one_shot_for_probation(trial)
    if probation is None or trial.running is None:
        return trial
    good = probation.blessed.boot_set
    is_over = _is_probation_over(trial, probation, event, policy, trial.running)
    why = (
        "its probation is over"
        if is_over
        else why_probation_one_shot_impossible(trial, event, good)
    )
    if guard and why:
        if is_previous_known_good_running(trial):  # the new boot set may no longer come up
            return revoke_blessing(trial, event.at, why)
        trial = with_probation(trial, replace(probation, guard=None))
    if is_over:
        words = f"the probation of {good.release} is over"
        trial = with_timeline_entry(with_probation(trial, None), event.at, words)
    return trial


def snapshot_after_probation_one_shot_ended(
    before: Trial, after: Trial, event: SnapshotTaken
) -> SnapshotTaken | None:
    """Return the snapshot as it is once it has ended a guard; None if it has ended none.

    A change is armed in a decision of its own, so that a failed pin has only one meaning.
    """
    if one_shot_for_probation(before) is None or one_shot_for_probation(after):
        return None
    return event if find_foreign_one_shot(before, event) else replace(event, once=None)


def _is_probation_over(
    trial: Trial,
    probation: Probation,
    event: SnapshotTaken,
    policy: TrialSettings,
    runs: BootSetWithEntry,
) -> bool:
    if trial.drill:  # it ends the guard, and a failure of that needs the probation
        return False
    if not policy.probation_seconds:
        return True
    has_passed = seconds_between(probation.since, event.at) >= policy.probation_seconds
    return has_passed and event.clock_is_right and is_known_good(trial, runs)


def set_probation_one_shot(trial: Trial, event: SnapshotTaken) -> Trial:
    """Guard a known-good on probation, if the one-shot is free and can boot it."""
    probation, earlier, wanted = trial.probation, usable_previous_known_good(trial), event.wanted
    if not (probation and earlier and trial.running and isinstance(wanted, BootSetWithEntry)):
        return trial
    if event.once is not None or why_probation_one_shot_impossible(
        trial, event, probation.blessed.boot_set
    ):
        return trial
    return with_probation(trial, replace(probation, guard=wanted.entry))


def on_probation_one_shot_setup_failed(trial: Trial, event: KeepFailed) -> Decision:
    """Give up a previous known-good that is too damaged to become the default."""
    words = f"the previous known-good is no longer kept: {event.why}"
    return Decision(trial=with_timeline_entry(without_previous_known_good(trial), event.at, words))


def revoke_blessing(trial: Trial, at: Timestamp, why: str) -> Trial:
    """Keep the previous known-good, which runs and is the default. Nothing has failed."""
    words = f"the boot set that runs is the known-good again; the update needs a new trial: {why}"
    return with_timeline_entry(with_previous_as_known_good(trial), at, words)
