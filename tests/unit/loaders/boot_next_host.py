"""UEFI hosts whose one-shot goes through BootNext, with one ESP or a mirrored one."""

from tests.unit.answers import known
from tests.unit.loaders.efi_host import DEBIAN, ESP, MOUNTS, UDEV, uefi_node
from trialboot.core.menus.efi import TRIAL_ENTRY, LoadOption, Partition, encode_load_option
from trialboot.core.menus.grub import format_environment, parse_environment

OURS = LoadOption(description=TRIAL_ENTRY, partition=ESP, file="/EFI/trialboot/shimx64.efi")
FOLDER = "boot/efi/EFI/trialboot"


def block(node):
    return parse_environment((node.root / FOLDER / "trial.env").read_bytes())


def grub_takes(node):
    """Do what 09_trialboot does: clear the entry."""
    file = node.root / FOLDER / "trial.env"
    values = known(parse_environment(file.read_bytes()))
    file.write_bytes(format_environment({**values, "trialboot_once": ""}))


SECOND = Partition(
    number=1, start=2048, size=262144, signature=bytes([9, *range(1, 16)]), is_gpt=True
)
DEBIAN_ON_SECOND = LoadOption(description="debian", partition=SECOND, file=DEBIAN.file)


def mirrored(root):
    """A UEFI host whose ESP is md1: the first partitions of sda and sdb, with metadata 1.0.

    BootOrder has an entry for each disk.
    """
    node, firmware = uefi_node(root)
    firmware.put("Boot0002", encode_load_option(DEBIAN_ON_SECOND))
    mounts = MOUNTS.replace("8:1 / /boot/efi rw - vfat /dev/sda1", "9:1 / /boot/efi rw - vfat md1")
    node.write("/proc/self/mountinfo", mounts)
    node.partition("sdb1", "8:17", UDEV.replace("UUID=03020100", "UUID=03020109"))
    node.array("md1", "9:1", "1.0", ("sda1", "sdb1"))
    return node, firmware
