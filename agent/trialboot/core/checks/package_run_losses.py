"""Decides when a running node is judged as strictly as a boot: after a package run.

What goes missing then may be a package's doing, and not a person's. Only a sound verdict renews
the baseline, so such a loss counts until it is back or accepted.
"""

from typing import Final, TypeAlias

from trialboot.core.baseline.baseline import Baseline
from trialboot.core.packages.transaction import (
    Journal,
    PackageRunState,
    Transaction,
    count_changed_packages,
)
from trialboot.core.timestamp import Timestamp, add_seconds, seconds_between

RunTimes: TypeAlias = tuple[tuple[Timestamp, Timestamp], ...]
"""When each of some package runs began and ended."""
_AFTERMATH: Final = 300.0
"""Seconds after a run in which the services that it has restarted may still fail."""


def has_package_run_followed_baseline(journal: Journal, baseline: Baseline, boot: str) -> bool:
    """Return whether a run of this boot may have changed the node since its baseline."""
    return any(run.boot == boot and _may_have_acted_after(run, baseline) for run in journal)


def list_times_of_package_runs(journal: Journal, boot: str) -> RunTimes:
    """Return when the runs of this boot began and ended that may have changed a package."""
    runs = (run for run in journal if run.boot == boot and _may_have_changed_packages(run))
    return tuple((run.time, add_seconds(run.time, _measure_duration(run))) for run in runs)


def _may_have_acted_after(run: Transaction, baseline: Baseline) -> bool:
    if run.state is PackageRunState.OPEN:
        return True
    after_end = seconds_between(run.time, baseline.learned_at) - _measure_duration(run)
    return after_end < _AFTERMATH and _may_have_changed_packages(run)


def _may_have_changed_packages(run: Transaction) -> bool:
    return not (run.settled and count_changed_packages(run) == 0)


def _measure_duration(run: Transaction) -> float:
    return (run.closed_at or run.opened_at) - run.opened_at
