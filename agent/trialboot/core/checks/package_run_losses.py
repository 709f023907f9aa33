"""Decides when a running node is judged as strictly as a boot: after a package run.

What goes missing then may be a package's doing, and not a person's. Only a sound verdict renews
the baseline, so such a loss counts until it is back or accepted.
"""

from typing import Final

from trialboot.core.baseline.baseline import Baseline
from trialboot.core.packages.run_times_and_restarts import (
    may_have_changed_packages,
    measure_run_duration,
)
from trialboot.core.packages.transaction import (
    Journal,
    PackageRunState,
    Transaction,
)

_AFTERMATH: Final = 300.0
"""Seconds after a run in which the services that it has restarted may still fail."""


def has_package_run_followed_baseline(journal: Journal, baseline: Baseline, boot: str) -> bool:
    """Return whether a run of this boot may have changed the node since its baseline."""
    return any(run.boot == boot and _may_have_acted_after(run, baseline) for run in journal)


def _may_have_acted_after(run: Transaction, baseline: Baseline) -> bool:
    if run.state is PackageRunState.OPEN:
        return True
    after_end = baseline.uptime - run.opened_at - measure_run_duration(run)
    return (baseline.boot != run.boot or after_end < _AFTERMATH) and may_have_changed_packages(run)
