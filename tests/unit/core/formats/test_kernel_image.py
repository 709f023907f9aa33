"""Which kernel an image holds, in each form in which distributions ship one."""

import pytest

from tests.fakes.kernel_images import gzip_image, kernel_image, plain_image, zboot_image
from tests.unit.boot_hosts import image_parts
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.formats.kernel_image import (
    CompressedKernel,
    find_compressed_kernel,
    find_kernel_offset,
    find_version_banner,
    is_uncompressed_kernel,
    parse_x86_version_banner,
)

RELEASE = "6.12.117+deb13-arm64"


@pytest.mark.parametrize("release", ["6.1.0-56-amd64", "6.8.0-31-generic"])
def test_version_banner_is_parsed_from_x86_image(release: str) -> None:
    found = parse_x86_version_banner(kernel_image(release))
    assert found == f"{release} (debian-kernel@lists.debian.org) #1 SMP"


def test_unterminated_banner_is_truncated() -> None:
    image = bytearray(kernel_image("6.1"))
    image[0x400:0x600] = b"6.1 " + b"x" * 0x1FC
    image[0x600:0x700] = b"x" * 0x100
    assert parse_x86_version_banner(bytes(image)) == "6.1 " + "x" * 508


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
def test_image_without_valid_banner_gives_unknown(image: bytes, why: str) -> None:
    assert parse_x86_version_banner(image) == Unknown(why)


def test_banner_with_build_number_is_found_in_uncompressed_image() -> None:
    image = plain_image(RELEASE, "#1 SMP Debian 6.12.117-1")
    assert is_uncompressed_kernel(image)
    assert find_compressed_kernel(image) is None
    found = find_version_banner(image)
    assert found.startswith(f"{RELEASE} (debian-kernel@")
    assert found.endswith(") #1 SMP Debian 6.12.117-1")


@pytest.mark.parametrize("release", ["../6.1", "6" * 65, ""])
def test_banner_is_rejected_if_release_is_not_a_safe_directory_name(release: str) -> None:
    assert find_version_banner(plain_image(release)) == Unknown(
        "the kernel image has no version banner"
    )


def test_kernel_inside_efi_stub_is_located_unless_stub_has_initrd_or_cmdline() -> None:
    assert find_kernel_offset(image_parts(osrel=b"ID=ubuntu", linux=b"kernel")) == 1536
    assert find_kernel_offset(image_parts(linux=b"kernel", initrd=b"own")) == 0
    assert find_kernel_offset(image_parts(linux=b"kernel", cmdline=b"own")) == 0
    assert find_kernel_offset(image_parts(text=b"code")) == 0
    assert find_kernel_offset(gzip_image(RELEASE)) == 0


def test_compressed_kernel_is_located_in_gzip_and_zboot_images() -> None:
    assert find_compressed_kernel(gzip_image(RELEASE)) == CompressedKernel("gzip", 0, None)
    assert find_compressed_kernel(zboot_image(b"packed", "zstd22")) == CompressedKernel(
        "zstd22", 0x200, 6
    )
    assert find_compressed_kernel(kernel_image(RELEASE)) is None
    assert not is_uncompressed_kernel(kernel_image(RELEASE))
