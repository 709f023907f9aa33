"""Parses and sorts boot entries of the Boot Loader Specification: files in `loader/entries`.

UAPI.1, https://uapi-group.org/specifications/specs/boot_loader_specification/; versions are
compared by UAPI.10, https://uapi-group.org/specifications/specs/version_format_specification/.
GRUB reads the same files differently: `blscfg.py`.
"""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import cmp_to_key, partial
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.formats.quoted_values import strip_quotes
from trialboot.core.menus.uki import UnifiedImage

FILE_LIMIT: Final = 64 * 1024
"""The maximum size of a file, in bytes. A larger one is refused with a reason."""
COUNT_LIMIT: Final = 1000
"""The maximum number of entries that are read."""

_PIECES: Final = re.compile(r"[~^.-]|[0-9]+|[A-Za-z]+|[^~^.0-9A-Za-z-]+")
_SKIPPED: Final = re.compile(r"[^~^.0-9A-Za-z-]")
_MARKS: Final = ("~", "", "-", "^", ".")
_COUNTERS: Final = re.compile(r"\+([0-9]{1,9})(?:-[0-9]{1,9})?(?=\.(?:conf|efi)$)", re.IGNORECASE)
_IMAGES: Final = ("linux", "efi", "uki", "uki-url")


@dataclass(frozen=True, slots=True, kw_only=True)
class EntryFile:
    """One file in `loader/entries`, unparsed."""

    name: str
    text: str | Unknown
    folder: str = "/boot"
    """The mount point of its file system, to which paths in the file are relative."""


@dataclass(frozen=True, slots=True, kw_only=True)
class BootEntry:
    """One parsed file of `loader/entries`."""

    name: str
    folder: str
    """The mount point of its file system, to which its paths are relative."""
    kind: str
    """The key that names the program to start: `linux`, `efi`, `uki`, `uki-url`."""
    image: str
    title: str = ""
    version: str = ""
    machine_id: str = ""
    sort_key: str = ""
    architecture: str = ""
    initrds: tuple[str, ...] = ()
    devicetree: str = ""
    options: str = ""
    """All `options`, in their order."""
    unified: UnifiedImage | None = None
    """The unified kernel image from which this entry is built, if it has no entry file."""


def parse_entry(file: EntryFile) -> BootEntry | Unknown | None:
    """Parse one entry, without unknown keys. Return None if no loader would show it."""
    if isinstance(file.text, Unknown):
        return file.text
    pairs = list(parse_key_values(file.text))
    images = [(key, value) for key, value in pairs if key in _IMAGES]
    if len({key for key, _ in images}) != 1:
        return None  # no program to start, or programs of two kinds
    last = dict(pairs)
    kind, image = images[-1]
    return BootEntry(
        name=file.name,
        folder=file.folder,
        kind=kind,
        image=image,
        title=last.get("title", ""),
        version=last.get("version", ""),
        machine_id=last.get("machine-id", ""),
        sort_key=last.get("sort-key", ""),
        architecture=last.get("architecture", ""),
        initrds=tuple(value for key, value in pairs if key == "initrd"),
        devicetree=last.get("devicetree", ""),
        options=" ".join(value for key, value in pairs if key == "options"),
    )


def parse_key_values(text: str) -> Iterator[tuple[str, str]]:
    """Return key and value of each line, split and unquoted as systemd-boot does.

    As `line_get_key_value` in src/boot/efi-string.c of systemd: lines without a value are skipped.
    """
    for line in re.split(r"[\r\n]", text):
        words = re.split(r"[ \t]+", line.strip(" \t"), maxsplit=1)
        if len(words) == 1 or words[0].startswith("#"):
            continue
        key, value = words
        yield key, strip_quotes(value)


def has_no_tries_left(name: str) -> bool:
    """Return whether an entry has no tries left: `NAME+LEFT-DONE.conf` with LEFT = 0."""
    counters = _COUNTERS.search(name)
    return counters is not None and int(counters[1]) == 0


def strip_boot_counters(name: str) -> str:
    """Return the file name without its boot counters."""
    return _COUNTERS.sub("", name)


def sort_entries(
    entries: Sequence[BootEntry], *, is_counted: bool = True
) -> tuple[BootEntry, ...]:
    """Sort as the specification's section «Sorting» says: the default comes first.

    Names are compared with their suffix, as systemd-boot does, and with counters if its ids have
    them. Otherwise the counters only break ties between equal names.
    """
    return tuple(sorted(entries, key=cmp_to_key(partial(_compare_entries, is_counted=is_counted))))


def _compare_entries(left: BootEntry, right: BootEntry, *, is_counted: bool) -> int:
    """Compare two entries: entries without tries left come last, newer versions first."""
    first, second = _primary_sort_key(left), _primary_sort_key(right)
    if first != second:
        return 1 if first > second else -1
    by_version = compare_versions(right.version, left.version) if left.sort_key else 0
    names = right.name.lower(), left.name.lower()
    by_id = 0 if is_counted else compare_versions(*map(strip_boot_counters, names))
    return by_version or by_id or compare_versions(*names)


def _primary_sort_key(entry: BootEntry) -> tuple[bool, bool, str, str]:
    key = entry.sort_key
    return has_no_tries_left(entry.name), not key, key, entry.machine_id if key else ""


def compare_versions(left: str, right: str) -> int:
    """Compare by UAPI.10: return a number below, at or above 0 if left is older, same or newer."""
    one, two = _PIECES.findall(left)[::-1], _PIECES.findall(right)[::-1]
    while True:
        order = _compare_next_segment(one, two)
        if order is not None:
            return order


def _compare_next_segment(one: list[str], two: list[str]) -> int | None:
    """Apply the eight steps of UAPI.10 once; return None if both are the same so far."""
    for pieces in (one, two):
        if _SKIPPED.match(_peek_segment(pieces)):
            pieces.pop()
    for mark in _MARKS:
        mine, other = _peek_segment(one) == mark, _peek_segment(two) == mark
        if mine != other:
            return -1 if mine else 1
        if mine and not mark:
            return 0
        if mine:
            one.pop()
            two.pop()
    take = (
        _pop_number_as_sort_key
        if _peek_segment(one).isdigit() or _peek_segment(two).isdigit()
        else _pop_letters_as_sort_key
    )
    first, second = take(one), take(two)
    return None if first == second else (1 if first > second else -1)


def _peek_segment(pieces: list[str]) -> str:
    return pieces[-1] if pieces else ""


def _pop_number_as_sort_key(pieces: list[str]) -> tuple[int, str]:
    """Pop a number of any length, and return its sort key.

    A missing number sorts below 0, as in systemd; in UAPI.10 they are equal.
    """
    if not _peek_segment(pieces).isdigit():
        return -1, ""
    digits = pieces.pop().lstrip("0")
    return len(digits), digits


def _pop_letters_as_sort_key(pieces: list[str]) -> tuple[int, str]:
    return 0, pieces.pop() if _peek_segment(pieces).isalpha() else ""
