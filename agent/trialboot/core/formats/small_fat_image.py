"""Formats and parses a FAT file system of eight sectors with one file, which GRUB can write.

It fits into the 4 KiB that Linux leaves free at the start of a RAID member with metadata 1.2.
Fields and their order: "FAT: General Overview of On-Disk Format", version 1.03, Microsoft, 2000.
"""

import struct
from dataclasses import dataclass
from typing import Final

SIZE: Final = 4096
"""The size of the file system, in bytes."""
FILE_SIZE: Final = 1024
_SECTOR: Final = 512
_SECTORS: Final = SIZE // _SECTOR
_FILE_AT: Final = 3 * _SECTOR
"""After the boot sector, the only allocation table, and the root folder."""
_SERIAL_AT: Final = 39
_BOOT_CODE: Final = b"\xcd\x18\xf4\xeb\xfd"
"""Asks the BIOS for the next boot device (INT 18h), then halts: nothing boots from here."""


@dataclass(frozen=True, slots=True)
class SmallFatContent:
    """What the file system holds."""

    serial: str
    """The volume's serial number as GRUB and blkid write it: `1A2B-3C4D`."""
    content: bytes
    """The file's bytes; empty if the file is missing or damaged."""


def build_small_fat_image(fat: SmallFatContent) -> bytes:
    """Return the sectors of a file system whose file has exactly `FILE_SIZE` bytes."""
    if len(fat.content) != FILE_SIZE:
        raise ValueError(f"the file has {len(fat.content)} bytes, not {FILE_SIZE}")
    head = _build_boot_sector(int(fat.serial.replace("-", ""), 16)) + _TABLE + _FOLDER
    return (head + fat.content).ljust(SIZE, b"\0")


def parse_small_fat_image(sectors: bytes) -> SmallFatContent | None:
    """Parse a file system written by `build_small_fat_image`; None for any other bytes."""
    if len(sectors) < SIZE:
        return None
    (number,) = struct.unpack_from("<I", sectors, _SERIAL_AT)
    if sectors[:_SECTOR] != _build_boot_sector(number):
        return None
    is_whole = sectors[_SECTOR:_FILE_AT] == _TABLE + _FOLDER
    content = sectors[_FILE_AT : _FILE_AT + FILE_SIZE] if is_whole else b""
    return SmallFatContent(f"{number >> 16:04X}-{number & 0xFFFF:04X}", content)


def _build_boot_sector(serial: int) -> bytes:
    fields = struct.pack(
        "<3s8sHBHBHHBHHHIIBBBI11s8s",
        b"\xeb\x3c\x90",  # jump to the boot code
        b"TRIALBT ",
        _SECTOR,
        1,  # sectors in a cluster
        1,  # reserved sectors: this one
        1,  # allocation tables
        16,  # entries of the root folder: one sector
        _SECTORS,
        0xF8,  # a fixed disk
        1,  # sectors of the allocation table
        1,  # sectors in a track
        1,  # heads
        0,  # hidden sectors
        0,  # sectors, if there are more than 65,535
        0x80,  # drive number
        0,
        0x29,  # the three fields after this one are valid
        serial,
        b"TRIALBOOT  ",
        b"FAT12   ",
    )
    return (fields + _BOOT_CODE).ljust(_SECTOR - 2, b"\0") + b"\x55\xaa"


_TABLE: Final = b"\xf8\xff\xff\x03\xf0\xff".ljust(_SECTOR, b"\0")
"""Entries of 12 bits: two reserved ones, then cluster 2 leads to 3, and 3 is the last one."""
_FOLDER: Final = struct.pack("<11sB14xHI", b"TRIAL   ENV", 0x20, 2, FILE_SIZE).ljust(
    _SECTOR, b"\0"
)
"""One entry of 32 bytes: name, attribute, times that are not set, first cluster, size."""
