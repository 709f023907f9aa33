"""A part and its text."""

import re

import pytest

from trialboot.core.update.part import (
    Part,
    PartKind,
    as_named_by_this_release,
    kernel_part_without_build,
    mask_command_line,
    parse_part,
    select_parts,
)

PARTS = {
    "kernel 6.12.9-amd64 #1 SMP Debian": Part(PartKind.KERNEL, "6.12.9-amd64", "#1 SMP Debian"),
    "kernel 6.12.9": Part(PartKind.KERNEL, "6.12.9"),
    "firmware brcm/Pi 4 Model B.txt 12ab": Part(
        PartKind.FIRMWARE, "brcm/Pi 4 Model B.txt", "12ab"
    ),
    "firmware ice.pkg": Part(PartKind.FIRMWARE, "ice.pkg"),
    "firmware x228 12ab": Part(PartKind.FIRMWARE, version="12ab", merged=228),
    "microcode 06-55-04 0x2": Part(PartKind.MICROCODE, "06-55-04", "0x2"),
    "module ice 1.2 (oem)": Part(PartKind.MODULE, "ice", "1.2 (oem)"),
    "module zfs ": Part(PartKind.MODULE, "zfs"),
    "no module zfs": Part(PartKind.NO_MODULE, "zfs"),
    "modules 6.1 12ab": Part(PartKind.MODULES, "6.1", "12ab"),
    "argument key=*** #1f": Part(PartKind.ARGUMENT, "key=***", "#1f"),
    "no argument quiet": Part(PartKind.NO_ARGUMENT, "quiet"),
    "initrd 6.1 12ab": Part(PartKind.INITRD, "6.1", "12ab"),
    "devicetree gone": Part(PartKind.DEVICE_TREE, version="gone"),
    "return to 6.1": Part(PartKind.OTHER, "return to 6.1"),
    "no firmware": Part(PartKind.OTHER, "no firmware"),
    "kernel": Part(PartKind.OTHER, "kernel"),
    "": Part(PartKind.OTHER),
}


@pytest.mark.parametrize(("text", "part"), PARTS.items())
def test_a_part_is_read_from_the_text_that_it_writes(text, part):
    assert (parse_part(text), str(part)) == (part, text)


def test_parts_are_selected_by_their_whole_kind():
    assert select_parts(PARTS, PartKind.MODULE, PartKind.NO_ARGUMENT) == (
        "module ice 1.2 (oem)",
        "module zfs ",
        "no argument quiet",
    )


def test_a_kernel_is_named_without_its_build():
    assert kernel_part_without_build("6.12.9-amd64") == "kernel 6.12.9-amd64"


@pytest.mark.parametrize(
    ("written", "read"),
    [
        ("argument iommu=pt", "argument iommu=pt"),
        ("module a token=1", "module a token=1"),
        ("no argument vpn.joinKey=Zq7kPw93xLmT", "no argument vpn.joinKey=*** #1f"),
        ("argument a=http://***@b,token=1 #1f", "argument a=http://***@b,token=*** #1f"),
        (
            "argument root=/dev/disk/by-id/dm-uuid-LVM-" + "Xk3fJ2aB9dQw7EzT" * 4,
            "argument root=/dev/disk/by-id/dm-uuid-*** #07",  # as 0.8.0 names it
        ),
    ],
)
def test_argument_has_one_name_however_much_of_it_a_release_has_masked(written, read):
    assert as_named_by_this_release(written) == as_named_by_this_release(read) == read


@pytest.mark.parametrize(
    ("line", "masked"),
    [
        ("ro  quiet", "ro  quiet"),
        ("ro a.password=b quiet", r"ro a\.password=\*\*\*#[0-9a-f]{2} quiet"),
        ("ro -- --password b", r"ro -- --password \*\*\*"),
    ],
)
def test_command_line_is_masked_word_by_word(line, masked):
    assert re.fullmatch(masked, mask_command_line(line))


def test_new_password_is_still_a_change_of_the_command_line():
    assert mask_command_line("a.password=b") != mask_command_line("a.password=c")
