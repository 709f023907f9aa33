"""Reads systemd-boot's menu: its partition, its EFI variables, and what they held before ours."""

import os
from collections.abc import Sequence
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.formats.pe import HEAD
from trialboot.core.menus.bls import FILE_LIMIT
from trialboot.core.menus.menu import SYSTEMD_BOOT, Menu
from trialboot.core.menus.systemd_boot import (
    ENTRY_PREFERRED,
    LOADER_VENDOR,
    NOTHING_BEFORE,
    OURS,
    VARIABLE_LIMIT,
    EntrySelectionSettings,
    OriginalLoaderSettings,
    build_menu,
    entry_image_path,
    ids_have_boot_counters,
    parse_entry_ids,
    parse_loader_conf_setting,
    parse_loader_features,
    parse_original_settings,
    parse_string_variable,
    why_menu_waits_for_key,
)
from trialboot.core.menus.uki import (
    TEXT_LIMIT,
    ImageFile,
    ImageSection,
    UnifiedImage,
    parse_sections,
    parse_unified_image,
)
from trialboot.host.boot import efi_variables
from trialboot.host.boot.efi_variables import VARIABLES
from trialboot.host.file_systems.mounts import read_udev_properties
from trialboot.host.host import Host
from trialboot.loaders.boot_files import (
    BLOCK_LIMIT,
    ENTRIES,
    FIRMWARE,
    deduplicate_folders,
    list_file_names,
    list_files_in_folders,
    path_exists,
    read_bls_entry_files,
    read_bytes_with_size_limit,
    read_mounts_or_empty,
    read_text,
)
from trialboot.loaders.errors import raise_if_unknown, return_unknown_on_loader_error

BEFORE_FILE: Final = "systemd-boot-before.json"
"""In the folder of the kept boot sets: what systemd-boot's variables held before ours."""
SETTINGS: Final = "loader/loader.conf"
_IMAGES: Final = "EFI/Linux"
_ADDITIONS: Final = "loader/addons"
ESP_OR_BOOT: Final = ("/efi", "/boot/efi", "/boot")
"""The mount points of the ESP and the boot partition. The ESP is first: it has the settings."""
_BOOT_OR_ESP: Final = ("/boot", "/efi", "/boot/efi")
"""The same mount points with the boot partition first, as in systemd's tools (bootctl(1))."""
_READ: Final = frozenset({"vfat", "autofs"})
"""File systems of partitions that the firmware reads; autofs mounts one on first access."""
_VARIABLES: Final = (
    "LoaderEntryDefault",
    "LoaderEntryOneShot",
    "LoaderEntryLastBooted",
    "LoaderEntrySelected",
    "LoaderEntryPreferred",
    "LoaderConfigTimeout",
)


def boot_partition_mount_point(host: Host) -> str:
    """Return the mount point of the partition with systemd-boot's entries: XBOOTLDR or the ESP.

    Without such a partition it is /boot.
    """
    folders = _list_loader_partition_mounts(host, _BOOT_OR_ESP)
    return next((f for f in folders if path_exists(host, f"{f}/{ENTRIES}")), _BOOT_OR_ESP[0])


def find_unmounted_loader_partition(host: Host) -> str:
    """Return the id of the partition that systemd-boot was started from, if it is not mounted.

    A second disk may have an ESP of its own, with other entries. Empty also if it is not known.
    """
    started = read_variable(host, "LoaderDevicePartUUID")
    devices = {m.place: m.device for m in read_mounts_or_empty(host) if m.place in ESP_OR_BOOT}
    words = [read_udev_properties(host, device) for device in devices.values()]
    ids = ["" if isinstance(w, Unknown) else w.get("ID_PART_ENTRY_UUID", "") for w in words]
    if isinstance(started, Unknown) or not ids or "" in ids or started.lower() in ids:
        return ""
    return started


