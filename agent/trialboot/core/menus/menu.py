"""Finds the entry of a boot menu that the loader would boot next, or that the host itself wants.

Defaults are resolved as the menu's own loader does: GRUB (grub-core/normal/menu.c, also as Fedora
and RHEL patch it) or systemd-boot (`systemd_boot.py`).
"""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from functools import reduce
from typing import Final

from trialboot.core import status_enums
from trialboot.core.basic_host_facts import EntryId, Unknown
from trialboot.core.boot_set import Fingerprint
from trialboot.core.formats.kernel_command_line import get_argument_value
from trialboot.core.menus.uki import UnifiedImage

KNOWN_GOOD: Final = EntryId(status_enums.KNOWN_GOOD)
"""Our entry. It is the first of the menu: GRUB boots it when it has lost all settings."""
CANDIDATE: Final = EntryId("trialboot-candidate")
"""Our entry for a candidate that no entry of the host loads. Only a one-shot leads to it."""
OUR_ENTRIES: Final = (KNOWN_GOOD, CANDIDATE)

GRUB: Final = "grub"
GRUB2: Final = "GRUB in /boot/grub2 without boot entries"
"""The GRUB of openSUSE and CentOS 7."""
GRUB_BLS: Final = "grub-bls"
"""GRUB with a menu from `loader/entries` (Fedora, RHEL): it looks up names before numbers."""
SYSTEMD_BOOT: Final = "systemd-boot"

SAVED: Final = "saved"
"""GRUB_DEFAULT=saved: the environment block's `saved_entry` is the default."""

ADMIN_SAVED: Final = "trialboot_admin_saved"
"""Our key in the environment block: the value of `saved_entry` before ours."""

BOOT_WORD: Final = "trialboot.boot"
CANDIDATE_WORD: Final = "trialboot.candidate"
"""Names the boot set of the entry `CANDIDATE`, as `BOOT_WORD` does for the known-good's."""
FIRMWARE_WORD: Final = "trialboot.firmware"
INSTEAD_WORD: Final = "trialboot.instead"
"""Added to the known-good's command line if a one-shot was consumed but not booted."""
KEXEC_WORD: Final = "trialboot.kexec"
"""Added to the command line of a candidate that kexec starts: a token, valid for one start."""
MODULES_WORD: Final = "trialboot.modules"

BOOT_NEXT: Final = "boot-next"
"""The one-shot is carried by a second copy of GRUB, which only UEFI's BootNext starts."""
OWN_BLOCK: Final = "own-block"
"""The one-shot is carried by our own environment block, on a partition that GRUB can write."""
RAID_MEMBER: Final = "raid-member"
"""The one-shot is carried by our own block in the boot sectors of a RAID member."""
KEXEC: Final = "kexec"
"""The one-shot is carried by Linux: the reboot starts it by kexec, without the boot loader."""

NOT_STARTED: Final = "the firmware has not started what BootNext named, and BootNext is gone"
"""The uncertainty about a one-shot that is still recorded, but that will no longer be booted."""
TWICE: Final = "an entry before it has the same id, and GRUB takes the first: rename one"
"""The uncertainty about an entry that cannot be reached by its id."""
NEEDS_INITRD: Final = (
    "GRUB starts kernels without an initrd first, and this host came up at the second try only; a "
    "candidate gets no such try: remove GRUB_FORCE_PARTUUID from the files in "
    "/etc/default/grub.d, run update-grub, and reboot"
)
_TOO_MANY_DIGITS: Final = 10
"""No index has this many digits. The limit exists because int() fails on several thousand."""
_PARTS: Final = re.compile(r"(?:>>|[^>])+")
_FIRST_PART: Final = re.compile(r"(?:>>|[^>])*")
_ODD_NUMBER: Final = re.compile(r"(?!(?:0|[1-9][0-9]*)\Z)\s*[0-9]", re.ASCII)
"""Text that GRUB parses as a number in its own way: leading blanks, `010`, `0x2`, `2x`."""


