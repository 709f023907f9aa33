"""Decides how a trial ends: blessed, failed or stranded, by a verdict or by the boot store."""

from dataclasses import replace

from trialboot.core.boot_set import BootSet
from trialboot.core.status_enums import Outcome, Phase
from trialboot.core.timestamp import Timestamp
from trialboot.core.trial.actions import Discard, Reboot
from trialboot.core.trial.blame import assign_blame
from trialboot.core.trial.checks_of_this_boot import describe_suspect_packages, with_verdict
from trialboot.core.trial.events import BootPartitionFull, Judgement, KeepFailed
from trialboot.core.trial.state import (
    Decision,
    Trial,
    desired_loader_state,
    end_trial,
    is_failed_boot_set,
    is_known_good,
    is_last_failure_a_shared_fault,
    is_network_drill_active,
    last_failure_reason,
    one_shot_for_probation,
    summarize_verdict_reasons,
    usable_previous_known_good,
    with_previous_as_known_good,
    with_timeline_entry,
    without_candidate,
    without_previous_known_good,
)
from trialboot.core.trial.state_machine import (
    drill,
    failure_list,
    known_good_comparison,
    probation_one_shot,
    second_trial,
    verdict_outside_trial,
)
from trialboot.core.trial.state_machine.node_object_updates import make_node_update_action
from trialboot.core.trial.state_types import (
    AT_REST,
    ArmedStage,
    Failure,
    Pinned,
    Probation,
    RefusedUpdate,
    StartedStage,
    SteadyStage,
    UpdateWithoutSpace,
)
from trialboot.core.trial.timeline_tags import TimelineTag
from trialboot.core.trial.trial_settings import TrialSettings
from trialboot.core.verdict import (
    Verdict,
    does_work_fail,
    is_verdict_without_api_server,
)


def on_verdict(trial: Trial, event: Judgement, policy: TrialSettings) -> Decision:
    """Decide what follows from a verdict on the running boot."""
    if event.boot != trial.boot:
        return Decision(trial=trial)
    trial = verdict_outside_trial.add_broken_boot_to_timeline(
        trial, with_verdict(trial, event), event.at, policy
    )
    if event.verdict.outcome is Outcome.SOUND:
        trial = known_good_comparison.mark_external_faults_resolved(trial)
    if not policy.armed:
        return Decision(trial=trial)
    if is_network_drill_active(trial):
        return drill.on_verdict(trial, event)
    match trial.phase:
        case Phase.STEADY | Phase.ARMED | Phase.RECOVERED:
            return verdict_outside_trial.on_verdict(trial, event, policy)
        case Phase.TRIAL:
            return _on_verdict_during_trial(trial, event, policy)
        case Phase.CONDEMNED | Phase.STRANDED:
            return _on_verdict_after_rollback(trial, event)


def _on_verdict_during_trial(trial: Trial, event: Judgement, policy: TrialSettings) -> Decision:
    if trial.running is None:
        # The known-good may be running: then the verdict is not about the candidate.
        return Decision(trial=trial)
    match event.verdict.outcome:
        case Outcome.SOUND:
            return bless_candidate(trial, event.at, "has passed and is the known-good", policy)
        case Outcome.WORSE:
            return _roll_back(trial, event)
        case Outcome.UNSURE if policy.unsure_rolls_back:
            return _roll_back(trial, event)
        case Outcome.UNSURE:
            reason = summarize_verdict_reasons(event.verdict)
            words = f"the checks could not decide: {reason}"
            update = make_node_update_action(
                trial, event.at, "TrialUnsure", _prefix_with_kernel_release(trial, words)
            )
            trial = with_timeline_entry(trial, event.at, reason, TimelineTag.UNSURE)
            return Decision(trial=trial, todo=(update,))


def bless_candidate(
    trial: Trial,
    at: Timestamp,
    why: str,
    policy: TrialSettings,
    tag: TimelineTag = TimelineTag.BLESSED,
) -> Decision:
    """Make the candidate on trial the known-good, and begin its probation."""
    proven = trial.candidate
    if proven is None:
        return Decision(trial=trial)
    probation = Probation(blessed=proven, since=at) if policy.probation_seconds else None
    pin = Pinned(proven.boot_set, trial.known_good, probation)
    trial = failure_list.clear_suspects_that_passed_since(
        second_trial.without_inconclusive_failures(trial), proven
    )
    trial = replace(without_candidate(trial), pin=pin)
    words = f"{proven.boot_set.release} {why}"
    trial = with_timeline_entry(trial, at, words, tag)
    update = make_node_update_action(trial, at, "BootProven", words, notice="Normal")
    return Decision(trial=trial, todo=(update,))


