"""Brings the package results and the turn of an earlier release up to date.

The run that upgrades trialboot usually has other packages too, and must not be blamed for what the
node had lost before it. A release that finds a new kind of loss must add it here.
"""

from collections.abc import Set as AbstractSet
from dataclasses import dataclass, replace
from typing import ClassVar

from trialboot.core.kubernetes.remembered_pods import CONTAINERS_START
from trialboot.core.moment import Moment
from trialboot.core.timestamp import NEVER, Timestamp
from trialboot.package_rollout.failures.package_results import PackageResults
from trialboot.package_rollout.turn.turn_states import TurnEvent
from trialboot.package_rollout.turn.upgrade_turn import UpgradeTurn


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
    results: PackageResults, losses: AbstractSet[str], *, may_miss_losses: bool
) -> PackageResults:
    """Count as old those losses of this release's first verdicts whose beginning nobody knows.

    Releases up to 0.8.0 noted none. Those up to 0.10.0 excused pods that the runtime refuses
    because the host lacks a program. A verdict that `may_miss_losses` decides nothing yet.
    """
    if results.are_old_losses_unknown:
        return replace(
            results, old_losses=tuple(sorted(losses)), are_old_losses_unknown=may_miss_losses
        )
    if not results.last_judged_by:
        return results
    results = _with_old_losses(results, losses & {CONTAINERS_START})
    return results if may_miss_losses else replace(results, last_judged_by="")


def _with_old_losses(results: PackageResults, losses: AbstractSet[str]) -> PackageResults:
    return replace(results, old_losses=tuple(sorted({*results.old_losses, *losses})))


@dataclass(frozen=True, slots=True, kw_only=True)
class OlderFailureTime:
    """When a failure in the package results was found."""

    STORED_AS: ClassVar[str] = "PackageFailure"
    SKIPS_UNKNOWN: ClassVar[bool] = True

    at: Timestamp


@dataclass(frozen=True, slots=True, kw_only=True)
class OlderTurnProgress:
    """The progress of a turn, which releases up to 0.11.0 kept in the package results.

    A newer record lacks `passed_turn`, so it is none.
    """

    STORED_AS: ClassVar[str] = "PackageResults"
    SKIPS_UNKNOWN: ClassVar[bool] = True
    IS_OLDER_FORM: ClassVar[bool] = True

    passed_turn: Timestamp
    last_run: Timestamp = NEVER
    sound_since: Timestamp = NEVER
    failures: tuple[OlderFailureTime, ...] = ()
    last_retry: Timestamp | None = None


def complete_older_turn(
    turn: UpgradeTurn, progress: OlderTurnProgress, *, is_from_copy: bool = False
) -> UpgradeTurn | None:
    """Return a turn with its state; None if it had ended. Doing so again changes nothing."""
    if is_from_copy and not turn.takers:  # 0.9.0 named none, and left a deleted turn's copy
        return None
    earlier = tuple(each.at for each in progress.failures if each.at < turn.at)
    found: UpgradeTurn | None = replace(turn, last_run=progress.last_run, earlier_failures=earlier)
    if found and progress.last_run >= turn.at:
        since = Moment(at=progress.sound_since, boot="", uptime=0.0)
        found = replace(found, sound_since=since if since.at else None).after(
            TurnEvent.PACKAGE_RUN
        )
    if found and progress.passed_turn == turn.at:
        found = found.after(TurnEvent.SOUND_AS_FIRST if turn.new else TurnEvent.SOUND)
    return None if turn.at < (progress.last_retry or NEVER) else found
