"""Decides what a boot means for a trial: the event `Booted`."""

from dataclasses import replace

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.status_enums import Phase, short_fingerprint
from trialboot.core.trial.checks_of_this_boot import without_verdict
from trialboot.core.trial.events import FALLBACK, PICKED, Booted
from trialboot.core.trial.state import (
    Decision,
    Trial,
    is_failed_boot_set,
    is_known_good,
    is_own_one_shot,
    is_same_entry_or_boot_set,
    with_timeline_entry,
    without_candidate,
)
from trialboot.core.trial.state_machine import drill, failure_list, second_trial
from trialboot.core.trial.state_machine.node_object_updates import make_node_update_action
from trialboot.core.trial.state_machine.trial_end import end_trial_as_failed, mark_stranded
from trialboot.core.trial.state_types import (
    ArmedStage,
    BootSetWithEntry,
    LostOneShots,
    StartedStage,
)
from trialboot.core.trial.timeline_tags import TimelineTag
from trialboot.core.trial.trial_settings import TrialSettings


def on_boot(trial: Trial, event: Booted, policy: TrialSettings) -> Decision:
    """Decide what a boot means for the trial. Each boot counts once."""
    if event.boot == trial.boot and (
        trial.running is not None or isinstance(event.running, Unknown)
    ):
        if isinstance(event.running, BootSetWithEntry) and not trial.pinned:
            # What ran may be gone from the disk: a provisional boot set has taken its place.
            trial = replace(trial, running=event.running)
        return Decision(trial=trial)
    if policy.armed and trial.drill and drill.is_network_drill_boot(trial.drill, event):
        return drill.on_network_drill_boot(trial, event, trial.drill)
    if isinstance(event.running, Unknown):
        # Decide nothing yet; the next snapshot tries again to read it.
        trial = replace(without_verdict(trial, event.boot), running=None, misled=event.misled)
        words = f"what this boot loaded is not known: {event.running.why}"
        return Decision(trial=with_timeline_entry(trial, event.at, words))
    trial = replace(without_verdict(trial, event.boot), running=event.running, misled=event.misled)
    if not policy.armed:
        return _on_boot_in_observe_mode(trial, event)
    return _dispatch_boot_by_phase(trial, event, event.running)


def _on_boot_in_observe_mode(trial: Trial, event: Booted) -> Decision:
    """In observe mode, end a drill, and end a trial unless its one-shot is still pending."""
    if trial.drill and event.boot != trial.drill.boot:
        return _disarm_candidate(trial, event, "observe mode: the drill was given up")
    waits = trial.phase is Phase.ARMED and event.once_pending
    if waits or trial.phase not in {Phase.ARMED, Phase.TRIAL, Phase.CONDEMNED}:
        return Decision(trial=trial)
    return _disarm_candidate(trial, event, "observe mode: the trial was given up")


def _dispatch_boot_by_phase(trial: Trial, event: Booted, running: BootSetWithEntry) -> Decision:
    if trial.drill:
        return drill.on_boot(trial, event, running)
    match trial.phase:
        case Phase.ARMED:
            return _on_boot_while_armed(trial, event, running)
        case Phase.TRIAL:
            return _on_boot_during_trial(trial, event, running)
        case Phase.CONDEMNED:
            return _on_boot_after_failed_trial(trial, event, running)
        case Phase.STEADY | Phase.RECOVERED | Phase.STRANDED:
            return Decision(trial=trial)


def _on_boot_while_armed(trial: Trial, event: Booted, running: BootSetWithEntry) -> Decision:
    if is_known_good(trial, running):
        return _on_known_good_booted_instead(trial, event)
    if is_failed_boot_set(trial, running.boot_set):
        words = f"{running.boot_set.release} was booted, which has failed here: not on trial"
        return _disarm_candidate(trial, event, words)
    if not _is_armed_candidate_running(trial, event, running):
        words = f"{running.boot_set.release} was booted from the menu: respected, and not on trial"
        return _disarm_candidate(trial, event, words)
    release, digits = running.boot_set.release, short_fingerprint(running.boot_set.fingerprint)
    armed = (x for x in (trial.candidate, trial.replaced) if x and x.boot_set == running.boot_set)
    candidate = replace(running, update=next((each.update for each in armed), None))
    trial = failure_list.without_timeline_of_last_failure(trial)
    trial = replace(trial, stage=StartedStage(Phase.TRIAL, candidate), lost=None)
    trial = with_timeline_entry(
        trial, event.at, f"{release} has booted ({digits})", TimelineTag.TRIAL
    )
    update = make_node_update_action(trial, event.at, "TrialRunning", f"first boot of {release}")
    return Decision(trial=trial, todo=(update,))


def _on_known_good_booted_instead(trial: Trial, event: Booted) -> Decision:
    """Decide what happened to an armed candidate when the known-good runs instead."""
    if trial.candidate is None:  # it could not be kept, so it was not tried
        return Decision(trial=without_candidate(trial))
    # After a power cut before the one-shot was recorded, it has been set again and still waits.
    # FALLBACK then reports the failure of the replaced candidate, if there was one.
    untold = event.instead != FALLBACK or trial.replaced is not None
    if _is_own_one_shot_pending(trial, event) and untold:
        stage = ArmedStage(trial.candidate, alone=bool(trial.alone), since=trial.armed_at)
        return Decision(trial=replace(trial, stage=stage))
    return _on_candidate_one_shot_gone(trial, event)


