"""Decides who may end a cordon outside a trial, and how its beginning is announced."""

from trialboot.core.trial.desired_node_state import DesiredNodeState, NodeEvent, cordon_start_time
from trialboot.core.trial.state import Trial
from trialboot.core.trial.state_machine.node_object_updates import NODE_STATES


def _is_cordoned_outside_trial(desired: DesiredNodeState) -> bool:
    """Return whether a node is cordoned although its reason alone would not do that."""
    usual = NODE_STATES.get(desired.reason)
    return desired.cordoned and usual is not None and not usual.is_cordoned


def may_person_overrule_cordon(trial: Trial, desired: DesiredNodeState) -> bool:
    """Return whether an uncordon stands at once: that of a node which this boot has found broken.

    Nothing shows who has uncordoned a Node. But the programs that remove any cordon after a reboot
    do so as soon as they start, and a verdict takes longer.
    """
    return bool(trial.broken) and trial.judged is not None and _is_cordoned_outside_trial(desired)


def build_cordon_notice(desired: DesiredNodeState) -> NodeEvent | None:
    """Return the Event for the beginning of a cordon; None for a trial, which has its own."""
    if not _is_cordoned_outside_trial(desired):
        return None
    return NodeEvent(
        key=f"{desired.boot[:8]}-cordoned-{cordon_start_time(desired)}",
        kind="Warning",
        reason="Cordoned",
        message=f"out of service until its fault is gone: {desired.message}",
        at=desired.at,
    )
