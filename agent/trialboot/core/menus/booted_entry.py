"""Finds the menu entry that a running kernel was booted from, by its command line."""

import re
from typing import Final

from trialboot.core.basic_host_facts import EntryId, Unknown
from trialboot.core.formats.kernel_command_line import get_argument_value, without_our_panic
from trialboot.core.menus.menu import (
    BOOT_WORD,
    CANDIDATE,
    CANDIDATE_WORD,
    GRUBS,
    KNOWN_GOOD,
    NEEDS_INITRD,
    OUR_ENTRIES,
    SYSTEMD_BOOT,
    TWICE,
    Menu,
    MenuEntry,
)

_DOUBLED: Final = re.compile(r"\\\\(?=x[0-9A-Fa-f]{2})")
"""The backslash of `\\xHH`: GRUB 2.06 doubles it, newer ones do not (grub-core/lib/cmdline.c)."""
_IMAGE: Final = "BOOT_IMAGE="
_OURS: Final = "trialboot."
"""The prefix of our kernel arguments. An entry may inherit them and lose them again later."""
_ADDED_BY_GRUB: Final = (_IMAGE, "vt.handoff=", _OURS)


def find_booted_entry(menu: Menu, command_line: str) -> EntryId | Unknown:
    """Return the entry that a running kernel was booted from; the first if several match."""
    entries = possible_booted_entries(menu, command_line)
    return entries if isinstance(entries, Unknown) else entries[0]


def find_entry_of_booted_kernel(menu: Menu, command_line: str) -> MenuEntry | None:
    """Return the host's first entry for the kernel file that was booted, with any arguments.

    Not one that starts without an initrd first: this boot may show that the host needs it.
    """
    image = boot_image_path(command_line)
    own = (entry for entry in menu.entries if entry.id not in OUR_ENTRIES)
    if menu.loader == SYSTEMD_BOOT:
        return next((entry for entry in own if entry.id == menu.booted), None)
    return next((entry for entry in own if entry.kernel == image and not entry.again), None)


def possible_booted_entries(menu: Menu, command_line: str) -> tuple[EntryId, ...] | Unknown:
    """Return the entries that may have booted a running kernel: its initrd is not known."""
    if was_booted_from_known_good_entry(command_line, menu.booted) is True:
        kept = get_argument_value(command_line, BOOT_WORD)
        if kept == menu.known_good:
            return (KNOWN_GOOD,)
        return Unknown(f"no entry boots the kept boot set {kept} any more")
    if find_booted_candidate_fingerprint(command_line, menu.booted):
        return (CANDIDATE,)
    if menu.loader == SYSTEMD_BOOT:
        booted = _match_systemd_boot_entry(menu, command_line)
        return booted if isinstance(booted, Unknown) else (booted,)
    if menu.loader not in GRUBS:
        return _match_entries_by_arguments(menu, command_line)
    image = boot_image_path(command_line)
    return image if isinstance(image, Unknown) else _match_grub_entries(menu, image, command_line)


def was_booted_from_known_good_entry(command_line: str, selected: str) -> bool | Unknown:
    """Return whether the known-good's own entry has started a kernel with this command line.

    The arguments alone prove nothing, because kernel-install and other tools copy the running
    command line into the next kernel's entry. Only the boot loader's own report counts:
    systemd-boot names the entry (`selected`), and GRUB puts the kernel's path first.
    """
    return _was_booted_from(KNOWN_GOOD, BOOT_WORD, command_line, selected)


def find_booted_candidate_fingerprint(command_line: str, selected: str) -> str:
    """Return the fingerprint that our entry for a candidate has started; empty if it has not."""
    is_ours = _was_booted_from(CANDIDATE, CANDIDATE_WORD, command_line, selected) is True
    return str(get_argument_value(command_line, CANDIDATE_WORD)) if is_ours else ""


