"""Keeps the run that upgrades trialboot from being blamed for what the node had lost before it.

That run usually has other packages too. A release that finds a new kind of loss must add it here.
"""

from collections.abc import Set as AbstractSet
from dataclasses import replace

from trialboot.core.kubernetes.remembered_pods import CONTAINERS_START
from trialboot.core.rollout.packages.package_results import PackageResults


def with_losses_of_older_verdict(
    results: PackageResults, losses: AbstractSet[str]
) -> PackageResults:
    """Count the losses of the last verdict as old, if that is from 0.9.0.

    It noted neither an unsure verdict, nor a loss whose cause may lie outside the node.
    """
    if results.last_judged_by != "0.9.0":
        return results
    old = {*losses}.difference(*(each.losses for each in results.failures))
    return replace(_with_old_losses(results, old), last_judged_by="0.10.0")


def with_losses_that_older_release_missed(
    results: PackageResults, losses: AbstractSet[str], *, is_blind: bool
) -> PackageResults:
    """Count as old those losses of this release's first verdicts whose beginning nobody knows.

    Releases up to 0.8.0 noted none. Those up to 0.10.0 excused pods that the runtime refuses
    because the host lacks a program. A verdict that `is_blind` may not show them yet.
    """
    if results.are_old_losses_unknown:
        return replace(results, old_losses=tuple(sorted(losses)), are_old_losses_unknown=is_blind)
    if not results.last_judged_by:
        return results
    results = _with_old_losses(results, losses & {CONTAINERS_START})
    return results if is_blind else replace(results, last_judged_by="")


def _with_old_losses(results: PackageResults, losses: AbstractSet[str]) -> PackageResults:
    return replace(results, old_losses=tuple(sorted({*results.old_losses, *losses})))
