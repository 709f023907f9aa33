"""Reads the running kernel: release, build, command line, boot id, start time, build-id."""

import re
from contextlib import suppress
from dataclasses import replace
from typing import Final

from trialboot.core.basic_host_facts import BootId, Unknown
from trialboot.core.errors import HostError
from trialboot.core.formats.elf import parse_build_id
from trialboot.core.update.running_kernel import Kernel
from trialboot.host.host import Host

_MAX_TEXT: Final = 16 << 10
"""The limit in characters; COMMAND_LINE_SIZE is 2,048 on x86 and 4,096 at most elsewhere."""
_MAX_NOTES: Final = 64 << 10
"""The limit in bytes; the kernel's own notes are a few hundred bytes."""

_KEXEC: Final = 0xD
"""The loader type that kexec-tools and kexec_file_load(2) set (Documentation/arch/x86/boot.rst,
type_of_loader; arch/x86/kernel/kexec-bzimage64.c)."""
_BY_KEXEC: Final = b"linux,booted-from-kexec"
"""What kexec_file_load(2) adds to the device tree outside x86 (Linux, drivers/of/kexec.c)."""
_MAX_DEVICE_TREE: Final = 2 << 20
"""The maximum size of a device tree that the arm64 kernel maps, in bytes (MAX_FDT_SIZE)."""
_LOADER: Final = re.compile(rb"(\d{1,9})\s*")
"""Only x86 has this file. The lowest four bits are the loader's version, the others its type
(Documentation/admin-guide/sysctl/kernel.rst)."""

_RELEASE: Final = re.compile(r"^Linux version ([^\s/\0]{1,64}) ")
"""A release has 64 characters at most (UTS_LEN) and is used as the name of a folder."""
_BUILD: Final = re.compile(r"(?:^|\s)(#\d.*)")


def read_running_kernel_info(host: Host) -> Kernel | Unknown:
    """Read the running kernel from `/proc` and `/sys`; no privilege is needed."""
    try:
        kernel = parse_running_kernel_info(
            version=host.read_text("/proc/version"),
            command_line=host.read_text("/proc/cmdline"),
            boot=host.read_text("/proc/sys/kernel/random/boot_id"),
            stat=host.read_text("/proc/stat"),
        )
    except HostError as error:
        return Unknown(str(error))
    if isinstance(kernel, Unknown):
        return kernel
    build_id = parse_build_id(_read_file_or_empty(host, "/sys/kernel/notes", _MAX_NOTES))
    loader = _LOADER.fullmatch(_read_file_or_empty(host, "/proc/sys/kernel/bootloader_type"))
    is_kexec = loader is not None and int(loader[1]) >> 4 == _KEXEC
    device_tree = _read_file_or_empty(host, "/sys/firmware/fdt", _MAX_DEVICE_TREE)
    return replace(
        kernel,
        build_id=build_id if isinstance(build_id, str) else "",
        kexec_staged=_read_file_or_empty(host, "/sys/kernel/kexec_loaded").strip() == b"1",
        by_kexec=is_kexec or _BY_KEXEC in device_tree,
    )


def parse_running_kernel_info(
    *, version: str, command_line: str, boot: str, stat: str
) -> Kernel | Unknown:
    """Parse `/proc/version`, `cmdline`, `boot_id` and `stat` (its line btime)."""
    if max(map(len, (version, command_line, boot))) > _MAX_TEXT:
        return Unknown("the kernel information in /proc is too long")
    release = _RELEASE.match(version)
    if not release:
        return Unknown("/proc/version does not begin with «Linux version RELEASE»")
    started = re.search(r"^btime (\d{1,18})$", stat, re.ASCII | re.MULTILINE)
    if not started:
        return Unknown("/proc/stat has no line btime")
    return Kernel(
        release=release.group(1),
        version=version.strip(),
        command_line=command_line.strip(),
        boot=BootId(boot.strip()),
        boot_time=int(started.group(1)),
    )


def parse_kernel_build_string(version: str) -> str:
    """Return the build in `/proc/version` or in a banner: `#1 SMP ... Debian 6.1.1-1 (date)`.

    Kernels of the same release but different builds are different kernels (UTS_VERSION of the
    kernel's scripts/mkcompile_h, 64 characters at most in both places). Empty if there is none.
    Ubuntu appends its package's version to the banner alone; that is no part of the build.
    """
    build = _BUILD.search(version)
    return build.group(1).partition(" (Ubuntu ")[0].strip() if build else ""


def _read_file_or_empty(host: Host, path: str, most: int = 64) -> bytes:
    """Read a file that not every kernel has; empty without it."""
    with suppress(OSError), host.path(path).open("rb") as file:
        return file.read(most)
    return b""
