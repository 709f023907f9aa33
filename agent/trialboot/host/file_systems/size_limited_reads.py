"""Reads files that other programs write, with a size limit and without blocking."""

import errno
import os
import stat
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

from trialboot.core.text.safe_text import shorten_text
from trialboot.host.files import Place, open_fd

LONGEST: Final = 300
"""The maximum length of a line that is kept as evidence, in characters."""
_PAGE: Final = 4096
_CHUNK: Final = 1 << 18
"""The size of one read, in bytes: Python allocates this much, however little is returned."""


def read_proc_or_sysfs_value(path: Place) -> bytes:
    """Read a file of /proc or /sys with one value, which is a page at most. Raises `OSError`."""
    with open_fd(path, os.O_NONBLOCK) as descriptor:
        return os.read(descriptor, _PAGE)


def read_with_size_limit(path: Place, most: int) -> bytes:
    """Read a file. Raises `OSError`: EFBIG if it is larger than `most` bytes."""
    with _open_regular_file(path) as descriptor:
        raw = _read_at_most_bytes(descriptor, most + 1)
    if len(raw) > most:
        raise OSError(errno.EFBIG, os.strerror(errno.EFBIG), path)
    return raw


def read_tail(path: Place, most: int) -> bytes:
    """Read the last `most` bytes of a file; a link is not followed. Raises `OSError`.

    A first line that the limit may have cut is left out.
    """
    with _open_regular_file(path, os.O_NOFOLLOW) as descriptor:
        begin = max(0, os.fstat(descriptor).st_size - most)
        os.lseek(descriptor, begin, os.SEEK_SET)
        raw = _read_at_most_bytes(descriptor, most)
    return raw.partition(b"\n")[2] if begin else raw


def sanitize_line(text: str) -> str:
    """Return a line that is safe to show: without control characters, and cut to `LONGEST`."""
    shown = "".join(letter if letter.isprintable() else " " for letter in text[: 4 * LONGEST])
    return shorten_text(shown.strip(), LONGEST)


@contextmanager
def _open_regular_file(path: Place, flags: int = 0) -> Iterator[int]:
    """Open a regular file; a pipe or a device could block for ever. Raises `OSError`."""
    with open_fd(path, os.O_NONBLOCK | os.O_NOCTTY | flags) as descriptor:
        if not stat.S_ISREG(os.fstat(descriptor).st_mode):
            raise OSError(errno.EINVAL, "it is not a regular file", path)
        yield descriptor


def _read_at_most_bytes(descriptor: int, most: int) -> bytes:
    parts = []
    while most > 0:
        part = os.read(descriptor, min(most, _CHUNK))
        if not part:
            break
        parts.append(part)
        most -= len(part)
    return b"".join(parts)
