"""Lets the daemon show, without being asked, that it sleeps and has no work for kured.

It locks a file for as long as that is true. The kernel ends the lock with the process, and the
file holds the time at which the sleep ends, so neither a dead nor a frozen daemon seems idle.
"""

import fcntl
import os
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from typing import Final

from trialboot.core.daemon_paths import RUN

IDLE_LOCK: Final = f"{RUN}/idle"


@contextmanager
def hold_idle_lock(root: str, *, until: float) -> Iterator[None]:
    """Hold the lock during the block, if possible. `until` is a time of the monotonic clock."""
    with ExitStack() as stack:
        with suppress(OSError):  # without the lock, the sentinel asks over the bus
            # Only root may open it: anybody who can do that can also lock it.
            descriptor = os.open(root + IDLE_LOCK, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600)
            stack.callback(os.close, descriptor)
            os.write(descriptor, f"{until}\n".encode())
            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        yield


def is_daemon_idle(root: str, *, now: float) -> bool:
    """Return whether the lock is held, and its time has not passed; false in case of doubt."""
    with suppress(OSError, ValueError), open(root + IDLE_LOCK, "rb") as file:
        try:
            fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
        except BlockingIOError:
            return now < float(file.read())
    return False
