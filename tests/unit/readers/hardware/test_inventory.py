"""All sources together; if one fails, the others are still read."""

import errno
import os
from pathlib import Path

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.update.modules_and_devices import DeviceFirmware, Interface
from trialboot.host.host import Host
from trialboot.readers.hardware.inventory import read_hardware_inventory


def refuse(_: object) -> bytes:
    raise OSError(errno.EPERM, os.strerror(errno.EPERM))


def test_failing_source_does_not_affect_other_sources(tmp_path: Path) -> None:
    (tmp_path / "proc").mkdir()
    (tmp_path / "proc/cpuinfo").write_text("microcode : 0x1\n")
    found = read_hardware_inventory(Host(root=tmp_path), ask=refuse, exchange=refuse)
    assert isinstance(found.interfaces, Unknown)
    assert found.devices == (DeviceFirmware(kind="microcode", name="CPU", running="0x1"),)
    assert found.unread == ("devlink: Operation not permitted",)


def test_equipment_inventory_includes_interfaces(tmp_path: Path) -> None:
    (tmp_path / "proc/net").mkdir(parents=True)
    (tmp_path / "proc/net/route").touch()
    (tmp_path / "sys/class/net/lo").mkdir(parents=True)
    found = read_hardware_inventory(Host(root=tmp_path), ask=lambda _: b"", exchange=refuse)
    assert found.interfaces == (Interface(name="lo", driver=""),)
