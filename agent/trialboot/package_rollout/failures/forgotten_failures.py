"""Keeps the failures of packages on the board that a reboot has erased from their node's records.

A node with a full disk reports its failures from memory. After a reboot it would withdraw them,
because it no longer knows of them, and so free their versions.
"""

from collections.abc import Collection, Iterable
from dataclasses import dataclass, replace

from trialboot.core.rollout.board_entries import Entry, PackagesFailed, list_reports
from trialboot.core.status_enums import Outcome
from trialboot.core.timestamp import NEVER, Timestamp
from trialboot.core.trial.state import Trial
from trialboot.package_rollout.failures.package_results import PackageFailure


@dataclass(frozen=True, slots=True, kw_only=True)
class ForgottenFailures:
    """The reports that a node keeps as it has found them on the board."""

    reports: tuple[Entry, ...] = ()
    last_retry: Timestamp = NEVER
    """The node's last retry before them. Any other one withdraws them."""

    def list_standing(self, trial: Trial, node: str = "") -> tuple[PackagesFailed, ...]:
        """Return those that still stand."""
        reports = self.reports if trial.forgiven_at == self.last_retry else ()
        return tuple(replace(x, node=node) for x in reports if isinstance(x, PackagesFailed))


def find_unknown_reports(own: Iterable[Entry], last_written: Entry | None) -> list[PackagesFailed]:
    """Return the failures in a node's entry that the last stored poll has not written.

    Ask only in a boot's first poll. At any other time, they come from a restored board.
    """
    known = {each.at for each in list_reports(last_written) if isinstance(each, PackagesFailed)}
    return [each for each in own if isinstance(each, PackagesFailed) and each.at not in known]


def keep_forgotten_failures(
    reports: Iterable[PackagesFailed], failures: Collection[PackageFailure], trial: Trial
) -> ForgottenFailures | None:
    """Return the reports for which the node has not found a failure again; None without any."""
    kept = tuple(
        _as_recovered(each) if trial.outcome is Outcome.SOUND else each
        for each in reports
        if not any(_replaces(x, each) for x in failures)
    )
    return ForgottenFailures(reports=kept, last_retry=trial.forgiven_at) if kept else None


def _replaces(failure: PackageFailure, report: PackagesFailed) -> bool:
    is_as_strong = bool(report.inconclusive_count) or not failure.in_doubt
    return failure.at == report.at or (is_as_strong and {*report.suspects} <= {*failure.suspects})


def _as_recovered(report: PackagesFailed) -> PackagesFailed:
    """Return a report of a node that is sound again. Weak evidence becomes inconclusive.

    One that blames its versions stays conclusive: a downgrade may be what has repaired the node.
    """
    is_weak = bool(report.failing) and not report.blamed
    count = report.inconclusive_count or int(is_weak)
    return replace(report, is_unhealthy=False, is_in_service=False, inconclusive_count=count)
