"""Reads and writes a few sectors of a block device."""

import os
from typing import Final

from trialboot.host.files import open_fd
from trialboot.host.host import Host

_PAGE: Final = 4096
"""The page size in bytes: the kernel drops only whole pages from its cache."""


def read_sectors(host: Host, device: str, offset: int, size: int) -> bytes:
    """Return bytes of a device; fewer at its end. Raises `OSError`."""
    with open_fd(host.path(device)) as descriptor:
        return os.pread(descriptor, size, offset)


def read_sectors_uncached(host: Host, disk: str, offset: int, size: int) -> bytes:
    """Return bytes of a disk that may have been written through one of its partitions.

    The kernel caches a disk and its partitions separately, so the disk's cache is dropped first.
    Raises `OSError`.
    """
    with open_fd(host.path(disk)) as descriptor:
        _drop_from_page_cache(descriptor, offset, size)
        return os.pread(descriptor, size, offset)


def write_sectors(host: Host, device: str, offset: int, content: bytes) -> None:
    """Replace bytes of a device, and sync them to disk. Raises `OSError`."""
    with open_fd(host.path(device), os.O_WRONLY) as descriptor:
        os.pwrite(descriptor, content, offset)
        os.fsync(descriptor)
        _drop_from_page_cache(descriptor, offset, len(content))  # a later read comes from the disk


def _drop_from_page_cache(descriptor: int, offset: int, size: int) -> None:
    """Drop these bytes from the page cache."""
    start = offset // _PAGE * _PAGE
    end = -(-(offset + size) // _PAGE) * _PAGE
    os.posix_fadvise(descriptor, start, end - start, os.POSIX_FADV_DONTNEED)
