"""Replaces and removes files so that a power cut leaves none half-written, and measures room."""

import fcntl
import os
import struct
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Final, TypeAlias, TypeVar

from trialboot.core.errors import StoreError, TrialbootError

Place: TypeAlias = str | bytes | Path
_T = TypeVar("_T")


@contextmanager
def reraise_oserror_as(kind: type[TrialbootError], subject: str = "") -> Iterator[None]:
    """Convert an `OSError` to `kind`; the message names `subject`, or by default the file."""
    try:
        yield
    except OSError as error:
        raise kind(f"{subject or error.filename}: {error.strerror}") from error


def read_with_one_retry(read: Callable[[], _T]) -> _T:
    """Call `read`, and retry once on `OSError`, because a disk error may be transient."""
    try:
        return read()
    except OSError:
        return read()


@contextmanager
def add_filename_to_oserror(path: Path) -> Iterator[None]:
    """Add `path` to an `OSError` without a file name, such as one from read or write."""
    try:
        yield
    except OSError as error:
        error.filename = error.filename or str(path)
        raise


@contextmanager
def open_fd(path: Place, flags: int = os.O_RDONLY) -> Iterator[int]:
    """Open a file and yield its close-on-exec descriptor. Raises `OSError`."""
    descriptor = os.open(path, flags | os.O_CLOEXEC, 0o600)
    try:
        yield descriptor
    finally:
        os.close(descriptor)


def write_durably(path: Path, content: bytes, *, mode: int | None = 0o600) -> None:
    """Replace a file atomically: a power cut leaves either the old or the new content.

    Writes a draft in the same folder, syncs it, renames it, syncs the folder. This holds on disks
    that honour flushes. Raises `OSError`; the old file is intact unless only the final sync
    failed. Pass `mode=None` on vfat, which has no modes. Writers of one file take turns.
    """
    draft = _temp_file_path(path)
    with add_filename_to_oserror(path), _lock_draft(draft):
        try:
            with draft.open("wb") as file:
                if mode is not None:
                    os.fchmod(file.fileno(), mode)
                file.write(content)
                file.flush()
                os.fsync(file.fileno())
            draft.replace(path)
        except OSError:
            draft.unlink(missing_ok=True)
            raise
    sync_folder(path.parent)


@contextmanager
def _lock_draft(draft: Path) -> Iterator[None]:
    """Create and lock a draft. It is opened read-only, or inotify would report a late write."""
    while True:
        with open_fd(draft, os.O_CREAT) as descriptor:
            fcntl.flock(descriptor, fcntl.LOCK_EX)
            try:  # the writer before us may have renamed the file that we have opened
                is_draft = os.path.samestat(os.fstat(descriptor), draft.stat())
            except FileNotFoundError:
                continue
            if is_draft:
                yield
                return


@contextmanager
def lock_for_update(path: Path) -> Iterator[None]:
    """Keep other updates out while a file is read, changed and written. Raises `StoreError`.

    It locks the folder, which needs no room on the disk. So it must not be nested, and is only for
    folders that no other user can open.
    """
    with ExitStack() as stack:
        with reraise_oserror_as(StoreError, str(path)):
            path.parent.mkdir(parents=True, exist_ok=True)
            fcntl.flock(stack.enter_context(open_fd(path.parent, os.O_DIRECTORY)), fcntl.LOCK_EX)
        yield


def remove_durably(path: Path) -> bool:
    """Remove a file and any draft left by a power cut; return whether either existed."""
    found = [each for each in (path, _temp_file_path(path)) if each.exists()]
    for each in found:
        each.unlink(missing_ok=True)
    if found:
        sync_folder(path.parent)
    return bool(found)


def remove_leftover_temp_file(path: Path) -> None:
    """Remove a file's draft left by a power cut, but not the file itself."""
    _temp_file_path(path).unlink(missing_ok=True)


def _temp_file_path(path: Path) -> Path:
    return path.with_name(f".{path.name}.draft")


def sync_folder(folder: Path) -> None:
    """Make renames and removals in a folder durable."""
    with open_fd(folder, os.O_DIRECTORY) as descriptor:
        os.fsync(descriptor)


def make_folder(folder: Path) -> None:
    """Durably create a folder with mode 0700; do nothing if it exists. Raises `OSError`."""
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    sync_folder(folder.parent)


def remove_folder_if_empty(folder: Path) -> None:
    """Durably remove a folder, unless it is not empty, a mount point or a link."""
    with suppress(OSError):  # a leftover empty folder does no harm
        folder.rmdir()
        sync_folder(folder.parent)


def free_bytes(path: Path) -> int:
    """Return the free bytes of a file system. The folder on it need not exist any more."""
    status = os.statvfs(next(above for above in (path, *path.parents) if above.exists()))
    return status.f_bavail * status.f_frsize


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
