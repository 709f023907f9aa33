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
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.menus.grub_image import (
    EmbeddedConfig,
    core_image_start_sector,
    hash_grub_core_code_in_bios_image,
    hash_grub_core_code_in_efi_image,
    list_sector_ranges_of_core_image,
    read_bios_embedded_config,
    read_efi_embedded_config,
)
from trialboot.core.menus.uki import ImageSection

IMAGE = core_image("2.06-13")


def test_start_sector_of_core_image_is_read_from_boot_sector():
    assert core_image_start_sector(boot_sector()) == 1
    assert core_image_start_sector(boot_sector(2048)) == 2048
    assert core_image_start_sector(boot_sector(0)) == 1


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
def test_non_grub_or_invalid_boot_sector_gives_no_core_image(other):
    assert core_image_start_sector(other) == 0


def test_blocklist_with_several_extents_is_parsed():
    assert list_sector_ranges_of_core_image(first_sector((2, 30), (40, 22)), 1) == [
        (2, 30),
        (40, 22),
    ]
    many = [(2 * number, 1) for number in range(1, 43)]
    assert (
        list_sector_ranges_of_core_image(first_sector(*many), 1) == many
    )  # the list fills the sector


def test_core_image_is_assumed_contiguous_without_valid_blocklist():
    assert list_sector_ranges_of_core_image(bytes(SECTOR), 7) == [(8, 32)]
    assert list_sector_ranges_of_core_image(first_sector((1 << 60, 3)), 7) == [(8, 32)]


def test_grub_hash_is_same_for_image_in_boot_sectors_and_in_file():
    assert hash_grub_core_code_in_bios_image(
        installed(IMAGE)[SECTOR:]
    ) == hash_grub_core_code_in_bios_image(IMAGE)


def test_grub_hash_depends_on_version_but_not_on_embedded_modules():
    assert hash_grub_core_code_in_bios_image(
        core_image("2.06-13", "biosdisk mdraid1x search_fs_uuid")
    ) == hash_grub_core_code_in_bios_image(IMAGE)
    assert hash_grub_core_code_in_bios_image(
        core_image("2.06-14")
    ) != hash_grub_core_code_in_bios_image(IMAGE)


def packed(size):
    """Write another packed size into an image."""
    return IMAGE[: SECTOR + 8] + struct.pack("<I", size) + IMAGE[SECTOR + 12 :]


NO_STREAM = IMAGE[:SECTOR] + struct.pack("<5I", 0, 0, 4 * SECTOR, 9, 0).ljust(40 * SECTOR, b"\xff")


@pytest.mark.parametrize(
    "image", [packed(0), packed(1 << 30), NO_STREAM, NO_STREAM[: 20 * SECTOR]]
)
def test_grub_hash_uses_raw_bytes_if_decompression_fails(image):
    patched = image[:500] + b"another list" + image[SECTOR:]
    assert hash_grub_core_code_in_bios_image(image) == hash_grub_core_code_in_bios_image(patched)
    assert hash_grub_core_code_in_bios_image(image) != hash_grub_core_code_in_bios_image(
        image[: 9 * SECTOR] + bytes(SECTOR) + image[10 * SECTOR :]
    )


def test_empty_and_zeroed_images_have_same_grub_hash():
    assert hash_grub_core_code_in_bios_image(b"") == hash_grub_core_code_in_bios_image(
        bytes(SECTOR)
    )


@given(st.binary(max_size=2 * SECTOR))
def test_grub_hash_can_be_computed_for_arbitrary_bytes(noise):
    assert hash_grub_core_code_in_bios_image(noise)


def test_grub_hash_of_efi_image_depends_only_on_text_section():
    one, same = (uefi_program(__text=b"2.06", mods=disk) for disk in (b"hd0", b"hd1"))
    assert hash_grub_core_code_in_efi_image(one) == hash_grub_core_code_in_efi_image(same) != ""
    assert hash_grub_core_code_in_efi_image(
        uefi_program(__text=b"2.12")
    ) != hash_grub_core_code_in_efi_image(one)
    assert (
        hash_grub_core_code_in_efi_image(uefi_program(__data=b""))
        == hash_grub_core_code_in_efi_image(b"")
        == ""
    )


# --- what is built in -------------------------------------------------------------------------

NO_IMAGE = Unknown("it was not made by grub-mkimage")
NO_END = Unknown("its list of built-in modules is damaged")


def reader(content):
    return lambda offset, size: content[offset : offset + size]


def found_in(content):
    return read_efi_embedded_config(reader(b"head" + content), ImageSection(4, len(content)))


def test_embedded_prefix_and_script_are_found_among_modules():
    """As `grub-install` writes it where /boot is on another disk than the ESP."""
    objects = ((0, b"module"), (2, b"search.fs_uuid a root\n\0"), (0, b"m"), (3, b"/boot/grub\0"))
    assert found_in(section(*objects)) == EmbeddedConfig("/boot/grub", "search.fs_uuid a root\n")


def test_prefix_and_script_are_empty_if_image_embeds_neither():
    assert found_in(section((0, b"module"))) == EmbeddedConfig("", "")


def test_padding_after_odd_sized_embedded_object_is_skipped():
    body = struct.pack("<II", 0, 11) + b"abc".ljust(8, b"\0") + struct.pack("<II", 3, 16) + b"/a"
    content = struct.pack("<4s4xQQ", b"mimg", 24, 24 + len(body) + 6) + body + bytes(6)
    assert found_in(content) == EmbeddedConfig("/a", "")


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
def test_invalid_module_section_gives_unknown(content, why):
    assert found_in(content) == why


# --- what is built in, for a BIOS ---------------------------------------------------------------


PREFIX = "\3\0\0\0\x14\0\0\0/boot/grub\0\0"


def test_prefix_is_read_from_compressed_image_in_file_and_on_disk():
    image = core_image("2.06", PREFIX)
    for each in (image, installed(image)[512:]):
        assert read_bios_embedded_config(each) == EmbeddedConfig("/boot/grub", "")


def test_corrupt_compressed_image_gives_unknown():
    image = core_image("2.06", PREFIX)
    spoilt = bytearray(image)
    spoilt[512 + 0xB20 : 512 + 0xB40] = b"\xff" * 32
    sizes = bytearray(image)
    sizes[520:524] = b"\xff" * 4
    for each in (b"", bytes(4096), bytes(spoilt), bytes(sizes)):
        assert read_bios_embedded_config(each) == NO_IMAGE


def test_image_without_modules_gives_unknown():
    """Its kernel ends where the header of the modules would begin."""
    image = core_image("2.06", PREFIX)
    shorter = bytearray(image)
    shorter[524:528] = struct.pack("<I", 480 * 64 + 8)
    assert read_bios_embedded_config(bytes(shorter)) == NO_IMAGE
