"""The running kernel from /proc and /sys, and what an image says it is."""

from pathlib import Path
from typing import Any

import pytest

from tests.fakes.module_files import note
from tests.unit.workers.debian_host import BOOT, OLD, debian
from trialboot.core.basic_host_facts import BootId, Unknown
from trialboot.core.errors import HostError
from trialboot.core.update.running_kernel import Kernel
from trialboot.host.host import Host
from trialboot.readers.kernel import (
    parse_kernel_build_string,
    parse_running_kernel_info,
    read_running_kernel_info,
)


def parsed(**other: str | bytes) -> Kernel | Unknown:
    parts: dict[str, Any] = {
        "version": "Linux version 6.1.0-56-amd64 (d@x) (gcc-12) #1 SMP\n",
        "command_line": "BOOT_IMAGE=/vmlinuz ro\n",
        "boot": "abc\n",
        "stat": "cpu  1\nbtime 1700000000\nprocesses 2\n",
    }
    return parse_running_kernel_info(**{**parts, **other})


def test_release_cmdline_and_boot_id_are_parsed_from_proc() -> None:
    assert parsed() == Kernel(
        release=OLD,
        version="Linux version 6.1.0-56-amd64 (d@x) (gcc-12) #1 SMP",
        command_line="BOOT_IMAGE=/vmlinuz ro",
        boot=BootId("abc"),
        boot_time=1700000000,
    )


@pytest.mark.parametrize(
    ("part", "text", "why"),
    [
        ("version", "Darwin 23\n", "/proc/version does not begin with «Linux version RELEASE»"),
        ("version", "", "/proc/version does not begin with «Linux version RELEASE»"),
        ("stat", "cpu  1 2\n", "/proc/stat has no line btime"),
        ("stat", "xbtime 12\n", "/proc/stat has no line btime"),
        ("stat", f"btime {'1' * 5000}\n", "/proc/stat has no line btime"),
    ],
)
def test_malformed_proc_version_or_stat_is_unknown(part: str, text: str, why: str) -> None:
    assert parsed(**{part: text}) == Unknown(why)


@pytest.mark.parametrize("file", ["version", "cmdline", "stat", "sys/kernel/random/boot_id"])
def test_missing_proc_file_is_unknown_with_path_in_reason(tmp_path: Path, file: str) -> None:
    host = debian(tmp_path).host
    assert isinstance(read_running_kernel_info(host), Kernel)
    (tmp_path / "proc" / file).unlink()
    assert read_running_kernel_info(host).why == f"/proc/{file}: No such file or directory"


def test_boot_id_and_uptime_can_be_read_individually(tmp_path: Path) -> None:
    host = debian(tmp_path).host
    assert (host.boot_id(), host.uptime()) == (BOOT, 100.25)
    with pytest.raises(HostError, match="/proc/uptime: No such file"):
        Host(root=tmp_path / "elsewhere").uptime()


@pytest.mark.parametrize("text", ["", "\0" * 40, "soon", "-1.0 2.0", "1e9 1"])
def test_malformed_proc_uptime_raises_error_with_path(tmp_path: Path, text: str) -> None:
    (tmp_path / "proc").mkdir()
    (tmp_path / "proc/uptime").write_text(text)
    with pytest.raises(HostError, match="/proc/uptime does not begin with a number"):
        Host(root=tmp_path).uptime()


@pytest.mark.parametrize("release", ["6" * 65, "../6.1", "6.1/x"])
def test_kernel_release_is_unknown_if_too_long_or_containing_slash(release: str) -> None:
    assert isinstance(parsed(version=f"Linux version {release} (x) #1 SMP"), Unknown)


@pytest.mark.parametrize("part", ["version", "command_line", "boot"])
def test_oversized_proc_content_is_unknown(part: str) -> None:
    found = parsed(**{part: "Linux version 6.1 " + "x" * 20_000})
    assert found == Unknown("the kernel information in /proc is too long")


BUILD = "#1 SMP PREEMPT_DYNAMIC Debian 6.1.187-1 (2026-01-02)"


def test_build_id_and_kexec_loaded_flag_are_read(tmp_path: Path) -> None:
    host = debian(tmp_path)
    for notes, staged, shown in (
        (b"", "0\n", ("", False)),
        (note(b"\x01\xab")[:17], "0\n", ("", False)),
        (note(b"x" * 99, owner=b"Linux\0") + note(b"\x01\xab"), "1\n", ("01ab", True)),
    ):
        host.write("/sys/kernel/notes", notes)
        host.write("/sys/kernel/kexec_loaded", staged)
        found = read_running_kernel_info(host.host)
        assert (found.build_id, found.kexec_staged) == shown


@pytest.mark.parametrize(
    ("loader", "by_kexec"),
    [
        ("208\n", True),  # 0xd0: kexec-tools, kexec_file_load(2)
        ("114\n", False),  # 0x72: GRUB
        ("33\n", False),  # 0x21: the kernel's EFI stub
        ("176\n", False),  # 0xb0: QEMU
        ("3328\n", False),  # an extended kind
        ("no number\n", False),
        ("", False),  # no file: not x86
    ],
)
def test_kexec_boot_is_detected_from_bootloader_type(
    tmp_path: Path, loader: str, *, by_kexec: bool
) -> None:
    host = debian(tmp_path)
    if loader:
        host.write("/proc/sys/kernel/bootloader_type", loader)
    assert read_running_kernel_info(host.host).by_kexec is by_kexec


TREE_OF_KEXEC = b"\xd0\r\xfe\xed\0bootargs\0linux,booted-from-kexec\0"


def test_kexec_boot_is_detected_from_device_tree_on_arm64(tmp_path: Path) -> None:
    host = debian(tmp_path, machine="aarch64")
    for content, by_kexec in ((b"\xd0\r\xfe\xed\0bootargs", False), (TREE_OF_KEXEC, True)):
        host.write("/sys/firmware/fdt", content)
        found = read_running_kernel_info(host.host)
        assert isinstance(found, Kernel)
        assert found.by_kexec is by_kexec


@pytest.mark.parametrize(
    ("version", "build"),
    [
        (f"Linux version {OLD} (d@debian.org) (gcc-12 (Debian 12.2) 12, GNU ld) {BUILD}\n", BUILD),
        (f"{OLD} (debian-kernel@lists.debian.org) {BUILD}", BUILD),
        (
            "6.8.0-31-generic (builder@lcy02) #31~22.04.1-Ubuntu SMP PREEMPT_DYNAMIC Sat Apr 20",
            "#31~22.04.1-Ubuntu SMP PREEMPT_DYNAMIC Sat Apr 20",
        ),
        ("6.1.0 (a@b#c)", ""),
        ("#", ""),
        ("", ""),
    ],
)
def test_proc_version_and_image_banner_yield_same_build_string(version: str, build: str) -> None:
    assert parse_kernel_build_string(version) == build
