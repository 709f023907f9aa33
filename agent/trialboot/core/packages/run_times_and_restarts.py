"""Says when package runs took place, and which restarts in them can explain a fault."""

from typing import Final, TypeAlias

from trialboot.core.check_table import CheckName
from trialboot.core.failure_cause import NETWORKD
from trialboot.core.packages.transaction import Journal, Transaction, count_changed_packages
from trialboot.core.timestamp import Timestamp, add_seconds
from trialboot.core.verdict import CheckAnswer, Verdict

RunTimes: TypeAlias = tuple[tuple[Timestamp, Timestamp], ...]
"""When each of some package runs began and ended."""
_LAST_HOOKS: Final = 60.0
"""Seconds for which hooks that run after ours, such as needrestart, still belong to a run."""
_HARMED_BY_RESTART: Final = {
    NETWORKD: (CheckName.ROUTES, CheckName.RULES, CheckName.NEIGHBOURS),
    **dict.fromkeys(
        ("containerd", "crio", "docker"), (CheckName.NODE, CheckName.WORKLOADS, CheckName.AGENTS)
    ),
}


def list_times_of_package_runs(journal: Journal, boot: str) -> RunTimes:
    """Return when the runs of this boot began and ended that may have changed a package."""
    runs = (run for run in journal if run.boot == boot and may_have_changed_packages(run))
    return tuple((run.time, add_seconds(run.time, measure_run_duration(run))) for run in runs)


def is_during_package_run(at: Timestamp, runs: RunTimes) -> bool:
    """Return whether something happened in one of these runs, or in its last hooks."""
    return any(began <= at <= add_seconds(ended, _LAST_HOOKS) for began, ended in runs)


def list_services_that_may_explain(verdict: Verdict) -> list[str]:
    """Return the services whose mere restart can make one of a verdict's checks fail."""
    failed = {check.name for check in verdict.checks if check.answer is CheckAnswer.FAIL}
    return [unit for unit, checks in _HARMED_BY_RESTART.items() if not failed.isdisjoint(checks)]


def may_have_changed_packages(run: Transaction) -> bool:
    """Return False for a run that is known to have changed nothing."""
    return not (run.settled and count_changed_packages(run) == 0)


def measure_run_duration(run: Transaction) -> float:
    """Return the seconds from a run's beginning to its last known end."""
    return (run.closed_at or run.opened_at) - run.opened_at
