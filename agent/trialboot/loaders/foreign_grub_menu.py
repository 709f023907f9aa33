"""Finds the menu that GRUB reads, if it is not the one that this host's tools write.

With UEFI the search starts on the ESP, with a BIOS in the boot sectors of a disk. Only certain
results count: if the ESP is not mounted or not readable, for example, GRUB is assumed to read the
host's own menu.
"""

import errno
import os
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final, TypeAlias

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.menus.grub_config_chain import (
    STARTED_FROM,
    MenuLocation,
    NextGrubConfigFile,
    list_places_grub_looks_for_menu,
    simulate_grub_script_on_esp,
)
from trialboot.core.menus.grub_image import (
    CODE,
    MAX_SECTORS,
    SECTION,
    SECTOR,
    EmbeddedConfig,
    core_image_start_sector,
    list_sector_ranges_of_core_image,
    read_bios_embedded_config,
    read_efi_embedded_config,
)
from trialboot.core.menus.uki import parse_sections
from trialboot.host.boot.disk_sectors import read_sectors_uncached
from trialboot.host.file_systems.mounts import (
    Mount,
    find_mount_for_path,
    list_underlying_disks,
    sysfs_name_to_device_path,
)
from trialboot.host.host import Host
from trialboot.loaders.boot_files import FIRMWARE, path_exists, read_text
from trialboot.loaders.esps import BootedGrubImage, read_booted_grub_image
from trialboot.loaders.grub_disks import (
    does_mount_match_grub_location,
    find_mount_for_grub_location,
    parent_disk_sysfs_path,
)

_SHIM_INSTALL: Final = "/usr/sbin/shim-install"
"""The tool of openSUSE and SLES."""

Locate: TypeAlias = Callable[[Host, str], str | Unknown]
"""Maps a GRUB path to a path of this host."""
_HEAD: Final = 4096
"""The number of bytes at the start of an image that contain all its headers."""
_SCRIPT_LIMIT: Final = 1024 * 1024
_MAX_DEPTH: Final = 5
"""The maximum length of a chain of scripts on the ESP; distributions have one script."""
_DISKS: Final = "/sys/block"
_NO_DISKS: Final = ("loop", "ram", "zram", "dm-", "md", "sr", "nbd", "rbd")
"""Block devices that no BIOS starts."""
_PLATFORM: Final = "i386-pc/core.img"
_PATCHED: Final = 2 * SECTOR
"""The number of leading bytes that grub-install patches when it writes an image to a disk."""


@dataclass(frozen=True, slots=True)
class ForeignGrubMenu:
    """A menu that GRUB reads instead of the host's own."""

    path: str
    """Its path on this host; empty if it is on another file system."""
    led_by: str
    """The file on the ESP that leads there, or has the menu itself; with a BIOS the disk."""
    found_by: str = ""
    """How GRUB finds that other file system."""


End: TypeAlias = ForeignGrubMenu | None
"""The menu that GRUB reaches: None for the host's own menu, or if it is unknown."""


@dataclass(frozen=True, slots=True)
class HostGrubMenu:
    """The menu that the tools of this host write."""

    host: Host
    path: str
    locate: Locate

    def reachable_menus(
        self, place: MenuLocation, disk: Path | None, led_by: str
    ) -> Iterator[End]:
        """Yield the menu that GRUB reaches through a file on a disk; nothing if it is missing.

        `disk` is the one that GRUB was started from. Raises `OSError`.
        """
        host, found_by = self.host, f"{place.by} {place.name}"
        mount, home = (
            find_mount_for_grub_location(host, place, disk),
            find_mount_for_path(host, self.path),
        )
        if mount is None:
            is_other = (
                isinstance(home, Mount)
                and does_mount_match_grub_location(host, home, place, disk) is False
            )
            yield ForeignGrubMenu("", led_by, found_by) if is_other else None
            return
        path = self.locate(host, place.path)
        if isinstance(path, Unknown):
            return
        holder = find_mount_for_path(host, path)
        if isinstance(holder, Mount) and holder.device != mount.device:
            yield ForeignGrubMenu("", led_by, f"{found_by}, below what is mounted there")
        else:
            yield None if self.is_located_at(path) else ForeignGrubMenu(path, led_by)

    def is_located_at(self, path: str) -> bool:
        """Return whether a path names this menu. Raises `OSError`."""
        return self.host.path(path).samefile(self.host.path(self.path))


