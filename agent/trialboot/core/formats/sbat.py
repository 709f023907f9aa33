"""Parses SBAT: generations of boot loaders, and which of them are revoked.

SBAT.md of https://github.com/rhboot/shim. A program has its own rows in the section `.sbat`. shim
refuses it if one of its components is older than the level in the variable SbatLevel demands. shim
carries its own level in `.sbatlevel`, and uses the newer of the two (its sbat.c).
"""

import re
import struct
from typing import Final, TypeAlias

Generations: TypeAlias = tuple[tuple[str, int], ...]
"""Component -> generation."""

_OWN: Final = "sbat"
"""The component of the format itself."""
_VERSION_COLUMN: Final = 4
"""The column with the vendor's version."""
_MAX_VERSION_LENGTH: Final = 64
"""The maximum length of a version, in characters; a longer one is ignored."""
_OFFSETS: Final = struct.Struct("<II")
"""The format version of `.sbatlevel`, and the automatic level's offset from that field's end."""
_ROW: Final = re.compile(r"([^,]+),([0-9]{1,5})(?:,|$)")
"""Component and generation, the first two columns."""
_DATE: Final = re.compile(r"sbat,1,(\d{10})(?=[\n,]|\Z)", re.ASCII)


def parse_sbat_generations(text: str) -> Generations:
    """Return the components of a program, or the lowest generations that a level still accepts."""
    rows = (_ROW.match(line) for line in text.split("\0", 1)[0].splitlines())
    return tuple(
        (row[1], int(row[2])) for row in rows if row and row[1].isprintable() and row[1] != _OWN
    )


def parse_program_version(text: str) -> str:
    """Return the version of a program as its distribution calls it; empty if it has none."""
    rows = [line.split(",") for line in text.split("\0", 1)[0].splitlines()]
    versioned = [row for row in rows if len(row) > _VERSION_COLUMN and row[0] != _OWN]
    # The project's own row comes first, and those of its distributors are named after it.
    by_vendor = [row for row in versioned if "." in row[0]]
    version = next((row[_VERSION_COLUMN] for row in (*by_vendor, *versioned)), "")
    return version if version.isprintable() and len(version) <= _MAX_VERSION_LENGTH else ""


def parse_sbat_level_set_by_shim(section: bytes) -> str:
    """Return the level that shim sets by itself, from its `.sbatlevel`; empty without one."""
    if len(section) < _OFFSETS.size:
        return ""
    kind, offset = _OFFSETS.unpack_from(section)
    text = section[4 + offset :].partition(b"\0")[0].decode("ascii", "replace")
    return text if kind == 0 and _DATE.match(text) else ""


def select_newer_sbat_level(current: str, brought: str) -> str:
    """Return the level that applies at the next boot: `brought` only if it is newer."""
    dates = [_DATE.match(level) for level in (current, brought)]
    then, now = (found[1] if found else "" for found in dates)
    return brought if now > then else current


def why_revoked(level: str, generations: Generations) -> str:
    """Return why a level refuses a program: `grub 3, not 4`; empty if it accepts it."""
    lowest = dict(parse_sbat_generations(level))
    refused = (
        f"{component} {generation}, not {lowest[component]}"
        for component, generation in generations
        if generation < lowest.get(component, 0)
    )
    return next(refused, "")
