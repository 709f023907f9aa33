"""GRUB in the boot sectors of a disk, and builds of GRUB that are told apart."""

import struct

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.fakes.boot_programs import (
    SECTOR,
    boot_sector,
    core_image,
    first_sector,
    installed,
    uefi_program,
)
from tests.unit.loaders.grub_image import built_in as section
from trialboot.core.facts import Unknown
from trialboot.core.loaders.grub_image import (
    BuiltIn,
    build_of,
    build_of_program,
    built_in,
    built_in_packed,
    core_sector,
    following_sectors,
)
from trialboot.core.loaders.uki import ImageSection

IMAGE = core_image("2.06-13")


def test_the_boot_sector_of_grub_tells_where_the_image_begins():
    assert core_sector(boot_sector()) == 1
    assert core_sector(boot_sector(2048)) == 2048
    assert core_sector(boot_sector(0)) == 1


@pytest.mark.parametrize(
    "other",
    [
        b"",
        bytes(SECTOR),
        b"\xeb\x48" + boot_sector()[2:],
        b"\xeb\x63".ljust(SECTOR),
        boot_sector((1 << 64) - 1),
    ],
)
def test_other_boot_sectors_are_not_followed(other):
    assert core_sector(other) == 0


def test_the_rest_of_an_image_may_be_in_several_pieces():
    assert following_sectors(first_sector((2, 30), (40, 22)), 1) == [(2, 30), (40, 22)]
    many = [(2 * number, 1) for number in range(1, 43)]
    assert following_sectors(first_sector(*many), 1) == many  # the list fills the sector


def test_without_a_list_the_rest_comes_next():
    assert following_sectors(bytes(SECTOR), 7) == [(8, 32)]
    assert following_sectors(first_sector((1 << 60, 3)), 7) == [(8, 32)]


def test_a_build_is_the_same_on_disk_and_in_the_file():
    assert build_of(installed(IMAGE)[SECTOR:]) == build_of(IMAGE)


def test_a_build_is_the_same_with_other_modules_for_another_disk():
    assert build_of(core_image("2.06-13", "biosdisk mdraid1x search_fs_uuid")) == build_of(IMAGE)
    assert build_of(core_image("2.06-14")) != build_of(IMAGE)


def packed(size):
    """Write another packed size into an image."""
    return IMAGE[: SECTOR + 8] + struct.pack("<I", size) + IMAGE[SECTOR + 12 :]


NO_STREAM = IMAGE[:SECTOR] + struct.pack("<5I", 0, 0, 4 * SECTOR, 9, 0).ljust(40 * SECTOR, b"\xff")


@pytest.mark.parametrize(
    "image", [packed(0), packed(1 << 30), NO_STREAM, NO_STREAM[: 20 * SECTOR]]
)
def test_an_image_that_cannot_be_unpacked_is_told_apart_by_its_bytes(image):
    patched = image[:500] + b"another list" + image[SECTOR:]
    assert build_of(image) == build_of(patched)
    assert build_of(image) != build_of(image[: 9 * SECTOR] + bytes(SECTOR) + image[10 * SECTOR :])


def test_what_is_no_image_has_a_build_too():
    assert build_of(b"") == build_of(bytes(SECTOR))


@given(st.binary(max_size=2 * SECTOR))
def test_any_bytes_have_a_build(noise):
    assert build_of(noise)


def test_a_uefi_program_is_told_apart_by_its_code():
    one, same = (uefi_program(__text=b"2.06", mods=disk) for disk in (b"hd0", b"hd1"))
    assert build_of_program(one) == build_of_program(same) != ""
    assert build_of_program(uefi_program(__text=b"2.12")) != build_of_program(one)
    assert build_of_program(uefi_program(__data=b"")) == build_of_program(b"") == ""


# --- what is built in -------------------------------------------------------------------------

NO_IMAGE = Unknown("it was not made by grub-mkimage")
NO_END = Unknown("its list of built-in modules is damaged")


def reader(content):
    return lambda offset, size: content[offset : offset + size]


def found_in(content):
    return built_in(reader(b"head" + content), ImageSection(4, len(content)))


def test_prefix_and_script_are_found_behind_the_modules():
    """As `grub-install` writes it where /boot is on another disk than the ESP."""
    objects = ((0, b"module"), (2, b"search.fs_uuid a root\n\0"), (0, b"m"), (3, b"/boot/grub\0"))
    assert found_in(section(*objects)) == BuiltIn("/boot/grub", "search.fs_uuid a root\n")


def test_an_image_may_have_neither():
    assert found_in(section((0, b"module"))) == BuiltIn("", "")


def test_an_object_of_an_odd_size_ends_before_the_next_one():
    body = struct.pack("<II", 0, 11) + b"abc".ljust(8, b"\0") + struct.pack("<II", 3, 16) + b"/a"
    content = struct.pack("<4s4xQQ", b"mimg", 24, 24 + len(body) + 6) + body + bytes(6)
    assert found_in(content) == BuiltIn("/a", "")


@pytest.mark.parametrize(
    ("content", "why"),
    [
        (b"", NO_IMAGE),
        (b"text".ljust(64, b"\0"), NO_IMAGE),
        (struct.pack("<4s4xQQ", b"mimg", 24, 1 << 40), NO_IMAGE),
        (struct.pack("<4s4xQQ", b"mimg", 24, 40) + bytes(16), NO_END),
        (struct.pack("<4s4xQQ", b"mimg", 40, 48) + bytes(24), NO_END),
        (section(*[(0, b"")] * 1001), NO_END),
    ],
)
def test_what_is_no_image_is_not_known(content, why):
    assert found_in(content) == why


# --- what is built in, for a BIOS ---------------------------------------------------------------


PREFIX = "\3\0\0\0\x14\0\0\0/boot/grub\0\0"


def test_a_packed_image_is_read_as_a_file_and_as_it_is_on_a_disk():
    image = core_image("2.06", PREFIX)
    for each in (image, installed(image)[512:]):
        assert built_in_packed(each) == BuiltIn("/boot/grub", "")


def test_what_cannot_be_unpacked_is_not_known():
    image = core_image("2.06", PREFIX)
    spoilt = bytearray(image)
    spoilt[512 + 0xB20 : 512 + 0xB40] = b"\xff" * 32
    sizes = bytearray(image)
    sizes[520:524] = b"\xff" * 4
    for each in (b"", bytes(4096), bytes(spoilt), bytes(sizes)):
        assert built_in_packed(each) == NO_IMAGE


def test_an_image_without_modules_is_not_known():
    """Its kernel ends where the header of the modules would begin."""
    image = core_image("2.06", PREFIX)
    shorter = bytearray(image)
    shorter[524:528] = struct.pack("<I", 480 * 64 + 8)
    assert built_in_packed(bytes(shorter)) == NO_IMAGE
