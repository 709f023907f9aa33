"""Decides what crashes after a blessing mean for the new known-good, and carries out a recall.

For some days the known-good is on probation (ADR 25). Its first proven crash holds the fleet. The
second, or the third incident, brings the previous known-good back. An incident is an end without a
shutdown, or a burst of them without a trace, as when the power flaps. Each such end that the node
had in the same time before the blessing raises these limits by two.
"""

from collections.abc import Sequence
from dataclasses import replace
from itertools import pairwise
from typing import Final

from trialboot.core.boot_set import BootSet, Fingerprint
from trialboot.core.status_enums import Phase
from trialboot.core.timestamp import seconds_between
from trialboot.core.trial.events import PICKED, Booted, Recalled
from trialboot.core.trial.how_boots_ended import BootEnd, BootEndKind
from trialboot.core.trial.state import (
    Decision,
    Trial,
    is_known_good,
    is_previous_known_good_running,
    one_shot_for_probation,
    usable_previous_known_good,
    with_probation,
    with_timeline_entry,
    without_candidate,
)
from trialboot.core.trial.state_machine.node_object_updates import make_node_update_action
from trialboot.core.trial.state_machine.probation_one_shot import revoke_blessing
from trialboot.core.trial.state_machine.trial_end import end_trial_as_failed, with_reboot
from trialboot.core.trial.state_types import (
    AT_REST,
    BootSetWithEntry,
    Failure,
    LostOneShots,
    Pinned,
    Probation,
    StartedStage,
)
from trialboot.core.trial.trial_settings import TrialSettings

CRASHES: Final = 2
"""The proven crashes that fail a probation."""
INCIDENTS: Final = 3
"""The incidents, proven crashes included, that fail a probation."""
INCIDENT_SECONDS: Final = 10800.0
"""Resets without a trace that follow one another within this time are one incident."""
ABRUPT_ENDS: Final = 6
"""The ends without a shutdown that fail a probation even in one incident: a reset loop."""
ALLOWANCE: Final = 2
"""By how much each such end from before the change raises the limit."""


def why_crashes_pause_rollout(trial: Trial) -> str:
    """Return why the known-good holds the fleet; empty unless it crashes more than usual."""
    probation = trial.probation
    if probation is None or probation.crashes <= ALLOWANCE * probation.usual_crashes:
        return ""
    return _describe_crashes(probation)


def has_failed_probation(probation: Probation, repeats: int) -> bool:
    """Return whether a boot set has ended abruptly too often; `repeats` began no new incident."""
    unusual = probation.abrupt_ends - ALLOWANCE * probation.usual_abrupt_ends
    return (
        probation.crashes >= CRASHES + ALLOWANCE * probation.usual_crashes
        or unusual - repeats >= INCIDENTS
        or unusual >= ABRUPT_ENDS
    )


def _count_repeated_resets(trial: Trial, probation: Probation, ends: Sequence[BootEnd]) -> int:
    """Count the resets without a trace that belong to the same incident as the one before."""
    since, release = max(probation.since, trial.forgiven_at), probation.blessed.boot_set.release
    times = [
        end.at
        for end in ends
        if end.is_abrupt and not end.is_crash and end.release == release and end.at > since
    ]
    return sum(seconds_between(*pair) < INCIDENT_SECONDS for pair in pairwise(times))


def _describe_crashes(probation: Probation) -> str:
    unexplained = probation.abrupt_ends - probation.crashes
    counts = (("crashed", probation.crashes), ("ended without a shutdown", unexplained))
    times = " and ".join(
        f"{verb} {_format_occurrence_count(count)}" for verb, count in counts if count
    )
    cause = f": {probation.cause}" if probation.cause else ""
    return f"{probation.blessed.boot_set.release} has {times} on probation{cause}"


def _format_occurrence_count(count: int) -> str:
    return {1: "once", 2: "twice"}.get(count, f"{count} times")


# --- a boot -------------------------------------------------------------------------------------


