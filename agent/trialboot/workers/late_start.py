"""trialboot-late-start.service: sees to it that a trial ends, even without the daemon.

trialbootd is ordered after the network and the kubelet, so that it is stopped before them. If one
of their jobs never ends (wait-online or k3s, without a time limit), the daemon would never start,
and the candidate would never be judged. A daemon that keeps failing judges nothing either. So the
timer starts this worker until the daemon runs, and no trial is left to it.
"""

import sys
from typing import Final

from trialboot.host.host import Host
from trialboot.host.output import print_line
from trialboot.readers import systemd_startup_state
from trialboot.snapshot.abandoned_trial import may_trial_need_daemon, why_trial_is_abandoned
from trialboot.workers import service

LONGEST_START: Final = 1800.0
"""Seconds after which a boot without a daemon is stuck; the check of a large disk takes less."""
_DAEMON: Final = "trialbootd.service"
_LOCAL: Final = (
    "basic.target",
    "dbus.service",
    "systemd-logind.service",
    "trialboot-load-test.service",
    "trialboot-uncover.service",
)
"""What the daemon is ordered after because it needs it. None of these waits for a network."""
_LOCAL_SECONDS: Final = 300.0
"""For how long after the boot they are waited for."""
_STANDSTILL: Final = "trialboot-standstill.service"
_TIMER: Final = "trialboot-late-start.timer"


def work(host: Host) -> None:
    """Start the daemon without its dependencies; if that is impossible, leave the trial."""
    if why_trial_is_abandoned(host):
        host.run(["systemctl", "start", "--no-block", _STANDSTILL])
    if systemd_startup_state.is_unit_active(host, _DAEMON) is True:
        if not may_trial_need_daemon(host):
            host.run(["systemctl", "stop", "--no-block", _TIMER])
        return
    # A daemon that the operator has stopped, or that has died, has no job and is not started. The
    # daemon's record is on one of the file systems that sysinit.target waits for.
    is_mounted = systemd_startup_state.is_unit_active(host, "sysinit.target") is True
    if is_mounted and systemd_startup_state.has_pending_job(host, _DAEMON) is True:
        if host.uptime() < _LOCAL_SECONDS and any(
            systemd_startup_state.has_pending_job(host, unit) is True for unit in _LOCAL
        ):
            return
        print_line(f"{_DAEMON} is started now: what it waits for has not come up yet")
        host.run(["systemctl", "start", "--no-block", "--job-mode=ignore-dependencies", _DAEMON])
    elif (
        host.uptime() >= LONGEST_START
        and systemd_startup_state.has_finished_booting(host) is False
    ):
        host.run(["systemctl", "start", "--no-block", _STANDSTILL])


if __name__ == "__main__":
    sys.exit(service.run_worker_main("late-start", work))
