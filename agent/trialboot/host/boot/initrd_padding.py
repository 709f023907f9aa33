"""Reads which padding an initrd needs before another one can follow it."""

import os
from functools import partial
from pathlib import Path

from trialboot.core.formats.compressed_initrd import find_padding_after_initrd


def read_padding_after_initrd(path: Path) -> bytes:
    """Return the zeros with which the next initrd must begin. Raises `OSError`."""
    with path.open("rb") as file:
        return find_padding_after_initrd(partial(os.pread, file.fileno()))
