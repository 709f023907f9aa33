"""Reads who else has a claim on the watchdog, and which blacklisted driver would provide one."""

from collections.abc import Iterable
from typing import Final

from trialboot.core.basic_host_facts import Unknown, empty_if_unknown
from trialboot.core.errors import HostError
from trialboot.core.protection.doctor_setting import DoctorSetting
from trialboot.core.protection.protection_assessment import runtime_watchdog_obstacles
from trialboot.core.update.modules_and_devices import BootTimeSetting
from trialboot.host.host import Host
from trialboot.host.kernel.kmod import resolve_module_aliases
from trialboot.readers.boot_time_settings import find_systemd_conf_that_sets
from trialboot.readers.kernel import read_running_kernel_info
from trialboot.readers.modules import parse_modules_dep, read_modaliases
from trialboot.writers.doctor_setting_files import DROP_INS

_STATE: Final = "/sys/class/watchdog/watchdog0/state"
_USERS: Final = ("watchdog", "wd_keepalive", "bmc-watchdog", "sbd", "watchdog-mux", "patroni")
"""Services that open the watchdog, some only now and then. They would fail if systemd had it."""


def read_watchdog_claim(host: Host, seconds: float | Unknown) -> str:
    """Return who else uses the watchdog, or has decided on its use; empty if it is free.

    `seconds` is systemd's RuntimeWatchdogSec. What cannot be read counts as a claim.
    """
    try:
        source = find_systemd_conf_that_sets(host, "RuntimeWatchdogSec")
        if source not in {"", DROP_INS[DoctorSetting.WATCHDOG].path}:
            return f"{source} sets RuntimeWatchdogSec"
        for name in _USERS:
            if any(host.path("/etc/systemd/system").glob(f"*/{name}.service")):
                return f"{name}.service needs the watchdog"
        is_open = host.exists(_STATE) and host.read_text(_STATE).strip() == "active"
    except (HostError, OSError) as error:
        return str(error)
    is_others = is_open and runtime_watchdog_obstacles(seconds)
    return "another program has opened the watchdog" if is_others else ""


def find_blacklisted_watchdog_driver(host: Host, settings: Iterable[BootTimeSetting]) -> str:
    """Return a blacklisted driver for a watchdog of this host; empty if none is known."""
    blacklisted = {x.subject for x in settings if (x.kind, x.value) == ("blacklist", "blacklist")}
    kernel = read_running_kernel_info(host)
    if not blacklisted or isinstance(kernel, Unknown):
        return ""
    folder = f"/lib/modules/{kernel.release}"
    try:
        paths = parse_modules_dep(host.read_text(f"{folder}/modules.dep"))
        found = resolve_module_aliases(host.path(folder), empty_if_unknown(read_modaliases(host)))
    except HostError:
        return ""
    drivers = blacklisted.intersection(name for _, names in found for name in names)
    return min((x for x in drivers if "drivers/watchdog/" in paths.get(x, "")), default="")
