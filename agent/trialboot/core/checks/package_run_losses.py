"""Decides when a running node is judged as strictly as a boot: after a package run.

What goes missing then may be a package's doing, and not a person's. Only a sound verdict renews
the baseline, so such a loss counts until it is back or accepted.
"""

from typing import Final, TypeAlias

from trialboot.core.baseline.baseline import Baseline
from trialboot.core.check_table import CheckName
from trialboot.core.packages.transaction import (
    Journal,
    PackageRunState,
    Transaction,
    count_changed_packages,
)
from trialboot.core.timestamp import Timestamp, add_seconds, seconds_between
from trialboot.core.verdict import CheckAnswer, Verdict

RunTimes: TypeAlias = tuple[tuple[Timestamp, Timestamp], ...]
"""When each of some package runs began and ended."""
_AFTERMATH: Final = 300.0
"""Seconds after a run in which the services that it has restarted may still fail."""
_LAST_HOOKS: Final = 60.0
"""Seconds for which hooks that run after ours, such as needrestart, still belong to a run."""
NETWORKD: Final = "systemd-networkd"
_HARMED_BY_RESTART: Final = {
    NETWORKD: (CheckName.ROUTES, CheckName.RULES, CheckName.NEIGHBOURS),
    **dict.fromkeys(
        ("containerd", "crio", "docker"), (CheckName.NODE, CheckName.WORKLOADS, CheckName.AGENTS)
    ),
}


def has_package_run_followed_baseline(journal: Journal, baseline: Baseline, boot: str) -> bool:
    """Return whether a run of this boot may have changed the node since its baseline."""
    return any(run.boot == boot and _may_have_acted_after(run, baseline) for run in journal)


def list_times_of_package_runs(journal: Journal, boot: str) -> RunTimes:
    """Return when the runs of this boot began and ended that may have changed a package."""
    runs = (run for run in journal if run.boot == boot and _may_have_changed_packages(run))
    return tuple((run.time, add_seconds(run.time, _measure_duration(run))) for run in runs)


def is_during_package_run(at: Timestamp, runs: RunTimes) -> bool:
    """Return whether something happened in one of these runs, or in its last hooks."""
    return any(began <= at <= add_seconds(ended, _LAST_HOOKS) for began, ended in runs)


def list_services_that_may_explain(verdict: Verdict) -> list[str]:
    """Return the services whose mere restart can make one of a verdict's checks fail."""
    failed = {check.name for check in verdict.checks if check.answer is CheckAnswer.FAIL}
    return [unit for unit, checks in _HARMED_BY_RESTART.items() if not failed.isdisjoint(checks)]


def _may_have_acted_after(run: Transaction, baseline: Baseline) -> bool:
    if run.state is PackageRunState.OPEN:
        return True
    after_end = seconds_between(run.time, baseline.learned_at) - _measure_duration(run)
    return after_end < _AFTERMATH and _may_have_changed_packages(run)


def _may_have_changed_packages(run: Transaction) -> bool:
    return not (run.settled and count_changed_packages(run) == 0)


def _measure_duration(run: Transaction) -> float:
    return (run.closed_at or run.opened_at) - run.opened_at
