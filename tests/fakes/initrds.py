"""Packs initrds with compressors that Python lacks."""

import struct
from typing import Final

LZOP: Final = b"\x89LZO\0\r\n\x1a\n"
"""The start of a stream that kernels unpack, and trialboot does not."""
_SHORTEST: Final = 15


def lz4(plain: bytes) -> bytes:
    """Return a legacy frame with one block of literals, which `lz4 -d` reads."""
    rest = len(plain) - _SHORTEST
    block = b"\xf0" + b"\xff" * (rest // 255) + bytes([rest % 255]) + plain
    return struct.pack("<II", 0x184C2102, len(block)) + block