def _roll_back(trial: Trial, event: Judgement) -> Decision:
    words = f"verdict {event.verdict.outcome}: {summarize_verdict_reasons(event.verdict)}"
    decision = end_trial_as_failed(
        trial,
        event.at,
        words,
        event.verdict,
        in_doubt=second_trial.is_inconclusive_verdict(event.verdict),
        may_split=True,
    )
    return with_reboot(decision, words)


def with_reboot(decision: Decision, why: str) -> Decision:
    """Add a reboot into the known-good to a decision."""
    return replace(decision, todo=(*decision.todo, Reboot(why, decision.trial.boot)))


def end_trial_as_failed(
    trial: Trial,
    at: Timestamp,
    why: str,
    verdict: Verdict | None = None,
    *,
    in_doubt: bool = False,
    may_split: bool = False,
    by_operator: bool = False,
) -> Decision:
    """End a trial, and record that its boot set has failed."""
    candidate = trial.candidate
    if candidate and not is_failed_boot_set(trial, candidate.boot_set):
        failed = Failure(
            fingerprint=candidate.boot_set.fingerprint,
            release=candidate.boot_set.release,
            why=why,
            at=at,
            in_doubt=in_doubt,
            by_operator=by_operator,
        )
        failed = _with_findings(failed, verdict) if verdict else failed
        if candidate.update:
            blame = assign_blame(failed, candidate.update, verdict, may_split=may_split)
            failed = replace(failed, blame=blame)
        trial = failure_list.add_failure(trial, failed, candidate)
    trial = replace(trial, stage=StartedStage(Phase.CONDEMNED, candidate))
    trial = with_timeline_entry(trial, at, why, TimelineTag.FAILED)
    update = make_node_update_action(
        trial, at, "TrialFailed", _prefix_with_kernel_release(trial, why)
    )
    return Decision(trial=trial, todo=(update,))


def _with_findings(failed: Failure, verdict: Verdict) -> Failure:
    return replace(
        failed,
        reasons=(*verdict.reasons, *verdict.evidence),
        programs=(verdict.refused_programs,) if verdict.refused_programs else (),
        comparison=known_good_comparison.start_comparison_with_known_good(verdict),
        kernel_errors=verdict.kernel_errors,
        rests_on_log=verdict.rests_on_log,
        refused_by_verifier=verdict.refused_by_verifier,
    )


def _prefix_with_kernel_release(trial: Trial, why: str) -> str:
    """Return why a trial ended, with the kernel that was tried, for an Event."""
    release = trial.candidate.boot_set.release if trial.candidate else ""
    return why if why.startswith(release) else f"trial of {release}: {why}"


def _on_verdict_after_rollback(trial: Trial, event: Judgement) -> Decision:
    running = trial.running
    if running is None or not is_known_good(trial, running):
        # The failed candidate still runs: the reboot is under way, or has failed.
        return Decision(trial=trial)
    trial = known_good_comparison.without_errors_known_good_also_logs(trial, event.verdict)
    # Without the API server, a stranded node's dead CNI looks like a fault elsewhere.
    works = not (does_work_fail(event.verdict) or is_verdict_without_api_server(event.verdict))
    match event.verdict.outcome:
        case Outcome.SOUND:
            return mark_recovered(trial, event.at, running.boot_set, "has passed its checks")
        case Outcome.WORSE if trial.phase is Phase.CONDEMNED or works:
            return _on_worse_verdict_after_rollback(trial, event)
        case Outcome.UNSURE if trial.phase is Phase.CONDEMNED:
            return _on_unsure_verdict_after_rollback(trial, event, running.boot_set)
        case Outcome.WORSE | Outcome.UNSURE:
            return Decision(trial=trial)


