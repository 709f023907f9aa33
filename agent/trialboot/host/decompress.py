"""Unpacks one gzip, xz or zstd stream of a file, piece by piece and in little memory."""

import ctypes
import lzma
import os
import zlib
from collections.abc import Iterator
from typing import BinaryIO, Final

from trialboot.core.errors import HostError
from trialboot.host.c_library import Functions, load_c_library
from trialboot.host.kmod import LIBZSTD

_PIECE: Final = 1 << 18
_XZ_MEMORY: Final = 128 << 20
_GZIP_ONLY: Final = 16 + zlib.MAX_WBITS
_ZSTD_FUNCTIONS: Final[Functions] = {
    "ZSTD_createDStream": (ctypes.c_void_p, ()),
    "ZSTD_freeDStream": (ctypes.c_size_t, (ctypes.c_void_p,)),
    "ZSTD_decompressStream": (ctypes.c_size_t, (ctypes.c_void_p,) * 3),
    "ZSTD_isError": (ctypes.c_uint, (ctypes.c_size_t,)),
}


class _ZstdBuffer(ctypes.Structure):
    """`ZSTD_inBuffer` and `ZSTD_outBuffer` of zstd.h."""

    _fields_ = (("start", ctypes.c_char_p), ("size", ctypes.c_size_t), ("used", ctypes.c_size_t))


def iter_unpacked(file: BinaryIO) -> Iterator[bytes]:
    """Yield the content of the stream at a file's position, and leave the position after it.

    Raises `OSError` and `HostError`.
    """
    magic = _read(file, 2)
    file.seek(-len(magic), os.SEEK_CUR)
    unpack = {b"\x1f\x8b": _iter_gzip, b"\xfd7": _iter_xz, b"\x28\xb5": _iter_zstd}.get(magic)
    if unpack is None:
        raise HostError("it is not compressed with gzip, xz or zstd")
    try:
        yield from unpack(file)
    except (zlib.error, lzma.LZMAError) as error:
        raise HostError(f"it cannot be unpacked: {error}") from error


def _read(file: BinaryIO, count: int = _PIECE) -> bytes:
    if piece := file.read(count):
        return piece
    raise HostError("it is cut short")


def _iter_gzip(file: BinaryIO) -> Iterator[bytes]:
    unpacker = zlib.decompressobj(_GZIP_ONLY)
    while not unpacker.eof:
        yield unpacker.decompress(unpacker.unconsumed_tail or _read(file), _PIECE)
    file.seek(-len(unpacker.unused_data), os.SEEK_CUR)


def _iter_xz(file: BinaryIO) -> Iterator[bytes]:
    unpacker = lzma.LZMADecompressor(lzma.FORMAT_XZ, memlimit=_XZ_MEMORY)
    while not unpacker.eof:
        yield unpacker.decompress(_read(file) if unpacker.needs_input else b"", _PIECE)
    file.seek(-len(unpacker.unused_data), os.SEEK_CUR)


def _iter_zstd(file: BinaryIO) -> Iterator[bytes]:
    zstd, room = load_c_library(LIBZSTD, _ZSTD_FUNCTIONS), ctypes.create_string_buffer(_PIECE)
    packed, plain = _ZstdBuffer(), _ZstdBuffer(ctypes.addressof(room), _PIECE)
    stream, left = zstd.ZSTD_createDStream(), 1
    try:
        while left:
            if packed.used == packed.size and plain.used < _PIECE:
                piece = _read(file)
                packed = _ZstdBuffer(piece, len(piece))
            plain.used = 0
            left = zstd.ZSTD_decompressStream(stream, ctypes.byref(plain), ctypes.byref(packed))
            if zstd.ZSTD_isError(left):
                raise HostError("it cannot be unpacked: its zstd frame is damaged")
            yield ctypes.string_at(room, plain.used)
    finally:
        zstd.ZSTD_freeDStream(stream)
    file.seek(packed.used - packed.size, os.SEEK_CUR)
