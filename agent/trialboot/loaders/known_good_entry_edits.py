"""Compares the known-good's entry in this host's menu with the kept boot set that it is for.

The entry belongs to trialboot, but tools that change the options of every boot entry change it
too. trialboot's own additions to a boot set are ignored, because the previous release may have
written them.
"""

import re
import shlex
from collections.abc import Iterator, Sequence
from functools import partial
from typing import Final, NamedTuple

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.menus.grub_lexer import split_commands, to_kernel_command_line
from trialboot.core.menus.kept_boot_files import KeptBootFiles
from trialboot.core.menus.known_good_entry_edits import (
    describe_argument_changes,
    describe_changed_bls_keys,
    find_foreign_commands,
)
from trialboot.core.menus.menu import (
    FIRMWARE_WORD,
    GRUB,
    KNOWN_GOOD,
    MODULES_WORD,
    SYSTEMD_BOOT,
    Menu,
    MenuEntry,
)
from trialboot.core.text.secret_masking import mask_secrets
from trialboot.host.host import Host
from trialboot.loaders.boot_files import ENTRIES, GRUB_CFG
from trialboot.loaders.known_good_file import KNOWN_GOOD_FILE
from trialboot.loaders.menu_files import menu_path_to_host_path
from trialboot.loaders.systemd_boot_files import boot_partition_mount_point

_ENTRY: Final = "its boot entry now"
_ASSIGNMENT: Final = re.compile(r"(\w+)=(.*)", re.ASCII)


class _ExpectedEntry(NamedTuple):
    """What our entry should load, with paths of the host."""

    kernel: str
    initrds: tuple[str, ...]
    devicetree: str
    command_line: str


def find_foreign_edits_to_known_good(
    host: Host, menu: Menu, kept: KeptBootFiles
) -> tuple[str, ...]:
    """Return what somebody else has changed in the known-good's entry, or in known-good.sh.

    Empty if the menu has no such entry. Changes that the boot loader ignores are not reported.
    """
    script = (
        _describe_known_good_sh_edits(host, kept)
        if menu.loader == GRUB and _find_known_good_entry(menu)
        else ()
    )
    return (*find_foreign_edits_in_menu(host, menu, kept), *script)


def find_foreign_edits_in_menu(host: Host, menu: Menu, kept: KeptBootFiles) -> tuple[str, ...]:
    """Return what somebody else has changed in the entry that the boot loader reads."""
    entry = _find_known_good_entry(menu)
    if entry is None:
        return ()
    written = _build_expected_entry(kept, entry.initrds)
    return (
        *_describe_entry_differences(host, entry, written),
        *_describe_edits_to_remaining_lines(host, menu.loader),
    )


def find_foreign_edits_in_draft_menu(host: Host, menu: Menu) -> tuple[str, ...]:
    """Return how our entry in a new GRUB menu differs from the file for 09_trialboot."""
    entry, written = _find_known_good_entry(menu), _read_known_good_sh(host)
    if isinstance(written, Unknown):
        return (written.why,)
    return () if entry is None else tuple(_describe_entry_differences(host, entry, written))


def _find_known_good_entry(menu: Menu) -> MenuEntry | None:
    """Return the entry that the boot loader uses as the known-good: the first with its id."""
    return next((entry for entry in menu.entries if entry.id == KNOWN_GOOD), None)


def _build_expected_entry(kept: KeptBootFiles, named: Sequence[str]) -> _ExpectedEntry:
    """Return what our entry should load. trialboot's second initrd may be missing from `named`."""
    has_second = any(word.startswith((FIRMWARE_WORD, MODULES_WORD)) for word in kept.words)
    initrds = kept.initrds[:-1] if has_second and len(named) < len(kept.initrds) else kept.initrds
    return _ExpectedEntry(kept.kernel, initrds, kept.devicetree, kept.command_line)


