"""Reads systemd-boot's menu: its partition, its EFI variables, and what they held before ours."""

import os
from collections.abc import Sequence
from typing import Final

from trialboot.core.facts import Unknown
from trialboot.core.formats.pe import HEAD
from trialboot.core.loaders.bls import FILE_LIMIT
from trialboot.core.loaders.menu import SYSTEMD_BOOT, Menu
from trialboot.core.loaders.systemd_boot import (
    ENTRY_PREFERRED,
    LOADER_VENDOR,
    NOTHING_BEFORE,
    OURS,
    VARIABLE_LIMIT,
    Before,
    Choices,
    has_counted_ids,
    image_of,
    menu_of,
    parse_before,
    parse_default,
    parse_features,
    parse_names,
    parse_variable,
    why_it_waits,
)
from trialboot.core.loaders.uki import (
    TEXT_LIMIT,
    ImageFile,
    ImageSection,
    UnifiedImage,
    parse_image,
    parse_sections,
)
from trialboot.host import efi_variables
from trialboot.host.door import Host
from trialboot.host.efi_variables import VARIABLES
from trialboot.host.mounts import udev_words
from trialboot.loaders.boot_files import (
    BLOCK_LIMIT,
    ENTRIES,
    FIRMWARE,
    distinct_folders,
    is_there,
    known_mounts,
    named_files,
    names_in,
    read_content,
    read_entry_files,
    read_text,
)
from trialboot.loaders.errors import answering, known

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


def boot_partition(host: Host) -> str:
    """Return the mount point of the partition with systemd-boot's entries: XBOOTLDR or the ESP.

    Without such a partition it is /boot.
    """
    folders = _partitions(host, _BOOT_OR_ESP)
    return next((f for f in folders if is_there(host, f"{f}/{ENTRIES}")), _BOOT_OR_ESP[0])


def started_from(host: Host) -> str:
    """Return the id of the partition that systemd-boot was started from, if it is not mounted.

    A second disk may have an ESP of its own, with other entries. Empty also if it is not known.
    """
    started = read_variable(host, "LoaderDevicePartUUID")
    devices = {m.place: m.device for m in known_mounts(host) if m.place in ESP_OR_BOOT}
    words = [udev_words(host, device) for device in devices.values()]
    ids = ["" if isinstance(w, Unknown) else w.get("ID_PART_ENTRY_UUID", "") for w in words]
    if isinstance(started, Unknown) or not ids or "" in ids or started.lower() in ids:
        return ""
    return started


def _partitions(host: Host, folders: Sequence[str]) -> list[str]:
    """Return the folders that are partitions which systemd-boot reads, each once.

    /boot on another file system may have the entries of another loader.
    """
    kinds = {mount.place: mount.file_system for mount in known_mounts(host)}
    read = [folder for folder in folders if kinds.get(folder) in _READ] if kinds else folders
    return distinct_folders(host, read)


def read_loader_info(host: Host) -> str | Unknown:
    """Return the boot loader's own name and version; empty if it has not set the variable."""
    return read_variable(host, "LoaderInfo")


def read_loader_features(host: Host) -> int | Unknown:
    """Return LoaderFeatures: one bit for each feature of the loader."""
    shown = f"{VARIABLES}/LoaderFeatures-{LOADER_VENDOR}"
    raw = read_content(host.path(shown), shown, limit=VARIABLE_LIMIT)
    return raw if isinstance(raw, Unknown) else parse_features(raw)


def has_secure_boot(host: Host) -> bool:
    """Return whether the firmware verifies what it starts; True if that cannot be read."""
    try:
        return efi_variables.read(host, "SecureBoot") not in {None, b"\0"}
    except OSError:
        return True


def read_before(host: Host) -> Before | Unknown:
    """Return the host's own values of systemd-boot's variables; none without the file."""
    shown = f"{boot_partition(host)}/trialboot/{BEFORE_FILE}"
    text = read_text(host.path(shown), shown, limit=FILE_LIMIT)
    if isinstance(text, Unknown) or not text:
        return text or NOTHING_BEFORE
    before = parse_before(text)
    return Unknown(f"{shown}: {before.why}") if isinstance(before, Unknown) else before


@answering
def read_systemd_boot(host: Host) -> Menu:
    """Read the menu: files of the partition, and the variables that choose among them."""
    folders = [] if started_from(host) else _partitions(host, ESP_OR_BOOT)
    files = known(read_entry_files(host, folders))
    images = known(named_files(host, folders, _IMAGES, ".efi"))
    choices = _read_choices(host, folders)
    shown = [f for f in files if not (image := image_of(f)) or is_there(host, image)]
    unified = [_image_file(host, *place) for place in images]
    return menu_of(shown, [image for image in unified if image], choices)


