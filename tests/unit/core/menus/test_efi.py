"""EFI load options, device paths, BootOrder, and the programs of the ESP: as read, and hostile."""

import struct
from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.unit.answers import known, why_not
from trialboot.core.architecture import X86_64
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.menus.efi import (
    TRIAL_ENTRY,
    LoadOption,
    Partition,
    encode_boot_number,
    encode_boot_order,
    encode_load_option,
    find_fallback_load_option,
    format_partuuid,
    is_trialboot_load_option,
    lowest_free_boot_number,
    parse_boot_number,
    parse_boot_order,
    parse_boot_variable_name,
    parse_load_option,
    parse_load_option_description,
)
from trialboot.core.menus.esp_images import (
    LoaderImage,
    find_booted_grub_image,
    find_grub_image_in_folder,
    find_partition_used_by_firmware,
    partition_from_udev,
)

END = b"\x7f\xff\4\0"
GPT = Partition(number=1, start=2048, size=262144, signature=bytes(range(16)), is_gpt=True)
MBR = Partition(
    number=1, start=2048, size=98304, signature=b"\0\x7b\0\x7b".ljust(16, b"\0"), is_gpt=False
)
DEBIAN = LoadOption(description="debian", partition=GPT, file="/EFI/debian/shimx64.efi")
OURS = LoadOption(description=TRIAL_ENTRY, partition=GPT, file="/EFI/trialboot/shimx64.efi")
BARE = LoadOption(description="x", file="/EFI/a.efi")
# As OVMF 2022.11 made them for a virtio disk, and for its own application.
AUTOMATIC = bytes.fromhex(
    "010000001600550045004600490020004d006900730063002000440065007600690063006500000002010c00"
    "d041030a0000000001010600000 47fff04004eac0881119f594d850ee21a522c59b2".replace(" ", "")
)
FIRMWARES_OWN = bytes.fromhex(
    "090100002c0055006900410070007000000004071400c9bdb87cebf8344faaea3ee4af6516a104061400"
    "21aa2c4614760345836e8ab6f46623317fff0400"
)


def text(words):
    return f"{words}\0".encode("utf-16-le")


def node(kind, subkind, payload):
    return struct.pack("<BBH", kind, subkind, 4 + len(payload)) + payload


NAME = text("x")


def option(*nodes, description=NAME, more=b""):
    path = b"".join(nodes)
    return struct.pack("<IH", 1, len(path)) + description + path + more


DISK = encode_load_option(LoadOption(description="x", partition=GPT))[10:-4]


@pytest.mark.parametrize("known", [DEBIAN, OURS, LoadOption(description="ä", partition=MBR), BARE])
def test_load_option_survives_encoding_and_parsing(known):
    assert parse_load_option(encode_load_option(known)) == known
    assert parse_load_option_description(encode_load_option(known)) == known.description


def test_load_option_encoding_matches_efibootmgr():
    """Boot0004 of a Debian 12 guest, `efibootmgr --create --label debian --loader ...`."""
    known = LoadOption(description="d", partition=MBR, file="/EFI/g.efi")
    path = "04012a000100000000080000000000000080010000000000"
    path += "007b007b0000000000000000000000000101"
    path += "04041a00" + text("\\EFI\\g.efi").hex() + "7fff0400"
    assert encode_load_option(known).hex() == "010000004800" + text("d").hex() + path


def test_pxe_and_http_options_are_recognized_as_network_boot():
    """As edk2 makes them for PXE over IPv4, and for HTTP."""
    card = node(3, 0x0B, bytes(33))
    for server in (node(3, 0x0C, bytes(23)), node(3, 0x18, b"")):
        found = parse_load_option(option(node(2, 1, bytes(8)), card, server, END))
        assert found == LoadOption(description="x", by_network=True)


def test_formatted_partuuid_matches_linux_format():
    assert format_partuuid(GPT) == "03020100-0504-0706-0809-0a0b0c0d0e0f"
    assert format_partuuid(MBR) == "7b007b00-01"


def test_load_options_created_by_firmware_are_parsed():
    found = parse_load_option(AUTOMATIC)
    assert found == LoadOption(description="UEFI Misc Device")
    own = known(parse_load_option(FIRMWARES_OWN))
    assert (own.description, own.file, own.partition) == ("UiApp", "", None)


def test_partition_and_file_are_parsed_from_device_path_with_many_parts():
    raw = option(
        node(1, 4, bytes(20)),
        DISK,
        node(4, 4, text("\\EFI")),
        node(4, 4, text("fedora\\shimx64.efi")),
        END,
        node(4, 3, bytes(16)),
        END,
        more=b"\1\2\3",
    )
    found = known(parse_load_option(raw))
    assert (found.partition, found.file) == (GPT, "/EFI/fedora/shimx64.efi")


