"""Reads images of GRUB: where they lie on a disk, of which build they are, and what is built in.

grub-install puts another prefix and other modules into the image of each disk, but GRUB's kernel
is the same in all images of one build. Modules work only with the kernel of their own build.
Layouts: grub-core/boot/i386/pc/boot.S and diskboot.S, include/grub/offsets.h, util/setup.c, and
include/grub/kernel.h (GRUB 2.12). An EFI image has all that is built in, one object behind the
other, in the section `mods`. That for a BIOS is packed, and has it at its end.
"""

import hashlib
import lzma
import struct
from collections.abc import Callable, Sequence
from typing import Final, NamedTuple, TypeAlias

from trialboot.core.facts import Unknown
from trialboot.core.formats import pe
from trialboot.core.loaders.uki import ImageSection

SECTOR: Final = 512
MOST_SECTORS: Final = 888
"""GRUB's own limit for an image with what repairs it (util/setup.c: up to address 0x78000)."""

_JUMP: Final = b"\xeb\x63"
"""The first instruction of GRUB 2's boot sector; GRUB 0.97 jumps elsewhere."""
CODE: Final = 0x1B8
"""Bytes of the boot sector before the disk's signature and its partitions."""
_CORE: Final = slice(0x5C, 0x64)
_BLOCK: Final = struct.Struct("<QHH")
"""First sector, number of sectors, and where to load them: from the end of the first sector."""
_FARTHEST: Final = 1 << 48
"""Sectors: no disk is so large, so this was not written by GRUB."""
_NOT_PATCHED: Final = slice(2 * SECTOR, 32 * SECTOR)
"""Each image is longer, and the installer writes only into the first two sectors."""

SECTION: Final = "mods"
_INFO: Final = struct.Struct("<4s4xQQ")
"""Magic, and the offset and size of the objects, from the start of the section."""
_MAGIC: Final = b"mimg"
_HEADER: Final = struct.Struct("<II")
"""Type, and size with this header."""
_SCRIPT: Final = 2
_PREFIX: Final = 3
_ALIGNMENT: Final = 8
_SHORT_INFO: Final = struct.Struct("<4sII")
_MODULES: Final = b"mimg\x0c\0\0\0"
"""The header of what is built into an image for a BIOS, behind GRUB's kernel."""
_SHORT_ALIGNMENT: Final = 4
"""The alignment of what is built into an image for a BIOS, whose numbers have four bytes."""
_SIZES: Final = struct.Struct("<III")
"""Packed size, unpacked size, and size of what repairs the image, behind its first sector."""
_SIZES_AT: Final = SECTOR + 8
_FILTER: Final = {"id": lzma.FILTER_LZMA1, "dict_size": 1 << 16, "lc": 3, "lp": 0, "pb": 2}
_LARGEST: Final = 8 << 20
"""Bytes of an unpacked image; those of Debian have 50 KiB."""
_OBJECTS_AT_MOST: Final = 1000
"""Debian's signed image has 128."""
_TEXT_AT_MOST: Final = 64 * 1024

Read: TypeAlias = Callable[[int, int], bytes]
"""Offset and size in a file -> its bytes there, fewer at its end."""


class BuiltIn(NamedTuple):
    """What an image of GRUB begins with."""

    prefix: str
    """The folder of its menu: `/EFI/debian`, on the disk that it was started from."""
    script: str
    """Commands that it runs before it reads a menu; empty without any."""


def built_in(read: Read, section: ImageSection) -> BuiltIn | Unknown:
    """Read prefix and script of an image; the code between them is passed over."""
    info = read(section.offset, _INFO.size)
    magic, start, size = _INFO.unpack(info) if len(info) == _INFO.size else (b"", 0, 0)
    if magic != _MAGIC or size > section.size:
        return Unknown("it is no image of grub-mkimage")
    return _objects(read, section.offset + start, section.offset + size, _ALIGNMENT)


def built_in_packed(image: bytes) -> BuiltIn | Unknown:
    """Read prefix and script of an image for a BIOS, as it is on disk or in `core.img`."""
    content = _unpacked(image)
    at = content.rfind(_MODULES)
    if at < 0 or len(content) < at + _SHORT_INFO.size:
        return Unknown("it is no image of grub-mkimage")
    _, start, size = _SHORT_INFO.unpack_from(content, at)

    def read(offset: int, length: int) -> bytes:
        return content[offset : offset + length]

    return _objects(read, at + start, at + size, _SHORT_ALIGNMENT)


def _unpacked(image: bytes) -> bytes:
    """Return an image for a BIOS without what unpacks it; nothing if it cannot be unpacked."""
    if len(image) < _SIZES_AT + _SIZES.size:
        return b""
    packed, size, repairs = _SIZES.unpack_from(image, _SIZES_AT)
    end = len(image) - repairs
    if not 0 < packed < end:
        return b""
    unpacker = lzma.LZMADecompressor(lzma.FORMAT_RAW, filters=[_FILTER])
    try:
        return unpacker.decompress(image[end - packed : end], max_length=min(size, _LARGEST))
    except lzma.LZMAError:
        return b""


def _objects(read: Read, at: int, end: int, alignment: int) -> BuiltIn | Unknown:
    texts = {_SCRIPT: "", _PREFIX: ""}
    for _ in range(_OBJECTS_AT_MOST):
        if at >= end:
            return BuiltIn(texts[_PREFIX], texts[_SCRIPT])
        header = read(at, _HEADER.size)
        kind, length = _HEADER.unpack(header) if len(header) == _HEADER.size else (0, 0)
        if length < _HEADER.size:
            break
        if kind in texts:
            text = read(at + _HEADER.size, min(length - _HEADER.size, _TEXT_AT_MOST))
            texts[kind] = text.partition(b"\0")[0].decode("utf-8", "surrogateescape")
        at += length + -length % alignment
    return Unknown("what is built into it has no end")


def core_sector(boot_sector: bytes) -> int:
    """Return where the image begins that a disk's boot sector loads; 0 if that is not GRUB's."""
    if not (boot_sector.startswith(_JUMP) and b"GRUB " in boot_sector[:CODE]):
        return 0
    sector = int.from_bytes(boot_sector[_CORE], "little") or 1
    return sector if sector < _FARTHEST else 0


def following_sectors(first: bytes, sector: int) -> Sequence[tuple[int, int]]:
    """Return where the rest of an image lies, from its first sector: first sectors, and numbers.

    It may be in several pieces: GRUB leaves out what other programs use. Without a list it comes
    next.
    """
    pieces: list[tuple[int, int]] = []
    for at in range(SECTOR - _BLOCK.size, 0, -_BLOCK.size):
        start, count, _ = _BLOCK.unpack_from(first, at)
        if not count or start > _FARTHEST:
            break
        pieces.append((start, count))
    return pieces or [(sector + 1, _NOT_PATCHED.stop // SECTOR)]


def build_of(image: bytes) -> str:
    """Return a digest of GRUB's kernel in an image for BIOS, as on disk or in `core.img`.

    If it cannot be unpacked, it is a digest of a part that is on the disk as in the file.
    """
    content = _unpacked(image)
    kernel = content[: max(0, content.rfind(_MODULES))]
    return hashlib.sha256(kernel or image[_NOT_PATCHED]).hexdigest()


def build_of_program(image: bytes) -> str:
    """Return a digest of GRUB's kernel in a UEFI program; empty if it is none."""
    headers = pe.parse_headers(image[: pe.HEAD])
    code = headers.sections.get(".text") if headers else None
    if code is None:
        return ""
    return hashlib.sha256(image[code.offset : code.offset + code.size]).hexdigest()
