"""Finds file systems as GRUB does, and checks which menu entries load files of this host."""

import re
from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import replace
from itertools import chain
from pathlib import Path
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.menus.grub_config_chain import LABEL, PARTITION, UUID, MenuLocation
from trialboot.core.menus.menu import Menu, MenuEntry
from trialboot.host.file_systems.mounts import (
    Mount,
    device_path_to_sysfs_name,
    find_mount_for_path,
    find_remote_storage_for_mount,
    read_block_device_type,
    read_udev_properties,
    sysfs_name_to_device_path,
)
from trialboot.host.host import Host
from trialboot.loaders.boot_files import read_mounts_or_empty

_PARTITIONS: Final = "/sys/class/block"
_NO_DISKS: Final = ("loop", "nbd", "rbd")
"""Devices that GRUB does not see. Disk images of other machines may be attached as these."""
_PARTITION: Final = re.compile(r"(hd\d+),(?:gpt|msdos)?(\d+)", re.ASCII)
"""GRUB treats `hd0,2` and `hd0,gpt2` as the same partition."""
_WITH_ID: Final = ("(lvm", "(mduuid/", "(cryptouuid/")
"""GRUB's names for volumes and arrays: they do not depend on the order of the disks."""
_ENCODED: Final = re.compile(rb"\\x([0-9a-f]{2})")


def find_mount_for_grub_location(
    host: Host, place: MenuLocation, disk: Path | None
) -> Mount | None:
    """Return the file system of / or /boot if GRUB finds a file there.

    `disk` is the folder in /sys of the disk that GRUB was started from; None if it is not known.
    """
    mounts = (mount for mount in read_mounts_or_empty(host) if mount.place in {"/", "/boot"})
    return next(
        (mount for mount in mounts if does_mount_match_grub_location(host, mount, place, disk)),
        None,
    )


def does_mount_match_grub_location(
    host: Host, mount: Mount, place: MenuLocation, disk: Path | None
) -> bool | None:
    """Return whether GRUB finds this file system; None if that is not known."""
    if place.by == PARTITION:
        return _has_partition_number(host, mount, place.name, disk)
    words = udev_properties_for_mount(host, mount)
    if place.by == UUID and words.get("ID_FS_UUID"):
        return words["ID_FS_UUID"].lower() == place.name.lower()
    if place.by == LABEL and words:
        return _file_system_label(words) == place.name
    return None


def parent_disk_sysfs_path(host: Host, mount: Mount) -> Path | None:
    """Return the folder in /sys of the disk with a partition; None for an array or a volume."""
    if read_block_device_type(host, mount.device) != "partition":
        return None
    return host.path(f"/sys/dev/block/{mount.device}").resolve().parent


def udev_properties_for_mount(host: Host, mount: Mount) -> Mapping[str, str]:
    """Return udev's properties of a file system, even for btrfs with its own device number."""
    words = read_udev_properties(host, mount.device)
    if isinstance(words, Unknown) and mount.source.startswith("/dev/"):
        name = device_path_to_sysfs_name(str(host.path(mount.source).resolve()))
        try:
            number = host.path(f"/sys/class/block/{name}/dev").read_text("ascii").strip()
        except OSError:
            return {}
        words = read_udev_properties(host, number)
    return {} if isinstance(words, Unknown) else words


def _has_partition_number(host: Host, mount: Mount, number: str, disk: Path | None) -> bool | None:
    """Return whether a file system is the partition of a disk with this number."""
    own = parent_disk_sysfs_path(host, mount)
    if own is None or disk is None:
        return None
    try:
        file = host.path(f"/sys/dev/block/{mount.device}/partition")
        return (own, file.read_text("ascii").strip()) == (disk, number)
    except OSError:
        return None


def find_device_with_same_uuid(host: Host, folder: str = "/boot") -> str:
    """Return another device with the UUID of a folder's file system, such as `/dev/sdb2`; or "".

    Only plain partitions are compared: the members of an array, and the paths to one disk, have
    the same content by design.
    """
    home = find_mount_for_path(host, folder)
    if isinstance(home, Unknown) or read_block_device_type(host, home.device) != "partition":
        return ""
    uuid = udev_properties_for_mount(host, home).get("ID_FS_UUID")
    if not uuid or home.file_system == "btrfs":
        return ""
    try:
        own = host.path(f"/sys/dev/block/{home.device}").resolve()
        partitions = sorted(host.path(_PARTITIONS).glob("*/partition"))
        others = (file.parent for file in partitions if file.parent.resolve() != own)
        return next(
            (
                sysfs_name_to_device_path(each.name)
                for each in others
                if _has_file_system_uuid(host, each, uuid)
            ),
            "",
        )
    except OSError:  # a disk is being taken out
        return ""


