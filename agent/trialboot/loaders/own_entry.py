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

from trialboot.core.facts import Unknown
from trialboot.core.loaders.grub_lexer import as_command_line, commands_of
from trialboot.core.loaders.kept_boot import KeptBoot
from trialboot.core.loaders.menu import (
    FIRMWARE_WORD,
    GRUB,
    KNOWN_GOOD,
    MODULES_WORD,
    SYSTEMD_BOOT,
    Menu,
    MenuEntry,
)
from trialboot.core.loaders.own_entry import other_arguments, other_commands, other_lines
from trialboot.core.regex import regex
from trialboot.host.door import Host
from trialboot.loaders.boot_files import ENTRIES, GRUB_CFG
from trialboot.loaders.known_good_file import KNOWN_GOOD_FILE
from trialboot.loaders.menu_files import host_path
from trialboot.loaders.systemd_boot_files import boot_partition

_ENTRY: Final = "its boot entry now"
_ASSIGNMENT: Final = regex(r"(\w+)=(.*)", re.ASCII)


class _Written(NamedTuple):
    """What our entry should load, with paths of the host."""

    kernel: str
    initrds: tuple[str, ...]
    devicetree: str
    command_line: str


def edits(host: Host, menu: Menu, kept: KeptBoot) -> tuple[str, ...]:
    """Return what somebody else has changed in the known-good's entry, or in known-good.sh.

    Empty if the menu has no such entry. Changes that the boot loader ignores are not reported.
    """
    script = (
        _edits_of_script(host, kept) if menu.loader == GRUB and _known_good_entry(menu) else ()
    )
    return (*edits_in_menu(host, menu, kept), *script)


def edits_in_menu(host: Host, menu: Menu, kept: KeptBoot) -> tuple[str, ...]:
    """Return what somebody else has changed in the entry that the boot loader reads."""
    entry = _known_good_entry(menu)
    if entry is None:
        return ()
    written = _expected(kept, entry.initrds)
    return (*_edits_of(host, entry, written), *_other_edits(host, menu.loader))


def edits_in_draft(host: Host, menu: Menu) -> tuple[str, ...]:
    """Return how our entry in a new GRUB menu differs from the file for 09_trialboot."""
    entry, written = _known_good_entry(menu), _read_script(host)
    if isinstance(written, Unknown):
        return (written.why,)
    return () if entry is None else tuple(_edits_of(host, entry, written))


def _known_good_entry(menu: Menu) -> MenuEntry | None:
    """Return the entry that the boot loader uses as the known-good: the first with its id."""
    return next((entry for entry in menu.entries if entry.id == KNOWN_GOOD), None)


def _expected(kept: KeptBoot, named: Sequence[str]) -> _Written:
    """Return what our entry should load. trialboot's second initrd may be missing from `named`."""
    has_second = any(word.startswith((FIRMWARE_WORD, MODULES_WORD)) for word in kept.words)
    initrds = kept.initrds[:-1] if has_second and len(named) < len(kept.initrds) else kept.initrds
    return _Written(kept.kernel, initrds, kept.devicetree, kept.command_line)


def _edits_of(host: Host, entry: MenuEntry, written: _Written) -> Iterator[str]:
    if entry.doubt:
        yield f"{_ENTRY} is not understood: {entry.doubt}"
        return
    if not _are_same(host, [entry.kernel], [written.kernel]):
        yield f"{_ENTRY} starts {entry.kernel or 'no kernel'}"
    if not _are_same(host, entry.initrds, written.initrds):
        yield f"{_ENTRY} loads {' '.join(entry.initrds) or 'no initrd'}"
    trees = [entry.devicetree], [written.devicetree]
    if any(map(any, trees)) and not _are_same(host, *trees):
        named = f"the device tree {entry.devicetree}" if entry.devicetree else "no device tree"
        yield f"{_ENTRY} loads {named}"
    if difference := other_arguments(entry.arguments, written.command_line):
        yield f"{_ENTRY} {difference}"


def _are_same(host: Host, named: Sequence[str], written: Sequence[str]) -> bool:
    """Return whether the files that a menu names are those of the vault, whatever their paths.

    A missing vault file is not an edit: it is reported separately, as missing.
    """
    return len(named) == len(written) and all(map(partial(_is_same, host), named, written))


def _is_same(host: Host, named: str, written: str) -> bool:
    place = host_path(host, named)
    if isinstance(place, Unknown):
        return not host.exists(written) and written.endswith(named)
    return host.exists(written) and host.path(place).samefile(host.path(written))


def _other_edits(host: Host, loader: str) -> Iterator[str]:
    """Yield the changes to our entry other than to its kernel, initrds and arguments."""
    if loader == GRUB:
        for command in other_commands(_text(host, GRUB_CFG)):
            yield f"{_ENTRY} has «{command}»"
        return
    folder = boot_partition(host) if loader == SYSTEMD_BOOT else "/boot"
    for other in other_lines(_text(host, f"{folder}/{ENTRIES}/{KNOWN_GOOD}.conf"), loader):
        yield f"{_ENTRY} {other}"


def _edits_of_script(host: Host, kept: KeptBoot) -> Iterator[str]:
    """Yield what the next update-grub would change; without the file it removes the entry."""
    if not host.exists(KNOWN_GOOD_FILE):
        return
    script = _read_script(host)
    if isinstance(script, Unknown):
        yield script.why
        return
    written = _expected(kept, script.initrds)
    if difference := other_arguments(script.command_line, written.command_line):
        yield f"{KNOWN_GOOD_FILE} now {difference}"
    if script[:3] != written[:3]:
        yield f"{KNOWN_GOOD_FILE} now names other files"


def _read_script(host: Host) -> _Written | Unknown:
    """Read the file for 09_trialboot, from which the next update-grub generates the entry."""
    values: dict[str, str] = {}
    for line in filter(None, map(str.strip, _text(host, KNOWN_GOOD_FILE).splitlines())):
        assignment = _ASSIGNMENT.fullmatch(line)
        if assignment:
            values[assignment[1]] = assignment[2]
        elif not line.startswith("#"):
            return Unknown(f"{KNOWN_GOOD_FILE} now has «{line}»")
    try:
        kernel, initrds, script = (
            " ".join(shlex.split(values[name])) for name in ("KERNEL", "INITRDS", "COMMAND_LINE")
        )
        devicetree = " ".join(shlex.split(values.get("DEVICETREE", "")))
    except (KeyError, ValueError):
        return Unknown(f"{KNOWN_GOOD_FILE} no longer describes the known-good")
    words = commands_of(f"linux {script}")[0][1:]
    return _Written(kernel, tuple(initrds.split()), devicetree, as_command_line(words))


def _text(host: Host, path: str) -> str:
    """Return the text of a file. Raises `OSError`."""
    return host.path(path).read_bytes().decode("utf-8", "surrogateescape")
