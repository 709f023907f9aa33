"""Does the work of PID 1: mounts the basic file systems and powers the machine off."""

import ctypes
import os
from pathlib import Path
from typing import Final

from trialboot.core.errors import HostError
from trialboot.host.c_library import LIBC

_MOUNTS: Final = (
    ("proc", "/proc"),
    ("sysfs", "/sys"),
    ("devtmpfs", "/dev"),
    ("cgroup2", "/sys/fs/cgroup"),
    ("bpf", "/sys/fs/bpf"),
)
_POWER_OFF, _RESTART = 0x4321FEDC, 0x01234567  # LINUX_REBOOT_CMD_*


def mount_essential_file_systems() -> None:
    """Mount the file systems that every program expects. Raises `HostError`."""
    _require_pid_1()
    for kind, place in _MOUNTS:
        Path(place).mkdir(parents=True, exist_ok=True)
        if LIBC.mount(b"none", place.encode(), kind.encode(), 0, None):
            raise HostError(f"{place} is not mounted: {os.strerror(ctypes.get_errno())}")


def power_off() -> None:
    """Switch the machine off; without ACPI, restart it. Raises `HostError`."""
    _require_pid_1()
    LIBC.reboot(_POWER_OFF)
    LIBC.reboot(_RESTART)


def _require_pid_1() -> None:
    """Raise `HostError` if root has started the guest's program on a real node."""
    if os.getpid() != 1:
        raise HostError("only the first process of a virtual machine may do that")
