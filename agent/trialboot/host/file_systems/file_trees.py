"""Copies, links and removes files and trees, and keeps the cache of their hashes valid.

A hard link changes the file's ctime, which is part of its key in a cache of hashes. So the
functions that link and unlink also update the cache.
"""

import os
import shutil
import stat
from pathlib import Path
from typing import Final

from trialboot.host.file_systems.hashes import Cache, file_cache_key, iter_file_chunks
from trialboot.host.files import open_fd

_KINDS: Final = ("", "module:", "index:", "initrd:")
"""Prefixes of a file's keys in a cache: its hash, a module's data, a complete index, an
initrd's damage."""


def copy_byte_range(path: Path, part: tuple[int, int], target: Path) -> None:
    """Copy a part of a file, given as offset and size, to another file. Raises `OSError`."""
    with target.open("wb") as file:
        for piece in iter_file_chunks(path, *part):
            file.write(piece)


def list_tree_files(root: Path) -> tuple[str, ...]:
    """Return the relative paths of a tree's files and links, sorted. Raises `OSError`."""
    names = []
    folders = [("", os.fspath(root))]
    while folders:
        above, folder = folders.pop()
        with os.scandir(folder) as entries:
            for entry in entries:
                if entry.is_dir(follow_symlinks=False):
                    folders.append((f"{above}{entry.name}/", entry.path))
                elif entry.is_file(follow_symlinks=False) or entry.is_symlink():
                    names.append(f"{above}{entry.name}")
    return tuple(sorted(names))


def hard_link_tree(
    source: Path, target: Path, cache: Cache | None = None
) -> list[tuple[Path, Path]]:
    """Copy a tree by hard links; symbolic links are copied as such, and modes are kept.

    The cache stays valid for files that nothing wrote to meanwhile. Returns the pairs of files
    that the file system refused to link. Raises `OSError`.
    """
    # Strings, because there are thousands of files: Path objects double the cost.
    known: Cache = {} if cache is None else cache
    refused: list[tuple[Path, Path]] = []
    folders = [(os.fspath(source), os.fspath(target))]
    while folders:
        here, there = folders.pop()
        folder = Path(there)
        folder.mkdir(parents=True, exist_ok=True)
        folder.chmod(stat.S_IMODE(Path(here).stat().st_mode))
        with os.scandir(here) as entries:
            for entry in entries:
                place = f"{there}/{entry.name}"
                status = entry.stat(follow_symlinks=False)
                if stat.S_ISDIR(status.st_mode):
                    folders.append((entry.path, place))
                elif stat.S_ISLNK(status.st_mode):
                    Path(place).symlink_to(Path(entry.path).readlink())
                elif stat.S_ISREG(status.st_mode) and not _try_hard_link(
                    entry.path, place, status, known
                ):
                    refused.append((Path(entry.path), Path(place)))
    return refused


def hard_link_file(source: Path, target: Path, cache: Cache) -> bool:
    """Hard-link one file as `hard_link_tree` does; return False if the file system refuses."""
    return _try_hard_link(os.fspath(source), os.fspath(target), source.lstat(), cache)


def remove_tree(root: Path, cache: Cache) -> None:
    """Remove a tree; the cache stays valid for files that have another link. Raises `OSError`.

    An unlink changes the ctime of such a file.
    """
    for name in list_tree_files(root):
        path = root / name
        status = path.lstat()
        if stat.S_ISREG(status.st_mode) and status.st_nlink > 1:
            with open_fd(path, os.O_PATH | os.O_NOFOLLOW) as descriptor:
                path.unlink()
                _rekey_cache_after_ctime_change(cache, status, os.fstat(descriptor))
    shutil.rmtree(root)


def _try_hard_link(source: str, target: str, before: os.stat_result, cache: Cache) -> bool:
    try:
        os.link(source, target)
    except (FileNotFoundError, FileExistsError):
        raise
    except OSError:
        return False
    _rekey_cache_after_ctime_change(cache, before, os.lstat(target))
    return True


def _rekey_cache_after_ctime_change(
    cache: Cache, before: os.stat_result, after: os.stat_result
) -> None:
    """Update the cache for a file whose ctime we have changed, if nothing else has changed."""
    for kind in _KINDS:
        known = cache.pop(f"{kind}{file_cache_key(before)}", None)
        if known is not None and _stat_signature_without_ctime(
            before
        ) == _stat_signature_without_ctime(after):
            cache[f"{kind}{file_cache_key(after)}"] = known


def _stat_signature_without_ctime(status: os.stat_result) -> tuple[int, int, int, int]:
    return status.st_dev, status.st_ino, status.st_size, status.st_mtime_ns
