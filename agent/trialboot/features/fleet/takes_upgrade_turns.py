"""Tells whether this node's upgrades take turns, without the daemon and despite bad settings."""

from trialboot.config import Mode, read_config_ignoring_errors, read_mode
from trialboot.host.host import Host
from trialboot.records import trial_records
from trialboot.records.fleet_records import load_fleet_membership


def takes_upgrade_turns(host: Host) -> bool:
    """Return whether this node is armed, and has a rollout board."""
    config = read_config_ignoring_errors(host)
    uses_board = config.node.enabled and not config.fleet.lock
    return uses_board and may_be_armed(host) and load_fleet_membership(host).seen


def may_be_armed(host: Host) -> bool:
    """Return whether this node is armed. As for the daemon, a lost mode does not disarm it."""
    if isinstance(mode := read_mode(host), Mode):
        return mode is Mode.ARMED
    trial = trial_records.read_trial(host)
    was_armed = trial.is_of_armed_host or bool(trial.report_only)
    return was_armed or read_config_ignoring_errors(host).mode is Mode.ARMED