@pytest.mark.parametrize(
    ("raw", "why"),
    [
        (b"", "no end"),
        (option(END, description=b"x"), "no end"),
        (option(END, description=b"\x00\xd8\0\0"), "not UTF-16"),
        (option(END, description=text("\x1b")), "not plain text"),
        (struct.pack("<IH", 1, 9) + text("x") + END, "longer than the option"),
        (option(DISK), "has no end"),
        (option(b"\4\4\3\0"), "invalid length"),
        (option(b"\4\4\xff\0"), "invalid length"),
        (option(node(4, 1, b"short"), END), "has an invalid partition node"),
        (option(node(4, 1, bytes(38)), END), "neither of a GPT nor of an MBR"),
        (option(DISK, DISK, END), "two partitions"),
        (option(DISK, node(4, 4, b"\x00\xd8\0\0"), END), "file name is not UTF-16"),
        (option(DISK, node(4, 4, b"a"), END), "file name is not UTF-16"),
        (option(DISK, node(4, 4, "a".encode("utf-16-le")), END), "file name is not plain text"),
        (option(DISK, node(4, 4, text("a\0b")), END), "file name is not plain text"),
        (option(DISK, node(4, 4, text("\x1b")), END), "file name is not plain text"),
    ],
)
def test_malformed_load_option_gives_unknown_with_reason(raw, why):
    assert why in why_not(parse_load_option(raw))


@given(st.binary(max_size=300))
def test_arbitrary_bytes_parse_to_load_option_or_unknown(raw):
    assert isinstance(parse_load_option(raw), LoadOption | Unknown)
    assert not is_trialboot_load_option(parse_load_option(raw))
    assert isinstance(parse_boot_order(raw), Unknown) == bool(len(raw) % 2)


@given(st.integers(0), st.binary(max_size=8))
def test_corrupted_load_option_parses_without_exception(at, other):
    raw = bytearray(encode_load_option(DEBIAN))
    raw[at % len(raw) : at % len(raw) + len(other)] = other
    assert isinstance(parse_load_option(bytes(raw)), LoadOption | Unknown)


@given(st.lists(st.integers(0, 0xFFFF), max_size=50))
def test_any_boot_order_survives_encoding_and_excludes_next_free_number(order):
    assert parse_boot_order(encode_boot_order(order)) == tuple(order)
    free = known(lowest_free_boot_number(order))
    assert free not in order
    assert parse_boot_number(encode_boot_number(free)) == free


def test_description_of_truncated_option_is_unknown():
    assert isinstance(parse_load_option_description(b"\1"), Unknown)


def test_free_boot_number_is_unknown_if_all_are_used():
    assert isinstance(lowest_free_boot_number(range(0x10000)), Unknown)


@pytest.mark.parametrize(
    ("name", "number"),
    [
        ("Boot001A", 0x1A),
        ("Boot001a", 0x1A),
        ("BootOrder", None),
        ("Boot001", None),
        ("Boot0001x", None),
        ("BootABCD", 0xABCD),
        ("Boot٠٠٠١", None),
    ],
)
def test_boot_number_is_parsed_from_variable_name(name, number):
    assert parse_boot_variable_name(name) == number


@pytest.mark.parametrize(
    ("known", "ours"),
    [
        (OURS, True),
        (LoadOption(description=TRIAL_ENTRY, file="/efi/TRIALBOOT/grubx64.efi"), True),
        (LoadOption(description=TRIAL_ENTRY, file="/EFI/debian/grubx64.efi"), False),
        (LoadOption(description="debian", file="/EFI/trialboot/grubx64.efi"), False),
        (Unknown("x"), False),
    ],
)
def test_trialboot_load_option_is_recognized_by_description_and_path(known, ours):
    assert is_trialboot_load_option(known) is ours


# --- which GRUB, on which partition -------------------------------------------------------------

SIGNED = ["EFI/BOOT/BOOTX64.EFI", "EFI/BOOT/fbx64.efi", "EFI/debian/grubx64.efi"]
SIGNED += ["EFI/debian/mmx64.efi", "EFI/debian/shimx64.efi", "EFI/trialboot/shimx64.efi"]
SHIM = LoaderImage("EFI/debian", ("shimx64.efi", "grubx64.efi", "mmx64.efi"))
PLAIN = LoadOption(description="debian", partition=GPT, file="/EFI/debian/grubx64.efi")
OTHER = LoadOption(description="other", partition=MBR, file="/EFI/other/grubx64.efi")
AUTO = LoadOption(description="UEFI Misc Device")
NONE = Unknown("none")


@pytest.mark.parametrize(
    ("started", "order", "image"),
    [
        (DEBIAN, [], SHIM),
        (PLAIN, [], LoaderImage("EFI/debian", ("grubx64.efi",))),
        (AUTO, [DEBIAN], LoaderImage("EFI/BOOT", ("BOOTX64.EFI",))),
        (OURS, [DEBIAN], SHIM),
        (OURS, [AUTO, OTHER], LoaderImage("EFI/BOOT", ("BOOTX64.EFI",))),
        (NONE, [AUTO, NONE, OTHER, DEBIAN], SHIM),
        (NONE, [], LoaderImage("EFI/BOOT", ("BOOTX64.EFI",))),
    ],
)
def test_booted_grub_image_is_found_from_boot_entries(started, order, image):
    for partitions in ([GPT], [replace(GPT, signature=bytes(16)), GPT]):  # a RAID1 has two
        assert find_booted_grub_image(started, order, partitions, SIGNED, X86_64) == image


