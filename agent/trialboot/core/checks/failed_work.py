"""Holds the one rule for the cordon: the node's work fails, and the cause is on the node.

Outside a trial there is no control, so a mere difference from the baseline proves no damage. The
column `stops_work` of the table of checks names the failures that do. Such a failure must be as
certain as one that fails a trial.
"""

from collections.abc import Collection, Sequence
from dataclasses import replace
from typing import Final

from trialboot.core.check_table import CheckName, ForWhichFailures, traits_of
from trialboot.core.checks.verdict_from_samples import (
    SampledChecks,
    VerdictTimeLimits,
    judge_samples,
)
from trialboot.core.status_enums import Outcome
from trialboot.core.verdict import Check, CheckAnswer, Verdict, names_of_broken_items

_NETWORK: Final = frozenset(
    {CheckName.ROUTES, CheckName.ROLES, CheckName.PODS, CheckName.SYSCTLS, CheckName.PROOF}
)


def list_failed_work(check: Check) -> set[str]:
    """Return the broken subjects of a check which show that the node cannot do its work."""
    broken = names_of_broken_items([check])
    match traits_of(check.name).stops_work:
        case ForWhichFailures.ALWAYS:
            return broken
        case ForWhichFailures.SOMETIMES:
            return broken.intersection(check.stops_work)
        case ForWhichFailures.NEVER:
            return set()


def list_failed_network_work(checks: Sequence[Check]) -> frozenset[str]:
    """Return the subjects that `mark_broken_network_as_clear` marks."""
    return frozenset(x for one in checks if one.name in _NETWORK for x in list_failed_work(one))


def mark_broken_network_as_clear(checks: Sequence[Check]) -> tuple[Check, ...]:
    """Return the checks with the network's failed work as clear, whatever else fails."""
    return tuple(
        replace(x, clear=tuple(sorted({*x.clear, *list_failed_work(x)})))
        if x.name in _NETWORK
        else x
        for x in checks
    )


def judge_if_work_fails(
    verdict: Verdict,
    samples: Sequence[SampledChecks],
    patience: VerdictTimeLimits,
    *,
    awaiting_server: Collection[str],
    passed: Collection[str],
) -> Verdict | None:
    """Return a worse verdict with what it means for the node's work; None while that is open.

    `awaiting_server` are the subjects that an absent API server explains. `passed` are the checks
    that have passed earlier in this boot, so that their failures did not come with it. The answer
    may be open because a dead disk has made the verdict worse while the CNI is still starting.
    """

    def fails(without: Collection[str]) -> bool | None:
        def select(checks: Sequence[Check]) -> tuple[Check, ...]:
            return tuple(_keep_failed_work(x, without, awaiting_server) for x in checks)

        if not names_of_broken_items(select(verdict.checks)):
            return False
        found = judge_samples([replace(x, checks=select(x.checks)) for x in samples], patience)
        return None if found is None else found.outcome is Outcome.WORSE

    since_boot, at_all = fails(passed), fails(())
    if since_boot is None or at_all is None:
        return None
    return replace(
        verdict, is_bearable=not since_boot, has_work_failed_later=at_all and not since_boot
    )


def _keep_failed_work(check: Check, without: Collection[str], excused: Collection[str]) -> Check:
    """Return a check with only its failed work. Without any it passes, but may still be busy."""
    broken = () if check.name in without else sorted(list_failed_work(check).difference(excused))
    if not broken:
        return Check(name=check.name, answer=CheckAnswer.PASS, is_busy=check.is_busy)
    return replace(check, broken=tuple(broken), clear=tuple(x for x in check.clear if x in broken))