def _image_file(host: Host, folder: str, name: str) -> ImageFile | None:
    """Read a file of `EFI/Linux`; None if systemd-boot does not show it."""
    path = f"{folder}/{_IMAGES}/{name}"
    image = _read_image(host, path)
    if image is None:
        return None
    # Files that add to the image's command line or initrd (systemd-stub(7)).
    additions = [p for p in (f"{path}.extra.d", f"{folder}/{_ADDITIONS}") if names_in(host, p, "")]
    if additions:
        image = Unknown(f"{additions[0]} adds to it, which is not read yet")
    return ImageFile(name=name, folder=folder, image=image)


def _read_image(host: Host, path: str) -> UnifiedImage | Unknown | None:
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
    return parse_image(sections, *texts)


def read_settings(host: Host) -> str | Unknown:
    """Return loader.conf; empty without one."""
    return _settings(host, _partitions(host, ESP_OR_BOOT))


def _settings(host: Host, folders: Sequence[str]) -> str | Unknown:
    places = [f"{folder}/{SETTINGS}" for folder in folders or ESP_OR_BOOT]
    place = next((place for place in places if is_there(host, place)), places[-1])
    return read_text(host.path(place), place, limit=FILE_LIMIT)


def _read_choices(host: Host, folders: Sequence[str]) -> Choices:
    settings = known(_settings(host, folders))
    values = [known(read_variable(host, name)) for name in _VARIABLES]
    default, once, last, booted, preferred, timeout = values
    follows_preferred = prefers_entries(host)
    return Choices(
        architecture=host.architecture.efi,
        file=parse_default(settings),
        preferred=preferred if follows_preferred else "",
        file_preferred=parse_default(settings, "preferred") if follows_preferred else "",
        is_counted=_has_counted_ids(host),
        default=default,
        once=once,
        last=last,
        booted=booted,
        before=known(read_before(host)),
        waits=why_it_waits(settings, timeout),
    )


def prefers_entries(host: Host) -> bool:
    """Return whether this systemd-boot supports LoaderEntryPreferred; True if unknown."""
    features = read_loader_features(host)
    return isinstance(features, Unknown) or bool(features & ENTRY_PREFERRED)


def why_not_by_variables(host: Host) -> str:
    """Return the variable that keeps systemd-boot from booting our entry, or an empty string.

    Used when the loader's partition cannot be read. The result is also empty for another loader,
    and without efivarfs: then nobody has written the variables since the loader started this boot.
    """
    info = read_loader_info(host)
    is_other = isinstance(info, str) and not info.startswith(SYSTEMD_BOOT)
    if is_other or not names_in(host, VARIABLES, ""):
        return ""
    wanted = {"LoaderEntryOneShot": "", "LoaderEntryDefault": OURS}
    if prefers_entries(host):
        wanted["LoaderEntryPreferred"] = OURS
    for name, ours in wanted.items():
        value = read_variable(host, name)
        if isinstance(value, Unknown):
            return value.why
        if value.lower() != ours:
            return f"{name} is «{value}»"
    return ""


def _has_counted_ids(host: Host) -> bool | None:
    shown = f"{VARIABLES}/LoaderEntries-{LOADER_VENDOR}"
    names = read_content(host.path(shown), shown, limit=BLOCK_LIMIT)
    info = read_loader_info(host)
    return has_counted_ids(
        "" if isinstance(info, Unknown) else info,
        () if isinstance(names, Unknown) else parse_names(names),
    )


def read_variable(host: Host, name: str) -> str | Unknown:
    """Read one of the loader's EFI variables; empty if it is not set, or if there is no EFI."""
    if not is_there(host, FIRMWARE):
        return ""
    shown = f"{VARIABLES}/{name}-{LOADER_VENDOR}"
    content = read_content(host.path(shown), shown, limit=VARIABLE_LIMIT)
    if isinstance(content, Unknown):
        return content
    if not content:
        others = names_in(host, VARIABLES, "")
        is_mounted = isinstance(others, list) and bool(others)  # firmware always has variables
        return "" if is_mounted else Unknown(f"{VARIABLES} shows no variable")
    value = parse_variable(content)
    return Unknown(f"{shown}: {value.why}") if isinstance(value, Unknown) else value
