"""Parses parts of ELF files (elf(5)): kernel module metadata, and a program's libraries."""

import struct
from collections.abc import Callable, Collection, Mapping
from typing import Final, TypeAlias

from trialboot.core.basic_host_facts import Unknown

Piece: TypeAlias = Callable[[int, int], bytes]
"""Reads bytes from a file: `piece(length, offset)`, like pread(2)."""

SIGNATURE: Final = b"~Module signature appended~\n"
"""The last bytes of a signed module (Documentation/admin-guide/module-signing.rst)."""

HEADER: Final = struct.Struct("<16sHHIQQQIHHHHHH")
SECTION: Final = struct.Struct("<IIQQQQIIQQ")
NO_BITS: Final = 8  # SHT_NOBITS: a size, and no bytes in the file
_NOTE: Final = struct.Struct("<III")
_LITTLE_ELF64: Final = b"\x7fELF\x02\x01"
_GNU_BUILD_ID: Final = 3
_ENTRY: Final = struct.Struct("<QQ")
_NEEDED: Final = 1  # DT_NEEDED
_SECTION_LIMIT: Final = 1 << 22  # bytes: the largest table there can be, 65535 rows


def read_section_table(
    piece: Piece, size: int
) -> tuple[tuple[int, int], list[tuple[int, ...]], int]:
    """Return an ELF64 file's type and machine, its section table, and the name section's index.

    Raises `ValueError` for big-endian, 32-bit and damaged files.
    """
    header = piece(HEADER.size, 0)
    if len(header) < HEADER.size or not header.startswith(_LITTLE_ELF64):
        raise ValueError("it is not a little-endian ELF64 file")
    _, kind, machine, _, _, _, offset, _, _, _, _, width, count, names = HEADER.unpack(header)
    if width != SECTION.size:
        raise ValueError(f"its sections are described by {width} bytes, not {SECTION.size}")
    table = _read_range(piece, size, offset, width * count, "the table of its sections is")
    if names >= count:
        raise ValueError("its sections have no names")
    return (kind, machine), list(SECTION.iter_unpack(table)), names


def read_sections(piece: Piece, size: int, wanted: Collection[str]) -> dict[str, bytes] | Unknown:
    """Return the wanted sections that exist in an ELF64 file of `size` bytes.

    Only these, the header, the section table and the section names are read.
    """
    sections: dict[str, bytes] = {}
    ends = [(name, f"{name}\0".encode()) for name in wanted]
    try:
        _, rows, names_row = read_section_table(piece, size)
        _, _, _, _, offset, length, *_ = rows[names_row]
        names = _read_range(piece, size, offset, length, "the names of its sections are")
        for name_at, kind, _, _, offset, length, *_ in rows:
            # Names are compared in place: thousands of rows may share one huge string.
            name = next((name for name, end in ends if names.startswith(end, name_at)), "")
            if name and name not in sections and kind != NO_BITS:
                sections[name] = _read_range(piece, size, offset, length, f"{name} is")
    except ValueError as error:
        return Unknown(str(error))
    return sections


def parse_modinfo(section: bytes) -> dict[str, tuple[str, ...]]:
    """Return the values of each key of `.modinfo` (`key=value`, each ended by NUL), in order.

    An entry without `=` is ignored.
    """
    values: dict[str, list[str]] = {}
    for word in section.split(b"\0"):
        key, equals, value = word.partition(b"=")
        if equals:
            values.setdefault(_decode_utf8_lossy(key), []).append(_decode_utf8_lossy(value))
    return {key: tuple(texts) for key, texts in values.items()}


def parse_module_parameters(modinfo: Mapping[str, tuple[str, ...]]) -> tuple[str, ...]:
    """Return the names of a module's parameters, sorted.

    They appear as `NAME:text` and `NAME:type` (linux/moduleparam.h).
    """
    texts = modinfo.get("parm", ())  # codespell:ignore parm
    words = (*texts, *modinfo.get("parmtype", ()))
    return tuple(sorted({word.partition(":")[0] for word in words}))


def parse_build_id(notes: bytes) -> str | Unknown:
    """Return the GNU build-id in ELF notes (elf(5), Nhdr), in hex; empty if there is none."""
    at = 0
    while at < len(notes):
        owner_at = at + _NOTE.size
        if owner_at > len(notes):
            return Unknown("its notes are cut short")
        owner_size, size, kind = _NOTE.unpack_from(notes, at)
        content_at = owner_at + owner_size + -owner_size % 4  # both parts are padded to 4 bytes
        end = content_at + size
        if end > len(notes):
            return Unknown("its notes are cut short")
        if kind == _GNU_BUILD_ID and notes[owner_at : owner_at + owner_size] == b"GNU\0":
            return notes[content_at:end].hex()
        at = end + -size % 4
    return ""


def parse_needed_libraries(dynamic: bytes, strings: bytes) -> tuple[str, ...]:
    """Return the libraries that a program or library needs, from `.dynamic` and `.dynstr`."""
    whole = len(dynamic) - len(dynamic) % _ENTRY.size
    entries = _ENTRY.iter_unpack(dynamic[:whole])
    return tuple(
        _decode_utf8_lossy(strings[value:].partition(b"\0")[0])
        for tag, value in entries
        if tag == _NEEDED
    )


def _read_range(piece: Piece, size: int, offset: int, length: int, what: str) -> bytes:
    """Return a range of the file, never reading past its end. Raises `ValueError` if truncated."""
    if length <= _SECTION_LIMIT and offset + length <= size:
        content = piece(length, offset)
        if len(content) == length:
            return content
    raise ValueError(f"it is cut short: {what} not whole")


def _decode_utf8_lossy(raw: bytes) -> str:
    return raw.decode(errors="replace")
