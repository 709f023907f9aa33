"""A folder that looks like a UEFI host whose /boot GRUB cannot write: btrfs, an ESP, variables."""

import struct
from dataclasses import dataclass
from pathlib import Path

from tests.unit.loaders.host_folder import SIMPLE, make_node, pinned
from trialboot.core.menus.efi import (
    LoadOption,
    Partition,
    encode_boot_number,
    encode_boot_order,
    encode_load_option,
    parse_boot_number,
    parse_boot_order,
    parse_boot_variable_name,
    parse_load_option,
)

GUID = "8be4df61-93ca-11d2-aa0d-00e098032b8c"
ESP = Partition(number=1, start=2048, size=262144, signature=bytes(range(16)), is_gpt=True)
DEBIAN = LoadOption(description="debian", partition=ESP, file="/EFI/debian/shimx64.efi")
OTHER = LoadOption(description="Windows Boot Manager", partition=ESP, file="/EFI/ms/x.efi")
_CARD = bytes.fromhex("030b2500") + bytes(33) + bytes.fromhex("7fff0400")
NETWORK = b"\1\0\0\0" + bytes([len(_CARD), 0]) + b"P\0\0\0" + _CARD
"""The variable of an entry «P» that boots from a network card."""
MOUNTS = """\
22 1 0:25 /@rootfs / rw - btrfs /dev/sda2 rw
23 22 0:5 / /proc rw - proc proc rw
24 22 8:1 / /boot/efi rw - vfat /dev/sda1 rw,fmask=0077
"""
UDEV = """\
S:disk/by-uuid/7B07-0071
E:ID_FS_UUID=7B07-0071
E:ID_PART_ENTRY_SCHEME=gpt
E:ID_PART_ENTRY_UUID=03020100-0504-0706-0809-0a0b0c0d0e0f
E:ID_PART_ENTRY_NUMBER=1
E:ID_PART_ENTRY_OFFSET=2048
E:ID_PART_ENTRY_SIZE=262144
"""


@dataclass(frozen=True)
class Firmware:
    """The variables of a folder, as efivarfs shows them."""

    root: Path

    def file(self, name):
        return self.root / f"sys/firmware/efi/efivars/{name}-{GUID}"

    def put(self, name, value):
        self.file(name).parent.mkdir(parents=True, exist_ok=True)
        self.file(name).write_bytes(struct.pack("<I", 7) + value)

    def get(self, name):
        return self.file(name).read_bytes()[4:] if self.file(name).exists() else None

    def entries(self):
        names = [path.name.removesuffix(f"-{GUID}") for path in self.file("x").parent.iterdir()]
        return {
            n: parse_load_option(self.get(n) or b"")
            for n in names
            if parse_boot_variable_name(n) is not None
        }

    def order(self):
        return parse_boot_order(self.get("BootOrder") or b"")

    def next_entry(self):
        """Follow BootNext as the firmware does."""
        value = self.get("BootNext")
        if value is None:
            return None
        number = parse_boot_number(value)
        return {parse_boot_variable_name(n): o for n, o in self.entries().items()}[number]  # type: ignore[index]  # a number or a failed test

    def start(self):
        """Start as the firmware does: BootNext is gone before anything runs."""
        self.file("BootNext").unlink(missing_ok=True)


def uefi_node(root):
    """Make a host that was started by shim from EFI/debian, with Windows second in its order."""
    node = make_node(root)
    node.write("/proc/self/mountinfo", MOUNTS)
    node.write("/proc/cmdline", "BOOT_IMAGE=/vmlinuz ro panic=10\n")
    node.partition("sda1", "8:1", UDEV)
    for name in ("shimx64", "grubx64", "mmx64", "fbx64"):
        node.write(f"/boot/efi/EFI/debian/{name}.efi", f"{name} 1")
    firmware = Firmware(root)
    firmware.put("Boot0000", encode_load_option(DEBIAN))
    firmware.put("Boot0001", encode_load_option(OTHER))
    firmware.put("Boot000a", b"odd")
    firmware.put("BootOrder", encode_boot_order([0, 1, 2, 1]))
    firmware.put("BootCurrent", encode_boot_number(0))
    return node, firmware


def add_twin(node, name="sdb1", number="8:17"):
    """Add an ESP with the serial number of the first: GRUB cannot tell the two apart by it."""
    node.partition(name, number, UDEV.replace("03020100", "bbbbbbbb"))
    link = node.root / f"sys/class/block/{name}"
    link.parent.mkdir(parents=True, exist_ok=True)
    link.symlink_to(node.root / f"sys/dev/block/{number}")


def boot_next_node(root):
    """Make a UEFI host on which BootNext is the only carrier, because its ESP has a twin."""
    node, firmware = uefi_node(root)
    add_twin(node)
    return node, firmware


def arm(node):
    """Make the old kernel the known-good, and boot the newest one once."""
    grub = pinned(node)
    grub.boot_once(SIMPLE)
    return grub
