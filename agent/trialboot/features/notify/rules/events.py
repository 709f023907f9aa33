"""Decides which events are sent to the operator's programs, and with which text."""

from collections.abc import Iterable
from typing import Final, TypeAlias

from trialboot.core.failure_cause import summarize_cause
from trialboot.core.packages.transaction import Journal
from trialboot.core.status_enums import KnownGoodComparison, Outcome, Phase
from trialboot.core.timestamp import Timestamp
from trialboot.core.trial.execution.observe_mode import ObservedBoot, OutcomeIfArmed
from trialboot.core.trial.state import (
    Trial,
    is_known_good,
    is_last_failure_a_shared_fault,
    is_network_drill_active,
    last_failure_reason,
    summarize_verdict_reasons,
)
from trialboot.core.trial.state_types import AT_REST
from trialboot.core.update.update_origin import find_boot_set_origin
from trialboot.core.verdict import list_known_losses
from trialboot.features.notify.rules.notification import (
    Notification,
    NotifiedEvent,
    StateBehindNotifications,
)

_ENDED: Final = frozenset({Phase.CONDEMNED, Phase.STRANDED})
"""The phases after a failure, until the known-good has proven itself."""
_BAD: Final = frozenset(
    {
        NotifiedEvent.TRIAL_UNSURE,
        NotifiedEvent.TRIAL_FAILED,
        NotifiedEvent.KNOWN_GOOD_DAMAGED,
        NotifiedEvent.STRANDED,
        NotifiedEvent.NETWORK_WORSE,
    }
)
_WOULD: Final = {
    OutcomeIfArmed.KEEP: (NotifiedEvent.WOULD_KEEP, "would have kept"),
    OutcomeIfArmed.ROLL_BACK: (NotifiedEvent.WOULD_ROLL_BACK, "would have rolled back"),
    OutcomeIfArmed.NOT_TRY: (NotifiedEvent.WOULD_NOT_TRY, "would not have tried"),
}
_Told: TypeAlias = tuple[str, tuple[str, ...]] | None
"""The text and the reasons of an event; None if it has not happened."""


def derive_notifications(
    before: StateBehindNotifications,
    after: StateBehindNotifications,
    at: Timestamp,
    runs: Journal = (),
) -> tuple[Notification, ...]:
    """Return the events between two states, in the order in which they happened."""
    told = {
        NotifiedEvent.TRIAL_BEGAN: _detect_trial_started(before.trial, after.trial),
        NotifiedEvent.TRIAL_UNSURE: _detect_unsure_trial_verdict(before.trial, after.trial),
        NotifiedEvent.BLESSED: _detect_blessing(before.trial, after.trial),
        NotifiedEvent.TRIAL_FAILED: _detect_trial_failed(before.trial, after.trial),
        NotifiedEvent.KNOWN_GOOD_DAMAGED: _detect_known_good_damaged(before, after),
        NotifiedEvent.STRANDED: _detect_stranded(before.trial, after.trial),
        NotifiedEvent.RECOVERED: _detect_recovered(before.trial, after.trial),
        NotifiedEvent.NETWORK_WORSE: _detect_worse_verdict_at_rest(before.trial, after.trial),
    }
    if not any(told.values()):
        told = {NotifiedEvent.RESOLVED: _detect_problem_resolved(before, after)}
    # First, because a program that does not know these events takes them for the end of an alarm.
    told = {**_detect_observed_result(before.observed, after.observed, runs), **told}
    trial = after.trial
    candidate = trial.candidate or before.trial.candidate
    return tuple(
        Notification(
            event=event,
            text=what[0],
            at=at,
            boot=trial.boot,
            kernel=trial.running.boot_set.release if trial.running else "",
            candidate=candidate.boot_set.release if candidate else "",
            reasons=what[1],
        )
        for event, what in told.items()
        if what
    )


def has_unresolved_problem(
    before: StateBehindNotifications, after: StateBehindNotifications, told: Iterable[Notification]
) -> bool:
    """Return whether a reported problem is still unresolved after these events."""
    return any(each.event in _BAD for each in told) or (
        before.alarmed and not _is_node_healthy(after)
    )


def _detect_observed_result(
    before: ObservedBoot | None, boot: ObservedBoot | None, runs: Journal
) -> dict[NotifiedEvent, _Told]:
    if boot is None or (before and (before.boot, before.result) == (boot.boot, boot.result)):
        return {}
    (event, would), release = _WOULD[boot.result], boot.target.boot_set.release
    origin = find_boot_set_origin(runs, boot.differences)
    run = f", which came with {origin.run.command or origin.run.manager}" if origin else ""
    reasons = () if boot.result is OutcomeIfArmed.KEEP else boot.reasons or (boot.why,)
    cause = f": {summarize_cause(reasons)}" if reasons else ""
    return {event: (f"an armed node {would} {release}{run}{cause}", reasons)}


def _detect_trial_started(before: Trial, after: Trial) -> _Told:
    if after.phase is not Phase.TRIAL or before.phase is Phase.TRIAL:
        return None
    return f"the trial of {_candidate_kernel_release(after)} has begun", ()


