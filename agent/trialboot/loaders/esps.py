"""Finds the ESPs of this host, and the GRUB that the firmware has started from one.

An ESP may be on a RAID1. Metadata 1.0 and 0.90 is stored at the end of a member (md(4)): the file
system begins where the member does, so each member looks like a plain ESP. A write by GRUB would
reach only one of them.
"""

from collections.abc import Sequence
from typing import Final, NamedTuple

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.menus.efi import LoadOption, Partition
from trialboot.core.menus.esp_images import (
    LoaderImage,
    find_booted_grub_image,
    find_grub_image_in_folder,
    partition_from_udev,
)
from trialboot.host.boot.raid import ArrayMember, list_underlying_raid_members
from trialboot.host.file_systems.mounts import (
    Mount,
    device_path_to_sysfs_name,
    find_mount_for_path,
    read_block_device_type,
    read_disk_block_size,
    read_udev_properties,
)
from trialboot.host.host import Host
from trialboot.loaders.boot_files import read_mounts_or_empty
from trialboot.loaders.grub_disks import find_device_with_same_uuid
from trialboot.loaders.systemd_boot_files import ESP_OR_BOOT
from trialboot.loaders.uefi_boot_entries import read_boot_order_entries, read_current_boot_entry

_AT_END: Final = frozenset({"1.0", "0.90"})
_FALLBACK: Final = "fb"
"""shim starts this program from the removable path; it starts what `BOOTX64.CSV` names."""


def is_on_md_raid(host: Host, folder: str) -> bool:
    """Return whether the file system that is mounted at a folder is on Linux's software RAID."""
    mount = find_mount_for_path(host, folder)
    if isinstance(mount, Unknown) or mount.place != folder:
        return False
    return read_block_device_type(host, mount.device) == "md"


def find_esp_raid_members(host: Host, folder: str) -> tuple[ArrayMember, ...] | Unknown:
    """Return the members from which the firmware can read what is written to a folder."""
    mount = find_mount_for_path(host, folder)
    if isinstance(mount, Unknown):
        return mount
    members = (
        list_underlying_raid_members(host, mount.device) if is_on_md_raid(host, folder) else ()
    )
    if not members or not host.path(f"/sys/dev/block/{mount.device}/md").is_dir():
        return Unknown(f"{folder} is neither a plain partition nor a whole array")
    why = _why_firmware_cannot_read_raid(members[0])
    if why:
        return Unknown(f"{folder} is not a plain partition: {why}")
    whole = tuple(member for member in members if member.is_in_sync and member.is_partition)
    return whole or Unknown(f"{folder} is on {members[0].array}: no partition of it is in sync")


def find_esp_partitions(host: Host, mount: Mount) -> list[Partition] | Unknown:
    """Return the partitions through which the firmware can read a mounted ESP."""
    numbers = [mount.device]
    if is_on_md_raid(host, mount.place):
        members = find_esp_raid_members(host, mount.place)
        if isinstance(members, Unknown):
            return members
        numbers = [member.number for member in members]
    found = [_read_partition_identity(host, number) for number in numbers]
    known = [each for each in found if isinstance(each, Partition)]
    return known or next(each for each in found if isinstance(each, Unknown))


def list_efi_programs(host: Host, folder: str) -> list[str]:
    """Return the programs of the ESP that is mounted at a folder, as paths below it."""
    root = host.path(folder)
    programs = root.glob("[eE][fF][iI]/*/*.[eE][fF][iI]")
    return sorted(str(path.relative_to(root)) for path in programs if path.is_file())


def _read_partition_identity(host: Host, number: str) -> Partition | Unknown:
    """Return the partition `major:minor` as a device path names it."""
    words = read_udev_properties(host, number)
    return (
        words
        if isinstance(words, Unknown)
        else partition_from_udev(words, read_disk_block_size(host, number))
    )


def is_esp_backed_by_partition(
    host: Host, folder: str, partition: Partition | None, *, in_doubt: bool = False
) -> bool:
    """Return whether a partition holds what is written to the ESP at a folder now.

    `in_doubt` is the answer if the ESP's partitions cannot be read.
    """
    mount = find_mount_for_path(host, folder)
    partitions = mount if isinstance(mount, Unknown) else find_esp_partitions(host, mount)
    return in_doubt if isinstance(partitions, Unknown) else partition in partitions


def _why_firmware_cannot_read_raid(array: ArrayMember) -> str:
    if array.level != "raid1":
        return f"{array.array} is {array.level}, and the firmware reads only RAID1"
    if array.metadata not in _AT_END:
        return f"{array.array} has metadata {array.metadata}: the firmware reads only 1.0 and 0.90"
    return ""


