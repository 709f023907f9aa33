"""fwupd is asked only if it runs already, and only updates that wait are returned."""

from pathlib import Path
from typing import Any

import pytest

from trialboot.core.errors import HostError
from trialboot.core.update.modules_and_devices import DeviceFirmware
from trialboot.host.host import Host
from trialboot.readers.hardware.fwupd import (
    parse_pending_firmware_updates,
    read_pending_firmware_updates,
)

ROWS = [
    {"Name": "System Firmware", "Version": "1.2", "UpdateState": 4, "UpdateVersion": "1.3"},
    {"Name": "Dock", "Version": "7", "UpdateState": 1},
    {"Name": "SSD", "Version": "3", "UpdateState": 2},
    {"Name": "Camera", "Version": "9"},
]
WAITING = (
    DeviceFirmware(kind="fwupd", name="Dock", running="7", stored="an update"),
    DeviceFirmware(kind="fwupd", name="System Firmware", running="1.2", stored="1.3"),
)


class Bus:
    """A system bus on which fwupd has its name, or has not."""

    def __init__(self, *, owned: bool, rows: Any = ()) -> None:
        self.owned = owned
        self.rows = rows
        self.asked: list[str] = []

    def call(self, name: str, _path: str, _interface: str, member: str, *words: str) -> Any:
        self.asked.append(f"{name} {member} {' '.join(words)}".strip())
        if member == "NameHasOwner":
            return self.owned
        if isinstance(self.rows, HostError):
            raise self.rows
        return self.rows


def host(root: Path, bus: Bus) -> Host:
    (root / "run/dbus").mkdir(parents=True)
    (root / "run/dbus/system_bus_socket").touch()
    return Host(root=root, call=bus.call)


def test_firmware_updates_that_wait_for_a_reboot_are_listed(tmp_path: Path) -> None:
    bus = Bus(owned=True, rows=ROWS)
    assert read_pending_firmware_updates(host(tmp_path, bus)) == (WAITING, ())
    assert bus.asked == [
        "org.freedesktop.DBus NameHasOwner org.freedesktop.fwupd",
        "org.freedesktop.fwupd GetDevices",
    ]


def test_fwupd_is_not_activated_if_not_running(tmp_path: Path) -> None:
    bus = Bus(owned=False, rows=ROWS)
    assert read_pending_firmware_updates(host(tmp_path, bus)) == ((), ())
    assert bus.asked == ["org.freedesktop.DBus NameHasOwner org.freedesktop.fwupd"]


def test_no_dbus_call_is_made_without_system_bus(tmp_path: Path) -> None:
    bus = Bus(owned=True, rows=ROWS)
    assert read_pending_firmware_updates(Host(root=tmp_path, call=bus.call)) == ((), ())
    assert bus.asked == []


def test_missing_reply_is_returned_as_error_message(tmp_path: Path) -> None:
    bus = Bus(owned=True, rows=HostError("org.freedesktop.fwupd GetDevices: no reply"))
    assert read_pending_firmware_updates(host(tmp_path, bus)) == (
        (),
        ("fwupd: org.freedesktop.fwupd GetDevices: no reply",),
    )


@pytest.mark.parametrize(
    ("row", "device"),
    [
        (
            {"DeviceId": "abc", "UpdateState": 1},
            DeviceFirmware(kind="fwupd", name="abc", running="", stored="an update"),
        ),
        (
            {"Name": ["x"], "Version": 7, "UpdateState": 1, "UpdateVersion": "\x1b1"},
            DeviceFirmware(kind="fwupd", name="", running="", stored="1"),
        ),
    ],
)
def test_missing_or_mistyped_device_fields_get_defaults(
    row: dict[str, Any], device: DeviceFirmware
) -> None:
    assert parse_pending_firmware_updates([row]) == (device,)


@pytest.mark.parametrize("answer", [None, 7, "a", {}, [7, None, [], {"UpdateState": "4"}]])
def test_malformed_reply_yields_no_devices(answer: object) -> None:
    assert parse_pending_firmware_updates(answer) == ()