def _describe_entry_differences(
    host: Host, entry: MenuEntry, written: _ExpectedEntry
) -> Iterator[str]:
    if entry.uncertainty:
        yield f"{_ENTRY} is not understood: {entry.uncertainty}"
        return
    if not _are_same_files(host, [entry.kernel], [written.kernel]):
        yield f"{_ENTRY} starts {entry.kernel or 'no kernel'}"
    if not _are_same_files(host, entry.initrds, written.initrds):
        yield f"{_ENTRY} loads {' '.join(entry.initrds) or 'no initrd'}"
    trees = [entry.devicetree], [written.devicetree]
    if any(map(any, trees)) and not _are_same_files(host, *trees):
        named = f"the device tree {entry.devicetree}" if entry.devicetree else "no device tree"
        yield f"{_ENTRY} loads {named}"
    if difference := describe_argument_changes(entry.arguments, written.command_line):
        yield f"{_ENTRY} {difference}"


def _are_same_files(host: Host, named: Sequence[str], written: Sequence[str]) -> bool:
    """Return whether a menu names the files of the boot store, whatever their paths.

    A missing boot store file is not an edit: it is reported separately, as missing.
    """
    return len(named) == len(written) and all(map(partial(_is_same_file, host), named, written))


def _is_same_file(host: Host, named: str, written: str) -> bool:
    place = menu_path_to_host_path(host, named)
    if isinstance(place, Unknown):
        return not host.exists(written) and written.endswith(named)
    return host.exists(written) and host.path(place).samefile(host.path(written))


def _describe_edits_to_remaining_lines(host: Host, loader: str) -> Iterator[str]:
    """Yield the changes to our entry other than to its kernel, initrds and arguments."""
    if loader == GRUB:
        for command in find_foreign_commands(_read_text(host, GRUB_CFG)):
            yield f"{_ENTRY} has «{mask_secrets(command)}»"
        return
    folder = boot_partition_mount_point(host) if loader == SYSTEMD_BOOT else "/boot"
    for other in describe_changed_bls_keys(
        _read_text(host, f"{folder}/{ENTRIES}/{KNOWN_GOOD}.conf"), loader
    ):
        yield f"{_ENTRY} {other}"


def _describe_known_good_sh_edits(host: Host, kept: KeptBootFiles) -> Iterator[str]:
    """Yield what the next update-grub would change; without the file it removes the entry."""
    if not host.exists(KNOWN_GOOD_FILE):
        return
    script = _read_known_good_sh(host)
    if isinstance(script, Unknown):
        yield script.why
        return
    written = _build_expected_entry(kept, script.initrds)
    if difference := describe_argument_changes(script.command_line, written.command_line):
        yield f"{KNOWN_GOOD_FILE} now {difference}"
    if script[:3] != written[:3]:
        yield f"{KNOWN_GOOD_FILE} now names other files"


def _read_known_good_sh(host: Host) -> _ExpectedEntry | Unknown:
    """Read the file for 09_trialboot, from which the next update-grub generates the entry."""
    values: dict[str, str] = {}
    for line in filter(None, map(str.strip, _read_text(host, KNOWN_GOOD_FILE).splitlines())):
        assignment = _ASSIGNMENT.fullmatch(line)
        if assignment:
            values[assignment[1]] = assignment[2]
        elif not line.startswith("#"):
            return Unknown(f"{KNOWN_GOOD_FILE} now has «{mask_secrets(line)}»")
    try:
        kernel, initrds, script = (
            " ".join(shlex.split(values[name])) for name in ("KERNEL", "INITRDS", "COMMAND_LINE")
        )
        devicetree = " ".join(shlex.split(values.get("DEVICETREE", "")))
    except (KeyError, ValueError):
        return Unknown(f"{KNOWN_GOOD_FILE} no longer describes the known-good")
    words = split_commands(f"linux {script}")[0][1:]
    return _ExpectedEntry(
        kernel, tuple(initrds.split()), devicetree, to_kernel_command_line(words)
    )


def _read_text(host: Host, path: str) -> str:
    """Return the text of a file. Raises `OSError`."""
    return host.path(path).read_bytes().decode("utf-8", "surrogateescape")
