"""Decides whether the wanted boot set is armed, refused or disarmed: the event `SnapshotTaken`."""

from dataclasses import replace

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.boot_set import BootSet
from trialboot.core.status_enums import Phase, short_fingerprint
from trialboot.core.timestamp import Timestamp
from trialboot.core.trial.blame import describe_new_dependency_version, find_stopping_failure
from trialboot.core.trial.events import NextBootUnknownForLong, SnapshotTaken
from trialboot.core.trial.state import (
    Decision,
    Trial,
    desired_loader_state,
    is_network_drill_active,
    list_reasons_not_to_try,
    one_shot_for_probation,
    pre_check_failures_not_overruled,
    trial_obstacles,
    with_boot_loader_given_back,
    with_timeline_entry,
    without_candidate,
)
from trialboot.core.trial.state_machine import (
    drill,
    failure_list,
    probation_one_shot,
    second_trial,
)
from trialboot.core.trial.state_machine.boot_loader_actions import (
    find_foreign_one_shot,
    why_one_shot_is_wrong,
)
from trialboot.core.trial.state_machine.disarm import on_snapshot_in_observe_mode
from trialboot.core.trial.state_machine.hold_expiry import end_hold_if_expired
from trialboot.core.trial.state_machine.node_object_updates import make_node_update_action
from trialboot.core.trial.state_types import ArmedStage, BootSetWithEntry, Pinned, RefusedUpdate
from trialboot.core.trial.timeline_tags import TimelineTag
from trialboot.core.trial.trial_settings import TrialSettings


def on_snapshot(trial: Trial, event: SnapshotTaken, policy: TrialSettings) -> Decision:
    """Decide what follows from what the host would boot next."""
    unknown = event.wanted.why if isinstance(event.wanted, Unknown) and policy.armed else ""
    trial = replace(trial, next_unknown=unknown)
    trial = end_hold_if_expired(trial, event.at, clock_is_right=event.clock_is_right)
    if not policy.armed:
        return on_snapshot_in_observe_mode(_record_objections(trial, event), event)
    trial = replace(trial, delayed_handback=None)
    before, trial = trial, probation_one_shot.end_probation_or_its_one_shot(trial, event, policy)
    # If a guard has ended, the snapshot counts again: `snapshot_after_probation_one_shot_ended`.
    if not isinstance(pin := trial.pin, Pinned) or desired_loader_state(
        trial
    ) != desired_loader_state(before):
        return Decision(trial=trial)
    if isinstance(wanted := event.wanted, BootSetWithEntry) and wanted.update:
        trial = failure_list.assign_blame_where_missing(
            trial, {wanted.boot_set.fingerprint: wanted.update}
        )
        trial = failure_list.withdraw_ended_failures(trial, event.at, wanted)
    trial = _forget_lost_one_shots(
        second_trial.allow_second_trial_if_due(trial, event, policy), event
    )
    trial = _on_snapshot_while_pinned(trial, event, pin.known_good)
    if desired_loader_state(trial) != desired_loader_state(before):
        return Decision(trial=trial)
    # That each boot uses up the one-shot of a guard is no news.
    if not one_shot_for_probation(trial) and (words := why_one_shot_is_wrong(trial, event)):
        trial = with_timeline_entry(trial, event.at, words)
    return Decision(trial=probation_one_shot.set_probation_one_shot(trial, event))


def _forget_lost_one_shots(trial: Trial, event: SnapshotTaken) -> Trial:
    """Give a host that has lost its one-shots a new chance with each new update."""
    refused, wanted = trial.refused, event.wanted
    if (
        trial.loses_once
        and refused
        and isinstance(wanted, BootSetWithEntry)
        and refused.fingerprint != wanted.boot_set.fingerprint
    ):
        return replace(trial, lost=None)
    return trial


def on_next_boot_unknown_too_long(trial: Trial, event: NextBootUnknownForLong) -> Decision:
    """Unpin the boot loader of a host at rest that would otherwise stay on the known-good forever.

    It is pinned again after a sound verdict, once the wanted boot set is known.
    """
    good, is_at_rest = trial.known_good, trial.phase is Phase.STEADY and not trial.condemned
    if good is None or not (trial.pinned and trial.next_unknown and is_at_rest):
        return Decision(trial=trial)
    words = (
        f"for a day it was not known what this host itself boots next ({trial.next_unknown}): the "
        f"boot loader is its own again, and {good.release} is not the default any more"
    )
    update = make_node_update_action(trial, event.at, "NextBootUnknown", words)
    return Decision(trial=with_boot_loader_given_back(without_candidate(trial)), todo=(update,))


def _on_snapshot_while_pinned(trial: Trial, event: SnapshotTaken, good: BootSet) -> Trial:
    if (
        isinstance(event.wanted, Unknown)
        or trial.running is None
        or is_network_drill_active(trial)
    ):
        # A candidate may be running, or a drill: nothing is armed or disarmed meanwhile.
        return trial
    if trial.drill:
        return _on_snapshot_before_drill(trial, event, event.wanted, good)
    match trial.phase:
        case Phase.STEADY | Phase.RECOVERED:
            return _on_snapshot_at_rest(trial, event, event.wanted, good)
        case Phase.ARMED:
            return _on_snapshot_while_armed(trial, event, event.wanted, good)
        case Phase.TRIAL | Phase.CONDEMNED | Phase.STRANDED:
            return trial


