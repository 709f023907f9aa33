"""Reports that the daemon is not running and, except during a shutdown, how to start it."""

from pathlib import Path
from typing import Final

from trialboot.core.errors import ConfigError
from trialboot.host.host import Host
from trialboot.readers import systemd_startup_state

_SLICES: Final = tuple(
    f"/sys/fs/cgroup/{hierarchy}system.slice" for hierarchy in ("", "systemd/", "unified/")
)
"""The cgroup of systemd's services with cgroup v2, with v1, and in hybrid mode."""
_SHUTDOWN: Final = "shutdown.target"
"""Its job waits until all services have ended, whether the host reboots or is switched off."""
_STARTED_FIRST: Final = (
    *("network-online.target", "containerd.service", "kubelet.service", "k3s.service"),
    *("k3s-agent.service", "k3s-node.service", "rke2-server.service", "rke2-agent.service"),
)
"""The units in After= of trialbootd.service whose start can hang."""
SHUTTING_DOWN: Final = "trialbootd has ended, as this host is shutting down"
STARTING: Final = "trialbootd is about to start; «trialboot status --watch» waits for it"
START: Final = "systemctl start trialbootd"


def is_daemon_down(host: Host) -> bool:
    """Return whether the daemon is not running; False if systemd's cgroups are not found.

    systemd deletes the control group of a service that has ended.
    """
    slices = [place for place in _SLICES if host.exists(place)]
    if not slices or any(host.exists(f"{place}/trialbootd.service") for place in slices):
        return False
    return not any(_contains_daemon(host.path(place).parent) for place in slices)


def _contains_daemon(group: Path) -> bool:
    """Return whether the daemon is in this slice or below it: a drop-in may set `Slice=`."""
    try:
        return (group / "trialbootd.service").exists() or any(
            map(_contains_daemon, group.glob("*.slice"))
        )
    except OSError:  # the slice of a pod has just gone
        return False


def describe_daemon_down(host: Host, since: str = "trialbootd does not run") -> str:
    """Return the message that the daemon is not running, with advice except during a shutdown."""
    if is_shutting_down(host):
        return SHUTTING_DOWN
    if is_daemon_starting(host):
        return why_daemon_is_delayed(host) or STARTING
    return f"{since}; to do: {daemon_start_advice(host)}"


def is_daemon_starting(host: Host) -> bool:
    """Return whether systemd is about to start the daemon, as it is early in a boot."""
    return _has_pending_job(host, "trialbootd.service")


def why_daemon_is_delayed(host: Host) -> str:
    """Return which unit keeps the daemon from starting; empty if none is known."""
    unit = next((unit for unit in _STARTED_FIRST if _has_pending_job(host, unit)), "")
    return unit and (
        f"trialbootd waits for {unit}, which has not finished starting («journalctl -b -u "
        f"{unit}»). It starts anyway, at the latest five minutes after the boot"
    )


def _has_pending_job(host: Host, unit: str) -> bool:
    return systemd_startup_state.has_pending_job(host, unit) is True


def is_shutting_down(host: Host) -> bool:
    """Return whether systemd reports a shutdown, which explains why the daemon has stopped."""
    asked = (
        systemd_startup_state.has_pending_job(host, _SHUTDOWN),
        systemd_startup_state.is_unit_active(host, _SHUTDOWN),
    )
    return True in asked


def daemon_start_advice(host: Host) -> str:
    """Return how to start the daemon; a mistake in the configuration has to be corrected first."""
    if mistake := why_configuration_invalid(host):
        return f"correct the configuration, then «{START}»: {mistake}"
    return f"«{START}»; why: «journalctl -u trialbootd»"


def why_configuration_invalid(host: Host) -> str:
    """Return the mistake that keeps the daemon from starting; empty if none is known."""
    from trialboot.config import read_config  # noqa: PLC0415  heavy for kured's sentinel

    try:
        read_config(host)
    except ConfigError as error:
        # Root may be able to read it.
        return "" if isinstance(error.__cause__, PermissionError) else str(error)
    return ""
