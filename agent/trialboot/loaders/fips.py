"""Reads a kernel's HMAC file, without which dracut's initrd halts in FIPS mode.

The initrd looks for `.NAME.hmac` next to the kernel that `BOOT_IMAGE=` names (its module `fips`).
That file has a digest and the name of the file to check. Only its form is checked here: the key of
the digest differs between distributions.
"""

import re
from pathlib import Path
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import HostError
from trialboot.core.formats.kernel_command_line import get_argument_value, is_fips_enabled
from trialboot.host.host import Host
from trialboot.loaders.boot_files import has_dracut
from trialboot.loaders.menu_files import menu_path_to_host_path

_LINE: Final = re.compile(r"([0-9a-fA-F]{64,128})([ \t]+\S+)?\s*")
"""SUSE's file has the digest alone."""
_CHECKER: Final = "/usr/bin/sha512hmac"
"""The program that the module `fips` copies into the initrd. Debian's dracut comes without it."""


def find_fips_hmac_obstacles(host: Host) -> tuple[str, ...]:
    """Return why a kept copy of the running kernel would halt; empty if there is no sign of it."""
    try:
        command_line = host.read_text("/proc/cmdline")
    except HostError:  # the boot store checks again when it keeps the kernel
        return ()
    image = get_argument_value(command_line, "BOOT_IMAGE")
    if not is_fips_enabled(command_line) or isinstance(image, Unknown):
        return ()
    kernel = menu_path_to_host_path(host, image.rpartition(")")[2])  # GRUB may name a device first
    if isinstance(kernel, Unknown):
        return ()
    name = Path(kernel).name
    files = find_hmac_files(host, [kernel], f"/lib/modules/{name.removeprefix('vmlinuz-')}")
    if not needs_hmac(host, command_line, files) or any(
        read_hmac_line_with_kernel_name(file, name) for file in files
    ):
        return ()
    return (f"the known-good would halt in FIPS mode: {missing_hmac_message(name)}",)


def missing_hmac_message(kernel_name: str) -> str:
    """Return the message for a kernel without a valid HMAC file, with its remedy."""
    return f"this host has no intact .{kernel_name}.hmac; install that kernel's package again"


def find_hmac_files(host: Host, kernels: list[str], modules: str) -> list[Path]:
    """Return the HMAC files that exist next to these kernels, and in a module tree, if named."""
    paths = [each for path in map(host.path, kernels) for each in (path, path.resolve())]
    files = [path.with_name(f".{path.name}.hmac") for path in paths]
    files += [host.path(f"{modules}/.vmlinuz.hmac")] if modules else []
    return [path for path in files if path.is_file()]


def needs_hmac(host: Host, command_line: str, files: list[Path]) -> bool:
    """Return whether the initrd checks a kernel that has these HMAC files."""
    if not is_fips_enabled(command_line):
        return False
    is_skipped = not {"rd.fips.skipkernel", "rd.fips.skipkernel=1"}.isdisjoint(
        command_line.split()
    )
    return bool(files) or (not is_skipped and has_dracut(host) and host.exists(_CHECKER))


def read_hmac_line_with_kernel_name(file: Path, kernel_name: str) -> bytes:
    """Return an HMAC file's content for a kernel of this name; empty if it is invalid."""
    try:
        found = _LINE.fullmatch(file.read_text("ascii"))
    except (OSError, UnicodeError):
        return b""
    if found is None:
        return b""
    return (f"{found[1]}  {kernel_name}\n" if found[2] else f"{found[1]}\n").encode()