def _has_file_system_uuid(host: Host, partition: Path, uuid: str) -> bool:
    """Return whether a partition that GRUB may see has a file system with this UUID."""
    if partition.name.startswith(_NO_DISKS) or any(partition.glob("holders/*")):
        return False
    number = (partition / "dev").read_text("ascii").strip()
    words = read_udev_properties(host, number)
    if isinstance(words, Unknown) or words.get("ID_FS_UUID") != uuid:
        return False
    return find_remote_storage_for_mount(host, Mount("/", "", "", number)) == ""


# --- the entries of a menu ------------------------------------------------------------------


def flag_entries_on_foreign_file_systems(host: Host, menu: Menu) -> Menu:
    """Mark as uncertain the entries whose files are on a file system that is not this host's.

    The first entry's file system is assumed to be the host's if the host's ids are unknown, or if
    no entry uses an id because all name a device or a file.
    """
    mounts = {
        mount.device for mount in read_mounts_or_empty(host) if mount.place in {"/", "/boot"}
    }
    found = {device: read_udev_properties(host, device) for device in mounts}
    words = {device: {} if isinstance(w, Unknown) else w for device, w in found.items()}
    partitions = {w.get("ID_PART_ENTRY_UUID", ""): device for device, w in words.items()}
    named = [entry.disk for entry in menu.entries if entry.disk]
    has_ids = any(disk[0] not in "(/" for disk in named)
    if has_ids and words and all(known.get("ID_FS_UUID") for known in words.values()):
        own = {w["ID_FS_UUID"]: device for device, w in words.items()}
        own |= {_file_system_label(w): device for device, w in words.items()}
    else:
        own = {disk: disk for disk in named[:1]}
    devices = _list_host_grub_device_names(host, menu.entries, partitions | own)

    def is_own(entry: MenuEntry) -> bool:
        if entry.disk in partitions:
            # Only some GRUBs search for a partition; the others keep the device set before.
            return not entry.hint[0] or _normalize_grub_device(entry.hint[0]) in devices
        return entry.disk in own or _normalize_grub_device(entry.disk) in devices

    entries = []
    for entry in menu.entries:
        uncertainty = entry.uncertainty
        if entry.disk and not uncertainty and not is_own(entry):
            uncertainty = f"its files may be another system's: they are on {entry.disk}"
            if entry.disk[0] == "(":
                uncertainty += ", and only «search --fs-uuid» tells disks apart"
        entries.append(replace(entry, uncertainty=uncertainty))
    return replace(menu, entries=tuple(entries))


def _list_host_grub_device_names(
    host: Host, entries: Sequence[MenuEntry], own: Mapping[str, str]
) -> set[str]:
    """Return GRUB's names of the devices that certainly hold a file system of this host.

    The names come from the menu: grub-mkconfig writes a device before each search. `own` maps each
    search key of this host to the file system that it identifies.
    """
    names = defaultdict(set)
    for device, disk in {entry.hint for entry in entries if all(entry.hint)}:
        names[own.get(disk, disk)].add(_normalize_grub_device(device))
    ours = [names.pop(system, set()) for system in set(own.values())]
    others = set(chain.from_iterable(names.values()))
    agreed = set(chain.from_iterable(devices for devices in ours if len(devices) == 1))
    return {device for device in agreed - others if _is_device_name_stable(host, device)}


def _is_device_name_stable(host: Host, device: str) -> bool:
    """Return whether no other disk can have this name at the next boot.

    The firmware numbers the disks, and the hint only guesses that order. It is certain if only one
    disk has a partition with this number.
    """
    if device.startswith(_WITH_ID):
        return True
    _, comma, number = device.strip("()").partition(",")
    try:
        files = host.path(_PARTITIONS).glob("*/partition")
        numbers = [file.read_text("ascii", "replace").strip() for file in files]
    except OSError:  # a disk is being taken out
        return False
    return bool(comma) and numbers.count(number) <= 1


def _normalize_grub_device(name: str) -> str:
    """Return a device as GRUB writes it in paths, without the kind of its partition table."""
    return "({})".format(_PARTITION.sub(r"\1,\2", name.strip("()")))


def _file_system_label(words: Mapping[str, str]) -> str:
    """Return the label of a file system; udev's unencoded label has `_` for a blank."""
    encoded = words.get("ID_FS_LABEL_ENC", "").encode("utf-8", "surrogateescape")
    label = _ENCODED.sub(lambda match: bytes.fromhex(match[1].decode()), encoded)
    return label.decode("utf-8", "surrogateescape") or words.get("ID_FS_LABEL", "")
