"""Decides the Node object's desired state around a reboot, where no event of the trial sets it.

A desired state belongs to the boot in which it was decided. No other boot delivers it, because it
may no longer be true.
"""

from dataclasses import replace
from typing import Final

from trialboot.core.status_enums import Phase
from trialboot.core.timestamp import Timestamp
from trialboot.core.trial.desired_node_state import TRIAL_BEGINS, DesiredNodeState
from trialboot.core.trial.state import Trial, last_failure_reason
from trialboot.core.trial.state_machine.node_object_updates import make_node_update_action
from trialboot.core.trial.state_types import AT_REST, BootSetWithEntry

AHEAD: Final = "TrialAhead"
"""The reason of the desired state before a trial."""
AFTER_BOOT: Final = 1800.0
"""The uptime, in seconds, within which other tools undo a cordon that they set before the reboot.

During this time a cordoned Node is checked every 45 seconds.
"""
OBSERVING: Final = "Observing"
"""The reason of the desired state of a node that was disarmed."""


def desired_state_before_trial(
    trial: Trial, candidate: BootSetWithEntry, at: Timestamp
) -> DesiredNodeState:
    """Return the desired state for a reboot into the candidate, to keep pods off until proven."""
    return make_node_update_action(
        trial, at, AHEAD, f"this reboot tries {candidate.boot_set.release}"
    ).desired


def desired_state_after_boot(
    trial: Trial, before: DesiredNodeState | None, at: Timestamp
) -> DesiredNodeState | None:
    """Return the desired state until this boot has a verdict; None if `before` still applies.

    It is called once the running boot set is known. `before` may belong to another boot, or to a
    reboot that was called off. A node that never had a desired state does not get one here.
    """
    if before is None or (before.boot == trial.boot and before.reason != AHEAD):
        return None
    if before.reason == OBSERVING:
        return replace(before, boot=trial.boot, at=at, notices=())
    reason, words = _reason_and_message_after_boot(trial)
    update = make_node_update_action(trial, at, reason, words, cordon=trial.cordon)
    needs_room = before.needs_room and trial.phase in AT_REST
    # Other Events report what happened.
    return replace(update.desired, notices=(), needs_room=needs_room)


def _reason_and_message_after_boot(trial: Trial) -> tuple[str, str]:
    """Return the reason and the message for a boot about which nothing else is known yet."""
    release = trial.running.boot_set.release if trial.running else "this boot"
    match trial.phase:
        case Phase.TRIAL:
            return TRIAL_BEGINS, f"{release} is on trial"
        case Phase.CONDEMNED:
            return "TrialFailed", last_failure_reason(trial)
        case Phase.STRANDED:
            return "Stranded", last_failure_reason(trial)
        case Phase.STEADY | Phase.ARMED | Phase.RECOVERED:
            return "Booted", f"{release} has booted, and is not judged yet"