def _on_snapshot_before_drill(
    trial: Trial, event: SnapshotTaken, wanted: BootSetWithEntry, good: BootSet
) -> Trial:
    """Prepare a drill, or call it off and decide as if there were none."""
    if once := find_foreign_one_shot(trial, event):
        why = _describe_foreign_one_shot(once)
    elif why := drill.why_drill_must_be_cancelled(trial, wanted, good):
        event = replace(event, once=None)
    else:
        return drill.with_drill_menu_entry(trial, wanted.entry)
    return _on_snapshot_at_rest(drill.cancel_drill(trial, event.at, why), event, wanted, good)


def _record_objections(trial: Trial, event: SnapshotTaken) -> Trial:
    """Record the objections to the wanted boot set in observe mode, where it boots anyway."""
    if isinstance(event.wanted, Unknown):
        return trial
    # Obstacles only prevent trials, and there are none in observe mode.
    wanted = replace(event.wanted, obstacles=())
    if list_reasons_not_to_try(trial, wanted):
        return _refuse_boot_set(trial, event.at, wanted)
    return replace(trial, refused=None)


def _on_snapshot_at_rest(
    trial: Trial, event: SnapshotTaken, wanted: BootSetWithEntry, good: BootSet
) -> Trial:
    if wanted.boot_set.fingerprint == good.fingerprint:
        trial = replace(trial, refused=None)
        if trial.phase is Phase.RECOVERED:
            words = "the update that failed is gone from this host"
            trial = with_timeline_entry(without_candidate(trial), event.at, words)
        return trial
    if trial.hold or find_stopping_failure(trial.condemned, wanted):
        return replace(trial, refused=None)
    if list_reasons_not_to_try(trial, wanted):
        return _refuse_boot_set(trial, event.at, wanted)
    if once := find_foreign_one_shot(trial, event):
        # Arm nothing now: the first snapshot after that boot arms the change.
        why = f"{_describe_foreign_one_shot(once)}; the update is tried after that"
        return _refuse_boot_set(
            trial, event.at, replace(wanted, obstacles=(why,)), tag=TimelineTag.POSTPONED
        )
    story = trial.story if failure_list.is_failed_update_minus_its_firmware(trial, wanted) else ()
    return _arm_candidate(replace(trial, story=story), event.at, wanted)


def _on_snapshot_while_armed(
    trial: Trial, event: SnapshotTaken, wanted: BootSetWithEntry, good: BootSet
) -> Trial:
    at, armed, disarmed = event.at, trial.candidate, without_candidate(trial)
    fingerprint = wanted.boot_set.fingerprint
    if once := find_foreign_one_shot(trial, event):
        # It has replaced our one-shot. A failure of its boot must not count against our candidate.
        disarmed = with_timeline_entry(
            disarmed, at, _describe_foreign_one_shot(once), TimelineTag.WITHDRAWN
        )
        return _on_snapshot_at_rest(disarmed, event, wanted, good)
    if trial.hold:
        words = "the operator holds updates"
        return with_timeline_entry(disarmed, at, words, TimelineTag.WITHDRAWN)
    if list_reasons_not_to_try(trial, wanted):
        # This can happen to an armed candidate: a module may have come into use since.
        return _refuse_boot_set(disarmed, at, wanted)
    if armed and armed.entry == wanted.entry and armed.boot_set.fingerprint == fingerprint:
        armed = replace(armed, update=wanted.update or armed.update)
        stage = ArmedStage(armed, trial.replaced, alone=bool(trial.alone), since=trial.armed_at)
        return replace(trial, stage=stage)
    if fingerprint == good.fingerprint:
        words = "the update was undone"
    elif find_stopping_failure(trial.condemned, wanted):
        words = "the host is back at an update that has failed: not tried again"
    else:
        return _arm_candidate(trial, at, wanted)
    return with_timeline_entry(disarmed, at, words)


def _describe_foreign_one_shot(once: BootSetWithEntry) -> str:
    return f"somebody has set «{once.entry}» to boot once"


def _refuse_boot_set(
    trial: Trial, at: Timestamp, wanted: BootSetWithEntry, *, tag: TimelineTag = TimelineTag.NONE
) -> Trial:
    """Record why a boot set is not tried. The boot loader's default is the known-good already."""
    refused = RefusedUpdate(
        fingerprint=wanted.boot_set.fingerprint,
        release=wanted.boot_set.release,
        objections=pre_check_failures_not_overruled(trial, wanted),
        at=at,
        obstacles=trial_obstacles(trial, wanted),
    )
    if trial.refused and replace(trial.refused, at=at) == refused:
        return trial
    why = "this host cannot try it" if refused.obstacles else "a pre-check failed"
    details = f"{refused.release}: {list_reasons_not_to_try(trial, wanted)[0]}"
    words = details if tag else f"{why}: {details}"
    return with_timeline_entry(replace(trial, refused=refused), at, words, tag)


def _arm_candidate(trial: Trial, at: Timestamp, wanted: BootSetWithEntry) -> Trial:
    replaced = trial.candidate if trial.phase is Phase.ARMED else None
    stage = ArmedStage(
        wanted, replaced, alone=trial.alone == wanted.boot_set.fingerprint, since=at
    )
    trial = replace(trial, stage=stage, refused=None, lack=None)
    name = (
        f"{wanted.summary or wanted.boot_set.release} "
        f"({short_fingerprint(wanted.boot_set.fingerprint)})"
    )
    if first := second_trial.first_inconclusive_failure(trial, wanted.boot_set.fingerprint):
        name += f", for a second trial; the first was inconclusive: {first.why}"
    elif earlier := failure_list.find_blame_ended_by_new_dependency(trial, wanted):
        name += f", for a new trial with {describe_new_dependency_version(earlier.ended_by)}"
    return with_timeline_entry(trial, at, name, TimelineTag.ARMED)