@dataclass(frozen=True, slots=True, kw_only=True)
class MenuEntry:
    """One entry of the menu.

    Paths are as GRUB sees them, without `/boot` if that is a separate file system. For
    systemd-boot they are paths of the host.
    """

    id: EntryId
    title: str
    place: tuple[int, ...]
    """Its index in each level of submenus, from the top."""
    kernel: str = ""
    """Empty if the entry starts no Linux kernel."""
    initrds: tuple[str, ...] = ()
    devicetree: str = ""
    """The description of the hardware that the kernel gets instead of the firmware's own."""
    arguments: str = ""
    """The kernel's arguments after `BOOT_IMAGE=`."""
    uncertainty: str = ""
    """Why it is not known what the entry boots; empty if it is known."""
    name: str = ""
    """Its current name in systemd-boot: the file name, including boot counters."""
    image: UnifiedImage | None = None
    """The content of `kernel` if that is a unified kernel image: kernel, initrd, command line."""
    unrestricted: bool = False
    """GRUB boots it without a password, even if the menu has superusers."""
    perhaps: bool = False
    """Whether this entry exists, and so the index of later ones, is only known at boot time."""
    disk: str = ""
    """The file system of its files, given as a UUID, label or file, or as GRUB's `(device)`.

    Empty if the entry does not specify one.
    """
    hint: tuple[str, str] = ("", "")
    """The device set before a `search`, and the search key. Both should name one file system."""
    default: str = ""
    """For a submenu, the default that its own script sets; empty if it sets none."""
    again: str = ""
    """The arguments that GRUB uses after a failed boot, when it also loads an initrd.

    Ubuntu's cloud images do this. Empty if the entry always starts the same way.
    """

    @property
    def files(self) -> tuple[str, ...]:
        """All files that it loads, the kernel first."""
        return (self.kernel, *self.initrds, *filter(None, [self.devicetree]))


@dataclass(frozen=True, slots=True)
class OneShotCarrier:
    """A place for one-shots other than GRUB's own environment block."""

    kind: str
    """`boot-next`, `own-block`, `raid-member` or `kexec`."""
    folder: str
    """The partition's mount point; for a RAID member, the serial number of our file system."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Menu:
    """The whole menu, and the loader's settings for the next boot.

    GRUB has them in its environment block, systemd-boot in EFI variables.
    """

    entries: tuple[MenuEntry, ...]
    submenus: tuple[MenuEntry, ...] = ()
    default_spec: str
    """`saved`, or the id, title or index in the generated file.

    With systemd-boot, the id that its settings select; empty if they select none.
    """
    saved: str = ""
    once: str = ""
    once_uncertainty: str = ""
    """Why it is not known whether there is a one-shot; empty if it is known."""
    host_default: str = ""
    """GRUB_DEFAULT of the host itself; empty if this menu has no entry of ours."""
    admin_saved: str = ""
    known_good: Fingerprint | str = ""
    """The fingerprint that our own entry boots; empty without one."""
    loader: str = GRUB
    """`grub`, `grub-bls`, `systemd-boot`, or the display name of a read-only loader."""
    untried: str = ""
    """For a read-only loader, the missing feature that prevents trials."""
    adds_words: bool = False
    """The loader adds words of its own to the arguments of its entries."""
    booted: str = ""
    """The entry of the current boot, as reported by systemd-boot or by a board's files."""
    carrier: OneShotCarrier | None = None
    """Where this menu reads the one-shot; None for GRUB's environment block."""
    asks_password: bool = False
    """GRUB has superusers: an entry that is not unrestricted waits for a password."""
    sets_default: str = ""
    """The file and line that override a one-shot's default; empty if GRUB obeys one-shots."""
    waits: str = ""
    """Why the loader waits at its menu instead of booting by itself; empty if it does not wait."""


@dataclass(frozen=True, slots=True)
class ResolvedEntry:
    """The entry that a default leads to, and how."""

    entry: MenuEntry
    why: str
    fell_back: bool
    """The default names no entry: GRUB boots the first one."""
    spec: str = ""
    """The name in the setting; empty if it is not set, which means the first entry too."""


def resolve_next_boot_entry(menu: Menu) -> ResolvedEntry | Unknown:
    """Return the entry that the loader would boot now."""
    if menu.once_uncertainty not in {"", NOT_STARTED}:
        return Unknown(menu.once_uncertainty)
    if menu.once:
        return _resolve_menu_path(menu, menu.once, "one-shot")
    if menu.default_spec == SAVED:
        return _resolve_menu_path(menu, menu.saved, "saved default")
    return _resolve_menu_path(menu, menu.default_spec, "default")