def _list_loader_partition_mounts(host: Host, folders: Sequence[str]) -> list[str]:
    """Return the folders that are partitions which systemd-boot reads, each once.

    /boot on another file system may have the entries of another loader.
    """
    kinds = {mount.place: mount.file_system for mount in read_mounts_or_empty(host)}
    read = [folder for folder in folders if kinds.get(folder) in _READ] if kinds else folders
    return deduplicate_folders(host, read)


def read_loader_info(host: Host) -> str | Unknown:
    """Return the boot loader's own name and version; empty if it has not set the variable."""
    return read_variable(host, "LoaderInfo")


def read_loader_features(host: Host) -> int | Unknown:
    """Return LoaderFeatures: one bit for each feature of the loader."""
    shown = f"{VARIABLES}/LoaderFeatures-{LOADER_VENDOR}"
    raw = read_bytes_with_size_limit(host.path(shown), shown, limit=VARIABLE_LIMIT)
    return raw if isinstance(raw, Unknown) else parse_loader_features(raw)


def is_secure_boot_enabled(host: Host) -> bool:
    """Return whether the firmware verifies what it starts; True if that cannot be read."""
    try:
        return efi_variables.read(host, "SecureBoot") not in {None, b"\0"}
    except OSError:
        return True


def read_efi_variables_backup(host: Host) -> OriginalLoaderSettings | Unknown:
    """Return the host's own values of systemd-boot's variables; none without the file."""
    shown = f"{boot_partition_mount_point(host)}/trialboot/{BEFORE_FILE}"
    text = read_text(host.path(shown), shown, limit=FILE_LIMIT)
    if isinstance(text, Unknown) or not text:
        return text or NOTHING_BEFORE
    before = parse_original_settings(text)
    return Unknown(f"{shown}: {before.why}") if isinstance(before, Unknown) else before


@return_unknown_on_loader_error
def read_systemd_boot_menu(host: Host) -> Menu:
    """Read the menu: files of the partition, and the variables that choose among them."""
    folders = (
        []
        if find_unmounted_loader_partition(host)
        else _list_loader_partition_mounts(host, ESP_OR_BOOT)
    )
    files = raise_if_unknown(read_bls_entry_files(host, folders))
    images = raise_if_unknown(list_files_in_folders(host, folders, _IMAGES, ".efi"))
    choices = _read_settings_that_select_entry(host, folders)
    shown = [f for f in files if not (image := entry_image_path(f)) or path_exists(host, image)]
    unified = [_read_uki_file(host, *place) for place in images]
    return build_menu(shown, [image for image in unified if image], choices)


def _read_uki_file(host: Host, folder: str, name: str) -> ImageFile | None:
    """Read a file of `EFI/Linux`; None if systemd-boot does not show it."""
    path = f"{folder}/{_IMAGES}/{name}"
    image = _read_uki_headers(host, path)
    if image is None:
        return None
    # Files that add to the image's command line or initrd (systemd-stub(7)).
    additions = [
        p for p in (f"{path}.extra.d", f"{folder}/{_ADDITIONS}") if list_file_names(host, p, "")
    ]
    if additions:
        image = Unknown(f"{additions[0]} adds to it, which is not read yet")
    return ImageFile(name=name, folder=folder, image=image)


def _read_uki_headers(host: Host, path: str) -> UnifiedImage | Unknown | None:
    """Read only the headers and text sections of a unified kernel image."""
    try:
        with host.path(path).open("rb") as file:
            size = os.fstat(file.fileno()).st_size
            sections = parse_sections(file.read(HEAD), size, host.architecture)
            if isinstance(sections, Unknown):
                return sections
            texts = []
            for name in (".cmdline", ".osrel", ".uname"):
                place = sections.get(name, ImageSection(0, 0))
                if place.size > TEXT_LIMIT:
                    return Unknown(f"its {name} has more than {TEXT_LIMIT} bytes")
                file.seek(place.offset)
                texts.append(file.read(place.size))
    except OSError as error:
        return Unknown(f"{path}: {error.strerror}")
    return parse_unified_image(sections, *texts)


