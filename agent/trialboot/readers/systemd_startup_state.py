"""Reads what systemd is doing without D-Bus, which does not run in emergency mode.

systemctl talks to PID 1 through a private socket in /run.
"""

import os
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import HostError
from trialboot.host.host import Host

_SHOW: Final = ("systemctl", "show", "--value")
_UPDATE: Final = "system-update.target"
_UPDATE_LINKS: Final = ("/system-update", "/etc/system-update")
"""Links that make a boot an offline update (systemd.offline-updates(7))."""
_RELABEL: Final = "/.autorelabel"
"""If this file exists, the next boot relabels all files for SELinux and reboots.

If SELinux is off, Fedora and RHEL create this file at each boot, and it is ignored.
"""
_SELINUX: Final = "/sys/fs/selinux/enforce"
"""This file exists while SELinux is on."""
_QUESTIONS: Final = "/run/systemd/ask-password"
"""Has one file `ask.*` for each password that systemd waits for (systemd's «Password Agents»)."""


def is_unit_active(host: Host, unit: str) -> bool | Unknown:
    """Return whether a unit is active; one that is still starting is not."""
    state = _systemctl_show(host, "ActiveState", unit)
    return state if isinstance(state, Unknown) else state == "active"


def has_pending_job(host: Host, unit: str) -> bool | Unknown:
    """Return whether systemd has a job for a unit, running or waiting for other jobs."""
    job = _systemctl_show(host, "Job", unit)
    return job if isinstance(job, Unknown) else job not in {"", "0"}


def is_in_maintenance_mode(host: Host) -> bool:
    """Return whether the system is in rescue or emergency mode, or on its way; true if unknown."""
    return any(
        is_unit_active(host, target) or has_pending_job(host, target)
        for target in ("rescue.target", "emergency.target")
    )


def is_rebooting(host: Host) -> bool | Unknown:
    """Return whether a reboot is under way: a power-off or somebody's kexec does not count."""
    try:
        jobs = host.run(["systemctl", "list-jobs", "--no-legend", "reboot.target"], timeout=10)
    except HostError as error:
        return Unknown(str(error))
    return any(job.split()[1:3] == ["reboot.target", "start"] for job in jobs.splitlines())


def has_finished_booting(host: Host) -> bool | Unknown:
    """Return whether the system has finished starting.

    That is when systemd has no job left, or when the boot's target is reached: a job that delays
    boot-complete.target may wait for a verdict long after that.
    """
    finished = _systemctl_show(host, "FinishTimestampMonotonic")
    reached = _systemctl_show(host, "ActiveEnterTimestampMonotonic", "default.target")
    for time in (finished, reached):
        if isinstance(time, Unknown):
            return time
    return not {finished, reached} <= {"", "0"}


def is_offline_update_boot(host: Host) -> bool | Unknown:
    """Return whether this boot is an offline update (systemd.offline-updates(7)).

    Its target is reached at the end: until then there is a job for it.
    """
    active = is_unit_active(host, _UPDATE)
    return has_pending_job(host, _UPDATE) if active is False else active


def is_password_prompt_pending(host: Host) -> bool:
    """Return whether the boot waits until somebody types a password."""
    return any(host.path(_QUESTIONS).glob("ask.*"))


def read_next_boot_maintenance_task(host: Host) -> str:
    """Return the special task of the next boot, which is then not a trial; empty if none.

    Early in that boot the files still exist, so the result describes the current boot.
    """
    if any(os.path.lexists(host.path(link)) for link in _UPDATE_LINKS):
        return "an offline update"
    relabels = host.exists(_RELABEL) and host.exists(_SELINUX)
    return "an SELinux relabelling" if relabels else ""


def _systemctl_show(host: Host, name: str, *unit: str) -> str | Unknown:
    try:
        return host.run([*_SHOW, f"--property={name}", *unit]).strip()
    except HostError as error:
        return Unknown(str(error))
