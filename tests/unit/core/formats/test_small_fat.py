"""The file system in the boot sectors of a RAID member."""

import pytest

from trialboot.core.formats.small_fat import (
    FILE_SIZE,
    SIZE,
    SmallFat,
    format_small_fat,
    parse_small_fat,
)

FAT = SmallFat("0A2B-3C4D", b"x" * FILE_SIZE)


def test_what_was_formatted_is_parsed() -> None:
    sectors = format_small_fat(FAT)
    assert len(sectors) == SIZE
    assert parse_small_fat(sectors) == FAT


def test_fields_are_where_a_fat_has_them() -> None:
    sectors = format_small_fat(FAT)
    assert sectors[39:43] == bytes.fromhex("4d3c2b0a")
    assert sectors[54:62] == b"FAT12   "
    assert sectors[510:515] == bytes.fromhex("55aaf8ffff")
    assert sectors[1024:1035] == b"TRIAL   ENV"


@pytest.mark.parametrize(
    "sectors", [b"", bytes(SIZE), b"\xeb\x3c\x90MSDOS5.0".ljust(SIZE, b"\0"), b"x" * SIZE]
)
def test_other_bytes_are_not_ours(sectors: bytes) -> None:
    assert parse_small_fat(sectors) is None


def test_what_a_power_cut_left_is_ours_and_empty() -> None:
    cut = format_small_fat(FAT)[:512].ljust(SIZE, b"\0")
    assert parse_small_fat(cut) == SmallFat(FAT.serial, b"")


def test_a_file_of_another_size_is_refused() -> None:
    with pytest.raises(ValueError, match="has 3 bytes, not 1024"):
        format_small_fat(SmallFat("0A2B-3C4D", b"abc"))
