"""Builds the key `losses` of the state: what was accepted, and what could be."""

from collections.abc import Sequence

from trialboot.core.checks.accepted_losses import (
    Acceptance,
    LastLosses,
    Losses,
    frees_failed_trial,
    uncovered_subjects,
)
from trialboot.core.shared_terms import Outcome, Phase
from trialboot.core.trial.state import Trial
from trialboot.report.state_types import LossesJson


def losses_to_json(
    trial: Trial, last: LastLosses, acceptances: Sequence[Acceptance]
) -> LossesJson | None:
    """Return the accepted losses, and those that the screens offer; None without either."""
    accepted, lost = [one.subject for one in acceptances], _open_losses(trial, last)
    offered = uncovered_subjects(lost.subjects, accepted) if lost and lost.may_be_intended else []
    if not (accepted or offered):
        return None
    frees = any(frees_failed_trial(last, x.at, accepted + offered) for x in trial.condemned[-1:])
    return {"accepted": accepted, "offered": offered, "frees_update": frees}


def _open_losses(trial: Trial, last: LastLosses) -> Losses | None:
    """Return the losses of this boot; on a sound known-good, those that only the update had."""
    if trial.judged and trial.judged.outcome is Outcome.WORSE:
        return None if trial.phase is Phase.CONDEMNED else last.now
    failures = trial.condemned[-1:] if trial.phase is Phase.RECOVERED else ()
    times = [failed.at for failed in failures if not failed.is_shared]
    return last.trial if last.trial and last.trial.at in times else None