class Esp(NamedTuple):
    """A mounted ESP, and the partitions through which the firmware reads it."""

    mount: Mount
    partitions: Sequence[Partition]


class BootedGrubImage(NamedTuple):
    """The image of GRUB that was started."""

    esp: Mount
    path: str
    """From the root of the ESP."""

    @property
    def folder(self) -> str:
        """Its folder on the ESP."""
        return self.path.rpartition("/")[0]


def read_booted_grub_image(host: Host) -> BootedGrubImage | Unknown:
    """Return the GRUB that has started this boot.

    If the boot entry was ours or no longer exists, return the GRUB that the boot order leads to.
    """
    try:
        started = read_current_boot_entry(host)
        entries = [started] if started else list(read_boot_order_entries(host))
        esps = read_esps(host)
        for entry in entries:
            esp = find_esp_for_load_option(entry.option, esps)
            if esp:
                return _find_grub_image_for_load_option(host, esp, entry.option)
    except OSError as error:
        return Unknown(f"what the firmware starts: {error.strerror}")
    return Unknown("what the firmware has started is on no ESP that is mounted")


def read_esps(host: Host) -> list[Esp]:
    """Return the ESPs that are mounted at the usual mount points."""
    mounts = [
        m for m in read_mounts_or_empty(host) if m.place in ESP_OR_BOOT and m.file_system == "vfat"
    ]
    found = [(mount, find_esp_partitions(host, mount)) for mount in mounts]
    return [
        Esp(mount, () if isinstance(partitions, Unknown) else partitions)
        for mount, partitions in found
    ]


def include_clone_in_esp_partitions(host: Host, esp: Esp) -> Esp:
    """Add the partition with the same serial number, if there is one: each boot mounts either."""
    twin = find_device_with_same_uuid(host, esp.mount.place)
    if not twin:
        return esp
    number = (
        host.path(f"/sys/class/block/{device_path_to_sysfs_name(twin)}/dev")
        .read_text("ascii")
        .strip()
    )
    found = _read_partition_identity(host, number)
    return esp if isinstance(found, Unknown) else Esp(esp.mount, (*esp.partitions, found))


def find_esp_for_load_option(option: LoadOption, esps: Sequence[Esp]) -> Esp | None:
    """Return the ESP that an entry starts from; None if it is not mounted.

    An entry without a partition is one that the firmware has created for a whole disk.
    """
    if option.by_network:
        return None
    if option.partition is None:
        return esps[0] if len(esps) == 1 else None
    wanted = option.partition.signature
    return next((e for e in esps if any(p.signature == wanted for p in e.partitions)), None)


def find_loader_image(
    host: Host,
    folder: str,
    started: LoadOption | Unknown,
    order: Sequence[LoadOption | Unknown],
    partitions: Sequence[Partition],
) -> LoaderImage | Unknown:
    """Return the loader that the firmware reaches on the ESP that is mounted at a folder.

    The other arguments are those of `find_booted_grub_image`.
    shim's fallback is followed: the removable path may then have no GRUB at all.
    """
    root, architecture = host.path(folder), host.architecture
    files = list_efi_programs(host, folder)
    image = find_booted_grub_image(started, order, partitions, files, architecture)
    if isinstance(image, Unknown):
        return image
    removable, fallback = (architecture.efi_file_name(name) for name in ("boot", _FALLBACK))
    is_removable = image.files[0].lower() == removable
    if not is_removable or f"{image.folder}/{fallback}".lower() not in map(str.lower, files):
        return image
    named = list(root.glob(f"[eE][fF][iI]/*/BOOT{architecture.efi.upper()}.CSV"))
    if len(named) != 1:
        return Unknown(f"{fallback} chooses among the loaders on {folder}")
    return find_grub_image_in_folder(str(named[0].parent.relative_to(root)), files, architecture)


def _find_grub_image_for_load_option(
    host: Host, esp: Esp, option: LoadOption
) -> BootedGrubImage | Unknown:
    """Return the GRUB that an entry starts, by shim or directly."""
    image = find_loader_image(host, esp.mount.place, option, (), esp.partitions)
    if isinstance(image, Unknown):
        return image
    grub = host.architecture.efi_file_name("grub")
    name = next((name for name in image.files if name.lower() == grub), image.files[0])
    return BootedGrubImage(esp.mount, f"/{image.folder}/{name}")
