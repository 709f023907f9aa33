"""Hashes files and trees with SHA-256; the hashes of unchanged files come from a cache."""

import errno
import hashlib
import os
import stat
from collections.abc import Iterator, MutableMapping
from operator import itemgetter
from pathlib import Path
from typing import Final, NamedTuple, TypeAlias

from trialboot.core.update.file_tree import HashedFileTree
from trialboot.host.files import add_filename_to_oserror, open_fd

Cache = MutableMapping[str, str]
"""`device:inode:size:ctime in ns` -> SHA-256. Plain text, which callers can store as JSON."""

_Seen: TypeAlias = tuple[int, str, float]
"""What a tree needs of a file's status: its type, its key in a `Cache`, its ctime."""
Links = MutableMapping[int, dict[int, _Seen | None]]
"""Device -> inode -> a file that other trees may have too, as a hard link; None for any other."""


class _FolderListing(NamedTuple):
    """What is in a folder, and the ctime of the folder itself."""

    changed: float
    folders: list[str]
    others: list[tuple[str, _Seen]]


_PIECE: Final = 1 << 20
MODULE_ENDINGS: Final = (".ko", ".ko.xz", ".ko.zst", ".ko.gz")


def is_kernel_module_path(path: str) -> bool:
    """Return whether a path is a module: a module tree does not include depmod's files."""
    return path.endswith(MODULE_ENDINGS)


def file_sha256(path: Path) -> str:
    """Return the hash of a file's bytes. Raises `OSError`."""
    digest = hashlib.sha256()
    with add_filename_to_oserror(path), path.open("rb") as file:
        while piece := file.read(_PIECE):
            digest.update(piece)
    return digest.hexdigest()


def cached_sha256(path: Path, cache: Cache, part: tuple[int, int] | None = None) -> str:
    """Return the hash of a file or a part of it; from the cache if the file is unchanged.

    `part` is its offset and its size. Raises `OSError`.
    """
    key = file_cache_key(path.stat())
    if part is not None:
        key += f":{part[0]}+{part[1]}"
    if key not in cache:
        cache[key] = _hash_byte_range(path, *part) if part else file_sha256(path)
    return cache[key]


def _hash_byte_range(path: Path, offset: int, size: int) -> str:
    digest = hashlib.sha256()
    for piece in iter_file_chunks(path, offset, size):
        digest.update(piece)
    return digest.hexdigest()


def iter_file_chunks(path: Path, offset: int, size: int) -> Iterator[bytes]:
    """Yield a part of a file. Raises `OSError`, also if the file ends before it."""
    with add_filename_to_oserror(path), path.open("rb") as file:
        file.seek(offset)
        left = size
        while left:
            piece = file.read(min(left, _PIECE))
            if not piece:
                raise OSError(errno.EIO, "it ends too early")
            left -= len(piece)
            yield piece


def hash_tree(
    root: Path,
    *,
    cache: Cache | None = None,
    links: Links | None = None,
    endings: str | tuple[str, ...] = "",
) -> HashedFileTree:
    """Return the hashes of a tree: of a file's bytes, and of the text of a link's target.

    Only files with one of these `endings` are part of it. A file with the same inode, size and
    ctime as in the cache is not read again. Calls that read trees at the same moment share
    `links`, and ask for the status of a hard-linked file once. Raises `OSError`: an incomplete
    tree is never returned.
    """
    known: Cache = {} if cache is None else cache
    seen: Links = {} if links is None else links
    files: list[tuple[str, str]] = []
    targets: list[tuple[str, str]] = []
    changes: set[float] = set()
    folders = [("", os.fspath(root))]
    while folders:
        above, folder = folders.pop()
        found = _scan_folder(folder, seen)
        changes.add(found.changed)
        folders += [(f"{above}{name}/", f"{folder}/{name}") for name in found.folders]
        for own_name, (kind, key, changed) in found.others:
            changes.add(changed)
            if not own_name.endswith(endings):
                continue
            name = above + own_name
            if kind == stat.S_IFREG:
                if key not in known:
                    known[key] = file_sha256(Path(f"{folder}/{own_name}"))
                files.append((name, known[key]))
            elif kind == stat.S_IFLNK:
                target = os.readlink(f"{folder}/{own_name}")  # noqa: PTH115  no Path: hundreds of links
                targets.append((name, target))
                files.append((name, hashlib.sha256(b"-> " + os.fsencode(target)).hexdigest()))
    return HashedFileTree(
        files=tuple(sorted(files, key=itemgetter(0))),
        newest_change=int(max(changes)),
        links=tuple(sorted(targets)),
    )


def file_cache_key(status: os.stat_result) -> str:
    """Return the key of a file in a `Cache`, which changes whenever the file does."""
    return f"{status.st_dev}:{status.st_ino}:{status.st_size}:{status.st_ctime_ns}"


def _scan_folder(folder: str, links: Links) -> _FolderListing:
    """Return what is in a folder. Raises `OSError` that names the folder.

    The folder is open meanwhile, so the kernel does not resolve its path for each name. The status
    of a folder in it is read when that one is opened.
    """
    folders, others = [], []
    try:
        with open_fd(folder, os.O_DIRECTORY) as descriptor, os.scandir(descriptor) as entries:
            own = os.fstat(descriptor)
            linked = links.setdefault(own.st_dev, {})
            for entry in entries:
                if entry.is_dir(follow_symlinks=False):
                    folders.append(entry.name)
                    continue
                seen = linked.get(entry.inode())
                if seen is None:
                    status = entry.stat(follow_symlinks=False)
                    seen = (stat.S_IFMT(status.st_mode), file_cache_key(status), status.st_ctime)
                    if status.st_dev == own.st_dev:
                        linked[status.st_ino] = seen if status.st_nlink > 1 else None
                others.append((entry.name, seen))
    except OSError as error:
        raise OSError(error.errno, error.strerror, folder) from error
    return _FolderListing(own.st_ctime, folders, others)
