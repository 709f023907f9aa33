"""Which kernel an image holds, in each form in which distributions ship one."""

import pytest

from tests.fakes.kernel_images import gzip_image, kernel_image, plain_image, zboot_image
from tests.unit.boot_hosts import image_parts
from trialboot.core.facts import Unknown
from trialboot.core.formats.kernel_image import (
    Packed,
    banner_in,
    find_packed,
    is_plain_image,
    kernel_offset,
    parse_x86_banner,
)

RELEASE = "6.12.117+deb13-arm64"


@pytest.mark.parametrize("release", ["6.1.0-56-amd64", "6.8.0-31-generic"])
def test_an_image_of_x86_says_where_its_banner_is(release: str) -> None:
    found = parse_x86_banner(kernel_image(release))
    assert found == f"{release} (debian-kernel@lists.debian.org) #1 SMP"


def test_a_banner_without_an_end_is_cut() -> None:
    image = bytearray(kernel_image("6.1"))
    image[0x400:0x600] = b"6.1 " + b"x" * 0x1FC
    image[0x600:0x700] = b"x" * 0x100
    assert parse_x86_banner(bytes(image)) == "6.1 " + "x" * 508


@pytest.mark.parametrize(
    ("image", "why"),
    [
        (b"", "it is not a kernel image in a known format"),
        (b"MZ" * 0x300, "it is not a kernel image in a known format"),
        (kernel_image("6.1")[:0x400], "the kernel image has no version banner"),
        (kernel_image(""), "the kernel image has no version banner"),
        (kernel_image("6" * 65), "the kernel image has no version banner"),
        (kernel_image("../6.1"), "the kernel image has no version banner"),
    ],
)
def test_an_image_that_says_nothing_is_unknown(image: bytes, why: str) -> None:
    assert parse_x86_banner(image) == Unknown(why)


def test_a_plain_image_is_searched_for_the_banner_that_has_the_build() -> None:
    image = plain_image(RELEASE, "#1 SMP Debian 6.12.117-1")
    assert is_plain_image(image)
    assert find_packed(image) is None
    found = banner_in(image)
    assert found.startswith(f"{RELEASE} (debian-kernel@")
    assert found.endswith(") #1 SMP Debian 6.12.117-1")


@pytest.mark.parametrize("release", ["../6.1", "6" * 65, ""])
def test_what_can_be_no_folder_is_no_release(release: str) -> None:
    assert banner_in(plain_image(release)) == Unknown("the kernel image has no version banner")


def test_a_kernel_is_found_in_a_stub_that_brings_no_initrd_or_arguments() -> None:
    assert kernel_offset(image_parts(osrel=b"ID=ubuntu", linux=b"kernel")) == 1536
    assert kernel_offset(image_parts(linux=b"kernel", initrd=b"own")) == 0
    assert kernel_offset(image_parts(linux=b"kernel", cmdline=b"own")) == 0
    assert kernel_offset(image_parts(text=b"code")) == 0
    assert kernel_offset(gzip_image(RELEASE)) == 0


def test_a_packed_kernel_is_found() -> None:
    assert find_packed(gzip_image(RELEASE)) == Packed("gzip", 0, None)
    assert find_packed(zboot_image(b"packed", "zstd22")) == Packed("zstd22", 0x200, 6)
    assert find_packed(kernel_image(RELEASE)) is None
    assert not is_plain_image(kernel_image(RELEASE))
