"""Decides whether a failed boot set gets one more trial, because the CNI has other programs.

Each pair of a boot set and a set of the CNI's programs is tried once.
"""

from dataclasses import replace

from trialboot.core.boot_set import Fingerprint
from trialboot.core.trial.events import CniProgramsAccepted
from trialboot.core.trial.policy import Policy
from trialboot.core.trial.state import Decision, Trial, with_timeline_entry
from trialboot.core.trial.values import AT_REST, MAX_CNI_RETRIES, CniRetry, Condemned


def on_cni_programs_accepted(trial: Trial, event: CniProgramsAccepted, policy: Policy) -> Decision:
    """Forgive a failed boot set whose kernel accepts the CNI's current programs.

    The next `SnapshotTaken` arms it. Nothing changes during a trial, or if other programs cannot
    help.
    """
    failed = next((c for c in trial.condemned if c.fingerprint == event.fingerprint), None)
    # While the running boot set is unknown, it may be the failed one.
    is_at_rest = policy.armed and trial.phase in AT_REST and trial.running is not None
    if failed is None or not is_at_rest or not _is_worth_retrying(failed, event.programs):
        return Decision(trial=trial)
    cure = CniRetry(fingerprint=failed.fingerprint, programs=(*failed.programs, event.programs))
    trial = replace(
        trial,
        condemned=tuple(c for c in trial.condemned if c is not failed),
        forgiven=(*(c for c in trial.forgiven if c.in_doubt), failed),
        cures=(*_retry_records_except_boot_set(trial, failed.fingerprint), cure)[
            -MAX_CNI_RETRIES:
        ],
    )
    words = (
        f"{failed.release} may be tried again: its kernel refused programs of the CNI, and "
        "accepts those that the CNI has now"
    )
    return Decision(trial=with_timeline_entry(trial, event.at, words))


def _is_worth_retrying(failed: Condemned, programs: str) -> bool:
    """Return whether a boot set may succeed with these programs, and was not tried with them."""
    return programs not in failed.programs and 0 < len(failed.programs) < MAX_CNI_RETRIES


def add_failed_boot_set(trial: Trial, failed: Condemned) -> Trial:
    """Add a failed boot set; `failed.programs` are the programs that its kernel refused this time.

    If there are any, the programs of its earlier trials are remembered too.
    """
    before = next((c.programs for c in trial.cures if c.fingerprint == failed.fingerprint), ())
    programs = tuple(dict.fromkeys((*before, *failed.programs))) if failed.programs else ()
    failed = replace(failed, programs=programs)
    cures = _retry_records_except_boot_set(trial, failed.fingerprint)
    return replace(trial, condemned=(*trial.condemned, failed), cures=cures)


def _retry_records_except_boot_set(trial: Trial, fingerprint: Fingerprint) -> tuple[CniRetry, ...]:
    return tuple(cure for cure in trial.cures if cure.fingerprint != fingerprint)