def _on_unsure_verdict_after_rollback(trial: Trial, event: Judgement, good: BootSet) -> Decision:
    """End the cordon: the known-good has served before, and nothing speaks against it."""
    why = (
        f"back on {good.release}, with no fault found: {summarize_verdict_reasons(event.verdict)}"
    )
    return _end_rollback(trial, event.at, "RecoveredUnsure", why)


def _on_worse_verdict_after_rollback(trial: Trial, event: Judgement) -> Decision:
    """Decide what a worse verdict on the known-good says about the change, and about the node."""
    verdict, reason = event.verdict, summarize_verdict_reasons(event.verdict)
    candidates, own = (
        known_good_comparison.last_candidate_faults(trial),
        known_good_comparison.list_verdict_faults(verdict),
    )
    why = f"the known-good fails too{', in another way' if candidates else ''}: {reason}"
    if candidates and candidates <= own:
        trial, why = (
            known_good_comparison.with_fault_shared_by_known_good(trial, verdict),
            TimelineTag.SAME_FAULT.with_details(reason),
        )
    elif candidates & own:
        why = f"the known-good has only a part of the candidate's faults: {reason}"
    if does_work_fail(verdict):
        return mark_stranded(trial, event.at, f"{why}{describe_suspect_packages(event)}")
    if not verdict.elsewhere:
        why = f"{why}; nothing shows that the node cannot work, so it is not kept cordoned"
        return _end_rollback(trial, event.at, "NetworkWorse", why)
    why = f"{why}; its cause may lie outside this node, which is not kept cordoned"
    return _end_rollback(trial, event.at, "FaultElsewhere", why)


def _end_rollback(trial: Trial, at: Timestamp, reason: str, why: str) -> Decision:
    trial = end_trial(trial, StartedStage(Phase.RECOVERED, trial.candidate))
    trial = with_timeline_entry(trial, at, why, TimelineTag.RECOVERED)
    update = make_node_update_action(trial, at, reason, _prefix_with_kernel_release(trial, why))
    return Decision(trial=trial, todo=(update,))


def mark_recovered(trial: Trial, at: Timestamp, good: BootSet, why: str) -> Decision:
    """End a rollback on a known-good that has proven itself."""
    trial = end_trial(trial, StartedStage(Phase.RECOVERED, trial.candidate))
    trial = with_timeline_entry(trial, at, f"{good.release} {why}", TimelineTag.RECOVERED)
    unproven = "; the update is not blamed" if is_last_failure_a_shared_fault(trial) else ""
    words = (
        f"back on {good.release}{unproven}: "
        f"{_prefix_with_kernel_release(trial, last_failure_reason(trial))}"
    )
    return Decision(trial=trial, todo=(make_node_update_action(trial, at, "Recovered", words),))


def mark_stranded(trial: Trial, at: Timestamp, why: str) -> Decision:
    """Keep the node cordoned, and stop rebooting."""
    trial = end_trial(trial, StartedStage(Phase.STRANDED, trial.candidate))
    trial = with_timeline_entry(trial, at, why, TimelineTag.STRANDED)
    update = make_node_update_action(
        trial, at, "Stranded", _prefix_with_kernel_release(trial, why)
    )
    return Decision(trial=trial, todo=(update,))


# --- the boot store ---------------------------------------------------------------------------


def on_boot_store_failure(trial: Trial, event: KeepFailed, policy: TrialSettings) -> Decision:
    """Drop a pin that was never set. `Keep` runs first, so the boot loader is unchanged."""
    if one_shot_for_probation(trial):
        return probation_one_shot.on_probation_one_shot_setup_failed(trial, event)
    if trial.probation and trial.drill and trial.drill.entry is None:  # the guard's end has failed
        trial = replace(trial, stage=SteadyStage())
    return _on_boot_store_failure_without_guard(trial, event, policy)


