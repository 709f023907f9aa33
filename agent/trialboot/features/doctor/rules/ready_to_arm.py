"""Judges for doctor whether to arm: how this boot is, and what an armed node would have done."""

from trialboot.core.failure_cause import summarize_cause
from trialboot.core.status_enums import Outcome
from trialboot.core.text.secret_masking import mask_secrets
from trialboot.core.trial.execution.observe_mode import OutcomeIfArmed
from trialboot.core.update.change_summary import format_count
from trialboot.features.doctor.rules.facts_and_rows import (
    DoctorFacts,
    DoctorRow,
    fine,
    note,
    warning,
)


def check_this_boot(host: DoctorFacts) -> DoctorRow | None:
    """Judge the running boot by the daemon's last verdict."""
    verdict = host.verdict
    if verdict is None:
        return None
    if verdict.outcome is Outcome.SOUND:
        return fine("its checks pass")
    return warning(summarize_cause((*verdict.reasons, *verdict.evidence)), "trialboot why")


def check_accepted_losses(host: DoctorFacts) -> DoctorRow | None:
    """Name the lines of the baseline that no trial checks at present."""
    if not host.accepted:
        return None
    text = f"not checked: {', '.join(map(mask_secrets, host.accepted))}"
    return note(text, "trialboot accept --undo LINE", is_prominent=True)


def check_observed_boots(host: DoctorFacts) -> DoctorRow | None:
    """Count what an armed node would have done with the changed boots of observe mode."""
    if host.is_armed or not host.as_root:
        return None
    results = [boot.result for boot in host.observed if boot.result is not OutcomeIfArmed.PENDING]
    if not results:
        return note("none yet: no update has booted while trialboot watched", is_prominent=True)
    kept, untried = results.count(OutcomeIfArmed.KEEP), results.count(OutcomeIfArmed.NOT_TRY)
    text = (
        f"of {format_count(len(results), 'changed boot')}, an armed node would have kept {kept} "
        f"and rolled back {results.count(OutcomeIfArmed.ROLL_BACK)}"
        + (f"; it would not have tried {untried}" if untried else "")
    )
    if kept == len(results):
        return fine(text, is_prominent=True)
    remedy = "arm if the causes below were real faults; if not, see wrong-verdict.md"
    return note(text, remedy, is_prominent=True)
