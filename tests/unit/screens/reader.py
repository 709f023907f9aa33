"""Who reads a screen: somebody at a terminal, who need not be root."""

import fcntl
import io
import os
import struct
import termios
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

from tests.unit.privileges import require_root

NOBODY: Final = 65534


class Terminal(io.StringIO):
    """A terminal that does not tell its width: 80 columns."""

    def isatty(self) -> bool:
        return True


@contextmanager
def terminal_of(columns: int) -> Iterator[Terminal]:
    """Yield a terminal that reports this width."""
    ours, theirs = os.openpty()

    class Sized(Terminal):
        def fileno(self) -> int:
            return theirs

    try:
        fcntl.ioctl(theirs, termios.TIOCSWINSZ, struct.pack("HHHH", 24, columns, 0, 0))
        yield Sized()
    finally:
        os.close(ours)
        os.close(theirs)


@contextmanager
def as_nobody() -> Iterator[None]:
    """Lose the rights of root for a while: the kernel refuses what it refuses to a user."""
    require_root("to become another user")
    groups = os.getgroups()
    os.setgroups([])
    os.setegid(NOBODY)
    os.seteuid(NOBODY)
    try:
        yield
    finally:
        os.seteuid(0)
        os.setegid(0)
        os.setgroups(groups)
