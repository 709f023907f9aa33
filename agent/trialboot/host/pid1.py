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


def mount_all() -> None:
    """Mount the file systems that every program expects. Raises `HostError`."""
    for kind, place in _MOUNTS:
        Path(place).mkdir(parents=True, exist_ok=True)
        if LIBC.mount(b"none", place.encode(), kind.encode(), 0, None):
            raise HostError(f"{place} is not mounted: {os.strerror(ctypes.get_errno())}")


def power_off() -> None:
    """Switch the machine off; without ACPI, restart it."""
    LIBC.reboot(_POWER_OFF)
    LIBC.reboot(_RESTART)