def find_foreign_grub_menu(own: HostGrubMenu) -> ForeignGrubMenu | None:
    """Return the menu that GRUB reads; None if that is `own`, or is not known."""
    find = (
        _find_menus_reachable_via_uefi
        if path_exists(own.host, FIRMWARE)
        else _find_menus_reachable_via_bios
    )
    try:
        ends = find(own)
    except OSError:
        return None
    return None if None in ends else next(iter(ends), None)


def grub_reinstall_command(host: Host, own: str, other: ForeignGrubMenu) -> str:
    """Return the command that makes GRUB read the host's own menu again."""
    is_debians = own.startswith("/boot/grub/")
    if other.led_by.startswith("/dev/"):
        return f"{'grub' if is_debians else 'grub2'}-install {other.led_by}"
    if is_debians:
        # grub-install writes to the removable path only on request.
        is_removable = "/EFI/BOOT/" in other.led_by.upper()
        return "grub-install --removable" if is_removable else "grub-install"
    if path_exists(host, _SHIM_INSTALL):
        return "shim-install"
    return f"mv {other.led_by} /root/ && dnf reinstall grub2-common"


# --- started by UEFI ------------------------------------------------------------------------


def _find_menus_reachable_via_uefi(own: HostGrubMenu) -> list[End]:
    started = read_booted_grub_image(own.host)
    return [None] if isinstance(started, Unknown) else _UefiChain(started, own).reachable_menus()


@dataclass(frozen=True, slots=True)
class _UefiChain:
    """The chain from a GRUB image to its menu. All methods may raise `OSError`."""

    started: BootedGrubImage
    own: HostGrubMenu

    def reachable_menus(self) -> list[End]:
        """Return the menus that GRUB may reach."""
        image = self._esp_path(self.started.path)
        steps = list_places_grub_looks_for_menu(
            _read_embedded_config(self.own.host, image), self.started.folder, self._read_esp_text
        )
        return (
            [None]
            if isinstance(steps, Unknown)
            else list(self._find_menus_via_script_steps(steps, image, 0))
        )

    def _find_menus_via_script_steps(
        self, steps: Sequence[NextGrubConfigFile], file: str, depth: int
    ) -> Iterator[End]:
        """Yield the menus that a file's steps may reach, up to the first certain step."""
        for step in steps:
            found = list(self._find_menus_via_grub_location(step.place, file, depth))
            yield from found
            if found and not step.perhaps:
                return

    def _find_menus_via_grub_location(
        self, place: MenuLocation, file: str, depth: int
    ) -> Iterator[End]:
        """Yield the menus that a step may reach; nothing if its file is missing."""
        esp, disk = self.started.esp, parent_disk_sysfs_path(self.own.host, self.started.esp)
        if place.by == STARTED_FROM or does_mount_match_grub_location(
            self.own.host, esp, place, disk
        ):
            yield from self._find_menus_via_esp_script(self._esp_path(place.path), depth)
        else:
            yield from self.own.reachable_menus(place, disk, file)

    def _find_menus_via_esp_script(self, path: str, depth: int) -> Iterator[End]:
        """Yield the menus that a script on the ESP leads to, including its own."""
        if not path_exists(self.own.host, path):
            return
        text = read_text(self.own.host.path(path), path, limit=_SCRIPT_LIMIT)
        if self.own.is_located_at(path) or isinstance(text, Unknown) or depth == _MAX_DEPTH:
            yield None
            return
        folder = path.removeprefix(self.started.esp.place).rpartition("/")[0]
        found = simulate_grub_script_on_esp(text, folder, self._read_esp_text)
        if isinstance(found, Unknown):
            yield None
            return
        ends = list(self._find_menus_via_script_steps(found.steps, path, depth + 1))
        yield from ends
        if found.has_menu and all(step.perhaps for step in found.steps):
            yield ForeignGrubMenu(path, path)
        elif not ends:
            yield None

    def _esp_path(self, path: str) -> str:
        return f"{self.started.esp.place}{path}"

    def _read_esp_text(self, path: str) -> str | None:
        """Return the text of a file on the ESP; None if it is not there, or cannot be read."""
        shown = self._esp_path(path)
        text = read_text(self.own.host.path(shown), shown, limit=_SCRIPT_LIMIT)
        return text if isinstance(text, str) and path_exists(self.own.host, shown) else None


