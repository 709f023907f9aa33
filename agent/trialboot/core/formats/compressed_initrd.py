"""Finds the end of a compressed initrd, if possible without unpacking it.

Formats: RFC 8878 (zstd), lz4's legacy frames (doc/lz4_Frame_format.md), the .xz file format, and
RFC 1952 (gzip), which has to be unpacked.
"""

import re
import zlib
from collections.abc import Callable, Mapping
from typing import Final, TypeAlias

from trialboot.core.formats.cpio_archive import HEADER, CpioMember, parse_member_header

Piece: TypeAlias = Callable[[int, int], bytes]
"""Reads `length` bytes at `offset`, or fewer at the end of the file."""

_ZSTD, LZ4, _XZ, _GZIP = b"\x28\xb5\x2f\xfd", b"\x02\x21\x4c\x18", b"\xfd7zXZ\0", b"\x1f\x8b"
_DICTIONARY_BYTES: Final = (0, 1, 2, 4)
_CONTENT_BYTES: Final = (0, 2, 4, 8)
_RLE_BLOCK: Final = 1
"""The type of a zstd block that repeats one byte."""
LZ4_BLOCK: Final = 0x808200
"""The largest block, in bytes: 8 MiB of incompressible data. A larger number is not a length."""
MAX_UNPACKED_INITRD: Final = 2 << 30
"""The bytes in one initrd. One with the firmware of all GPUs has less than half of that."""
_XZ_FOOTER: Final = 12
"""The size of the footer, in bytes: checksum, index size, the header's flags, and `YZ`."""
_CHUNK_BYTES: Final = 1 << 20
_LOOK_AHEAD: Final = 4096
_GZIP_WINDOW: Final = 31
"""Makes zlib expect the gzip header and trailer."""


def is_compressed_stream_truncated(piece: Piece, at: int, size: int) -> bool:
    """Return whether the stream that begins at `at` extends past `size`; False if unknown."""
    head = piece(6, at)
    return any(head.startswith(magic) and cut(piece, at, size) for magic, cut in _FORMATS.items())


def find_padding_after_initrd(piece: Piece) -> bytes:
    """Return the zeros that must come between an initrd and the next one.

    lz4 has no end mark. The kernel reads the next initrd's first bytes as the length of a block,
    and gives up unless that is zero (lib/decompress_unlz4.c). Loaders pad too little for that.
    """
    at = 0
    while head := piece(_LOOK_AHEAD, at):
        if zeros := len(head) - len(head.lstrip(b"\0")):
            at += zeros
        elif isinstance(member := parse_member_header(head[:HEADER], at), CpioMember):
            at = member.next_offset
        else:
            break
    return bytes(len(LZ4)) if head.startswith(LZ4) else b""


def _is_zstd_truncated(piece: Piece, at: int, size: int) -> bool:
    """Follow the blocks of the first frame, each of which contains its length."""
    flags = int.from_bytes(piece(1, at + 4), "little")
    is_single, content = flags >> 5 & 1, _CONTENT_BYTES[flags >> 6]
    at += 5 + (1 - is_single) + _DICTIONARY_BYTES[flags & 3] + (content or is_single)
    while at + 3 <= size:
        header = int.from_bytes(piece(3, at), "little")
        at += 3 + (1 if header >> 1 & 3 == _RLE_BLOCK else header >> 3)
        if header & 1:
            return at + (4 if flags >> 2 & 1 else 0) > size
    return True


def _is_lz4_truncated(piece: Piece, at: int, size: int) -> bool:
    """Follow the blocks. Truncation between two blocks cannot be detected."""
    at += 4
    while at + 4 <= size:
        length = int.from_bytes(piece(4, at), "little")
        if length == int.from_bytes(LZ4, "little"):
            at += 4
        elif 0 < length <= LZ4_BLOCK:
            at += 4 + length
        else:  # padding, or another archive
            return False
    return at > size


def _is_xz_truncated(piece: Piece, at: int, size: int) -> bool:
    """Look for the footer, from the end of the file: zeros or another archive may follow it."""
    footer = re.compile(rb"(?s)(.{4})(.{4}%b)YZ" % re.escape(piece(2, at + 6)))
    end = size
    while end > at:
        begin = max(at, end - _CHUNK_BYTES)
        part = piece(end - begin + _XZ_FOOTER, begin)
        for found in footer.finditer(part):
            if zlib.crc32(found[2]) == int.from_bytes(found[1], "little"):
                return False
        end = begin
    return True


def _is_gzip_truncated(piece: Piece, at: int, size: int, room: int = MAX_UNPACKED_INITRD) -> bool:
    unpacker = zlib.decompressobj(_GZIP_WINDOW)
    try:
        while at < size and not unpacker.eof:
            packed = piece(_CHUNK_BYTES, at)
            at += len(packed)
            while packed and not unpacker.eof:
                room -= len(unpacker.decompress(packed, _CHUNK_BYTES))
                if room < 0:
                    return False  # too large to tell
                packed = unpacker.unconsumed_tail
    except zlib.error:
        return False  # damaged in another way, or not gzip at all
    return not unpacker.eof


_FORMATS: Final[Mapping[bytes, Callable[[Piece, int, int], bool]]] = {
    _ZSTD: _is_zstd_truncated,
    LZ4: _is_lz4_truncated,
    _XZ: _is_xz_truncated,
    _GZIP: _is_gzip_truncated,
}
