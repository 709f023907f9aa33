"""Decides what the Node object says around a reboot, where no event of the trial says it.

What the Node should say is of the boot in which it was decided, and no other boot delivers it:
what was true then need not be true now.
"""

from dataclasses import replace
from typing import Final

from trialboot.core.timestamp import Timestamp
from trialboot.core.trial.node import TRIAL_BEGINS, DesiredState
from trialboot.core.trial.values import Choice, Trial, last_failure, tell_cluster
from trialboot.core.words import Phase

AHEAD: Final = "TrialAhead"
"""The reason of the desired state before a trial."""
AFTER_BOOT: Final = 1800.0
"""Seconds of uptime in which others undo the cordon that they set before the reboot.

So long a cordoned Node is looked at each minute.
"""
_OBSERVING: Final = "Observing"


def before_trial(trial: Trial, candidate: Choice, at: Timestamp) -> DesiredState:
    """Return what a reboot desires that tries the candidate: no pod should find that unproven."""
    return tell_cluster(
        trial, at, AHEAD, f"this reboot tries {candidate.boot_set.release}"
    ).desired


def first_desired(trial: Trial, before: DesiredState | None, at: Timestamp) -> DesiredState | None:
    """Return what the Node object says until this boot has a verdict; None if it says that.

    It is called once it is known what runs. What was desired last may be of another boot, or of a
    reboot that was called off. A node that never had a desired state has none now.
    """
    if before is None or (before.boot == trial.boot and before.reason != AHEAD):
        return None
    if before.reason == _OBSERVING:
        return replace(before, boot=trial.boot, at=at, notices=())
    reason, words = _standing(trial)
    tell = tell_cluster(trial, at, reason, words, cordon=trial.cordon)
    return replace(tell.desired, notices=())  # the cluster hears of what happened by other Events


def _standing(trial: Trial) -> tuple[str, str]:
    """Return the reason and the message for a boot of which nothing else is known yet."""
    release = trial.running.boot_set.release if trial.running else "this boot"
    match trial.phase:
        case Phase.TRIAL:
            return TRIAL_BEGINS, f"{release} is on trial"
        case Phase.CONDEMNED:
            return "TrialFailed", last_failure(trial)
        case Phase.STRANDED:
            return "Stranded", last_failure(trial)
        case Phase.STEADY | Phase.ARMED | Phase.RECOVERED:
            return "Booted", f"{release} has booted, and is not judged yet"
