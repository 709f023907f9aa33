"""Reads GRUB images: their location on a disk, their build, and their built-in configuration.

grub-install puts a different prefix and different modules into the image of each disk, but GRUB's
kernel is the same in all images of one build. Modules work only with the kernel of their own
build. Layouts: grub-core/boot/i386/pc/boot.S and diskboot.S, include/grub/offsets.h, util/setup.c,
and include/grub/kernel.h (GRUB 2.12). An EFI image stores its built-in objects one after another
in the section `mods`. A BIOS image is compressed, and stores them at its end.
"""

import hashlib
import lzma
import struct
from collections.abc import Callable, Sequence
from typing import Final, NamedTuple, TypeAlias

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.formats import pe
from trialboot.core.menus.uki import ImageSection

SECTOR: Final = 512
MAX_SECTORS: Final = 888
"""GRUB's limit for an image with its error correction data (util/setup.c: up to 0x78000)."""

_JUMP: Final = b"\xeb\x63"
"""The first instruction of GRUB 2's boot sector; GRUB 0.97 jumps elsewhere."""
CODE: Final = 0x1B8
"""The number of bytes in the boot sector before the disk signature and the partition table."""
_CORE: Final = slice(0x5C, 0x64)
_BLOCK: Final = struct.Struct("<QHH")
"""Start sector, sector count and load address; listed backwards from the first sector's end."""
_MAX_SECTOR: Final = 1 << 48
"""A sector number beyond any disk: GRUB did not write a larger one."""
_NOT_PATCHED: Final = slice(2 * SECTOR, 32 * SECTOR)
"""A range that every image has and the installer leaves alone: it patches the first 2 sectors."""

SECTION: Final = "mods"
_INFO: Final = struct.Struct("<4s4xQQ")
"""Magic, and the offset and size of the objects, from the start of the section."""
_MAGIC: Final = b"mimg"
_HEADER: Final = struct.Struct("<II")
"""The type of an object, and its size including this header."""
_SCRIPT: Final = 2
_PREFIX: Final = 3
_ALIGNMENT: Final = 8
_SHORT_INFO: Final = struct.Struct("<4sII")
_MODULES: Final = b"mimg\x0c\0\0\0"
"""The header of the built-in objects in a BIOS image, after GRUB's kernel."""
_SHORT_ALIGNMENT: Final = 4
"""The alignment of the built-in objects in a BIOS image, which uses 4-byte numbers."""
_SIZES: Final = struct.Struct("<III")
"""Compressed size, uncompressed size and size of the error correction data, in sector two."""
_SIZES_AT: Final = SECTOR + 8
_FILTER: Final = {"id": lzma.FILTER_LZMA1, "dict_size": 1 << 16, "lc": 3, "lp": 0, "pb": 2}
_MAX_UNPACKED: Final = 8 << 20
"""The maximum size of an uncompressed image, in bytes; Debian's are 50 KiB."""
_MAX_OBJECTS: Final = 1000
"""Debian's signed image has 128."""
_MAX_TEXT: Final = 64 * 1024

Read: TypeAlias = Callable[[int, int], bytes]
"""Offset and size in a file -> its bytes there, fewer at its end."""


class EmbeddedConfig(NamedTuple):
    """The configuration that is built into a GRUB image."""

    prefix: str
    """The folder of its menu: `/EFI/debian`, on the disk that it was started from."""
    script: str
    """Commands that it runs before it reads a menu; empty without any."""


def read_efi_embedded_config(read: Read, section: ImageSection) -> EmbeddedConfig | Unknown:
    """Read the prefix and script of an EFI image, skipping the modules between them."""
    info = read(section.offset, _INFO.size)
    magic, start, size = _INFO.unpack(info) if len(info) == _INFO.size else (b"", 0, 0)
    if magic != _MAGIC or size > section.size:
        return Unknown("it was not made by grub-mkimage")
    return _parse_embedded_objects(read, section.offset + start, section.offset + size, _ALIGNMENT)


