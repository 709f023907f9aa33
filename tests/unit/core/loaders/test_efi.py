"""EFI load options, device paths, BootOrder, and the programs of the ESP: as read, and hostile."""

import struct
from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.unit.answers import known, why_not
from trialboot.core.architecture import X86_64
from trialboot.core.facts import Unknown
from trialboot.core.loaders.efi import (
    TRIAL_ENTRY,
    LoadOption,
    Partition,
    boot_number,
    format_number,
    format_option,
    format_order,
    free_number,
    is_ours,
    option_after,
    parse_description,
    parse_number,
    parse_option,
    parse_order,
    partition_name,
)
from trialboot.core.loaders.esp_images import (
    Image,
    image_in,
    image_of,
    partition_of,
    read_by_firmware,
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


DISK = format_option(LoadOption(description="x", partition=GPT))[10:-4]


@pytest.mark.parametrize("known", [DEBIAN, OURS, LoadOption(description="ä", partition=MBR), BARE])
def test_what_is_written_is_read_again(known):
    assert parse_option(format_option(known)) == known
    assert parse_description(format_option(known)) == known.description


def test_an_option_is_written_as_efibootmgr_writes_it():
    """Boot0004 of a Debian 12 guest, `efibootmgr --create --label debian --loader ...`."""
    known = LoadOption(description="d", partition=MBR, file="/EFI/g.efi")
    path = "04012a000100000000080000000000000080010000000000"
    path += "007b007b0000000000000000000000000101"
    path += "04041a00" + text("\\EFI\\g.efi").hex() + "7fff0400"
    assert format_option(known).hex() == "010000004800" + text("d").hex() + path


def test_an_entry_that_asks_a_server_is_told_from_one_of_a_disk():
    """As edk2 makes them for PXE over IPv4, and for HTTP."""
    card = node(3, 0x0B, bytes(33))
    for server in (node(3, 0x0C, bytes(23)), node(3, 0x18, b"")):
        found = parse_option(option(node(2, 1, bytes(8)), card, server, END))
        assert found == LoadOption(description="x", by_network=True)


def test_a_partition_has_the_name_that_linux_gives_it():
    assert partition_name(GPT) == "03020100-0504-0706-0809-0a0b0c0d0e0f"
    assert partition_name(MBR) == "7b007b00-01"


def test_options_of_firmware_itself_are_read():
    found = parse_option(AUTOMATIC)
    assert found == LoadOption(description="UEFI Misc Device")
    own = known(parse_option(FIRMWARES_OWN))
    assert (own.description, own.file, own.partition) == ("UiApp", "", None)


def test_a_path_may_have_several_parts_vendors_nodes_alternatives_and_optional_data():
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
    found = known(parse_option(raw))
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
def test_an_odd_option_is_unknown(raw, why):
    assert why in why_not(parse_option(raw))


@given(st.binary(max_size=300))
def test_any_bytes_are_an_option_or_unknown(raw):
    assert isinstance(parse_option(raw), LoadOption | Unknown)
    assert not is_ours(parse_option(raw))
    assert isinstance(parse_order(raw), Unknown) == bool(len(raw) % 2)


@given(st.integers(0), st.binary(max_size=8))
def test_any_spoiled_option_is_an_option_or_unknown(at, other):
    raw = bytearray(format_option(DEBIAN))
    raw[at % len(raw) : at % len(raw) + len(other)] = other
    assert isinstance(parse_option(bytes(raw)), LoadOption | Unknown)


@given(st.lists(st.integers(0, 0xFFFF), max_size=50))
def test_an_order_is_read_as_it_is_written(order):
    assert parse_order(format_order(order)) == tuple(order)
    free = known(free_number(order))
    assert free not in order
    assert parse_number(format_number(free)) == free


def test_what_has_no_description_is_unknown():
    assert isinstance(parse_description(b"\1"), Unknown)


def test_where_all_numbers_are_taken_there_is_none():
    assert isinstance(free_number(range(0x10000)), Unknown)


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
def test_names_of_entries(name, number):
    assert boot_number(name) == number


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
def test_an_entry_is_ours_by_name_and_by_file(known, ours):
    assert is_ours(known) is ours


# --- which GRUB, on which partition -------------------------------------------------------------

SIGNED = ["EFI/BOOT/BOOTX64.EFI", "EFI/BOOT/fbx64.efi", "EFI/debian/grubx64.efi"]
SIGNED += ["EFI/debian/mmx64.efi", "EFI/debian/shimx64.efi", "EFI/trialboot/shimx64.efi"]
SHIM = Image("EFI/debian", ("shimx64.efi", "grubx64.efi", "mmx64.efi"))
PLAIN = LoadOption(description="debian", partition=GPT, file="/EFI/debian/grubx64.efi")
OTHER = LoadOption(description="other", partition=MBR, file="/EFI/other/grubx64.efi")
AUTO = LoadOption(description="UEFI Misc Device")
NONE = Unknown("none")


@pytest.mark.parametrize(
    ("started", "order", "image"),
    [
        (DEBIAN, [], SHIM),
        (PLAIN, [], Image("EFI/debian", ("grubx64.efi",))),
        (AUTO, [DEBIAN], Image("EFI/BOOT", ("BOOTX64.EFI",))),
        (OURS, [DEBIAN], SHIM),
        (OURS, [AUTO, OTHER], Image("EFI/BOOT", ("BOOTX64.EFI",))),
        (NONE, [AUTO, NONE, OTHER, DEBIAN], SHIM),
        (NONE, [], Image("EFI/BOOT", ("BOOTX64.EFI",))),
    ],
)
def test_the_grub_of_this_boot_is_found(started, order, image):
    for partitions in ([GPT], [replace(GPT, signature=bytes(16)), GPT]):  # a RAID1 has two
        assert image_of(started, order, partitions, SIGNED, X86_64) == image


def test_the_loader_of_a_folder_is_its_grub_with_or_without_shim():
    shim, grub = "EFI/os/shimx64.efi", "EFI/os/grubx64.efi"
    assert image_in("EFI/os", [shim, grub], X86_64) == Image(
        "EFI/os", ("shimx64.efi", "grubx64.efi")
    )
    assert image_in("EFI/os", [grub], X86_64) == Image("EFI/os", ("grubx64.efi",))
    assert "has no grubx64.efi beside it" in why_not(image_in("EFI/os", [shim], X86_64))


def test_shim_on_the_removable_path_has_its_grub_beside_it():
    files = ["EFI/BOOT/BOOTX64.EFI", "EFI/boot/GRUBX64.EFI"]
    found = image_of(NONE, [], [GPT], files, X86_64)
    assert found == Image("EFI/BOOT", ("BOOTX64.EFI", "GRUBX64.EFI"))


@pytest.mark.parametrize(
    ("file", "why"),
    [
        ("/EFI/debian/gone.efi", "the ESP has no EFI/debian/gone.efi"),
        ("/EFI/Microsoft/Boot/bootmgfw.efi", "the ESP has no"),
        ("/EFI/BOOT/fbx64.efi", "not known to be GRUB"),
        ("/EFI/trialboot/shimx64.efi", "not known to be GRUB"),
    ],
)
def test_what_is_not_known_to_be_grub_is_not_copied(file, why):
    option = LoadOption(description="x", partition=GPT, file=file)
    assert why in why_not(image_of(option, [], [GPT], SIGNED, X86_64))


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
def test_of_equal_partitions_one_is_taken_that_the_firmware_reads(started, order, found):
    assert read_by_firmware(started, order, [MBR, GPT]) == found


UDEV = {
    "ID_PART_ENTRY_SCHEME": "gpt",
    "ID_PART_ENTRY_UUID": "03020100-0504-0706-0809-0a0b0c0d0e0f",
    "ID_PART_ENTRY_NUMBER": "1",
    "ID_PART_ENTRY_OFFSET": "2048",
    "ID_PART_ENTRY_SIZE": "262144",
}
DOS = {"ID_PART_ENTRY_SCHEME": "dos", "ID_PART_ENTRY_UUID": "7b007b00-01"}


def test_a_partition_is_made_from_what_udev_knows():
    assert partition_of(UDEV, 512) == GPT
    assert partition_of({**UDEV, **DOS, "ID_PART_ENTRY_SIZE": "98304"}, 512) == MBR
    large = known(partition_of(UDEV, 4096))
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
def test_a_partition_that_udev_does_not_tell_is_unknown(words):
    assert isinstance(partition_of(words, 512), Unknown)


def test_numbers_and_the_order_are_written_as_they_are_read():
    assert parse_number(format_number(0x12)) == 0x12
    assert parse_order(format_order((3, 0, 0xABC))) == (3, 0, 0xABC)
    assert isinstance(parse_number(b"\0"), Unknown)
    assert isinstance(parse_order(b"\0\0\0"), Unknown)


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
def test_the_next_active_option_follows(order, loader, after):
    options = {1: DEBIAN, 2: AUTO, 3: replace(BARE, attributes=0), 4: NONE}
    assert option_after(order, options, loader) == after