def update_probation_on_boot(
    before: Trial, decision: Decision, event: Booted, policy: TrialSettings
) -> Decision:
    """Add to the decision on a boot what the ends before it mean for the probation."""
    trial, is_new = decision.trial, event.boot != before.boot
    if is_new:
        trial = _with_reboot_request(trial, "")
    probation = trial.probation
    if probation is None or not policy.armed or before.drill:
        return replace(decision, trial=trial)
    if is_new:
        trial = _count_abrupt_ends(before, trial, probation, event, policy)
    is_identified = trial.running is not None and (is_new or before.running is None)
    if is_identified and (failure := _roll_back_failed_probation(trial, event)):
        return failure
    is_crash = trial.probation is not None and trial.probation.crashes > probation.crashes
    if not is_crash or trial.phase not in AT_REST:
        return replace(decision, trial=trial)
    words = _describe_crashes(trial.probation or probation)
    update = make_node_update_action(trial, event.at, "Crashed", words, cordon=trial.cordon)
    return Decision(trial=trial, todo=(*decision.todo, update))


def _with_reboot_request(trial: Trial, why: str) -> Trial:
    pin = replace(trial.pin, wants_reboot=why) if isinstance(trial.pin, Pinned) else trial.pin
    return replace(trial, pin=pin)


def _count_abrupt_ends(
    before: Trial, trial: Trial, probation: Probation, event: Booted, policy: TrialSettings
) -> Trial:
    """Count the abrupt ends of the known-good, and a start of it that did not come up."""
    abrupt = [end for end in event.ends if end.found_in == event.boot and end.is_abrupt]
    ends = [
        end
        for end in abrupt
        if _did_past_boot_run_known_good(probation.blessed.boot_set, end, before)
    ]
    guard = one_shot_for_probation(trial)
    if guard and not is_previous_known_good_running(trial):
        trial = replace(trial, lost=None)
    elif guard and event.instead != PICKED:
        trial = _with_reboot_request(trial, f"{guard.boot_set.release} has not booted")
        is_explained = ends or event.needed_by or (event.once_pending and abrupt)
        if not is_explained and (event.once_pending or event.unproven):
            return _on_one_shot_lost(trial, event, guard)
        if not is_explained:
            ends = [_make_unknown_boot_end(event, guard.boot_set)]
    if not ends:
        return trial
    if not probation.abrupt_ends:
        probation = _with_crash_baseline(probation, trial, event.ends, policy)
    if seconds_between(probation.since, event.at) >= policy.probation_seconds:
        probation = replace(probation, since=event.at)  # its time has run out while the host hung
    crashes = [end for end in ends if end.is_crash]
    probation = replace(
        probation,
        crashes=probation.crashes + len(crashes),
        abrupt_ends=probation.abrupt_ends + len(ends),
        cause=crashes[-1].cause if crashes else probation.cause,
    )
    return with_timeline_entry(
        with_probation(trial, probation), event.at, _describe_crashes(probation)
    )


def _did_past_boot_run_known_good(good: BootSet, end: BootEnd, before: Trial) -> bool:
    """Return whether a boot ran the known-good. The daemon may not have run in that boot."""
    if end.boot == before.boot and before.running:
        return before.running.boot_set == good
    return end.release == good.release and before.phase in {Phase.STEADY, Phase.RECOVERED}


def _make_unknown_boot_end(event: Booted, good: BootSet) -> BootEnd:
    return BootEnd(
        boot=event.boot,
        found_in=event.boot,
        at=event.at,
        release=good.release,
        how=BootEndKind.UNKNOWN,
    )


