"""Reads whether this node asks others before it tries a candidate, and whether one waits."""

from trialboot.config import read_config
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import ConfigError
from trialboot.core.rollout.armed_update import is_awaiting_permission
from trialboot.core.rollout.one_shot_permission import FleetSettings, reboot_needs_permission
from trialboot.core.status_enums import Phase
from trialboot.core.trial.state import Trial
from trialboot.host.host import Host
from trialboot.records import fleet_records


def needs_fleet_permission(host: Host) -> bool:
    """Return whether a reboot needs permission here: a board was seen, or a lock is set."""
    return reboot_needs_permission(
        fleet_records.load_fleet_membership(host), _read_fleet_settings(host)
    )


def _read_fleet_settings(host: Host) -> FleetSettings | Unknown:
    try:
        config = read_config(host)
    except ConfigError as error:
        return Unknown(str(error))
    return FleetSettings(has_lock=bool(config.fleet.lock), node_enabled=config.node.enabled)


def is_candidate_waiting(host: Host, trial: Trial) -> bool:
    """Return whether the armed candidate waits for a reboot with permission."""
    if trial.phase is not Phase.ARMED:
        return False
    waiting = fleet_records.WAITING.load(host)
    return is_awaiting_permission(
        trial,
        waiting,
        fleet_records.load_fleet_membership(host),
        asks=needs_fleet_permission(host),
    )
