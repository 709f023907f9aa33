"""Carries one-shots in the boot sectors of a RAID member, if /boot is on the array.

GRUB reads arrays and cannot write them. The first 4 KiB of a member are outside the array, so GRUB
can use a file system of that size there like a plain partition (ADR 17).
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import ClassVar, Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.formats.small_fat_image import (
    SmallFatContent,
    build_small_fat_image,
    parse_small_fat_image,
)
from trialboot.core.menus.grub import format_environment
from trialboot.core.menus.grub_environment import parse_variables_or_empty
from trialboot.core.menus.menu import RAID_MEMBER
from trialboot.host.boot.raid import (
    BOOT_SECTORS,
    ArrayMember,
    list_underlying_raid_members,
    read_boot_sectors,
    write_boot_sectors,
)
from trialboot.host.file_systems.mounts import (
    find_mount_for_path,
    read_disk_block_size,
    read_udev_properties,
)
from trialboot.host.host import Host
from trialboot.loaders.boot_files import GRUB_FOLDER
from trialboot.loaders.errors import naming
from trialboot.loaders.one_shots.trial_env_file import TrialEnvCarrier

_METADATA: Final = "1.2"
_BLOCK: Final = 512
_UUID: Final = re.compile(r"([0-9A-F]{4})([0-9A-F]{4})-", re.ASCII)
_REMEDY: Final = "«Old bytes in a RAID member» in platforms.md"
"""The instructions for emptying the sectors. A boot loader in the partition would need them."""


@dataclass(frozen=True, slots=True)
class RaidMemberCarrier(TrialEnvCarrier):
    """The environment block in the boot sectors of one member.

    `folder` is the serial number of our file system there; empty if it is not known.
    """

    member: ArrayMember
    kind: ClassVar[str] = RAID_MEMBER

    @property
    def place(self) -> str:
        """The sectors that hold the block."""
        return f"the boot sectors of {self.member.device}"

    @property
    def description(self) -> str:
        """A description for the operator."""
        return f"{self.place}, a member of {self.member.array}"

    def why_unusable(self) -> tuple[str, ...]:
        """Return why GRUB cannot clear a one-shot there."""
        why = self._why_member_unusable() or self._why_boot_sectors_unusable()
        return (why,) if why else ()

    def why_one_shot_uncertain(self) -> str:
        """Return an empty reason: the disk is in the array."""
        return ""

    def menu_script_variables(self) -> Mapping[str, str]:
        """Return the serial number by which GRUB finds the file system."""
        return {"CARRIER": f"{RAID_MEMBER}:{self.folder}", "CARRIER_UUID": self.folder}

    def read(self) -> dict[str, str] | Unknown:
        """Return the variables that GRUB sees in the block. Raises `OSError`."""
        ours = self._read_fat_image_if_ours()
        return {} if ours is None else parse_variables_or_empty(ours.content)

    def write(self, values: Mapping[str, str]) -> None:
        """Replace the whole file system. Raises `LoaderError`."""
        with naming(self.member.device):
            present = self._read_fat_image_if_ours()
            # If udev no longer knows the disk, use the serial number that is stored on it.
            serial = self.folder or (present.serial if present else "")
            ours = SmallFatContent(serial, format_environment(values))
            write_boot_sectors(self.host, self.member, build_small_fat_image(ours))

    def has_block(self) -> bool:
        """Return whether the boot sectors are ours. Raises `OSError`."""
        return self._read_fat_image_if_ours() is not None

    def has_files(self) -> bool:
        """Return whether the boot sectors are ours, or cannot be read."""
        try:
            return self.has_block()
        except OSError:
            return True

    def remove(self) -> None:
        """Fill the boot sectors with zeros again, if they are ours."""
        with naming(self.member.device):
            if self._read_fat_image_if_ours():
                write_boot_sectors(self.host, self.member, bytes(BOOT_SECTORS))

    def _read_fat_image_if_ours(self) -> SmallFatContent | None:
        """Return our file system; None without one. Raises `OSError`."""
        return parse_small_fat_image(read_boot_sectors(self.host, self.member))

    def _why_member_unusable(self) -> str:
        member = self.member
        if member.metadata != _METADATA:
            return f"{member.array} has metadata {member.metadata}: only 1.2 leaves room for us"
        if not member.is_partition:
            return f"{member.device} is a whole disk: it starts with the boot loader"
        if not member.is_in_sync:
            return f"{member.device} is not in sync with {member.array}"
        if (size := read_disk_block_size(self.host, member.number)) != _BLOCK:
            return f"{member.device} has blocks of {size} bytes"
        serial = _read_fat_serial_number(self.host, member)
        return serial.why if isinstance(serial, Unknown) else ""

    def _why_boot_sectors_unusable(self) -> str:
        try:
            if self._read_fat_image_if_ours() or not any(
                read_boot_sectors(self.host, self.member)
            ):
                return ""
        except OSError as error:
            return f"{self.member.device}: {error.strerror}"
        return f"something else is in {self.place}: {_REMEDY}"


def list_raid_member_carriers(host: Host) -> list[RaidMemberCarrier]:
    """Return the members of the arrays that GRUB reads its menu from: it sees their disks.

    A disk that has failed stays a member until somebody removes it. If it can no longer be read,
    it counts as having left the array.
    """
    mount = find_mount_for_path(host, GRUB_FOLDER)
    members = (
        () if isinstance(mount, Unknown) else list_underlying_raid_members(host, mount.device)
    )
    present = (
        member
        for member in members
        if member.is_in_sync or _are_boot_sectors_readable(host, member)
    )
    serials = ((member, _read_fat_serial_number(host, member)) for member in present)
    return [
        RaidMemberCarrier(host, "" if isinstance(serial, Unknown) else serial, member)
        for member, serial in serials
    ]


def _are_boot_sectors_readable(host: Host, member: ArrayMember) -> bool:
    try:
        return bool(read_boot_sectors(host, member))
    except OSError:
        return False


def _read_fat_serial_number(host: Host, member: ArrayMember) -> str | Unknown:
    """Return the serial number of our file system on a member.

    It comes from the member's own UUID, which a disk that replaces it does not have.
    """
    words = read_udev_properties(host, member.number)
    if isinstance(words, Unknown):
        return words
    uuid = _UUID.match(words.get("ID_FS_UUID_SUB", "").upper())
    if not uuid:
        return Unknown(f"udev reports no UUID of {member.device} as a member of {member.array}")
    return f"{uuid[1]}-{uuid[2]}"
