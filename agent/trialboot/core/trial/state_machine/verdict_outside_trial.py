"""Decides what a verdict means outside a trial. No update is to blame, so there is no reboot."""

from dataclasses import replace

from trialboot.core.status_enums import Outcome, Phase
from trialboot.core.timestamp import Timestamp
from trialboot.core.trial.actions import UpdateNode
from trialboot.core.trial.checks_of_this_boot import has_upgrade_broken_node
from trialboot.core.trial.events import Judgement
from trialboot.core.trial.state import (
    Decision,
    Trial,
    summarize_verdict_reasons,
    with_timeline_entry,
)
from trialboot.core.trial.state_machine.failure_list import withdraw_failure_by_known_losses
from trialboot.core.trial.state_machine.node_object_updates import make_node_update_action
from trialboot.core.trial.state_types import AT_REST, Pinned
from trialboot.core.trial.trial_settings import TrialSettings
from trialboot.core.verdict import does_work_fail, is_verdict_without_api_server, list_known_losses


def add_broken_boot_to_timeline(
    before: Trial, after: Trial, at: Timestamp, policy: TrialSettings
) -> Trial:
    """Add to the timeline that a verdict has found the node broken, or repaired."""
    if before.phase not in AT_REST or bool(before.broken) == bool(after.broken):
        return after
    if not after.broken:
        return with_timeline_entry(after, at, "the fault that had broken the node is gone")
    would = ", and an armed node would have cordoned itself"
    observed = would if policy.cordon_after_boot and not policy.armed else ""
    return with_timeline_entry(
        after, at, f"{_name_cause(after)} has broken the node{observed}: {after.broken}"
    )


def _name_cause(trial: Trial) -> str:
    return "an upgrade" if has_upgrade_broken_node(trial) else "this boot"


def on_verdict(trial: Trial, event: Judgement, policy: TrialSettings) -> Decision:
    """Update the Node object after a verdict."""
    match event.verdict.outcome:
        case Outcome.WORSE:
            return Decision(trial=trial, todo=(_report_worse_verdict(trial, event, policy),))
        case Outcome.SOUND:
            return _on_sound_verdict(trial, event)
        case Outcome.UNSURE:
            return Decision(trial=trial)


def _report_worse_verdict(trial: Trial, event: Judgement, policy: TrialSettings) -> UpdateNode:
    """Return the Node's new state. It also lifts a cordon that is no longer called for."""
    verdict = event.verdict
    always = policy.cordon_at_rest and does_work_fail(verdict)
    # A node that is cut off may only lack its switch. It is judged again once it gets an answer.
    is_sure = trial.cordon or not is_verdict_without_api_server(verdict)
    after_boot = policy.cordon_after_boot and bool(trial.broken) and is_sure
    no = "no reboot" if always else "no reboot, and no cordon by verify.cordon_at_rest"
    if verdict.elsewhere:
        no = "no reboot, and no cordon for a fault that may lie elsewhere"
    elif not does_work_fail(verdict):
        no = "no reboot, and no cordon while the node can work"
    words = f"no update to blame, so {no}: {summarize_verdict_reasons(verdict)}"
    if trial.broken:
        words = f"{_name_cause(trial)} has broken the node: {trial.broken}"
    update = make_node_update_action(
        trial, event.at, "NetworkWorse", words, cordon=always or after_boot
    )
    return UpdateNode(replace(update.desired, needs_room=after_boot and not always))


def _on_sound_verdict(trial: Trial, event: Judgement) -> Decision:
    trial, running = withdraw_failure_by_known_losses(trial, event.at), trial.running
    # If a known-good is pinned, another boot set that the operator boots does not replace it. A
    # host whose wanted boot set is unknown is not pinned to the running one.
    if running and trial.phase is Phase.STEADY and not (trial.pinned or trial.next_unknown):
        trial = replace(trial, pin=Pinned(running.boot_set))
        story = f"{running.boot_set.release} has passed and is the known-good"
        trial = with_timeline_entry(trial, event.at, story)
    words = f"{running.boot_set.release if running else 'this boot'} has passed its checks"
    if known := list_known_losses(event.verdict):
        words += f"; it still lacks «{known[0]}»{' and more' * (len(known) > 1)}"
    reason = "BootProven"
    failed = {one.fingerprint for one in trial.condemned}
    if trial.wants_reboot and running and running.boot_set.fingerprint in failed:
        reason, words = "Recalled", trial.wants_reboot
    elif trial.next_unknown:
        reason, held = "NextBootUnknown", "it is kept" if trial.pinned else "nothing is armed"
        words += (
            f"; what this host itself boots next is not known, so {held}: {trial.next_unknown}"
        )
    update = make_node_update_action(trial, event.at, reason, words)
    return Decision(trial=trial, todo=(update,))