def may_have_one_shot(menu: Menu) -> bool:
    """Return whether a one-shot is set, or may be set."""
    return bool(menu.once) or menu.once_uncertainty not in {"", NOT_STARTED}


def resolve_one_shot_entry_id(menu: Menu) -> EntryId | Unknown | None:
    """Return the entry that the loader boots once; None without a one-shot.

    A name that does not resolve with certainty is returned unchanged, because our one-shot is
    always the entry's id.
    """
    if menu.once_uncertainty not in {"", NOT_STARTED}:
        return Unknown(menu.once_uncertainty)
    if not menu.once:
        return None
    found = resolve_next_boot_entry(menu)
    if isinstance(found, Unknown) or found.fell_back:
        return EntryId(menu.once)
    return found.entry.id


def without_one_shot(menu: Menu) -> Menu:
    """Return the menu without its one-shot."""
    return replace(menu, once="", once_uncertainty="")


def why_default_not_pinned(menu: Menu) -> str | Unknown:
    """Return what is wrong with the default, apart from a one-shot; empty if it is our entry."""
    default = resolve_next_boot_entry(without_one_shot(menu))
    if isinstance(default, Unknown):
        return default
    if default.entry.id != KNOWN_GOOD:
        return "the boot loader's default is no longer the known-good"
    # Being first is not enough: somebody may put another entry before ours.
    by_chance = default.fell_back or not default.spec
    return "the boot loader has no default, and takes the first of its menu" if by_chance else ""


def unattended_boot_obstacles(menu: Menu, entry: MenuEntry) -> Iterator[str]:
    """Yield why GRUB would wait at the console instead of starting an entry."""
    if entry.again and entry.arguments == entry.again:
        yield NEEDS_INITRD
    if menu.waits:
        yield menu.waits
    # GRUB asks at each submenu above the entry, too (grub_menu_execute_entry).
    above = (node for node in menu.submenus if entry.place[: len(node.place)] == node.place)
    for node in (*above, entry) if menu.asks_password else ():
        if not node.unrestricted:
            yield (
                f"GRUB asks for a password before it starts «{node.title}»: make it --unrestricted"
            )


def known_good_fingerprint(entries: Sequence[MenuEntry]) -> str:
    """Return the fingerprint that our own entry boots; empty without one."""
    words = (get_argument_value(e.arguments, BOOT_WORD) for e in entries if e.id == KNOWN_GOOD)
    return next((word for word in words if isinstance(word, str)), "")


def kept_candidate_fingerprint(menu: Menu) -> str:
    """Return the fingerprint that our entry for a candidate boots; empty without one."""
    ours = (entry for entry in menu.entries if entry.id == CANDIDATE)
    words = (get_argument_value(entry.arguments, CANDIDATE_WORD) for entry in ours)
    return next((word for word in words if isinstance(word, str)), "")


def resolve_wanted_entry(menu: Menu) -> ResolvedEntry | Unknown:
    """Return the entry that the host's own configuration boots by default, without us.

    A one-shot does not count. If the host's default is `saved`, the result is the entry that an
    operator saved after ours (grub-set-default), or otherwise the one saved before ours.
    """
    spec, setting = menu.host_default or menu.default_spec, "the host's own default"
    if spec == SAVED:
        spec = menu.admin_saved if menu.saved == KNOWN_GOOD else menu.saved
        setting = "the host's own saved default"
    return _resolve_menu_path(reduce(_without_entry, OUR_ENTRIES, menu), spec, setting)


def _without_entry(menu: Menu, name: EntryId) -> Menu:
    """Remove our entry, and number the first level without it, as the host's own settings do."""
    ours = [entry.place[0] for entry in menu.entries if entry.id == name]
    if not ours:
        return menu
    return replace(
        menu,
        entries=tuple(_renumber_entry(e, ours[0]) for e in menu.entries if e.id != name),
        submenus=tuple(_renumber_entry(submenu, ours[0]) for submenu in menu.submenus),
    )


def _renumber_entry(entry: MenuEntry, removed: int) -> MenuEntry:
    first, *rest = entry.place
    return replace(entry, place=(first - (first > removed), *rest))


