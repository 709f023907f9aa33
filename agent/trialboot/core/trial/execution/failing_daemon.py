"""Decides whether the daemon fails so persistently that it will not end the running trial.

One crash is no reason: systemd restarts the daemon, which continues where it was. Nor is time
alone, because a healthy daemon may wait for the operator or for a firmware update.
"""

from dataclasses import dataclass
from typing import Final

from trialboot.core.basic_host_facts import BootId, Unknown
from trialboot.core.status_enums import Outcome, Phase
from trialboot.core.trial.actions import Reboot
from trialboot.core.trial.execution.verdict_timing import is_running_boot_set_known
from trialboot.core.trial.state import Decision

DOWN_AFTER: Final = 1800.0
"""The uptime from which a daemon that systemd has given up counts. Until then it can be fixed."""
RESTARTING_AFTER: Final = 2700.0
"""The uptime from which restarts count: a late start and the longest verification fit before."""
RESTARTS: Final = 2
RECOVERED_AFTER: Final = 1800.0
"""Seconds after which a daemon that has stayed up is healthy again."""


@dataclass(frozen=True, slots=True, kw_only=True)
class DaemonUnit:
    """What systemd says about trialbootd.service."""

    state: str
    """Its `ActiveState`."""
    result: str
    """How it last ended, such as `exit-code` or `watchdog`."""
    restarts: int
    """How often systemd has restarted it since somebody last started it."""
    has_job: bool
    started_at: float
    """The uptime at which it last became active."""


def is_trial_left_to_daemon(decision: Decision | Unknown | None, boot: BootId) -> bool:
    """Return whether this boot may be a trial that the daemon has yet to judge or to leave.

    After an unsure verdict that has caused no rollback, the trial is the operator's to end.
    """
    if not isinstance(decision, Decision):
        return False
    trial = decision.trial
    match trial.phase:
        case Phase.ARMED:
            return not is_running_boot_set_known(trial, boot)
        case Phase.TRIAL:
            return trial.boot != boot or trial.outcome is not Outcome.UNSURE
        case _:
            return is_rollback_due(decision, boot)


def is_rollback_due(decision: Decision, boot: BootId) -> bool:
    """Return whether this boot has failed, and the reboot out of it is decided."""
    reboots = (x for x in decision.todo if isinstance(x, Reboot) and x.leaving == boot)
    return decision.trial.phase is Phase.CONDEMNED and any(reboots)


def describe_lasting_failure(daemon: DaemonUnit, uptime: float) -> str:
    """Return how the daemon keeps failing; empty if it works, or somebody has stopped it."""
    if daemon.state == "failed":
        # A start that times out is repeated. So without a restart it was a stop that timed out.
        was_stopped = daemon.result == "timeout" and not daemon.restarts
        is_down = uptime >= DOWN_AFTER and not was_stopped
        return f"trialbootd has failed for good ({daemon.result})" if is_down else ""
    was_stopped = daemon.state == "inactive" and not daemon.has_job
    has_recovered = daemon.state == "active" and uptime - daemon.started_at >= RECOVERED_AFTER
    if was_stopped or has_recovered or daemon.restarts < RESTARTS or uptime < RESTARTING_AFTER:
        return ""
    return f"trialbootd has died {daemon.restarts} times"
