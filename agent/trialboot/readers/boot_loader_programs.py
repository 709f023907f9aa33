"""Reads what the firmware starts before the kernel: shim and GRUB on the ESP, or GRUB on disks."""

import errno
import hashlib
from collections.abc import Callable
from typing import BinaryIO, Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.formats import pe, sbat
from trialboot.core.menus import grub_image
from trialboot.core.menus.grub_image import SECTOR
from trialboot.core.update.boot_loader_programs import BootProgram, BootPrograms, GrubModules
from trialboot.host.boot import efi_variables
from trialboot.host.boot.disk_sectors import read_sectors_uncached
from trialboot.host.file_systems.hashes import Cache, cached_sha256
from trialboot.host.file_systems.mounts import (
    find_mount_for_path,
    list_underlying_disks,
    sysfs_name_to_device_path,
)
from trialboot.host.host import Host
from trialboot.loaders.esps import find_esp_for_load_option, read_booted_grub_image, read_esps
from trialboot.loaders.foreign_grub_menu import read_grub_core_image
from trialboot.loaders.uefi_boot_entries import read_boot_order_entries, read_current_boot_entry

_SHIM: Final = "605dab50-e046-4300-abb6-3dd810dd8b23"
"""Vendor of shim's variables (SHIM_LOCK_GUID)."""
_MONOLITHIC_BYTES: Final = 1 << 20
"""Only a GRUB with all its modules built in reaches this size, in bytes."""
_FOLDERS: Final = ("/boot/grub", "/boot/grub2")
_MAX_IMAGE: Final = 4 << 20
"""The maximum size of an image, in bytes; with all its modules GRUB has about three MiB."""
_FIRST_MODULE: Final = "normal.mod"
"""The module that GRUB loads first; it provides the menu."""
_NOT_STARTED: Final = frozenset({errno.ENOENT, errno.ENXIO, errno.ENOMEDIUM, errno.EIO})
"""Errors of a removed or failed disk, which the firmware cannot boot from either."""
_MAX_SECTION: Final = 16 << 10
"""The maximum size of a text section or of the string table, in bytes."""


def read_esp_programs(host: Host, cache: Cache) -> BootPrograms | Unknown:
    """Return the shim and GRUB that the firmware started, and whether it verifies them.

    No programs are returned if no ESP is mounted, because nothing writes to it then, or if
    something other than GRUB was started.
    """
    try:
        is_verified = _is_secure_boot_enforced(host)
        files = _efi_files_started_at_boot(host)
        programs = tuple(_read_efi_program(host, f, cache, is_verified=is_verified) for f in files)
        grub = (
            host,
            host.architecture.grub,
            "core.efi",
            cache,
            grub_image.hash_grub_core_code_in_efi_image,
        )
        modules = _read_grub_modules(*grub) if programs else None
        level = efi_variables.read(host, "SbatLevelRT", _SHIM) or b""
    except OSError as error:
        return Unknown(f"{error.filename or 'the ESP'}: {error.strerror}")
    return BootPrograms(
        programs=programs,
        modules=modules,
        is_verified=is_verified,
        revoked=level.decode("ascii", "replace"),
    )


def has_pe_signature(host: Host, path: str) -> bool | Unknown:
    """Return whether a kernel or another program has a signature, by any signer."""
    try:
        with host.path(path).open("rb") as file:
            headers = pe.parse_headers(file.read(pe.HEAD))
    except OSError as error:
        return Unknown(f"{path}: {error.strerror}")
    return headers.is_signed if headers else Unknown(f"{path} is not a UEFI program")


def _is_secure_boot_enforced(host: Host) -> bool:
    """Return whether Secure Boot is on, and the owner has not disabled verification in shim."""
    by_firmware = efi_variables.read(host, "SecureBoot") == b"\1"
    return by_firmware and efi_variables.read(host, "MokSBStateRT", _SHIM) != b"\1"


def _efi_files_started_at_boot(host: Host) -> tuple[str, ...]:
    """Return the file that the firmware started and the GRUB it led to; often the same file."""
    image = read_booted_grub_image(host)
    if isinstance(image, Unknown):
        return ()
    started, esps = read_current_boot_entry(host), read_esps(host)
    entries = [started] if started else read_boot_order_entries(host)
    options = (entry.option for entry in entries if find_esp_for_load_option(entry.option, esps))
    first = (
        next((option.file for option in options), "")
        or f"/{host.architecture.removable_media_path}"
    )
    # vfat is case-insensitive: an entry may spell the same file differently.
    paths = {path.lower(): f"{image.esp.place}{path}" for path in (first, image.path)}
    return tuple(path for path in paths.values() if host.path(path).is_file())