def _resolve_menu_path(menu: Menu, spec: str, setting: str) -> ResolvedEntry | Unknown:
    """Follow a default through the submenus as GRUB does: number, id or title, else the first.

    Other loaders have no submenus and no numbers.
    """
    rest = spec
    place: tuple[int, ...] = ()
    fell_back = not spec
    while level := _entries_at_level(menu, place):
        part, rest = _split_menu_path_once(rest) if menu.loader in GRUBS else (spec, "")
        if menu.loader in {GRUB, GRUB2} and _ODD_NUMBER.match(part):
            why = "GRUB versions differ over names that start with a digit"
            return Unknown(f"{setting} «{spec}»: {why}")
        named = GRUBS.get(menu.loader, _find_by_id)(level, part)
        fell_back = fell_back or (named is None and bool(part))
        node = named or level[0]
        counted = level[: level.index(node) + 1] if _is_number(part) else [node]
        unsure = next((known for known in counted if known.perhaps), None)
        if unsure is not None:
            why = f"whether the menu has «{unsure.title}» is decided by the boot"
            return Unknown(f"{setting} «{spec}»: {why}")
        if node not in menu.submenus:
            return _build_resolved_entry(node, spec, setting, fell_back=fell_back)
        if "$" in node.default:
            why = f"the boot decides which entry of «{node.title}» is its default"
            return Unknown(f"{setting} «{spec}»: {why}")
        rest = node.default or rest
        place = node.place
    if menu.loader == SYSTEMD_BOOT and not menu.entries:
        return Unknown("no entry of systemd-boot is there: is its partition (the ESP) mounted?")
    return Unknown(f"{setting} «{spec}» leads to an empty menu")


def _split_menu_path_once(spec: str) -> tuple[str, str]:
    """Split a default into the name for the current level and the rest for its submenu."""
    match = _FIRST_PART.match(spec)
    end = match.end() if match else 0
    return spec[:end], spec[end + 1 :]


def _build_resolved_entry(
    entry: MenuEntry, spec: str, setting: str, *, fell_back: bool
) -> ResolvedEntry | Unknown:
    if entry.uncertainty:
        return Unknown(f"{setting} «{spec}» leads to «{entry.id}»: {entry.uncertainty}")
    why = f"{setting} «{spec}»"
    if fell_back:
        why += " names nothing: the first entry"
    return ResolvedEntry(entry, why, fell_back, spec)


def _entries_at_level(menu: Menu, place: tuple[int, ...]) -> list[MenuEntry]:
    depth = len(place)
    nodes = (*menu.entries, *menu.submenus)
    here = [n for n in nodes if len(n.place) == depth + 1 and n.place[:depth] == place]
    return sorted(here, key=lambda node: node.place)


def _find_by_index_or_name(level: list[MenuEntry], part: str) -> MenuEntry | None:
    return _find_by_index(level, part) if _is_number(part) else _find_by_id_or_title(level, part)


def _find_by_name_then_index(level: list[MenuEntry], part: str) -> MenuEntry | None:
    """Return the entry that GRUB of Fedora and RHEL finds (`get_entry_number_helper`).

    This GRUB treats an id that begins with digits, such as a machine id, as a name and not as an
    invalid number.
    """
    return _find_by_id_or_title(level, part) or _find_by_index(level, part)


def _find_by_id(level: list[MenuEntry], part: str) -> MenuEntry | None:
    return next((node for node in level if node.id == part), None)


def _find_by_index(level: list[MenuEntry], part: str) -> MenuEntry | None:
    index = int(part) if _is_number(part) and len(part) < _TOO_MANY_DIGITS else len(level)
    return level[index] if index < len(level) else None


def _find_by_id_or_title(level: list[MenuEntry], part: str) -> MenuEntry | None:
    """Return the first entry with this id or title."""
    names = [(node, (_PARTS.findall(node.id) or [""])[-1]) for node in level]
    wanted = part.replace(">>", ">")
    return next((n for n, own in names if part == own or wanted == n.title), None)


def _is_number(part: str) -> bool:
    return part.isascii() and part.isdigit()


GRUBS: Final = {
    GRUB: _find_by_index_or_name,
    GRUB2: _find_by_index_or_name,
    GRUB_BLS: _find_by_name_then_index,
}
"""How each GRUB finds the entry that a default names: by number, id or title.

A GRUB has submenus, and puts the kernel's path on the command line. With other loaders the
arguments identify which entry runs.
"""
