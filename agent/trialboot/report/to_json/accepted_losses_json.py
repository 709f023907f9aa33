"""Builds the key `losses` of the state: what was accepted, and what could be."""

from collections.abc import Sequence

from trialboot.core.checks.accepted_losses import (
    AcceptedLoss,
    LastLostItems,
    LostBaselineItems,
    has_failed_only_by_accepted_losses,
    list_losses_not_accepted,
    without_items_of_lost_links,
)
from trialboot.core.status_enums import Outcome, Phase
from trialboot.core.text.secret_masking import mask_secrets
from trialboot.core.trial.state import Trial
from trialboot.core.trial.state_types import AT_REST
from trialboot.core.verdict import list_known_losses
from trialboot.report.state.state_json_types import LossesJson


def losses_to_json(
    trial: Trial, last: LastLostItems, acceptances: Sequence[AcceptedLoss]
) -> LossesJson | None:
    """Return the accepted losses, and those that the screens offer; None without either."""
    accepted, lost = [one.subject for one in acceptances], _open_losses(trial, last)
    offered = (
        list_losses_not_accepted(lost.subjects, accepted) if lost and lost.may_be_intended else []
    )
    if not offered and trial.phase in AT_REST:
        known = without_items_of_lost_links(list_known_losses(trial.judged))
        offered = list_losses_not_accepted(known, accepted)
    if not (accepted or offered):
        return None
    frees = any(
        has_failed_only_by_accepted_losses(last, x.at, accepted + offered)
        for x in trial.condemned[-1:]
    )
    return {
        "accepted": [*map(mask_secrets, accepted)],
        "offered": [*map(mask_secrets, offered)],
        "frees_update": frees,
    }


def _open_losses(trial: Trial, last: LastLostItems) -> LostBaselineItems | None:
    """Return the losses of this boot; on a sound known-good, those that only the update had."""
    if trial.judged and trial.judged.outcome is Outcome.WORSE:
        return None if trial.phase is Phase.CONDEMNED else last.now
    failures = trial.condemned[-1:] if trial.phase is Phase.RECOVERED else ()
    times = [failed.at for failed in failures if not failed.is_shared]
    return last.trial if last.trial and last.trial.at in times else None
