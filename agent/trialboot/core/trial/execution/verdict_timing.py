"""Decides which verifications count for a trial, and when the next one is due."""

from dataclasses import replace
from typing import Final

from trialboot.core.basic_host_facts import BootId, Unknown
from trialboot.core.checks.no_baseline_reason import NoBaselineReason
from trialboot.core.status_enums import Outcome, Phase
from trialboot.core.timestamp import Timestamp
from trialboot.core.trial.events import Judgement
from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.core.trial.state import Trial, is_network_drill_active
from trialboot.core.trial.state_types import AT_REST
from trialboot.core.verdict import Verdict

SHORTEST_PAUSE: Final = 60.0
"""Seconds between verifications that fail, or that a crash-looping service triggers."""
WHILE_BROKEN: Final = 120.0
"""Seconds between the verifications of a broken node. Its pods start minutes after a repair."""


def is_running_boot_set_known(trial: Trial, boot: BootId) -> bool:
    """Return whether the trial has learned which boot set runs in this boot."""
    return trial.boot == boot and trial.running is not None


def can_next_verification_wait(trial: Trial, boot: BootId) -> bool:
    """Return whether this boot has a verdict, and the next one cannot end a trial."""
    return trial.boot == boot and trial.judged is not None and trial.phase in AT_REST


def is_verdict_valid_during_shutdown(judgement: Judgement | None) -> bool:
    """Return whether a result counts although the system goes down.

    Unless it is sound, the worker was stopped, or saw the network being shut down. The next
    verification counts, in this boot if the shutdown is cancelled.
    """
    return judgement is not None and judgement.verdict.outcome is Outcome.SOUND


def verification_began_too_early(trial: Trial, boot: BootId, *, began_unknown: bool) -> bool:
    """Return whether a verification is repeated because it may not have known of the trial."""
    return began_unknown and is_running_boot_set_known(trial, boot) and _is_trial_under_way(trial)


def may_retry_after_worker_failure(
    trial: Trial, *, cancellations: int, seconds_left: float
) -> bool:
    """Return whether a verification without a verdict is repeated, and not counted as unsure.

    `cancellations` is 0 if the worker has failed, or else how many were cancelled since the last
    verdict. One says nothing about the network; a second one is not an accident. The cause of a
    failure (such as a mistake in contract.toml) can be corrected until the deadline of the trial,
    which is `seconds_left` away.
    """
    if cancellations:
        return cancellations == 1
    return _is_trial_under_way(trial) and seconds_left > 0


def make_judgement_for_worker_failure(boot: BootId, at: Timestamp, why: str) -> Judgement:
    """Return the judgement for a failure of the worker that is not excused: never worse."""
    verdict = Verdict(outcome=Outcome.UNSURE, reasons=(f"this boot was not judged: {why}",))
    return Judgement(boot=boot, at=at, verdict=verdict)


def needs_recheck_when_api_returns(trial: Trial) -> bool:
    """Return whether this boot is verified again when the API server comes back."""
    return trial.judged is not None and trial.judged.outcome is not Outcome.SOUND


def seconds_to_next_verification(
    repeat: float, unlearned: NoBaselineReason | Unknown | None, *, is_broken: bool = False
) -> float:
    """Return the seconds until the next verification: `repeat`, or fewer if a baseline is due."""
    if is_broken:
        return min(repeat, WHILE_BROKEN)
    due = unlearned.seconds if isinstance(unlearned, NoBaselineReason) else 0.0
    return min(repeat, max(due, SHORTEST_PAUSE)) if due else repeat


def is_repeated_sound_verdict(before: Trial, after: Trial, next_boot: NextBoot | None) -> bool:
    """Return whether a sound verdict has followed another, on a node that has no update."""
    verdicts = (before.judged, after.judged)
    return (
        all(verdict and verdict.outcome is Outcome.SOUND for verdict in verdicts)
        and replace(after, judged=before.judged) == before
        and after.phase is Phase.STEADY
        and next_boot is not None
        and next_boot.changes == ()
        and not next_boot.baseline_wait
    )


def _is_trial_under_way(trial: Trial) -> bool:
    return trial.phase not in AT_REST or is_network_drill_active(trial)