def read_loader_conf(host: Host) -> str | Unknown:
    """Return loader.conf; empty without one."""
    return _read_loader_conf_in_folders(host, _list_loader_partition_mounts(host, ESP_OR_BOOT))


def _read_loader_conf_in_folders(host: Host, folders: Sequence[str]) -> str | Unknown:
    places = [f"{folder}/{SETTINGS}" for folder in folders or ESP_OR_BOOT]
    place = next((place for place in places if path_exists(host, place)), places[-1])
    return read_text(host.path(place), place, limit=FILE_LIMIT)


def _read_settings_that_select_entry(host: Host, folders: Sequence[str]) -> EntrySelectionSettings:
    settings = raise_if_unknown(_read_loader_conf_in_folders(host, folders))
    values = [raise_if_unknown(read_variable(host, name)) for name in _VARIABLES]
    default, once, last, booted, preferred, timeout = values
    follows_preferred = supports_preferred_entry(host)
    return EntrySelectionSettings(
        architecture=host.architecture.efi,
        file=parse_loader_conf_setting(settings),
        preferred=preferred if follows_preferred else "",
        file_preferred=parse_loader_conf_setting(settings, "preferred")
        if follows_preferred
        else "",
        is_counted=_do_entry_ids_include_boot_counters(host),
        default=default,
        once=once,
        last=last,
        booted=booted,
        before=raise_if_unknown(read_efi_variables_backup(host)),
        waits=why_menu_waits_for_key(settings, timeout),
    )


def supports_preferred_entry(host: Host) -> bool:
    """Return whether this systemd-boot supports LoaderEntryPreferred; True if unknown."""
    features = read_loader_features(host)
    return isinstance(features, Unknown) or bool(features & ENTRY_PREFERRED)


def why_efi_vars_select_other_entry(host: Host) -> str:
    """Return the variable that keeps systemd-boot from booting our entry, or an empty string.

    Used when the loader's partition cannot be read. The result is also empty for another loader,
    and without efivarfs: then nobody has written the variables since the loader started this boot.
    """
    info = read_loader_info(host)
    is_other = isinstance(info, str) and not info.startswith(SYSTEMD_BOOT)
    if is_other or not list_file_names(host, VARIABLES, ""):
        return ""
    wanted = {"LoaderEntryOneShot": "", "LoaderEntryDefault": OURS}
    if supports_preferred_entry(host):
        wanted["LoaderEntryPreferred"] = OURS
    for name, ours in wanted.items():
        value = read_variable(host, name)
        if isinstance(value, Unknown):
            return value.why
        if value.lower() != ours:
            return f"{name} is «{value}»"
    return ""


def _do_entry_ids_include_boot_counters(host: Host) -> bool | None:
    shown = f"{VARIABLES}/LoaderEntries-{LOADER_VENDOR}"
    names = read_bytes_with_size_limit(host.path(shown), shown, limit=BLOCK_LIMIT)
    info = read_loader_info(host)
    return ids_have_boot_counters(
        "" if isinstance(info, Unknown) else info,
        () if isinstance(names, Unknown) else parse_entry_ids(names),
    )


def read_variable(host: Host, name: str) -> str | Unknown:
    """Read one of the loader's EFI variables; empty if it is not set, or if there is no EFI."""
    if not path_exists(host, FIRMWARE):
        return ""
    shown = f"{VARIABLES}/{name}-{LOADER_VENDOR}"
    content = read_bytes_with_size_limit(host.path(shown), shown, limit=VARIABLE_LIMIT)
    if isinstance(content, Unknown):
        return content
    if not content:
        others = list_file_names(host, VARIABLES, "")
        is_mounted = isinstance(others, list) and bool(others)  # firmware always has variables
        return "" if is_mounted else Unknown(f"{VARIABLES} shows no variable")
    value = parse_string_variable(content)
    return Unknown(f"{shown}: {value.why}") if isinstance(value, Unknown) else value
