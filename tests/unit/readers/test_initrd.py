"""An initrd's microcode and its age."""

import gzip
import hashlib
import lzma
import os
from pathlib import Path

import pytest
from hypothesis import HealthCheck, given, settings

from tests.fakes.damage import damaged
from tests.unit.boot_hosts import BootHost
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.formats.cpio_archive import build_archive
from trialboot.readers.initrd import (
    find_sources_newer_than_initrd,
    read_microcode_hashes,
    why_initrd_damaged,
)

INTEL, AMD = "kernel/x86/microcode/GenuineIntel.bin", "kernel/x86/microcode/AuthenticAMD.bin"
ZSTD = b"\x28\xb5\x2f\xfd"
PATH = "/boot/initrd.img-1"
RELEASE = "6.12.117-amd64"


def early(**files: bytes) -> bytes:
    names = {"intel": INTEL, "amd": AMD, "other": "kernel/firmware/acpi/dsdt.aml"}
    return build_archive({names[name]: (0o644, content) for name, content in files.items()})


def microcode(root: Path, initrd: bytes) -> tuple[tuple[str, str], ...] | Unknown:
    host = BootHost(root)
    host.write(PATH, initrd)
    return read_microcode_hashes(host.host, PATH)


def sha256(content: bytes) -> str:
    return hashlib.sha256(content).hexdigest()


LARGE = bytes(range(256)) * 1000
MAIN = build_archive({"init": (0o755, LARGE), "usr": (0o644, b"x")})


@pytest.mark.parametrize(
    ("initrd", "found"),
    [
        (b"", []),
        (ZSTD + b"rest", []),
        (early(other=b"x") + ZSTD, []),
        (early(intel=b"i1") + ZSTD + early(amd=b"hidden"), [("GenuineIntel.bin", b"i1")]),
        (early(intel=LARGE) + b"\0" * 513 * 4 + ZSTD, [("GenuineIntel.bin", LARGE)]),
        (
            early(amd=b"a") + b"\0" * 300 + early(intel=b"i") + b"\0" * 3,
            [("AuthenticAMD.bin", b"a"), ("GenuineIntel.bin", b"i")],
        ),
        (early(intel=b"1st") + early(intel=b"2nd"), [("GenuineIntel.bin", b"1st")]),
        (early(intel=b"i") + b"\0" * 200_000, [("GenuineIntel.bin", b"i")]),
        (early(intel=b"i") + b"\0" * 5 + early(amd=b"not aligned"), [("GenuineIntel.bin", b"i")]),
    ],
)
def test_microcode_is_found_in_early_cpio_archives(
    tmp_path: Path, initrd: bytes, found: list[tuple[str, bytes]]
) -> None:
    wanted = tuple((name, sha256(content)) for name, content in found)
    assert microcode(tmp_path, initrd) == wanted


@pytest.mark.parametrize(
    ("initrd", "why"),
    [
        (early(intel=b"i" * 1000)[:-300], "cut short"),
        (early(intel=b"i")[:200] + b"070701", "cut short"),
        (b"070701" + b"0" * 200, "damaged at byte 0"),
    ],
)
def test_damaged_cpio_archive_makes_microcode_unknown(
    tmp_path: Path, initrd: bytes, why: str
) -> None:
    found = microcode(tmp_path, initrd)
    assert found.why.startswith(f"{PATH}: ")
    assert why in found.why


@pytest.mark.parametrize(
    ("initrd", "damage"),
    [
        (b"", "empty"),
        (bytes(200_000), "empty"),  # a power cut before the file was on disk
        (MAIN, ""),  # dracut --no-compress
        (early(intel=b"i") + MAIN[: MAIN.index(b"070701", 6)], "cut short"),
        (MAIN[: MAIN.index(b"070701", 6) + 50], "cut short"),
        (lzma.compress(LARGE) + b"\0" * 4 + early(other=b"appended"), ""),
        (lzma.compress(LARGE)[:-40], "cut short"),
        (gzip.compress(LARGE), ""),
        (early(intel=b"i") + b"\0" * 512 + gzip.compress(LARGE), ""),
        (early(intel=b"i") + gzip.compress(LARGE)[:-9], "cut short"),
        (early(intel=b"i" * 1000)[:-300], "cut short"),
        (b"070701" + b"0" * 200, ""),  # damaged in another way, or no archive
        (b"something else", ""),
    ],
)
def test_empty_or_truncated_initrd_is_detected_and_result_cached(
    tmp_path: Path, initrd: bytes, damage: str
) -> None:
    host = BootHost(tmp_path)
    host.write(PATH, initrd)
    cache: dict[str, str] = {}
    assert why_initrd_damaged(host.host, PATH, cache) == damage
    cache = dict.fromkeys(cache, "remembered")
    assert why_initrd_damaged(host.host, PATH, cache) == "remembered"
    assert isinstance(why_initrd_damaged(host.host, "/gone", cache), Unknown)


def test_microcode_is_unknown_if_it_exceeds_size_limit(tmp_path: Path) -> None:
    host = BootHost(tmp_path)
    place = host.write(PATH, early(intel=b""))
    size = 65 * 1024 * 1024
    raw = bytearray(early(intel=b"i"))
    at = raw.index(INTEL.encode())
    raw[at - 110 + 54 : at - 110 + 62] = b"%08X" % size
    with place.open("wb") as file:
        file.write(raw)
        file.truncate(size + 4096)
    assert read_microcode_hashes(host.host, PATH) == Unknown(
        f"{PATH}: more than 67108864 bytes of it would have to be read"
    )


