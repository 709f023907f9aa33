"""Checks whether another process has locked a file with fcntl(2)."""

import fcntl
import os
import struct
from pathlib import Path
from typing import Final

from trialboot.host.files import open_fd

_FLOCK: Final = "hhqqi"
"""struct flock of fcntl(2): type, whence, start, length, pid."""


def is_file_locked(lock: Path) -> bool:
    """Return whether a process has locked a file; true if the check fails.

    F_GETLK takes no lock and needs no write permission. Closing the file releases only locks of
    this process, which has none.
    """
    request = struct.pack(_FLOCK, fcntl.F_WRLCK, os.SEEK_SET, 0, 0, 0)
    try:
        with open_fd(lock, os.O_NONBLOCK) as descriptor:
            answer = fcntl.fcntl(descriptor, fcntl.F_GETLK, request)
    except (FileNotFoundError, NotADirectoryError):
        return False
    except OSError:
        return True
    return bool(struct.unpack(_FLOCK, answer)[0] != fcntl.F_UNLCK)