def _on_candidate_one_shot_gone(trial: Trial, event: Booted) -> Decision:
    """Fail an armed candidate if it was started; otherwise leave it for a later boot."""
    if event.instead == PICKED:
        words = (
            f"the known-good was picked in the boot menu, not {_candidate_release(trial)}: "
            "respected"
        )
        return _disarm_candidate(trial, event, words)
    if event.instead == FALLBACK:
        why = f"{_candidate_release(trial)} could not be loaded by the boot loader"
        return end_trial_as_failed(replace(trial, lost=None), event.at, why)
    if event.needed_by:
        words = (
            f"{event.needed_by} used the boot of {_candidate_release(trial)}, which is tried "
            "after that"
        )
        return _disarm_candidate(trial, event, words)
    if event.unproven:
        return _on_possibly_lost_one_shot(trial, event)
    how = "was started, and ended before trialboot ran in it"
    return _fail_candidate(trial, event, how, "a panic, a hang, emergency mode or a power cut")


def _fail_candidate(trial: Trial, event: Booted, how: str, guess: str = "") -> Decision:
    """Fail a candidate that ended without a verdict. `guess` stands in for an unknown cause."""
    release = _candidate_release(trial)
    if event.abandoned and not second_trial.find_crash(event, release):
        # The silence was no hang, and the fault may be trialboot's own.
        why = f"{release} got no verdict, because trialbootd kept failing in that boot"
        return end_trial_as_failed(
            replace(trial, lost=None), event.at, why, in_doubt=True, may_split=True
        )
    cause = second_trial.why_no_second_trial(trial, event, release)
    why = ": ".join(filter(None, (f"{release} {how}", cause or guess)))
    has_hung = bool(cause) and not second_trial.find_crash(event, release)
    return end_trial_as_failed(
        replace(trial, lost=None), event.at, why, in_doubt=not cause, may_split=not has_hung
    )


def _on_possibly_lost_one_shot(trial: Trial, event: Booted) -> Decision:
    """Retry a candidate whose one-shot vanished; after a second loss, wait for a new one."""
    if not trial.once_lost:
        words = f"{_candidate_release(trial)} is tried once more, because {event.unproven}"
        return _disarm_candidate(replace(trial, lost=LostOneShots()), event, words)
    why = f"this host loses one-shots: {event.unproven} («trialboot retry» tries it again)"
    words = f"{_candidate_release(trial)} has not failed, and is not tried: {why}"
    return _disarm_candidate(replace(trial, lost=LostOneShots(why)), event, words)


def _is_own_one_shot_pending(trial: Trial, event: Booted) -> bool:
    """Return whether our own one-shot is still pending.

    If the pending one-shot is somebody else's, ours is gone: this boot has consumed it, or it was
    overwritten. Then the candidate counts as tried, because it must not be tried twice.
    """
    once = event.once
    return event.once_pending and (
        not isinstance(once, BootSetWithEntry) or is_own_one_shot(trial, once)
    )


def _is_armed_candidate_running(trial: Trial, event: Booted, running: BootSetWithEntry) -> bool:
    """Return whether the running boot set was armed; its files may have changed since.

    After a power cut before the new one-shot was set, the replaced candidate runs. A candidate
    that could not be kept is no longer in the record: then we assume that it is what runs.
    """
    if trial.candidate is None:
        return True
    replaced = trial.replaced if event.once_pending else None
    return any(
        is_same_entry_or_boot_set(running, target)
        for target in (trial.candidate, replaced)
        if target is not None
    )


def _disarm_candidate(trial: Trial, event: Booted, words: str) -> Decision:
    """Disarm the candidate without failing it: the next snapshot may arm it again."""
    return Decision(trial=with_timeline_entry(without_candidate(trial), event.at, words))


def _on_boot_during_trial(trial: Trial, event: Booted, running: BootSetWithEntry) -> Decision:
    candidate = trial.candidate
    if candidate and running.boot_set.fingerprint == candidate.boot_set.fingerprint:
        return Decision(trial=trial)
    if event.needed_by and is_known_good(trial, running):
        words = (
            f"{event.needed_by} ended the trial of {_candidate_release(trial)}, which is tried "
            "after that"
        )
        return _disarm_candidate(trial, event, words)
    return _fail_candidate(trial, event, "went down before its verdict")


def _candidate_release(trial: Trial) -> str:
    return trial.candidate.boot_set.release if trial.candidate else "the candidate"


def _on_boot_after_failed_trial(
    trial: Trial, event: Booted, running: BootSetWithEntry
) -> Decision:
    if is_known_good(trial, running):
        words = f"back on the known-good {running.boot_set.release}"
        return Decision(trial=with_timeline_entry(trial, event.at, words))
    why = (
        f"the rollback did not stick: {running.boot_set.release} runs, not the known-good; "
        "no further reboot will be made"
    )
    return mark_stranded(trial, event.at, why)