def test_large_unrelated_archive_member_is_skipped(tmp_path: Path) -> None:
    host = BootHost(tmp_path)
    size = 256 * 1024 * 1024
    raw = bytearray(build_archive({"big": (0o644, b"b")}))
    raw[54:62] = b"%08X" % size
    at = 110 + len(b"big\0")
    place = host.write(PATH, bytes(raw[: at + -at % 4]))
    with place.open("r+b") as file:
        file.seek(at + -at % 4 + size)
        file.write(early(intel=b"i"))
    assert read_microcode_hashes(host.host, PATH) == (("GenuineIntel.bin", sha256(b"i")),)


def test_archive_with_too_many_members_makes_microcode_unknown(tmp_path: Path) -> None:
    one = build_archive({"a": (0o644, b"")}).partition(b"TRAILER!!!")[0][: 110 + 2]
    assert "more than 100000 members" in microcode(tmp_path, one * 100_001).why


def test_missing_initrd_makes_microcode_unknown(tmp_path: Path) -> None:
    host = BootHost(tmp_path).host
    assert read_microcode_hashes(host, PATH) == Unknown(f"{PATH}: No such file or directory")


@settings(suppress_health_check=[HealthCheck.function_scoped_fixture], deadline=None)
@given(damaged(early(intel=b"i" * 9, other=b"x") + b"\0" * 8 + early(amd=b"a")))
def test_reading_corrupted_initrd_never_raises(tmp_path: Path, raw: bytes) -> None:
    assert isinstance(microcode(tmp_path, raw), Unknown | tuple)


# --- age -----------------------------------------------------------------------------------------

LONG_AGO, NOW = 1_000_000_000, 4_000_000_000


def aged(root: Path, *, made: int, packages: tuple[str, ...] = ()) -> BootHost:
    """Make a host whose initrd was made at a time, and packages an hour after it."""
    host = BootHost(root)
    host.write(f"/lib/modules/{RELEASE}/modules.dep")
    for name in (*packages, "coreutils", "firmware"):
        host.write(f"/var/lib/dpkg/info/{name}.list")
        os.utime(root / f"var/lib/dpkg/info/{name}.list", (made + 3600, made + 3600))
    os.utime(root / f"lib/modules/{RELEASE}/modules.dep", (made, made))
    os.utime(host.write(PATH), (made, made))
    return host


def test_initrd_newer_than_its_inputs_is_not_stale(tmp_path: Path) -> None:
    host = aged(tmp_path, made=NOW)
    host.write("/etc/modprobe.d/old.conf")
    assert find_sources_newer_than_initrd(host.host, PATH, RELEASE) == ()
    assert find_sources_newer_than_initrd(host.host, PATH, "no-such-kernel") == ()


@pytest.mark.parametrize(
    "package",
    [
        "firmware-misc-nonfree",
        "linux-firmware",
        "linux-firmware-nvidia",
        "intel-microcode",
        "amd64-microcode",
        "initramfs-tools-core",
        "dracut-core",
    ],
)
def test_newer_firmware_or_initramfs_package_makes_initrd_stale(
    tmp_path: Path, package: str
) -> None:
    host = aged(tmp_path, made=NOW, packages=(package,))
    assert find_sources_newer_than_initrd(host.host, PATH, RELEASE) == (f"the package {package}",)


def test_newer_modules_make_initrd_stale(tmp_path: Path) -> None:
    host = aged(tmp_path, made=NOW)
    os.utime(tmp_path / f"lib/modules/{RELEASE}/modules.dep", (NOW + 1, NOW + 1))
    assert find_sources_newer_than_initrd(host.host, PATH, RELEASE) == (
        f"the modules of {RELEASE}",
    )


@pytest.mark.parametrize(
    "path",
    [
        "/etc/modprobe.d/a.conf",
        "/etc/initramfs-tools/conf.d/resume",
        "/etc/dracut.conf.d/b.conf",
    ],
)
def test_newer_configuration_file_makes_initrd_stale(tmp_path: Path, path: str) -> None:
    host = aged(tmp_path, made=LONG_AGO)
    os.utime(host.write(path), (LONG_AGO, LONG_AGO))  # ctime stays at now
    assert find_sources_newer_than_initrd(host.host, PATH, RELEASE) == (path,)


def test_only_first_three_staleness_reasons_are_listed(tmp_path: Path) -> None:
    names = tuple(f"firmware-{letter}" for letter in "abcde")
    said = find_sources_newer_than_initrd(
        aged(tmp_path, made=NOW, packages=names).host, PATH, RELEASE
    )
    assert [line.split()[-1] for line in said] == [
        "firmware-a",
        "firmware-b",
        "firmware-c",
        "more",
    ]
    assert said[-1] == "2 more"


def test_staleness_of_missing_initrd_is_unknown(tmp_path: Path) -> None:
    assert isinstance(
        find_sources_newer_than_initrd(BootHost(tmp_path).host, PATH, RELEASE), Unknown
    )
