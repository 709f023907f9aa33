"""Reads the state of this host in this process, as the daemon would write it into its file.

It has a file of its own because `next --now` verifies nothing, and saves those imports.
"""

from typing import Any

from trialboot.config import read_config, read_config_ignoring_errors
from trialboot.core.trial.may_reboot import reboot_obstacles
from trialboot.core.trial.outlook import Outlook
from trialboot.core.trial.state import Trial
from trialboot.features.fleet.stored_state import read_why_candidate_lacks_permission
from trialboot.features.rehearsal.outlook import take_snapshot_and_read_outlook
from trialboot.host.door import Host
from trialboot.report import state as report
from trialboot.writers import store


def compute_state_without_daemon(host: Host) -> dict[str, Any]:
    """Return the state as it is now, read in this process. Nothing is stored."""
    trial = store.read_trial(host)
    outlook = take_snapshot_and_read_outlook(host, trial)
    config = read_config(host)
    # A FleetLock server is only asked at shutdown.
    no_permission = "" if config.fleet.lock else read_why_candidate_lacks_permission(host, trial)
    return build_state_from_outlook(host, str(config.mode), trial, outlook, no_permission)


def build_state_from_outlook(
    host: Host, mode: str, trial: Trial, outlook: Outlook | None, no_permission: str = ""
) -> dict[str, Any]:
    """Return the state with this outlook, as if no package manager ran."""
    return report.build_state_json(
        report.StateSources(
            at=host.timestamp(),
            mode=mode,
            trial=trial,
            outlook=outlook,
            against_reboot=reboot_obstacles(
                trial,
                outlook,
                package_run="",
                unfinished=False,
                stale=False,
                no_permission=no_permission,
                without_change=read_config_ignoring_errors(host).may_reboot.without_change,
            ),
            no_permission=no_permission,
        )
    )
