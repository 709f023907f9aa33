"""Unpacks one compressed stream of a file, piece by piece and in little memory."""

import bz2
import ctypes
import lzma
import os
import zlib
from collections.abc import Callable, Iterator
from functools import partial
from typing import BinaryIO, Final

from trialboot.core.errors import HostError
from trialboot.core.formats.compressed_initrd import LZ4, LZ4_BLOCK
from trialboot.host.c_library import Functions, load_c_library
from trialboot.host.kernel.kmod import LIBZSTD

_PIECE: Final = 1 << 18
_XZ_MEMORY: Final = 128 << 20
_GZIP_ONLY: Final = 16 + zlib.MAX_WBITS
_ZSTD_FUNCTIONS: Final[Functions] = {
    "ZSTD_createDStream": (ctypes.c_void_p, ()),
    "ZSTD_freeDStream": (ctypes.c_size_t, (ctypes.c_void_p,)),
    "ZSTD_decompressStream": (ctypes.c_size_t, (ctypes.c_void_p,) * 3),
    "ZSTD_isError": (ctypes.c_uint, (ctypes.c_size_t,)),
}
_LIBLZ4: Final = "liblz4.so.1"
_LZ4_FUNCTIONS: Final[Functions] = {
    "LZ4_decompress_safe": (
        ctypes.c_int,
        (ctypes.c_char_p, ctypes.c_char_p, ctypes.c_int, ctypes.c_int),
    ),
}
_LZ4_PLAIN_BLOCK: Final = 8 << 20


class _ZstdBuffer(ctypes.Structure):
    """`ZSTD_inBuffer` and `ZSTD_outBuffer` of zstd.h."""

    _fields_ = (("start", ctypes.c_char_p), ("size", ctypes.c_size_t), ("used", ctypes.c_size_t))


def iter_unpacked(file: BinaryIO, end: int | None = None) -> Iterator[bytes]:
    """Yield the content of the stream at a file's position, and leave the position after it.

    An lz4 stream has no end of its own, so it stops at `end`. Raises `OSError` and `HostError`.
    """
    magic = _read(file, 2)
    file.seek(-len(magic), os.SEEK_CUR)
    formats: dict[bytes, Callable[[BinaryIO], Iterator[bytes]]] = {
        b"\x1f\x8b": _iter_gzip,
        b"\xfd7": partial(_iter_lzma, form=lzma.FORMAT_XZ),
        b"\x5d\x00": partial(_iter_lzma, form=lzma.FORMAT_ALONE),
        b"\x28\xb5": _iter_zstd,
        b"BZ": _iter_bzip2,
        LZ4[:2]: partial(_iter_lz4, end=end),
    }
    if magic not in formats:
        raise HostError("it is not compressed with gzip, xz, zstd, lz4, bzip2 or lzma")
    try:
        yield from formats[magic](file)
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


def _iter_lzma(file: BinaryIO, form: int) -> Iterator[bytes]:
    return _iter_pieces(file, lzma.LZMADecompressor(form, memlimit=_XZ_MEMORY))


def _iter_bzip2(file: BinaryIO) -> Iterator[bytes]:
    try:
        yield from _iter_pieces(file, bz2.BZ2Decompressor())
    except OSError as error:
        if error.errno:
            raise
        raise HostError(f"it cannot be unpacked: {error}") from error


def _iter_pieces(
    file: BinaryIO, unpacker: lzma.LZMADecompressor | bz2.BZ2Decompressor
) -> Iterator[bytes]:
    while not unpacker.eof:
        yield unpacker.decompress(_read(file) if unpacker.needs_input else b"", _PIECE)
    file.seek(-len(unpacker.unused_data), os.SEEK_CUR)


def _iter_lz4(file: BinaryIO, end: int | None) -> Iterator[bytes]:
    """Unpack legacy frames, the only ones that a kernel reads, up to a length of zero."""
    if file.read(len(LZ4)) != LZ4:
        raise HostError("it cannot be unpacked: its lz4 header is damaged")
    lz4 = load_c_library(_LIBLZ4, _LZ4_FUNCTIONS)
    room = ctypes.create_string_buffer(_LZ4_PLAIN_BLOCK)
    while (end is None or file.tell() + len(LZ4) <= end) and any(word := file.read(len(LZ4))):
        if word == LZ4:
            continue
        length = int.from_bytes(word, "little")
        block = file.read(length) if length <= LZ4_BLOCK else b""
        size = lz4.LZ4_decompress_safe(block, room, len(block), len(room)) if block else -1
        if size < 0 or len(block) < length:
            raise HostError("it cannot be unpacked: an lz4 block is damaged or cut short")
        for at in range(0, size, _PIECE):
            yield ctypes.string_at(ctypes.addressof(room) + at, min(_PIECE, size - at))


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
