"""Parses the headers of PE files: the format of UEFI programs, and of kernels with an EFI stub.

Microsoft's «PE Format», sections «COFF File Header», «Optional Header» and «Section Table».
"""

import re
import struct
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final, NamedTuple

HEAD: Final = 64 << 10
"""All headers are within this many bytes of the start; GRUB's and shim's use one KiB."""

_POINTER: Final = 0x3C
_COFF: Final = struct.Struct("<HHIIIHH")
_SECTION: Final = struct.Struct("<8sIIIIIIHHI")
_DIRECTORY: Final = struct.Struct("<II")
_SYMBOL: Final = 18
"""The size of a symbol, in bytes. The string table with long names follows the symbols."""
_COUNTS: Final[Mapping[bytes, int]] = {b"\x0b\x01": 92, b"\x0b\x02": 108}
"""Magic of PE32 and PE32+ -> offset of the number of directories, which follow it."""
_SIGNATURES: Final = 4
"""The index of the directory that has the file offset and size of the certificate table."""


@dataclass(frozen=True, slots=True)
class FileRange:
    """The position of a section in its file, in bytes."""

    offset: int
    size: int


class SectionHeader(NamedTuple):
    """An entry of the section table."""

    name: str
    """A name over eight characters appears as `/NUMBER`: see `resolve_long_section_names`."""
    memory: int
    """Its size in memory; its size in the file may be larger."""
    offset: int
    size: int


@dataclass(frozen=True, slots=True, kw_only=True)
class PeHeaders:
    """The headers of a PE file."""

    machine: int
    """The architecture: see `core.architecture`."""
    count: int
    """How many sections there should be; the table may be truncated."""
    rows: tuple[SectionHeader, ...]
    texts: int
    """The offset of the string table with long names; 0 if the file has none."""
    signatures: FileRange
    """The certificate table; its size is 0 if the file is unsigned."""

    @property
    def sections(self) -> Mapping[str, FileRange]:
        """The sections by name."""
        return {
            row.name: FileRange(row.offset, min(row.memory, row.size) or row.size)
            for row in self.rows
        }

    @property
    def end(self) -> int:
        """Where the last section ends. Only verification needs the signatures that follow."""
        return max((row.offset + row.size for row in self.rows), default=0)

    @property
    def is_signed(self) -> bool:
        """Whether there is a signature, whoever made it."""
        return self.signatures.size > 0


def parse_headers(head: bytes) -> PeHeaders | None:
    """Parse the first `HEAD` bytes of a file; None if it is not a PE file."""
    start = int.from_bytes(head[_POINTER : _POINTER + 4], "little")
    at = start + 4 + _COFF.size
    if head[:2] != b"MZ" or head[start : start + 4] != b"PE\0\0" or len(head) < at:
        return None
    machine, count, _, symbols, number, optional, _ = _COFF.unpack_from(head, start + 4)
    table = head[at + optional :][: count * _SECTION.size]
    whole = table[: len(table) // _SECTION.size * _SECTION.size]
    return PeHeaders(
        machine=machine,
        count=count,
        rows=tuple(
            SectionHeader(name.rstrip(b"\0").decode("ascii", "replace"), memory, offset, size)
            for name, memory, _, size, offset, *_ in _SECTION.iter_unpack(whole)
        ),
        texts=symbols and symbols + number * _SYMBOL,
        signatures=_locate_certificate_table(head[at : at + optional]),
    )


def resolve_long_section_names(
    sections: Mapping[str, FileRange], texts: bytes
) -> Mapping[str, FileRange]:
    """Return sections by their full names; `texts` is the string table."""

    def resolve_name(name: str) -> str:
        if not re.fullmatch(r"/[0-9]{1,7}", name):
            return name
        return texts[int(name[1:]) :].partition(b"\0")[0].decode("ascii", "replace")

    return {resolve_name(name): part for name, part in sections.items()}


def _locate_certificate_table(optional: bytes) -> FileRange:
    """Return the certificate table; its size is 0 if there is none."""
    counted = _COUNTS.get(optional[:2], len(optional))
    first = counted + 4
    at = first + _SIGNATURES * _DIRECTORY.size
    count = int.from_bytes(optional[counted:first], "little")
    if count <= _SIGNATURES or len(optional) < at + _DIRECTORY.size:
        return FileRange(0, 0)
    return FileRange(*_DIRECTORY.unpack_from(optional, at))
