"""Finds the members of Linux's software RAID, and reads and writes their boot sectors.

Metadata 1.2 is 4 KiB after the start of a member, and the array stores nothing before it
(md(4), "SCALING AND GEOMETRY" of mdadm's manual; drivers/md/md.c, super_1_load).
"""

from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from trialboot.host.boot.disk_sectors import read_sectors, write_sectors
from trialboot.host.file_systems.mounts import sysfs_name_to_device_path
from trialboot.host.host import Host

BOOT_SECTORS: Final = 4096
"""The number of bytes before the metadata."""
_SECTOR: Final = 512


@dataclass(frozen=True, slots=True, kw_only=True)
class ArrayMember:
    """One device of an array, as /sys describes it (Documentation/admin-guide/md.rst)."""

    name: str
    """The kernel's name for the device: `sda1`."""
    number: str
    """`major:minor`."""
    array: str
    metadata: str
    """`1.2`, `1.0`, `0.90`, or another version."""
    level: str
    """`raid1`, or another level."""
    is_in_sync: bool
    is_partition: bool

    @property
    def device(self) -> str:
        """The path of the device."""
        return sysfs_name_to_device_path(self.name)


def list_underlying_raid_members(host: Host, number: str) -> tuple[ArrayMember, ...]:
    """Return the members of each array below a block device, also through LVM."""
    return tuple(_find_raid_members_recursively(host.path(f"/sys/dev/block/{number}").resolve()))


def read_boot_sectors(host: Host, member: ArrayMember) -> bytes:
    """Return the bytes before the metadata. Raises `OSError`."""
    return read_sectors(host, member.device, 0, BOOT_SECTORS)


def write_boot_sectors(host: Host, member: ArrayMember, content: bytes) -> None:
    """Replace the bytes before the metadata, and sync them to disk. Raises `OSError`.

    The first sector identifies the others. It is written first and cleared last, so that a power
    cut leaves no unidentified sectors.
    """
    if len(content) != BOOT_SECTORS:
        raise ValueError(f"{len(content)} bytes for {BOOT_SECTORS}")
    pieces = [(0, content[:_SECTOR]), (_SECTOR, content[_SECTOR:])]
    for offset, piece in pieces if any(content[:_SECTOR]) else reversed(pieces):
        write_sectors(host, member.device, offset, piece)


def _find_raid_members_recursively(device: Path) -> Iterator[ArrayMember]:
    # The folder of an array's partition is in the array's own folder.
    for folder in (device, device.parent):
        if (folder / "md").is_dir():
            yield from _read_array_members(folder)
            return
    for below in sorted(device.glob("slaves/*")):
        yield from _find_raid_members_recursively(below.resolve())


def _read_array_members(array: Path) -> Iterator[ArrayMember]:
    for folder in sorted(array.glob("md/dev-*")):
        # A member that is just leaving the array has no files.
        with suppress(OSError):
            yield ArrayMember(
                name=folder.name.partition("-")[2],
                number=_read_sysfs_value(folder / "block/dev"),
                array=array.name,
                metadata=_read_sysfs_value(array / "md/metadata_version"),
                level=_read_sysfs_value(array / "md/level"),
                is_in_sync="in_sync" in _read_sysfs_value(folder / "state").split(","),
                is_partition=(folder / "block/partition").exists(),
            )


def _read_sysfs_value(file: Path) -> str:
    return file.read_text("ascii", "replace").strip()