def test_grub_is_found_with_or_without_shim_but_shim_alone_is_rejected():
    shim, grub = "EFI/os/shimx64.efi", "EFI/os/grubx64.efi"
    assert find_grub_image_in_folder("EFI/os", [shim, grub], X86_64) == LoaderImage(
        "EFI/os", ("shimx64.efi", "grubx64.efi")
    )
    assert find_grub_image_in_folder("EFI/os", [grub], X86_64) == LoaderImage(
        "EFI/os", ("grubx64.efi",)
    )
    assert "has no grubx64.efi beside it" in why_not(
        find_grub_image_in_folder("EFI/os", [shim], X86_64)
    )


def test_shim_and_grub_are_found_in_efi_fallback_directory():
    files = ["EFI/BOOT/BOOTX64.EFI", "EFI/boot/GRUBX64.EFI"]
    found = find_booted_grub_image(NONE, [], [GPT], files, X86_64)
    assert found == LoaderImage("EFI/BOOT", ("BOOTX64.EFI", "GRUBX64.EFI"))


@pytest.mark.parametrize(
    ("file", "why"),
    [
        ("/EFI/debian/gone.efi", "the ESP has no EFI/debian/gone.efi"),
        ("/EFI/Microsoft/Boot/bootmgfw.efi", "the ESP has no"),
        ("/EFI/BOOT/fbx64.efi", "not known to be GRUB"),
        ("/EFI/trialboot/shimx64.efi", "not known to be GRUB"),
    ],
)
def test_missing_or_non_grub_loader_is_rejected(file, why):
    option = LoadOption(description="x", partition=GPT, file=file)
    assert why in why_not(find_booted_grub_image(option, [], [GPT], SIGNED, X86_64))


ELSEWHERE = LoadOption(
    description="debian",
    partition=Partition(number=1, start=0, size=9, signature=bytes(16), is_gpt=True),
    file="/EFI/debian/grubx64.efi",
)


@pytest.mark.parametrize(
    ("started", "order", "found"),
    [
        (DEBIAN, [], GPT),
        (NONE, [BARE, DEBIAN], GPT),
        (OURS, [OTHER], GPT),
        (ELSEWHERE, [NONE], MBR),
        (NONE, [], MBR),
    ],
)
def test_esp_used_by_firmware_is_preferred_among_mirrors(started, order, found):
    assert find_partition_used_by_firmware(started, order, [MBR, GPT]) == found


UDEV = {
    "ID_PART_ENTRY_SCHEME": "gpt",
    "ID_PART_ENTRY_UUID": "03020100-0504-0706-0809-0a0b0c0d0e0f",
    "ID_PART_ENTRY_NUMBER": "1",
    "ID_PART_ENTRY_OFFSET": "2048",
    "ID_PART_ENTRY_SIZE": "262144",
}
DOS = {"ID_PART_ENTRY_SCHEME": "dos", "ID_PART_ENTRY_UUID": "7b007b00-01"}


def test_partition_is_built_from_udev_properties():
    assert partition_from_udev(UDEV, 512) == GPT
    assert partition_from_udev({**UDEV, **DOS, "ID_PART_ENTRY_SIZE": "98304"}, 512) == MBR
    large = known(partition_from_udev(UDEV, 4096))
    assert (large.start, large.size) == (256, 32768)


@pytest.mark.parametrize(
    "words",
    [
        {},
        {**UDEV, "ID_PART_ENTRY_NUMBER": "x"},
        {**UDEV, "ID_PART_ENTRY_UUID": "7b007b00-01"},
        {**UDEV, "ID_PART_ENTRY_UUID": ""},
        {**UDEV, "ID_PART_ENTRY_SCHEME": "dos"},
        {**UDEV, "ID_PART_ENTRY_SCHEME": "sun"},
    ],
)
def test_missing_or_invalid_udev_properties_give_unknown_partition(words):
    assert isinstance(partition_from_udev(words, 512), Unknown)


def test_boot_number_and_boot_order_are_parsed_unless_byte_count_is_odd():
    assert parse_boot_number(encode_boot_number(0x12)) == 0x12
    assert parse_boot_order(encode_boot_order((3, 0, 0xABC))) == (3, 0, 0xABC)
    assert isinstance(parse_boot_number(b"\0"), Unknown)
    assert isinstance(parse_boot_order(b"\0\0\0"), Unknown)


@pytest.mark.parametrize(
    ("order", "loader", "after"),
    [
        ((1, 2), 1, AUTO),
        ((1, 9, 3, 2), 1, AUTO),
        ((1, 4, 2), 1, NONE),
        ((2, 1), 1, None),
        ((1, 3, 9), 1, None),
        ((1, 2), 7, AUTO),
        ((1, 2), None, AUTO),
        ((), 1, None),
    ],
)
def test_fallback_load_option_is_next_active_one_in_boot_order(order, loader, after):
    options = {1: DEBIAN, 2: AUTO, 3: replace(BARE, attributes=0), 4: NONE}
    assert find_fallback_load_option(order, options, loader) == after
