"""Reads the facts on which the protection of a host depends: command lines and watchdogs."""

import math
import re
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import HostError
from trialboot.core.menus.menu import Menu, MenuEntry, resolve_wanted_entry
from trialboot.core.protection.protection_assessment import ProtectionFacts
from trialboot.core.trial.execution.drill_boot import AutomaticResetFacts
from trialboot.host.file_systems.mounts import find_mount_for_path, find_remote_storage_for_mount
from trialboot.host.host import Host
from trialboot.loaders.menu_files import find_largest_initrd

WATCHDOG_IN_INITRD: Final = "/etc/trialboot/watchdog-in-initrd"
"""The operator's switch: initrds that are built while it exists start the watchdog."""
_MANAGER: Final = ("org.freedesktop.systemd1", "/org/freedesktop/systemd1")
_PROPERTY: Final = ("org.freedesktop.DBus.Properties", "Get")
_INFINITY: Final = (1 << 64) - 1
_DEFAULT_SINCE: Final = 250


def read_protection_facts(
    host: Host, menu: Menu, *, carrier: str, against_once: tuple[str, ...]
) -> ProtectionFacts:
    """Read the facts for any loader, and add what is known about its one-shot."""
    wanted = resolve_wanted_entry(menu)
    entry = wanted if isinstance(wanted, Unknown) else wanted.entry
    return ProtectionFacts(
        carrier=carrier,
        against_once=against_once,
        running=_read_running_command_line(host),
        following=entry if isinstance(entry, Unknown) else entry.arguments,
        watchdogs=read_watchdog_identities(host),
        watchdog_seconds=read_watchdog_timeout(host),
        early_watchdog=entry
        if isinstance(entry, Unknown)
        else _entry_starts_watchdog(host, entry),
    )


def find_next_command_line(menu: Menu | Unknown) -> str | Unknown:
    """Return the arguments of the entry that the host's own configuration boots next."""
    wanted = menu if isinstance(menu, Unknown) else resolve_wanted_entry(menu)
    return wanted if isinstance(wanted, Unknown) else wanted.entry.arguments


def read_reboot_on_failure_facts(host: Host, command_line: str | Unknown) -> AutomaticResetFacts:
    """Read what decides whether a failure of this boot, on this command line, ends in a reset."""
    root = find_mount_for_path(host, "/")
    return AutomaticResetFacts(
        command_line=command_line,
        watchdogs=read_watchdog_identities(host),
        watchdog_seconds=read_watchdog_timeout(host),
        remote_root=root
        if isinstance(root, Unknown)
        else find_remote_storage_for_mount(host, root),
    )


def _read_running_command_line(host: Host) -> str | Unknown:
    try:
        return host.read_text("/proc/cmdline").strip()
    except HostError as error:
        return Unknown(str(error))


def _entry_starts_watchdog(host: Host, entry: MenuEntry) -> bool | Unknown:
    place = find_largest_initrd(host, entry)
    return place if isinstance(place, Unknown) else initrd_starts_watchdog(host, place)


def read_watchdog_identities(host: Host) -> tuple[str, ...] | Unknown:
    """Return the identity of each watchdog device."""
    try:
        files = sorted(host.path("/sys/class/watchdog").glob("*/identity"))
        return tuple(file.read_text("utf-8", "replace").strip() for file in files)
    except OSError as error:
        return Unknown(f"/sys/class/watchdog: {error.strerror}")


def read_watchdog_timeout(host: Host, name: str = "RuntimeWatchdogUSec") -> float | Unknown:
    """Return systemd's RuntimeWatchdogSec; 0 is off. `name` may be `RebootWatchdogUSec`.

    Infinity means `default`: systemd keeps the device's own timeout. Before version 250 there was
    no `default`, and `infinity` armed nothing (its src/shared/watchdog.c, watchdog_set_timeout).
    """
    interface = "org.freedesktop.systemd1.Manager"
    try:
        microseconds = int(host.call(*_MANAGER, *_PROPERTY, interface, name))
        if microseconds != _INFINITY:
            return microseconds / 1_000_000
        version = re.match(r"v?(\d+)", str(host.call(*_MANAGER, *_PROPERTY, interface, "Version")))
    except HostError as error:
        return Unknown(str(error))
    return math.inf if version and int(version[1]) >= _DEFAULT_SINCE else 0.0


def initrd_starts_watchdog(host: Host, initrd: str) -> bool | Unknown:
    """Return whether an initrd starts the watchdog: it was built after the switch was set.

    `initrd` is a path of the host; empty if the boot has none.
    """
    try:
        switched = host.path(WATCHDOG_IN_INITRD).stat().st_mtime
        return bool(initrd) and host.path(initrd).stat().st_mtime >= switched
    except FileNotFoundError:
        return False
    except OSError as error:
        return Unknown(f"{initrd or WATCHDOG_IN_INITRD}: {error.strerror}")
