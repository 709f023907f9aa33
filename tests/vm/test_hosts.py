"""The hosts of the matrix: each boots to its agent by its own boot loader, from its own disks."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.vm import atrest, hosts
from tests.vm.hosts import HOSTS, Host
from tests.vm.image import Image
from tests.vm.machine import Machine
from tests.vm.releases import USUAL

pytestmark = [pytest.mark.vm, pytest.mark.long]

# What /boot lies on: what findmnt says, and what lsblk says of it and what is below it.
_BOOT = {
    "mdraid": ("ext4", "raid1"),
    "mdraid-uefi": ("ext4", "raid1"),
    "mdraid-uefi-end": ("ext4", "raid1"),
    "mdraid-end": ("ext4", "raid1"),
    "mdraid-plain": ("ext4", "raid1"),
    "rented": ("ext3", "raid1"),
    "lvm": ("ext4", "lvm"),
    "btrfs": ("btrfs", "part"),
}


@pytest.mark.parametrize("host", HOSTS.values(), ids=lambda host: host.name)
def test_each_host_layout_boots_after_its_disk_is_edited_offline(
    image: Image, tmp_path: Path, host: Host
) -> None:
    machine = Machine(image, tmp_path, backing=hosts.disks(host, image), hardware=host.hardware())
    with machine:
        atrest.change(machine, host, "echo changed > /boot/changed")
        machine.boot()
        assert machine.read("/boot/changed") == "changed\n"
        assert not machine.serial().count("changed")
        assert machine.release() == image.kernels[USUAL]
        assert machine.exists("/sys/firmware/efi") is (host.firmware == "uefi")
        kind = machine.exec("findmnt -n -o FSTYPE -T /boot").stdout.strip()
        device = machine.exec("findmnt -n -o SOURCE -T /boot").stdout.partition("[")[0].strip()
        below = machine.exec(f"lsblk -n -o TYPE {device}").stdout.strip()
        assert (kind, below) == _BOOT.get(host.name, ("ext4", "part"))
        if host.loader == "grub":
            assert machine.read("/proc/cmdline").startswith("BOOT_IMAGE=")
        else:
            assert "systemd-boot" in machine.exec("bootctl status --no-pager").stdout
            assert not machine.exists("/boot/grub")
        assert machine.exec("systemctl --failed --no-legend").stdout == ""
        machine.power_off()
        assert not machine.running()
