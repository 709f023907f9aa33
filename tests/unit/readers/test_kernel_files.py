"""What the files of a kernel tell: its banner, however it is packed, and its configuration."""

import gzip
import lzma
from pathlib import Path

import pytest

from tests.fakes.folder import write
from tests.fakes.kernel_images import gzip_image, kernel_image, plain_image, zboot_image
from tests.fakes.module_files import PACK
from tests.unit.boot_hosts import image_parts
from trialboot.core.basic_host_facts import Unknown
from trialboot.host.file_systems.hashes import Cache
from trialboot.host.host import Host
from trialboot.readers.kernel_files import read_kernel_config_options, read_version_banner

RELEASE = "6.12.117+deb13-arm64"
PLAIN = plain_image(RELEASE)


def banner(tmp_path: Path, image: bytes, offset: int = 0, cache: Cache | None = None) -> str:
    place = tmp_path / "vmlinuz"
    place.write_bytes(image)
    found = read_version_banner(place, offset, "hash", {} if cache is None else cache)
    return found.why if isinstance(found, Unknown) else found


@pytest.mark.parametrize(
    "image",
    [
        PLAIN,
        gzip_image(RELEASE),
        zboot_image(gzip.compress(PLAIN), "gzip"),
        zboot_image(PACK[".ko.zst"](PLAIN), "zstd22"),
        zboot_image(lzma.compress(PLAIN), "xzkern"),
        kernel_image(RELEASE),
        zboot_image(PACK[".ko.zst"](PLAIN), "zstd"),
        image_parts(osrel=b"ID=ubuntu", linux=PLAIN),
        image_parts(dtbauto=b"tree", linux=zboot_image(PACK[".ko.zst"](PLAIN), "zstd")),
    ],
    ids=[
        "plain",
        "gzip",
        "zboot-gzip",
        "zboot-zstd22",
        "zboot-xz",
        "x86",
        "zboot-zstd",
        "stub",
        "stub-zboot",
    ],
)
def test_release_and_build_are_read_from_every_image_format(tmp_path: Path, image: bytes) -> None:
    for offset in (0, 512):  # a unified image has its kernel in a section
        found = banner(tmp_path, bytes(offset) + image, offset)
        assert found.startswith(f"{RELEASE} (debian-kernel@lists.debian.org) ")
        assert found.endswith("#1 SMP")


def test_banner_of_compressed_image_is_cached_by_hash(tmp_path: Path) -> None:
    cache: Cache = {}
    first = banner(tmp_path, gzip_image(RELEASE), cache=cache)
    assert banner(tmp_path, gzip_image("another"), cache=cache) == first
    assert banner(tmp_path, kernel_image("another"), cache=cache).startswith("another ")


@pytest.mark.parametrize(
    ("image", "why"),
    [
        (gzip_image(RELEASE)[:-20], "it cannot be unpacked: it is cut short"),
        (zboot_image(b"", "lz4"), "packed by lz4, which is not read yet"),
        (zboot_image(b"x", "zstd22"), "it cannot be unpacked"),
        (PLAIN[:0x1000], "no version banner"),
        (b"", "not a kernel image in a known format"),
    ],
)
def test_unparsable_kernel_image_yields_reason_and_is_not_cached(
    tmp_path: Path, image: bytes, why: str
) -> None:
    cache: Cache = {}
    assert why in banner(tmp_path, image, cache=cache)
    assert cache == {}


def test_missing_image_is_unknown_with_path_in_reason(tmp_path: Path) -> None:
    found = read_version_banner(tmp_path / "gone", 0, "", {})
    assert found.why.endswith("gone: No such file or directory")


# --- its configuration ---------------------------------------------------------------------------


def with_file(root: Path, path: str, content: bytes) -> Host:
    write(root, path, content)
    return Host(root=root)


@pytest.mark.parametrize(
    "path",
    [
        f"boot/config-{RELEASE}",
        f"usr/lib/modules/{RELEASE}/config",
        f"lib/modules/{RELEASE}/config",
    ],
)
def test_kernel_config_is_found_in_boot_or_module_tree(tmp_path: Path, path: str) -> None:
    host = with_file(tmp_path, path, b"CONFIG_VXLAN=m\nCONFIG_BPF=y\n")
    assert read_kernel_config_options(host, RELEASE) == (("BPF", "y"), ("VXLAN", "m"))


def test_kernel_config_in_boot_folder_takes_precedence_over_module_tree(tmp_path: Path) -> None:
    with_file(tmp_path, f"lib/modules/{RELEASE}/config", b"CONFIG_BPF=m\n")
    host = with_file(tmp_path, f"boot/config-{RELEASE}", b"CONFIG_BPF=y\n")
    assert read_kernel_config_options(host, RELEASE) == (("BPF", "y"),)


def test_missing_kernel_config_is_unknown(tmp_path: Path) -> None:
    assert read_kernel_config_options(Host(root=tmp_path), RELEASE) == Unknown(
        f"/boot/config-{RELEASE}: no configuration of this kernel is there"
    )


def test_oversized_kernel_config_is_unknown(tmp_path: Path) -> None:
    host = with_file(tmp_path, f"boot/config-{RELEASE}", b"")
    with (tmp_path / f"boot/config-{RELEASE}").open("wb") as file:
        file.truncate(1 << 40)
    why = f"configuration of kernel {RELEASE}: File too large"
    assert read_kernel_config_options(host, RELEASE) == Unknown(why)


@pytest.mark.parametrize("release", ["", "../../etc/shadow", "a\0b", "x" * 5000])
def test_kernel_config_of_invalid_release_is_unknown(tmp_path: Path, release: str) -> None:
    assert isinstance(read_kernel_config_options(Host(root=tmp_path), release), Unknown)
