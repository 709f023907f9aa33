"""A rented server: all on RAID1, and two plain ESPs with one serial number.

Each boot mounts either ESP. The removable path has shim and its fallback, but no GRUB.
"""

from pathlib import Path

import pytest

from tests.unit.loaders.efi_host import ESP, NETWORK, UDEV, Firmware, add_twin, arm
from tests.unit.loaders.host_folder import SIMPLE, make_node, reached
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.menus.efi import (
    LoadOption,
    encode_boot_number,
    encode_boot_order,
    encode_load_option,
)
from trialboot.core.menus.grub import format_environment
from trialboot.core.menus.menu import KNOWN_GOOD
from trialboot.features.doctor.rules.boot_loader import check_efi_boot_order
from trialboot.loaders.one_shots.carriers import choose_carrier, why_one_shot_may_be_lost
from trialboot.loaders.one_shots.raid_member import RaidMemberCarrier
from trialboot.loaders.one_shots.uefi_boot_next import BootNext
from trialboot.loaders.uefi_boot_order import read_firmware_boot_alternatives

ESPS = {"sda1": "8:1", "sdb1": "8:17"}
FILES = {
    "BOOT/BOOTX64.EFI": "shim",
    "BOOT/fbx64.efi": "fallback",
    "BOOT/mmx64.efi": "mok",
    "ubuntu/shimx64.efi": "shim",
    "ubuntu/grubx64.efi": "grub",
    "ubuntu/mmx64.efi": "mok",
    "ubuntu/BOOTX64.CSV": "shimx64.efi,ubuntu,,",
}
BLOCK = "boot/efi/EFI/trialboot/trial.env"
OLD_BYTES = b"old bytes"
"""With these in the members' boot sectors, BootNext is the only carrier."""


class Server:
    """The network is first in the boot order; the removable path of sda1 has started it."""

    def __init__(self, root: Path, mounted: str = "sda1", sectors: bytes = b"") -> None:
        self.root, self.node, self.firmware = root, make_node(root), Firmware(root)
        node = self.node
        node.write("/proc/cmdline", "BOOT_IMAGE=/vmlinuz ro panic=10\n")
        node.partition("sda1", "8:1", UDEV)
        add_twin(node)
        (root / "sys/class/block/sda1").symlink_to(root / "sys/dev/block/8:1")
        for number, esp in enumerate(ESPS):
            for name, content in FILES.items():
                node.write(f"/{esp}/EFI/{name}", content)
            member = esp.replace("1", "3")
            node.partition(member, f"8:{number}3", f"E:ID_FS_UUID_SUB={number}b7a4f6e-1111\n")
            node.write(f"/dev/{member}", "").write_bytes(sectors.ljust(8192, b"\0"))
        node.array("md1", "9:1", members=("sda3", "sdb3"))
        disk = LoadOption(description="UEFI OS", partition=ESP, file="/EFI/BOOT/BOOTX64.EFI")
        self.firmware.put("Boot0001", NETWORK)
        self.firmware.put("Boot0002", encode_load_option(disk))
        self.firmware.put("BootOrder", encode_boot_order([1, 2]))
        self.firmware.put("BootCurrent", encode_boot_number(2))
        self.mounted = ""
        self.mount(mounted)

    def mount(self, esp: str) -> None:
        if self.mounted:
            (self.root / "boot/efi").rename(self.root / self.mounted)
        (self.root / esp).rename(self.root / "boot/efi")
        self.mounted = esp
        mounts = "22 1 9:1 / / rw - ext4 /dev/md1 rw\n"
        mounts += f"24 22 {ESPS[esp]} / /boot/efi rw - vfat /dev/{esp} rw\n"
        self.node.write("/proc/self/mountinfo", mounts)

    def copies(self) -> dict[str, str]:
        files = (self.root / BLOCK).parent.glob("*.[eE][fF][iI]")
        return {file.name: file.read_text() for file in files}


@pytest.mark.parametrize("after", ESPS)
def test_raid_member_is_carrier_regardless_of_which_esp_is_mounted(tmp_path, after):
    server = Server(tmp_path)
    grub = arm(server.node)
    assert isinstance(choose_carrier(server.node.host), RaidMemberCarrier)
    server.mount(after)
    assert reached(server.node) == SIMPLE
    grub.remove()
    assert not list(tmp_path.glob("sd?1/**/trialboot"))
    assert set(server.firmware.entries()) == {"Boot0001", "Boot0002"}
    assert not any((tmp_path / "dev/sda3").read_bytes())


