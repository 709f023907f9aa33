"""Reads the properties of systemd units and runs units, over the system bus."""

import os
from collections.abc import Callable
from datetime import datetime, timezone
from typing import Any, Final, NamedTuple

from trialboot.core.errors import HostError
from trialboot.core.timestamp import NEVER, Timestamp, to_timestamp
from trialboot.host.host import Host

NAME: Final = "org.freedesktop.systemd1"
MANAGER: Final = (NAME, "/org/freedesktop/systemd1", f"{NAME}.Manager")

_FAILURES: Final = {
    "timeout": "it ran into its time limit: this host is too slow for it, or busy",
    "oom-kill": "the kernel ended it: it needed more memory than there was",
}
"""The results of a service that are more specific than «failed» (org.freedesktop.systemd1(5))."""
_POLL_SECONDS: Final = 0.2
"""Seconds between two polls of a unit."""
_START_SECONDS: Final = 20.0
"""Seconds that our services wait for the units that they are ordered after."""


def read_unit_property(host: Host, unit: str, interface: str, name: str) -> Any:
    """Return one property of a unit, such as `Service`, `Result`. Raises `HostError`."""
    # systemd may delete and recreate the object of a unit that has ended.
    path = host.call(*MANAGER, "LoadUnit", unit)
    properties = "org.freedesktop.DBus.Properties"
    return host.call(NAME, path, properties, "Get", f"{NAME}.{interface}", name)


def read_start_of_unit(host: Host, unit: str) -> Timestamp:
    """Return when a unit last started; empty if it never has, or systemd does not answer."""
    try:
        seconds = int(read_unit_property(host, unit, "Unit", "ActiveEnterTimestamp")) / 1e6
    except HostError:
        return NEVER
    return to_timestamp(datetime.fromtimestamp(seconds, timezone.utc)) if seconds else NEVER


def is_booted_with_systemd(host: Host) -> bool:
    """Return whether systemd is the init system of this host, as sd_booted(3) does."""
    return host.exists("/run/systemd/system")


def start_or_restart_trialboot_units(host: Host, verb: str, *units: str) -> None:
    """Run `systemctl VERB` on our services, to start or restart them. Raises `HostError`.

    They are ordered after k3s and the kubelet, which may never finish starting. If the command
    fails or times out, they are started without their dependencies.
    """
    try:
        host.run(("systemctl", verb, *units), timeout=_START_SECONDS)
    except HostError:
        host.run(("systemctl", "start", "--job-mode=ignore-dependencies", *units))


def run_oneshot_service(
    host: Host,
    unit: str,
    limit: float,
    waiting: Callable[[float], None] = lambda _: None,
    *,
    has_answered: Callable[[], bool] = lambda: False,
) -> str:
    """Start a oneshot service, wait for its end, and return its `Result`, such as `success`.

    If it is already running, this waits for that run. Raises `HostError` if systemd refuses, or if
    the service does not end within `limit` seconds; it is then stopped. Meanwhile `waiting` is
    called with the seconds so far. A service that `has_answered` is a success, and keeps running.
    """
    return start_oneshot_service(host, unit, limit, waiting, has_answered=has_answered)()


def start_oneshot_service(
    host: Host,
    unit: str,
    limit: float,
    waiting: Callable[[float], None] = lambda _: None,
    *,
    has_answered: Callable[[], bool] = lambda: False,
) -> Callable[[], str]:
    """Start a oneshot service; return a function that does the rest of `run_oneshot_service`."""
    host.call(*MANAGER, "StartUnit", unit, "replace")
    began = host.monotonic()

    def await_end() -> str:
        # A oneshot service has a job, with a number above 0, as long as its process runs.
        while read_unit_property(host, unit, "Unit", "Job")[0]:
            if has_answered():
                return "success"
            seconds = host.monotonic() - began
            waiting(seconds)
            if seconds > limit:
                host.call(*MANAGER, "StopUnit", unit, "replace")
                raise HostError(f"{unit} did not end within {limit:.0f} s")
            host.sleep(_POLL_SECONDS)
        return str(read_unit_property(host, unit, "Service", "Result"))

    return await_end


def why_unit_failed(host: Host, unit: str) -> str:
    """Return a readable reason why a service failed; empty if systemd gives no specific one."""
    try:
        return _FAILURES.get(str(read_unit_property(host, unit, "Service", "Result")), "")
    except HostError:
        return ""


class ServiceRun(NamedTuple):
    """One run of a service, from its condition to its last command."""

    id: str
    """Empty outside a service."""
    has_ended: bool
    """This process is one of the commands that clean up after the service."""
    has_run_main_command: bool
    apt_config: str
    """The file of settings that apt reads in this run, besides its usual ones; or empty."""


def read_service_run() -> ServiceRun:
    """Return the run to which this process belongs."""
    return ServiceRun(
        id=os.environ.get("INVOCATION_ID", ""),
        has_ended="SERVICE_RESULT" in os.environ,
        has_run_main_command="EXIT_CODE" in os.environ,
        apt_config=os.environ.get("APT_CONFIG", ""),
    )