def _detect_unsure_trial_verdict(before: Trial, after: Trial) -> _Told:
    """Return the event of the first unsure verdict on a trial: the node stays cordoned."""
    verdict = after.judged
    if after.phase is not Phase.TRIAL or verdict is None or verdict.outcome is not Outcome.UNSURE:
        return None
    if before.judged and before.judged.outcome is Outcome.UNSURE:
        return None
    words = (
        f"it is not known whether {_candidate_kernel_release(after)} is good, and the node "
        "stays cordoned"
    )
    return f"{words}: {summarize_verdict_reasons(verdict)}", verdict.reasons


def _detect_blessing(before: Trial, after: Trial) -> _Told:
    """Return the event of a new known-good, whether a verdict or the operator blessed it."""
    if not after.pinned or after.phase in _ENDED or not _has_known_good_changed(before, after):
        return None
    return f"{_known_good_kernel_release(after)} is the known-good now", ()


def _detect_trial_failed(before: Trial, after: Trial) -> _Told:
    if before.phase in _ENDED or after.phase not in _ENDED:
        return None
    if after.known_good is None:
        end = "there is no known-good to roll back to"
    elif after.running and is_known_good(after, after.running):
        end = f"the node is back on {_known_good_kernel_release(after)}"
    elif after.phase is Phase.CONDEMNED:
        end = f"the node rolls back to {_known_good_kernel_release(after)}"
    else:
        end = f"the node cannot roll back to {_known_good_kernel_release(after)}"
    head = f"{_candidate_kernel_release(after)} has failed"
    if any(failed.control is KnownGoodComparison.DOUBTED for failed in after.condemned):
        head = (
            f"the trial of {_candidate_kernel_release(after)} found a fault that may lie elsewhere"
        )
    elif _is_inconclusive(after):
        head = f"{_candidate_kernel_release(after)} did not pass"
    return f"{head}, and {end}: {last_failure_reason(after)}", _last_failure_reasons(after)


def _detect_known_good_damaged(
    before: StateBehindNotifications, after: StateBehindNotifications
) -> _Told:
    if after.damage and not before.damage:
        words = (
            f"the known-good {_known_good_kernel_release(after.trial)} is damaged on disk: "
            f"{after.damage[0]}"
        )
        return words, after.damage
    is_rollback = after.trial.phase is Phase.CONDEMNED and before.trial.phase in {
        Phase.TRIAL,
        Phase.CONDEMNED,
    }
    if is_rollback and _has_known_good_changed(before.trial, after.trial):
        words = after.trial.story[-1].text  # it was found damaged, and its predecessor is used
        return words, (words,)
    return None


def _detect_stranded(before: Trial, after: Trial) -> _Told:
    if after.phase is not Phase.STRANDED or before.phase is Phase.STRANDED:
        return None
    words = after.story[-1].text
    return f"{words}. The node stays cordoned and needs a person", (words,)


def _detect_recovered(before: Trial, after: Trial) -> _Told:
    if after.phase is not Phase.RECOVERED or before.phase is Phase.RECOVERED:
        return None
    words = (
        f"the node has recovered on {_known_good_kernel_release(after)}, after "
        f"{_candidate_kernel_release(after)} failed"
    )
    if _is_inconclusive(after):
        words = (
            f"the node is back in service on {_known_good_kernel_release(after)}, and a later "
            f"reboot tries {_candidate_kernel_release(after)} once more"
        )
    elif is_last_failure_a_shared_fault(after):
        words = (
            f"the node is back in service on {_known_good_kernel_release(after)}, and "
            f"{_candidate_kernel_release(after)} is "
            "neither kept nor to blame"
        )
    return f"{words}: {last_failure_reason(after)}", _last_failure_reasons(after)


def _detect_worse_verdict_at_rest(before: Trial, after: Trial) -> _Told:
    verdict = after.judged
    if after.phase not in AT_REST or verdict is None or verdict.outcome is not Outcome.WORSE:
        return None
    if is_network_drill_active(after) or (
        before.judged and before.judged.outcome is Outcome.WORSE
    ):
        return None
    return f"the node is worse than it was: {summarize_verdict_reasons(verdict)}", verdict.reasons


def _detect_problem_resolved(
    before: StateBehindNotifications, after: StateBehindNotifications
) -> _Told:
    """Return the event that closes a problem with no closing event, such as a worse network."""
    if not before.alarmed or not _is_node_healthy(after):
        return None
    whole = (
        f", and {_known_good_kernel_release(after.trial)} is intact" if after.trial.pinned else ""
    )
    return f"all is well again: the node is sound{whole}", ()


def _is_inconclusive(trial: Trial) -> bool:
    return bool(trial.condemned) and trial.condemned[-1].in_doubt


def _is_node_healthy(known: StateBehindNotifications) -> bool:
    verdict = known.trial.judged
    is_sound = verdict is not None and verdict.outcome is Outcome.SOUND
    is_whole = not (known.damage or list_known_losses(verdict))
    return is_sound and known.trial.phase in AT_REST and is_whole


def _candidate_kernel_release(trial: Trial) -> str:
    return trial.candidate.boot_set.release if trial.candidate else "a boot set"


def _known_good_kernel_release(trial: Trial) -> str:
    return trial.known_good.release if trial.known_good else "the known-good"


def _has_known_good_changed(before: Trial, after: Trial) -> bool:
    good, earlier = after.known_good, before.known_good
    return good is not None and (earlier is None or good.fingerprint != earlier.fingerprint)


def _last_failure_reasons(trial: Trial) -> tuple[str, ...]:
    """Return all reasons of the last failed trial."""
    return trial.condemned[-1].reasons or (last_failure_reason(trial),) if trial.condemned else ()
