"""Reads whether the daemon has abandoned the running trial, by failing again and again."""

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.trial.execution.failing_daemon import (
    describe_lasting_failure,
    is_trial_left_to_daemon,
)
from trialboot.host.host import Host
from trialboot.readers import systemd_startup_state
from trialboot.readers.daemon_unit import read_daemon_unit
from trialboot.records import trial_records


def may_trial_need_daemon(host: Host) -> bool:
    """Return whether the record leaves a trial in this boot to the daemon."""
    return is_trial_left_to_daemon(trial_records.read_decision(host), host.boot_id())


def why_trial_is_abandoned(host: Host) -> str:
    """Return how the daemon keeps failing in a trial; empty if it does not.

    Also empty in rescue and emergency mode, where somebody may be repairing it.
    """
    if not may_trial_need_daemon(host) or systemd_startup_state.is_in_maintenance_mode(host):
        return ""
    daemon = read_daemon_unit(host)
    return "" if isinstance(daemon, Unknown) else describe_lasting_failure(daemon, host.uptime())
