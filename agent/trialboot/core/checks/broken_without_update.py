"""Decides whether a boot that tries no update has broken the node.

It has if a fault came with the boot, lies on the node, and concerns something that the node needs.
That fault must be as certain as one that fails a trial.
"""

from collections.abc import Collection, Sequence
from dataclasses import replace

from trialboot.core.check_table import CheckName
from trialboot.core.checks.verdict_from_samples import (
    LONGEST_WORK,
    SampledChecks,
    VerdictTimeLimits,
    judge_samples,
)
from trialboot.core.status_enums import Outcome
from trialboot.core.verdict import Check, CheckAnswer, Verdict, names_of_broken_items


def extend_deadline_for_late_api_server(
    patience: VerdictTimeLimits, seconds: float
) -> VerdictTimeLimits:
    """Return the limits for a boot whose API server came so many seconds late.

    After a blackout, the kubelet and the CNI can only begin their work then.
    """
    deadline = max(patience.deadline, min(patience.deadline + seconds, LONGEST_WORK))
    return replace(patience, deadline=deadline)


def judge_if_boot_broke_node(
    verdict: Verdict,
    samples: Sequence[SampledChecks],
    patience: VerdictTimeLimits,
    *,
    own: Collection[str],
    passed: Collection[str],
) -> Verdict | None:
    """Return a worse verdict with `is_bearable`; None while that is not certain.

    `own` are the broken subjects that cannot lie elsewhere, and `passed` the checks that have
    passed earlier in this boot. A dead disk makes a verdict worse while the CNI may still start.
    """
    names = {x.name for x in verdict.checks if _breaks_node(x, own) and x.name not in passed}
    if not names:
        return replace(verdict, is_bearable=True)
    alone = [
        replace(sample, checks=tuple(_select_checks(sample.checks, names))) for sample in samples
    ]
    found = judge_samples(alone, patience)
    return found and replace(verdict, is_bearable=found.outcome is not Outcome.WORSE)


def _breaks_node(check: Check, own: Collection[str]) -> bool:
    """Return whether a check lacks something that the node needs. It outlives a soft lockup."""
    is_soft_lockup = check.name == CheckName.KERNEL and not check.is_proof
    is_own = not names_of_broken_items([check]).isdisjoint(own)
    return is_own and not (check.is_runtime_only or is_soft_lockup)


def _select_checks(checks: Sequence[Check], names: Collection[str]) -> list[Check]:
    """Return the named checks, and those that do not fail: their work may extend the deadline."""
    return [x for x in checks if x.name in names or x.answer is not CheckAnswer.FAIL or x.is_busy]
