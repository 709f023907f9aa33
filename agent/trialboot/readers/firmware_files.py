"""Reads the firmware files that the host's packages have installed."""

import hashlib
from typing import BinaryIO, Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import HostError
from trialboot.core.update.file_tree import HashedFileTree
from trialboot.host.file_systems.bind_mounts import FIRMWARE
from trialboot.host.file_systems.hashes import Cache, Links, hash_tree
from trialboot.host.host import Host
from trialboot.host.kernel.decompress import iter_unpacked

_MAX_UNPACKED: Final = 256 << 20
"""The bytes in one file. The largest ones, for NVIDIA's GPUs, have less than half of that."""
_TOO_LARGE: Final = "too large"
_XZ_HEADERS: Final = (b"\xfd7zXZ\0\0\0", b"\xfd7zXZ\0\0\x01")
_ZSTD_MAGIC: Final = b"\x28\xb5\x2f\xfd"
_ZSTD_SIZE_FLAGS: Final = 0xE0


def read_firmware_tree(host: Host, cache: Cache, links: Links | None) -> HashedFileTree:
    """Read the packages' firmware. Without the folder, as in cloud images, there is none.

    A link to a missing folder raises `OSError`: the file system may not be mounted.
    """
    folder = host.path(FIRMWARE)
    if folder.exists() or folder.is_symlink():
        return hash_tree(folder, cache=cache, links=links)
    return HashedFileTree(files=(), newest_change=int(folder.parent.stat().st_ctime))


def hash_unpacked_firmware(host: Host, path: str, stored: str, cache: Cache) -> str | Unknown:
    """Return the hash of a compressed file's content; `stored` is that of the file itself.

    A file that the kernel could not unpack keeps its `stored` hash, so it equals no other.
    """
    key = f"unpacked:{stored}"
    if key not in cache:
        try:
            with host.path(path).open("rb") as file:
                if not _can_kernel_unpack(path, file.read(8)):
                    return stored
                file.seek(0)
                cache[key] = _hash_content(file) or stored
        except (OSError, HostError):
            return stored
    if cache[key] == _TOO_LARGE:
        return Unknown(f"it unpacks to more than {_MAX_UNPACKED >> 20} MiB")
    return cache[key]


def _hash_content(file: BinaryIO) -> str:
    """Return the hash of a file's only stream, or `_TOO_LARGE`; empty if something follows it."""
    digest, size = hashlib.sha256(), 0
    for piece in iter_unpacked(file):
        digest.update(piece)
        if (size := size + len(piece)) > _MAX_UNPACKED:
            return _TOO_LARGE
    return "" if file.read(1) else digest.hexdigest()


def _can_kernel_unpack(path: str, header: bytes) -> bool:
    """Return whether an xz file has no check but CRC32, or a zstd frame states its size."""
    if path.endswith(".xz"):
        return header in _XZ_HEADERS
    return header.startswith(_ZSTD_MAGIC) and any(x & _ZSTD_SIZE_FLAGS for x in header[4:5])