def _was_booted_from(
    entry: EntryId, word: str, command_line: str, selected: str
) -> bool | Unknown:
    kept = get_argument_value(command_line, word)
    if isinstance(kept, Unknown):
        return False
    if selected:
        return selected == entry
    image = boot_image_path(command_line)
    return image if isinstance(image, Unknown) else f"/trialboot/{kept}/" in image


def boot_image_path(command_line: str) -> str | Unknown:
    """Return the path of the kernel that GRUB started: the first `BOOT_IMAGE=`, not a copy."""
    images = [word for word in command_line.split() if word.startswith(_IMAGE)]
    if not images:
        return Unknown(f"{_IMAGE} is not on the command line")
    return re.sub(r"^\([^)]*\)", "", images[0].removeprefix(_IMAGE))


def _match_grub_entries(
    menu: Menu, kernel: str, command_line: str
) -> tuple[EntryId, ...] | Unknown:
    words = _comparable_kernel_arguments(command_line)
    of_kernel = [entry for entry in menu.entries if entry.kernel == kernel]
    if any(
        entry.again and _comparable_kernel_arguments(entry.again) == words for entry in of_kernel
    ):
        return Unknown(NEEDS_INITRD)
    fitting = [
        entry for entry in of_kernel if _comparable_kernel_arguments(entry.arguments) == words
    ]
    if not fitting:
        return Unknown(f"no entry of the menu boots {kernel} with these arguments")
    named = tuple(entry.id for entry in fitting if entry.uncertainty != TWICE)
    return named or Unknown(f"«{fitting[0].title}»: {TWICE}")


def _comparable_kernel_arguments(line: str) -> list[str]:
    """Split a command line, without our arguments and GRUB's (Ubuntu's comes from a variable)."""
    words = _DOUBLED.sub(r"\\", without_our_panic(line)).split()
    return [word for word in words if not word.startswith(_ADDED_BY_GRUB)]


def _match_systemd_boot_entry(menu: Menu, command_line: str) -> EntryId | Unknown:
    """Return the entry with these arguments; if several match, the one the loader reported.

    An entry may have inherited our arguments and lost them since the boot. If no entry matches
    exactly, the other arguments decide.
    """
    words, linux = _arguments_without_initrd(command_line), [e for e in menu.entries if e.kernel]
    fitting = [e for e in linux if _arguments_without_initrd(e.arguments) == words]
    if not fitting:
        plain, others = (
            _drop_trialboot_arguments(words),
            (e for e in linux if e.id not in OUR_ENTRIES),
        )
        fitting = [
            e
            for e in others
            if _drop_trialboot_arguments(_arguments_without_initrd(e.arguments)) == plain
        ]
    selected = [e for e in fitting if e.id == menu.booted]
    if selected or len(fitting) == 1:
        return (selected or fitting)[0].id
    many = "more than one entry" if fitting else "no entry"
    return Unknown(f"{many} of the menu boots a kernel with these arguments")


def _match_entries_by_arguments(menu: Menu, command_line: str) -> tuple[EntryId, ...] | Unknown:
    """Return the entries with these arguments, starting with the one whose kernel is running."""
    if menu.booted and menu.booted not in {entry.id for entry in menu.entries}:
        return Unknown(f"this boot was started by {menu.booted}")
    words = [w for w in _arguments_without_initrd(command_line) if not w.startswith(_IMAGE)]
    fitting = [
        entry.id
        for entry in sorted(menu.entries, key=lambda entry: entry.id != menu.booted)
        if (own := entry.arguments.split()) == words
        or (menu.adds_words and set(own) <= set(words))
    ]
    return tuple(fitting) or Unknown("no entry of the menu boots a kernel with these arguments")


def _arguments_without_initrd(line: str) -> list[str]:
    """Split a command line without the `initrd=` that systemd-boot adds; it adds no BOOT_IMAGE."""
    return [word for word in without_our_panic(line).split() if not word.startswith("initrd=")]


def _drop_trialboot_arguments(words: list[str]) -> list[str]:
    return [word for word in words if not word.startswith(_OURS)]
