"""Compares a failed trial with the boot of the known-good after it: the control experiment.

The change is not to blame if the known-good has every fault that the candidate had. It is not
proven either, so the trial counts as inconclusive (ADR 23).
"""

from dataclasses import replace

from trialboot.core.failure_cause import summarize_cause
from trialboot.core.status_enums import KnownGoodComparison, Outcome
from trialboot.core.trial.state import Trial, summarize_verdict_reasons
from trialboot.core.trial.state_types import KnownGoodComparisonState
from trialboot.core.trial.timeline_tags import TimelineTag
from trialboot.core.verdict import Verdict, names_of_broken_items


def list_verdict_faults(verdict: Verdict) -> frozenset[str]:
    """Return the subjects of what is broken; the reasons, if no check names a subject."""
    return frozenset(names_of_broken_items(verdict.checks) or verdict.reasons)


def start_comparison_with_known_good(verdict: Verdict) -> KnownGoodComparisonState | None:
    """Return what the known-good is compared with; None if the verdict found no fault."""
    if verdict.outcome is not Outcome.WORSE:
        return None
    result = KnownGoodComparison.DOUBTED if verdict.elsewhere else KnownGoodComparison.PENDING
    return KnownGoodComparisonState(
        result=result, faults=tuple(sorted(list_verdict_faults(verdict)))
    )


def last_candidate_faults(trial: Trial) -> frozenset[str]:
    """Return the faults of the last candidate; empty if no comparison is under way."""
    comparison = trial.condemned[-1].comparison if trial.condemned else None
    return frozenset(comparison.faults if comparison else ())


def with_fault_shared_by_known_good(trial: Trial, verdict: Verdict) -> Trial:
    """Record that the known-good, which got this verdict, has the faults of the last candidate."""
    shared = replace(
        trial.condemned[-1],
        why=TimelineTag.SAME_FAULT.with_details(summarize_verdict_reasons(verdict)),
        reasons=(*verdict.reasons, *verdict.evidence),
        refused_by_verifier=verdict.refused_by_verifier,
        comparison=KnownGoodComparisonState(
            result=KnownGoodComparison.ELSEWHERE
            if verdict.elsewhere
            else KnownGoodComparison.NODE,
            faults=tuple(sorted(last_candidate_faults(trial))) if verdict.is_mere_loss else (),
        ),
        in_doubt=True,
    )
    return replace(trial, condemned=(*trial.condemned[:-1], shared))


def without_errors_known_good_also_logs(trial: Trial, verdict: Verdict) -> Trial:
    """Drop the kernel's lines from the last failure that the known-good logs too."""
    shared = verdict.shared_errors
    if not (shared and trial.condemned):
        return trial
    failed = trial.condemned[-1]
    errors = tuple(line for line in failed.kernel_errors if line not in shared)
    reasons = tuple(each for each in failed.reasons if not each.endswith(shared))
    failed = replace(
        failed,
        why=summarize_cause(reasons) or "the known-good logs the same error",
        reasons=reasons,
        kernel_errors=errors,
        in_doubt=failed.in_doubt or (failed.rests_on_log and not errors),
    )
    return replace(trial, condemned=(*trial.condemned[:-1], failed))


def mark_external_faults_resolved(trial: Trial) -> Trial:
    """Record that the faults which lay elsewhere are over, because the node is sound again."""
    over = KnownGoodComparisonState(result=KnownGoodComparison.OVER)
    condemned = tuple(
        replace(failed, comparison=over)
        if failed.control is KnownGoodComparison.ELSEWHERE
        else failed
        for failed in trial.condemned
    )
    return replace(trial, condemned=condemned)
