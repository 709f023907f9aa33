"""The file system in the boot sectors of a RAID member."""

import pytest

from trialboot.core.formats.small_fat_image import (
    FILE_SIZE,
    SIZE,
    SmallFatContent,
    build_small_fat_image,
    parse_small_fat_image,
)

FAT = SmallFatContent("0A2B-3C4D", b"x" * FILE_SIZE)


def test_fat_image_is_parsed_back_to_what_was_built() -> None:
    sectors = build_small_fat_image(FAT)
    assert len(sectors) == SIZE
    assert parse_small_fat_image(sectors) == FAT


def test_fields_are_at_standard_fat_offsets() -> None:
    sectors = build_small_fat_image(FAT)
    assert sectors[39:43] == bytes.fromhex("4d3c2b0a")
    assert sectors[54:62] == b"FAT12   "
    assert sectors[510:515] == bytes.fromhex("55aaf8ffff")
    assert sectors[1024:1035] == b"TRIAL   ENV"


@pytest.mark.parametrize(
    "sectors", [b"", bytes(SIZE), b"\xeb\x3c\x90MSDOS5.0".ljust(SIZE, b"\0"), b"x" * SIZE]
)
def test_sectors_not_written_by_trialboot_parse_as_none(sectors: bytes) -> None:
    assert parse_small_fat_image(sectors) is None


def test_partly_written_fat_image_is_parsed_as_empty_file() -> None:
    cut = build_small_fat_image(FAT)[:512].ljust(SIZE, b"\0")
    assert parse_small_fat_image(cut) == SmallFatContent(FAT.serial, b"")


def test_building_image_fails_if_file_is_not_1024_bytes() -> None:
    with pytest.raises(ValueError, match="has 3 bytes, not 1024"):
        build_small_fat_image(SmallFatContent("0A2B-3C4D", b"abc"))
