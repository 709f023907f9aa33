"""Watches folders for changes with inotify(7)."""

import ctypes
import os
from collections.abc import Mapping
from pathlib import Path

from trialboot.core.errors import HostError
from trialboot.host.c_library import LIBC

IN_CLOSE_WRITE = 0x8
IN_MOVED_FROM = 0x40
IN_MOVED_TO = 0x80
IN_CREATE = 0x100
IN_DELETE = 0x200


def watch_folders(folders: Mapping[Path, int]) -> int:
    """Return a descriptor that becomes readable when something happens in one of the folders.

    The masks are those of inotify(7). Missing folders are ignored. Raises `HostError` if no folder
    can be watched.
    """
    descriptor = LIBC.inotify_init1(os.O_CLOEXEC | os.O_NONBLOCK)
    watched = descriptor >= 0 and [
        LIBC.inotify_add_watch(descriptor, os.fsencode(folder), mask) >= 0
        for folder, mask in folders.items()
    ]
    if not watched or not any(watched):
        names, why = ", ".join(map(str, folders)), os.strerror(ctypes.get_errno())
        if descriptor >= 0:
            os.close(descriptor)
        raise HostError(f"{names} cannot be watched: {why}")
    return int(descriptor)
