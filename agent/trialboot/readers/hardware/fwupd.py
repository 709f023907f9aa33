"""Reads from fwupd which firmware updates become active at the next start."""

from typing import Final

from trialboot.core.errors import HostError
from trialboot.core.update.modules_and_devices import DeviceFirmware
from trialboot.host.host import Host

_BUS_SOCKET: Final = "/run/dbus/system_bus_socket"
_BUS: Final = ("org.freedesktop.DBus", "/org/freedesktop/DBus", "org.freedesktop.DBus")
_FWUPD: Final = ("org.freedesktop.fwupd", "/", "org.freedesktop.fwupd")

_WAITING: Final = frozenset({1, 4})
"""FwupdUpdateState: PENDING, NEEDS_REBOOT (https://fwupd.github.io/libfwupd/)."""


def read_pending_firmware_updates(
    host: Host,
) -> tuple[tuple[DeviceFirmware, ...], tuple[str, ...]]:
    """Return the devices with a pending update, and a sentence if fwupd cannot be queried.

    fwupd is never started for this: if it does not run, the result is empty.
    """
    if not host.exists(_BUS_SOCKET):
        return (), ()
    try:
        if not host.call(*_BUS, "NameHasOwner", _FWUPD[0]):
            return (), ()
        return parse_pending_firmware_updates(host.call(*_FWUPD, "GetDevices")), ()
    except HostError as error:
        return (), (f"fwupd: {error}",)


def parse_pending_firmware_updates(rows: object) -> tuple[DeviceFirmware, ...]:
    """Return the devices in the answer to GetDevices (`aa{sv}`) that have a pending update."""
    devices = []
    for row in rows if isinstance(rows, list | tuple) else ():
        state = row.get("UpdateState") if isinstance(row, dict) else None
        if isinstance(state, int) and state in _WAITING:
            device = DeviceFirmware(
                kind="fwupd",
                name=_printable_field(row, "Name") or _printable_field(row, "DeviceId"),
                running=_printable_field(row, "Version"),
                stored=_printable_field(row, "UpdateVersion") or "an update",
            )
            devices.append(device)
    return tuple(sorted(devices))


def _printable_field(row: dict[object, object], key: str) -> str:
    value = row.get(key, "")
    text = str(value) if isinstance(value, str) else ""  # not dbus.String: it goes into a record
    return "".join(letter for letter in text if letter.isprintable())