def _with_crash_baseline(
    probation: Probation, trial: Trial, ends: Sequence[BootEnd], policy: TrialSettings
) -> Probation:
    """Record the abrupt ends in the same time before the blessing, but not of failed kernels."""
    failed = {each.release for each in (*trial.condemned, *trial.forgiven)}
    failed -= {trial.previous.release} if trial.previous else set()
    usual = [
        end
        for end in ends
        if end.is_abrupt
        and end.release not in failed
        and 0 <= seconds_between(end.at, probation.since) <= policy.probation_seconds
        and end.found_in != trial.boot
    ]
    crashes = sum(end.is_crash for end in usual)
    return replace(probation, usual_crashes=crashes, usual_abrupt_ends=len(usual))


def _on_one_shot_lost(trial: Trial, event: Booted, guard: BootSetWithEntry) -> Trial:
    """Allow for one lost one-shot. After the second the host stays on the previous known-good."""
    release, how = guard.boot_set.release, event.unproven or "its one-shot was not used"
    if not trial.once_lost:
        words = f"{release} has not booted, and has not failed: {how}"
        return with_timeline_entry(replace(trial, lost=LostOneShots()), event.at, words)
    why = f"this host loses one-shots: {how} («trialboot retry» tries it again)"
    return revoke_blessing(replace(trial, lost=LostOneShots(why)), event.at, why)


def _roll_back_failed_probation(trial: Trial, event: Booted) -> Decision | None:
    """Return the fallback from a failed probation; None if there is no need or no way."""
    probation, earlier, running = trial.probation, usable_previous_known_good(trial), trial.running
    if probation is None or earlier is None or running is None:
        return None
    repeats = _count_repeated_resets(trial, probation, event.ends)
    if not has_failed_probation(probation, repeats):
        return None
    is_back = is_previous_known_good_running(trial)
    if trial.phase not in AT_REST or not (is_back or is_known_good(trial, running)):
        return None  # the next change is on trial, or a person has picked another entry
    why = _describe_crashes(probation)
    back = replace(
        trial, stage=StartedStage(Phase.CONDEMNED, probation.blessed), pin=Pinned(earlier)
    )
    decision = end_trial_as_failed(back, event.at, why)
    return decision if is_back else with_reboot(decision, why)


# --- a recall -----------------------------------------------------------------------------------


def why_cannot_recall_now(trial: Trial, fingerprint: Fingerprint) -> str:
    """Return why this node cannot take a boot set back now; empty if it can."""
    good = trial.known_good
    if good is None or good.fingerprint != fingerprint or not trial.pinned:
        return "it is not the known-good here"
    if trial.phase not in AT_REST or trial.drill or trial.running is None:
        return "a trial or a drill is under way, or what runs is not known"
    return "" if usable_previous_known_good(trial) else "no boot set from before it is kept"


def on_recall(trial: Trial, event: Recalled, policy: TrialSettings) -> Decision:
    """Make the previous known-good the default, and ask for a reboot without causing one."""
    good, earlier = trial.known_good, usable_previous_known_good(trial)
    if (
        not policy.armed
        or why_cannot_recall_now(trial, event.fingerprint)
        or not (good and earlier)
    ):
        return Decision(trial=trial)
    why = (
        f"{good.release} {'has failed its soak' if event.in_soak else 'is recalled'}: {event.why}"
    )
    failed = Failure(
        fingerprint=good.fingerprint,
        release=good.release,
        why=why,
        at=event.at,
        recalled=True,
        reasons=(event.why,) if event.in_soak else (),
        in_doubt=event.in_doubt,
    )
    is_back = is_previous_known_good_running(trial)
    # It stays in the boot store, because the running kernel may use its kept modules and firmware.
    kept = None if is_back and one_shot_for_probation(trial) else good
    pin = Pinned(earlier, kept, wants_reboot="" if is_back else why)
    trial = replace(without_candidate(trial), pin=pin)  # the next snapshot arms a candidate again
    trial = with_timeline_entry(
        replace(trial, condemned=(*trial.condemned, failed)), event.at, why
    )
    words = f"{why}; {earlier.release} is the known-good again"
    update = make_node_update_action(trial, event.at, "Recalled", words, cordon=trial.cordon)
    return Decision(trial=trial, todo=(update,))