def _read_efi_program(host: Host, place: str, cache: Cache, *, is_verified: bool) -> BootProgram:
    path = host.path(place)
    content, size = cached_sha256(path, cache), path.stat().st_size
    with path.open("rb") as file:
        headers = pe.parse_headers(file.read(pe.HEAD))
        damage = _describe_pe_damage(headers, size, is_verified=is_verified)
        if headers is None or damage:
            return BootProgram(place=place, content=content, damage=damage)
        texts = pe.FileRange(headers.texts, _MAX_SECTION) if headers.texts else None
        sections = pe.resolve_long_section_names(headers.sections, _read_pe_section(file, texts))
        about = _read_pe_section(file, sections.get(".sbat")).decode("utf-8", "replace")
        level = _read_pe_section(file, sections.get(".sbatlevel"))
    # The owner may have requested another level for the next boot (mokutil --set-sbat-policy).
    has_policy = efi_variables.read(host, "SbatPolicy", _SHIM) is not None
    loads_modules = not headers.is_signed and size < _MONOLITHIC_BYTES

    def read_build_hash() -> str:
        return grub_image.hash_grub_core_code_in_efi_image(path.read_bytes())

    return BootProgram(
        place=place,
        content=content,
        version=sbat.parse_program_version(about),
        build=_cached_grub_build_hash(content, cache, read_build_hash) if loads_modules else "",
        generations=sbat.parse_sbat_generations(about),
        revokes="" if has_policy else sbat.parse_sbat_level_set_by_shim(level),
    )


def _describe_pe_damage(headers: pe.PeHeaders | None, size: int, *, is_verified: bool) -> str:
    """Return why the firmware would not start this file; empty if no damage is found."""
    if headers is None:
        return "no program" if size else "empty"
    signed_end = headers.signatures.offset + headers.signatures.size if is_verified else 0
    return "cut short" if size < max(headers.end, signed_end) else ""


def _read_pe_section(file: BinaryIO, part: pe.FileRange | None) -> bytes:
    if part is None:
        return b""
    file.seek(part.offset)
    return file.read(min(part.size, _MAX_SECTION))


def read_bios_grub_programs(host: Host, cache: Cache) -> BootPrograms | Unknown:
    """Return the GRUB of each disk below /boot, and its modules.

    A disk that boots something other than GRUB is left out. Other disks are not read: a pod's
    volume may hold a whole machine, with a GRUB of its own.
    """
    mount = find_mount_for_path(host, "/boot/grub")
    if isinstance(mount, Unknown):
        return mount
    try:
        modules = _read_grub_modules(
            host, "i386-pc", "core.img", cache, grub_image.hash_grub_core_code_in_bios_image
        )
        disks = list_underlying_disks(host, mount) if modules else ()
        found = [
            _read_grub_on_disk(host, sysfs_name_to_device_path(disk), cache) for disk in disks
        ]
    except OSError as error:
        return Unknown(f"{error.filename or 'a boot sector'}: {error.strerror}")
    return BootPrograms(programs=tuple(filter(None, found)), modules=modules)


def _read_grub_on_disk(host: Host, disk: str, cache: Cache) -> BootProgram | None:
    try:
        boot_sector = read_sectors_uncached(host, disk, 0, SECTOR)
    except OSError as error:
        if error.errno in _NOT_STARTED:
            return None
        raise
    image = read_grub_core_image(host, disk, boot_sector)
    if not image:
        return None
    content = hashlib.sha256(image).hexdigest()
    build = _cached_grub_build_hash(
        content, cache, lambda: grub_image.hash_grub_core_code_in_bios_image(image)
    )
    return BootProgram(place=disk, content=content, build=build)


def _read_grub_modules(
    host: Host, platform: str, image: str, cache: Cache, build_of: Callable[[bytes], str]
) -> GrubModules | None:
    """Return the modules of a platform, such as `i386-pc`; None if there are none.

    `image` is the file that grub-install creates together with them. Raises `OSError`.
    """
    folders = (f"{folder}/{platform}" for folder in _FOLDERS)
    folder = next((each for each in folders if host.path(f"{each}/{_FIRST_MODULE}").is_file()), "")
    if not folder:
        return None
    content = cached_sha256(host.path(f"{folder}/{_FIRST_MODULE}"), cache)
    place = host.path(f"{folder}/{image}")
    if not place.is_file():
        return GrubModules(folder=folder, content=content)

    def read_build_hash() -> str:
        with place.open("rb") as file:
            return build_of(file.read(_MAX_IMAGE))

    made = _cached_grub_build_hash(cached_sha256(place, cache), cache, read_build_hash)
    return GrubModules(folder=folder, content=content, build=made)


def _cached_grub_build_hash(content: str, cache: Cache, build: Callable[[], str]) -> str:
    """Return the GRUB build of the image with this hash; cached, because unpacking is slow."""
    key = f"grub:{content}"
    if key not in cache:
        cache[key] = build()
    return cache[key]
