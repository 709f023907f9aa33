"""Removes the known-good's kernel arguments from other boot entries, and reports other copies.

The kernel-install plugin removes them immediately, but it may not have been installed when an
entry was created.
"""

from collections.abc import Iterator
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.menus.bls import FILE_LIMIT
from trialboot.core.menus.known_good_entry_edits import (
    find_trialboot_kernel_argument,
    strip_copied_trialboot_arguments,
)
from trialboot.core.menus.menu import KNOWN_GOOD, Menu
from trialboot.host.files import write_durably
from trialboot.host.host import Host
from trialboot.loaders.boot_files import (
    ENTRIES,
    deduplicate_folders,
    list_file_names,
    path_exists,
    read_text,
)
from trialboot.loaders.errors import naming
from trialboot.loaders.systemd_boot_files import ESP_OR_BOOT, read_systemd_boot_menu

_COMMAND_LINES: Final = ("/etc/kernel/cmdline", "/usr/lib/kernel/cmdline", "/etc/default/grub")
"""Files that new boot entries take their arguments from."""
_IMAGES: Final = "EFI/Linux"


def strip_inherited_arguments(host: Host) -> tuple[str, ...]:
    """Remove the arguments from all boot entries except ours; return the changed files.

    Raises `LoaderError`.
    """
    return tuple(
        path
        for folder in deduplicate_folders(host, ESP_OR_BOOT)
        for path in _list_files(host, f"{folder}/{ENTRIES}", ".conf")
        if not path.endswith(f"/{KNOWN_GOOD}.conf")
        and _strip_arguments_from_entry_file(host, path)
    )


def _list_files(host: Host, folder: str, ending: str) -> Iterator[str]:
    names = list_file_names(host, folder, ending)
    yield from () if isinstance(names, Unknown) else (f"{folder}/{name}" for name in names)


def _strip_arguments_from_entry_file(host: Host, path: str) -> bool:
    place = host.path(path)
    text = read_text(place, path, limit=FILE_LIMIT)
    clean = text if isinstance(text, Unknown) else strip_copied_trialboot_arguments(text)
    if isinstance(clean, Unknown) or clean == text:
        return False
    with naming(path):
        content = clean.encode("utf-8", "surrogateescape")
        write_durably(place, content, mode=place.stat().st_mode & 0o777)
    return True


def collect_inherited_argument_warnings(host: Host) -> tuple[str, ...]:
    """Return a message for each file that has these arguments and that we must not write."""
    return (*_iter_warnings_for_cmdline_files(host), *_iter_warnings_for_ukis(host))


def _iter_warnings_for_cmdline_files(host: Host) -> Iterator[str]:
    for path in (*_COMMAND_LINES, *_list_files(host, "/etc/default/grub.d", ".cfg")):
        text = read_text(host.path(path), path, limit=FILE_LIMIT)
        if word := "" if isinstance(text, Unknown) else find_trialboot_kernel_argument(text):
            yield (
                f"{path} has «{word}», which is for the known-good's own entry: delete such "
                "arguments there, because each new kernel gets them"
            )


def _iter_warnings_for_ukis(host: Host) -> Iterator[str]:
    if not any(path_exists(host, f"{folder}/{_IMAGES}") for folder in ESP_OR_BOOT):
        return
    menu = read_systemd_boot_menu(host)
    for entry in menu.entries if isinstance(menu, Menu) else ():
        if word := entry.image and find_trialboot_kernel_argument(entry.arguments):
            yield (
                f"the unified kernel image {entry.name} has «{word}», which is for the "
                "known-good's own entry: write this host's arguments to /etc/kernel/cmdline, and "
                "rebuild it"
            )