def _on_boot_store_failure_without_guard(
    trial: Trial, event: KeepFailed, policy: TrialSettings
) -> Decision:
    if is_network_drill_active(trial):
        return drill.on_known_good_damaged(trial, event.at, event.why)
    if trial.drill:
        why = f"the known-good is damaged: {event.why}"
        return Decision(trial=drill.cancel_drill(trial, event.at, why))
    match trial.phase:
        case Phase.ARMED:
            return _disarm_after_boot_store_failure(trial, event)
        case Phase.STEADY:
            words = f"could not be kept, so nothing was pinned: {event.why}"
            rest = _without_recall(with_previous_as_known_good(trial))
            # The boot itself was sound, so the node is not cordoned.
            update = make_node_update_action(rest, event.at, "BootUnkept", words)
            return Decision(trial=with_timeline_entry(rest, event.at, words), todo=(update,))
        case Phase.CONDEMNED:
            return _fall_back_to_previous_known_good(trial, event, policy)
        case Phase.TRIAL | Phase.RECOVERED | Phase.STRANDED:
            return Decision(trial=trial)


def _without_recall(trial: Trial) -> Trial:
    """Drop the recall of a known-good that has to stay, because the one before it is damaged."""
    good = trial.known_good.fingerprint if trial.known_good else None
    failed = tuple(c for c in trial.condemned if not (c.recalled and c.fingerprint == good))
    return replace(trial, condemned=failed)


def _disarm_after_boot_store_failure(trial: Trial, event: KeepFailed) -> Decision:
    """Withdraw an armed candidate. It counts as refused until a snapshot arms it again.

    If the boot store had no space, no snapshot arms it until there is more, because each attempt
    would hash and write in vain.
    """
    words = f"the update could not be kept, so it is not tried: {event.why}"
    trial = with_timeline_entry(trial, event.at, words)
    if event.boot != trial.boot:
        # After a power cut an earlier one-shot may have booted it: `Booted` decides that.
        return Decision(trial=replace(trial, stage=ArmedStage(None)))
    refused = lack = None
    if trial.candidate:
        fingerprint = trial.candidate.boot_set.fingerprint
        refused = RefusedUpdate(
            fingerprint=fingerprint,
            release=trial.candidate.boot_set.release,
            objections=(),
            at=event.at,
            obstacles=(event.why,),
        )
        if event.place:
            lack = UpdateWithoutSpace(
                fingerprint=fingerprint, why=event.why, place=event.place, enough=event.enough
            )
    return Decision(trial=replace(trial, stage=SteadyStage(), refused=refused, lack=lack))


def _fall_back_to_previous_known_good(
    trial: Trial, event: KeepFailed, policy: TrialSettings
) -> Decision:
    """Fall back to the previous known-good, because a reboot must not lead to damaged files."""
    good, before = trial.known_good, usable_previous_known_good(trial)
    words = f"the known-good {good.release if good else ''} is damaged: {event.why}"
    running = trial.running if event.boot == trial.boot else None
    if not policy.armed or running is None:
        return Decision(trial=with_timeline_entry(trial, event.at, words))
    if is_known_good(trial, running):
        # No reboot is needed, and the next snapshot repairs it. The actions that were to follow
        # the pin are still due: the cluster has not been told of the failure.
        rest = end_trial_as_failed(trial, event.at, last_failure_reason(trial)).todo
        return Decision(trial=with_timeline_entry(trial, event.at, words), todo=rest)
    if before is None:
        return mark_stranded(trial, event.at, f"{words}; no further reboot will be made")
    words = f"{before.release} is the known-good again, because {words}"
    back = with_timeline_entry(with_previous_as_known_good(trial), event.at, words)
    update = make_node_update_action(back, event.at, "KnownGoodDamaged", words)
    return with_reboot(Decision(trial=back, todo=(update,)), last_failure_reason(trial))


def on_boot_partition_full(
    trial: Trial, event: BootPartitionFull, policy: TrialSettings
) -> Decision:
    """Delete the previous known-good from the boot store, unless a trial is under way.

    A package run that fails for lack of space is worse than a known-good without a predecessor.
    """
    before = trial.previous
    if not policy.armed or trial.phase not in AT_REST or before is None:
        return Decision(trial=trial)
    choices = (trial.candidate, trial.running)
    needed = [
        trial.known_good,
        desired_loader_state(trial).default,
        *(target.boot_set for target in choices if target),
    ]
    if before.fingerprint != event.fingerprint or before in needed:
        return Decision(trial=trial)
    words = f"{before.release}, from before the known-good, is no longer kept: {event.why}"
    rest = with_timeline_entry(without_previous_known_good(trial), event.at, words)
    return Decision(trial=rest, todo=(Discard(before),))