def read_bios_embedded_config(image: bytes) -> EmbeddedConfig | Unknown:
    """Read the prefix and script of a BIOS image, as it is on disk or in `core.img`."""
    content = _decompress_bios_image(image)
    at = content.rfind(_MODULES)
    if at < 0 or len(content) < at + _SHORT_INFO.size:
        return Unknown("it was not made by grub-mkimage")
    _, start, size = _SHORT_INFO.unpack_from(content, at)

    def read(offset: int, length: int) -> bytes:
        return content[offset : offset + length]

    return _parse_embedded_objects(read, at + start, at + size, _SHORT_ALIGNMENT)


def _decompress_bios_image(image: bytes) -> bytes:
    """Decompress a BIOS image, without its decompressor; empty if that fails."""
    if len(image) < _SIZES_AT + _SIZES.size:
        return b""
    packed, size, redundancy = _SIZES.unpack_from(image, _SIZES_AT)
    end = len(image) - redundancy
    if not 0 < packed < end:
        return b""
    unpacker = lzma.LZMADecompressor(lzma.FORMAT_RAW, filters=[_FILTER])
    try:
        return unpacker.decompress(image[end - packed : end], max_length=min(size, _MAX_UNPACKED))
    except lzma.LZMAError:
        return b""


def _parse_embedded_objects(
    read: Read, at: int, end: int, alignment: int
) -> EmbeddedConfig | Unknown:
    texts = {_SCRIPT: "", _PREFIX: ""}
    for _ in range(_MAX_OBJECTS):
        if at >= end:
            return EmbeddedConfig(texts[_PREFIX], texts[_SCRIPT])
        header = read(at, _HEADER.size)
        kind, length = _HEADER.unpack(header) if len(header) == _HEADER.size else (0, 0)
        if length < _HEADER.size:
            break
        if kind in texts:
            text = read(at + _HEADER.size, min(length - _HEADER.size, _MAX_TEXT))
            texts[kind] = text.partition(b"\0")[0].decode("utf-8", "surrogateescape")
        at += length + -length % alignment
    return Unknown("its list of built-in modules is damaged")


def core_image_start_sector(boot_sector: bytes) -> int:
    """Return the first sector of the image that a boot sector loads; 0 if it is not GRUB's."""
    if not (boot_sector.startswith(_JUMP) and b"GRUB " in boot_sector[:CODE]):
        return 0
    sector = int.from_bytes(boot_sector[_CORE], "little") or 1
    return sector if sector < _MAX_SECTOR else 0


def list_sector_ranges_of_core_image(first: bytes, sector: int) -> Sequence[tuple[int, int]]:
    """Return the rest of an image as (start, count) pairs, from the list in its first sector.

    There may be several pieces, because GRUB skips sectors that other programs use. Without a
    list, the rest follows directly.
    """
    pieces: list[tuple[int, int]] = []
    for at in range(SECTOR - _BLOCK.size, 0, -_BLOCK.size):
        start, count, _ = _BLOCK.unpack_from(first, at)
        if not count or start > _MAX_SECTOR:
            break
        pieces.append((start, count))
    return pieces or [(sector + 1, _NOT_PATCHED.stop // SECTOR)]


def hash_grub_core_code_in_bios_image(image: bytes) -> str:
    """Return a digest of GRUB's kernel in a BIOS image, as it is on disk or in `core.img`.

    If the image cannot be decompressed, hash a range that is the same on disk and in the file.
    """
    content = _decompress_bios_image(image)
    kernel = content[: max(0, content.rfind(_MODULES))]
    return hashlib.sha256(kernel or image[_NOT_PATCHED]).hexdigest()


def hash_grub_core_code_in_efi_image(image: bytes) -> str:
    """Return a digest of GRUB's kernel in a UEFI program; empty for any other file."""
    headers = pe.parse_headers(image[: pe.HEAD])
    code = headers.sections.get(".text") if headers else None
    if code is None:
        return ""
    return hashlib.sha256(image[code.offset : code.offset + code.size]).hexdigest()