@pytest.mark.parametrize("mounted", ESPS)
def test_bootnext_carrier_copies_same_grub_as_shim_would_fall_back_to(tmp_path, mounted):
    server = Server(tmp_path, mounted, OLD_BYTES)
    arm(server.node)
    assert isinstance(choose_carrier(server.node.host), BootNext)
    assert server.copies() == {"shimx64.efi": "shim", "grubx64.efi": "grub", "mmx64.efi": "mok"}
    assert reached(server.node) == SIMPLE


@pytest.mark.parametrize(
    ("missing", "why"),
    [("grubx64.efi", "has no grubx64.efi beside it"), ("BOOTX64.CSV", "fbx64.efi chooses among")],
)
def test_no_carrier_is_available_if_shim_fallback_finds_no_grub(tmp_path, missing, why):
    server = Server(tmp_path, sectors=OLD_BYTES)
    (tmp_path / "boot/efi/EFI/ubuntu" / missing).unlink()
    found = choose_carrier(server.node.host)
    assert isinstance(found, Unknown)
    assert why in found.why
    assert "/dev/sdb1 has the same UUID as /boot/efi" in found.why


@pytest.mark.parametrize("after", ESPS)
@pytest.mark.parametrize("keeps_entry", [True, False])
def test_unconsumed_one_shot_is_reported_as_possibly_lost_on_either_esp(
    tmp_path, after, keeps_entry
):
    """The other ESP has the cleared block of an earlier trial."""
    server = Server(tmp_path, sectors=OLD_BYTES)
    grub = arm(server.node)
    earlier = server.node.write("/sdb1/EFI/trialboot/trial.env", "")
    earlier.write_bytes(format_environment({"trialboot_once": ""}))
    server.firmware.start()
    if not keeps_entry:
        server.firmware.file("Boot0000").unlink()
    server.mount(after)
    assert why_one_shot_may_be_lost(server.node.host, grub.state(), SIMPLE)


def test_cleared_trial_env_on_mounted_esp_proves_candidate_started(tmp_path):
    server = Server(tmp_path, sectors=OLD_BYTES)
    grub = arm(server.node)
    server.firmware.start()
    (tmp_path / BLOCK).write_bytes(format_environment({"trialboot_once": ""}))
    assert why_one_shot_may_be_lost(server.node.host, grub.state(), SIMPLE) == ""


def test_changing_carrier_clears_bootnext_even_if_other_esp_is_mounted(tmp_path):
    server = Server(tmp_path, sectors=OLD_BYTES)
    grub = arm(server.node)
    server.mount("sdb1")
    for member in ("sda3", "sdb3"):
        (tmp_path / "dev" / member).write_bytes(bytes(8192))
    grub.boot_once(SIMPLE)
    assert server.firmware.get("BootNext") is None
    assert set(server.firmware.entries()) == {"Boot0001", "Boot0002"}
    assert reached(server.node) == SIMPLE
    grub.clear_one_shot()
    assert reached(server.node) == KNOWN_GOOD


def test_doctor_does_not_advise_reordering_when_network_boot_is_first(tmp_path):
    order = read_firmware_boot_alternatives(Server(tmp_path).node.host)
    assert order is not None
    row = check_efi_boot_order(order)
    assert row is not None
    assert "rescue system" in row.remedy
    assert "efibootmgr" not in row.remedy


@pytest.mark.parametrize("mounted", ESPS)
@pytest.mark.parametrize("started", [2, 3, 4], ids=["removable path", "whole disk", "new entry"])
def test_doctor_accepts_boot_entry_added_by_shim_fallback(tmp_path, mounted, started):
    server = Server(tmp_path, mounted)
    server.node.write("/dev/disk/by-partuuid/03020100-0504-0706-0809-0a0b0c0d0e0f", "")
    added = LoadOption(description="ubuntu", partition=ESP, file="/EFI/ubuntu/shimx64.efi")
    server.firmware.put("Boot0003", encode_load_option(LoadOption(description="UEFI Misc Device")))
    server.firmware.put("Boot0004", encode_load_option(added))
    server.firmware.put("BootOrder", encode_boot_order([4, 3, 2]))
    server.firmware.put("BootCurrent", encode_boot_number(started))
    order = read_firmware_boot_alternatives(server.node.host)
    assert order is not None
    assert check_efi_boot_order(order) is None
