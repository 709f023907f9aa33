"""Decides whether the daemon delays a shutdown to prepare the boot that follows it.

A reboot right after a package run comes before the snapshot that would arm the update. A power-off
is treated alike: the next start then boots what it would have booted a few minutes later.
"""

from trialboot.core.packages.half_installed import list_half_installed_packages
from trialboot.core.packages.transaction import PackageDatabaseState
from trialboot.core.trial.actions import Reboot
from trialboot.core.trial.state import Decision
from trialboot.core.trial.state_types import AT_REST


def may_delay_shutdown(decision: Decision, *, armed: bool, package_run: str) -> bool:
    """Return whether a snapshot can change what boots next, and the shutdown may wait for that.

    Nothing delays a rollback. A package manager that still runs is about to be killed, and what it
    leaves must not be tried.
    """
    is_rollback = any(isinstance(action, Reboot) for action in decision.todo)
    return armed and decision.trial.phase in AT_REST and not (is_rollback or package_run)


def why_no_trial_is_prepared(condition: PackageDatabaseState, *, locked: bool) -> str:
    """Return why a snapshot from a shutdown arms nothing; empty if it counts.

    At other times `may-reboot` says no in these states. This reboot has not asked.
    """
    if locked:
        return "a package manager still runs"
    return next((row.what for row in list_half_installed_packages(condition)), "")