def _read_embedded_config(host: Host, path: str) -> EmbeddedConfig | Unknown:
    """Read what is built into an image of GRUB, in small reads: it may be 4 MB large."""
    with host.path(path).open("rb", buffering=0) as file:

        def read(offset: int, size: int) -> bytes:
            return os.pread(file.fileno(), size, offset)

        size = os.fstat(file.fileno()).st_size
        sections = parse_sections(read(0, _HEAD), size, host.architecture, (SECTION,))
        if isinstance(sections, Unknown) or SECTION not in sections:
            return Unknown(f"{path} is not a GRUB image")
        return read_efi_embedded_config(read, sections[SECTION])


# --- started by a BIOS ----------------------------------------------------------------------


def _find_menus_reachable_via_bios(own: HostGrubMenu) -> list[End]:
    """Return the menus that GRUB may reach; unknown if another disk is bootable too."""
    home = find_mount_for_path(own.host, own.path)
    disks = () if isinstance(home, Unknown) else list_underlying_disks(own.host, home)
    ends = [end for disk in disks for end in _find_menus_reachable_from_disk(own, disk)]
    if ends and None not in ends and any(_find_other_bootable_disks(own.host, disks)):
        return [None]
    return ends


def _find_menus_reachable_from_disk(own: HostGrubMenu, disk: str) -> Iterator[End]:
    """Yield the menus that a disk's GRUB may reach; nothing if the disk is not bootable."""
    host, device = own.host, sysfs_name_to_device_path(disk)
    boot_sector = read_sectors_uncached(host, device, 0, SECTOR)
    if not _is_boot_sector_bootable(boot_sector):
        return
    image = read_grub_core_image(host, device, boot_sector)
    if not image or _is_core_image_installed_by_host(own, image):
        yield None
        return
    found = read_bios_embedded_config(image)
    steps = (
        found
        if isinstance(found, Unknown)
        else list_places_grub_looks_for_menu(found, "", lambda _: None)
    )
    if isinstance(steps, Unknown):
        yield None
        return
    folder = host.path(f"{_DISKS}/{disk}").resolve()
    # Only UEFI has a file next to the image.
    places = [step.place for step in steps if step.place.by != STARTED_FROM]
    ends = [end for place in places for end in own.reachable_menus(place, folder, device)]
    yield from ends or [None]


def read_grub_core_image(host: Host, disk: str, boot_sector: bytes) -> bytes:
    """Return the image of GRUB that a disk's boot sector loads; empty if there is none.

    Raises `OSError`.
    """
    sector = core_image_start_sector(boot_sector)
    first = read_sectors_uncached(host, disk, sector * SECTOR, SECTOR) if sector else b""
    if len(first) < SECTOR:
        return b""
    image, room = [first], MAX_SECTORS
    for start, count in list_sector_ranges_of_core_image(first, sector):
        size = min(count, room) * SECTOR
        image.append(read_sectors_uncached(host, disk, start * SECTOR, size))
        room -= size // SECTOR
    return b"".join(image)


def _is_core_image_installed_by_host(own: HostGrubMenu, image: bytes) -> bool:
    """Return whether an image is the one that this host's grub-install created last."""
    place = own.host.path(f"{own.path.rpartition('/')[0]}/{_PLATFORM}")
    made = place.read_bytes()[_PATCHED:] if place.is_file() else b""
    return bool(made) and image[_PATCHED:].startswith(made)


def _find_other_bootable_disks(host: Host, disks: Sequence[str]) -> Iterator[str]:
    """Yield the other bootable disks."""
    for folder in sorted(host.path(_DISKS).iterdir()):
        if folder.name in disks or folder.name.startswith(_NO_DISKS):
            continue
        try:
            boot_sector = read_sectors_uncached(
                host, sysfs_name_to_device_path(folder.name), 0, SECTOR
            )
        except OSError as error:
            if error.errno != errno.ENOMEDIUM:
                raise
            continue
        if _is_boot_sector_bootable(boot_sector):
            yield folder.name


def _is_boot_sector_bootable(boot_sector: bytes) -> bool:
    """Return whether a BIOS can boot this first sector; a plain GPT disk has no code in it."""
    return boot_sector[-2:] == b"\x55\xaa" and any(boot_sector[:CODE])
