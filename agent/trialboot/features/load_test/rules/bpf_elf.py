"""Parses the ELF file of a compiled eBPF object: sections, symbols and relocations (elf(5))."""

import struct
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

from trialboot.core.formats.elf import NO_BITS, read_section_table

SYMBOLS, RELOCATIONS = 2, 9  # SHT_SYMTAB, SHT_REL
DATA, FUNCTION = 1, 2  # STT_OBJECT, STT_FUNC

SYMBOL: Final = struct.Struct("<IBBHQQ")
RELOCATION: Final = struct.Struct("<QQ")
_RELOCATABLE, _BPF = 1, 247  # ET_REL, EM_BPF
_EXECUTABLE: Final = 4  # SHF_EXECINSTR
_MAX_NAME_BYTES: Final = 4096
"""The maximum length of a name, in bytes: thousands of sections may share one huge string."""


@dataclass(frozen=True, slots=True)
class Section:
    """One entry of the section table."""

    name: str
    kind: int
    is_code: bool
    offset: int
    size: int
    link: int
    info: int


@dataclass(frozen=True, slots=True)
class Symbol:
    """One symbol; `at` is its offset in the file."""

    at: int
    name_at: int
    kind: int
    section: int
    value: int
    size: int


@dataclass(frozen=True, slots=True)
class Relocation:
    """One relocation; `place` is its offset in the section that it belongs to."""

    at: int
    place: int
    symbol: int


def read_sections(content: bytes | bytearray) -> list[Section]:
    """Return the sections of an object. Raises `ValueError` for a damaged one."""
    form, rows, names = read_section_table(
        lambda length, at: bytes(content[at : at + length]), len(content)
    )
    if form != (_RELOCATABLE, _BPF):
        raise ValueError("it is not an eBPF object")
    for row in rows:
        if row[1] != NO_BITS and row[4] + row[5] > len(content):
            raise ValueError("it is cut short: a section is incomplete")
    strings = rows[names][4]
    return [
        Section(read_c_string(content, strings + r[0]), r[1], bool(r[2] & _EXECUTABLE), *r[4:8])
        for r in rows
    ]


def read_c_string(content: bytes | bytearray, at: int) -> str:
    """Return the NUL-terminated string at offset `at`."""
    end = content.find(b"\0", at, at + _MAX_NAME_BYTES)
    return content[at : max(end, at)].decode(errors="replace")


def read_symbols(content: bytes | bytearray, table: Section) -> list[Symbol]:
    """Return the symbols of a table. Raises `struct.error` for a damaged one."""
    symbols = []
    for at in range(table.offset, table.offset + table.size, SYMBOL.size):
        name, info, _, section, value, size = SYMBOL.unpack_from(content, at)
        symbols.append(Symbol(at, name, info & 0xF, section, value, size))
    return symbols


def read_relocations(content: bytes | bytearray, table: Section) -> Iterator[Relocation]:
    """Yield the relocations of a table. Raises `struct.error` for a damaged one."""
    for at in range(table.offset, table.offset + table.size, RELOCATION.size):
        place, info = RELOCATION.unpack_from(content, at)
        yield Relocation(at, place, info >> 32)


def read_program_names(raw: bytes) -> frozenset[str]:
    """Return the names of the programs in an object. Raises `ValueError` if it is damaged."""
    try:
        sections = read_sections(raw)
        tables = [one for one in sections if one.kind == SYMBOLS]
        return frozenset(
            read_c_string(raw, sections[table.link].offset + one.name_at)
            for table in tables
            for one in read_symbols(raw, table)
            if one.kind == FUNCTION and sections[one.section].name != ".text"
        )
    except (struct.error, IndexError, OverflowError) as error:
        raise ValueError(f"it is cut short or damaged: {error}") from error
