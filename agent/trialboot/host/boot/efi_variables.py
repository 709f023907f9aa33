"""Reads and writes EFI variables through efivarfs (Documentation/filesystems/efivarfs.rst).

A variable is a file: four bytes of attributes, then its value. A write is one write(2), and the
firmware makes it durable. All functions raise `OSError`. Without UEFI there are no variables.
"""

import errno
import fcntl
import os
import struct
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.menus.efi import LoadOption, parse_boot_variable_name, parse_load_option
from trialboot.host.file_systems.own_loader_writes import announce_own_loader_write
from trialboot.host.files import open_fd
from trialboot.host.host import Host

VARIABLES: Final = "/sys/firmware/efi/efivars"
GLOBAL: Final = "8be4df61-93ca-11d2-aa0d-00e098032b8c"
"""EFI_GLOBAL_VARIABLE: vendor of the firmware's own variables (UEFI specification 2.10, 3.3)."""
_MAX_BYTES: Final = 64 << 10
_ATTRIBUTES: Final = 4
_PERSISTENT: Final = struct.pack("<I", 7)
"""Non-volatile, with boot service and runtime access (8.2.1)."""

_GET_FLAGS: Final = 0x80086601
_SET_FLAGS: Final = 0x40086602
_IMMUTABLE: Final = 0x10
"""FS_IOC_GETFLAGS, FS_IOC_SETFLAGS, FS_IMMUTABLE_FL (include/uapi/linux/fs.h)."""


def read(host: Host, name: str, vendor: str = GLOBAL) -> bytes | None:
    """Return the value of a variable; None if it does not exist."""
    raw = _read_variable_with_attributes(host.path(_variable_path(name, vendor)))
    return None if raw is None else raw[_ATTRIBUTES:]


def write(host: Host, name: str, value: bytes, vendor: str = GLOBAL) -> None:
    """Write a variable and read it back, because some firmware reports success and writes nothing.

    An unchanged value is not written, because the firmware's memory wears out.
    """
    path, content = host.path(_variable_path(name, vendor)), _PERSISTENT + value
    before = _read_variable_with_attributes(path)
    if before == content:
        return
    try:
        with announce_own_loader_write(host, path), _temporarily_clear_immutable_flag(str(path)):
            _write_in_one_syscall(path, content)
    except OSError:
        if before is None:
            # efivarfs leaves an empty file if the firmware has refused the variable.
            path.unlink(missing_ok=True)
        raise
    if _read_variable_with_attributes(path) != content:
        raise OSError(errno.EIO, f"the firmware did not accept {name}")


def remove(host: Host, name: str, vendor: str = GLOBAL) -> None:
    """Remove a variable, if it exists."""
    path = host.path(_variable_path(name, vendor))
    with (
        suppress(FileNotFoundError),
        announce_own_loader_write(host, path),
        _temporarily_clear_immutable_flag(str(path)),
    ):
        path.unlink()
    if path.exists():
        raise OSError(errno.EIO, f"the firmware did not delete {name}")


def read_boot_options(host: Host) -> dict[str, LoadOption | Unknown]:
    """Return the load option of each `Boot####` variable, by variable name.

    A number with two names, such as `Boot000a` and `Boot000A`, has two entries here.
    """
    values = {
        name: read(host, name)
        for name in _list_global_efi_variable_names(host)
        if parse_boot_variable_name(name) is not None
    }
    return {name: parse_load_option(value) for name, value in values.items() if value is not None}


def _variable_path(name: str, vendor: str) -> str:
    return f"{VARIABLES}/{name}-{vendor}"


def _read_variable_with_attributes(path: Path) -> bytes | None:
    try:
        with path.open("rb") as file:
            return file.read(_MAX_BYTES)
    except (FileNotFoundError, NotADirectoryError):
        return None


def _write_in_one_syscall(path: Path, content: bytes) -> None:
    descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC | os.O_CLOEXEC, 0o644)
    try:
        written = os.write(descriptor, content)
    finally:
        os.close(descriptor)
    if written != len(content):
        raise OSError(errno.EIO, f"{written} of {len(content)} bytes were taken")


def _list_global_efi_variable_names(host: Host) -> list[str]:
    ending = f"-{GLOBAL}"
    try:
        names = [path.name for path in host.path(VARIABLES).iterdir()]
    except (FileNotFoundError, NotADirectoryError):
        return []
    return sorted(name.removesuffix(ending) for name in names if name.endswith(ending))


@contextmanager
def _temporarily_clear_immutable_flag(path: str) -> Iterator[None]:
    """Temporarily clear the immutable flag, which the kernel sets on unknown variables."""
    flags = _read_inode_flags(path)
    if flags & _IMMUTABLE:
        _set_inode_flags(path, flags & ~_IMMUTABLE)
    try:
        yield
    finally:
        if flags & _IMMUTABLE:
            with suppress(FileNotFoundError):
                _set_inode_flags(path, flags)


def _read_inode_flags(path: str) -> int:
    """Return the inode's flags; 0 if the file does not exist, or its file system has no flags."""
    with suppress(FileNotFoundError), open_fd(path) as descriptor, suppress(OSError):
        return int(struct.unpack("q", fcntl.ioctl(descriptor, _GET_FLAGS, bytes(8)))[0])
    return 0


def _set_inode_flags(path: str, flags: int) -> None:
    with open_fd(path) as descriptor:
        fcntl.ioctl(descriptor, _SET_FLAGS, struct.pack("q", flags))
