"""Makes writes visible to GRUB, which reads a file system without replaying its journal."""

import errno
import fcntl
import os
import signal
import struct
from contextlib import suppress
from pathlib import Path
from typing import Final

from trialboot.core.facts import Unknown
from trialboot.host.clibrary import LIBC, checked
from trialboot.host.door import Host
from trialboot.host.files import named, opened, write_durably
from trialboot.host.mounts import Mount, mount_of, mounts_of

_CHECKPOINT: Final = 0x4004662B
"""EXT4_IOC_CHECKPOINT, _IOW('f', 43, __u32), since Linux 5.14 (fs/ext4/ext4.h)."""
_DRY_RUN: Final = 0x4
_FREEZE, _THAW = 0xC0045877, 0xC0045878
"""FIFREEZE and FITHAW, _IOWR('X', 119 and 120, int) (linux/fs.h)."""
_SHARED_XFS: Final = (
    "GRUB does not replay the log of xfs, and /boot has no file system of its own that could be "
    "frozen: GRUB may miss a new kernel or entry for a minute"
)


def checkpoint_journal(host: Host, folder: Path) -> str:
    """Write the journal below a folder to its final place. Return a note if that failed.

    Otherwise GRUB would not see a rename after a power cut. On vfat and ext2 the fsync of file and
    folder is enough. If this fails, the file system does it within a minute or so, and at unmount.
    """
    try:
        with opened(folder, os.O_DIRECTORY) as descriptor:
            xfs = _xfs_mounts(host, os.fstat(descriptor))
            if not xfs:
                fcntl.ioctl(descriptor, _CHECKPOINT, struct.pack("I", 0))
            elif any(map(_is_only_for_boot, xfs)):
                _freeze_and_thaw(descriptor)
            else:
                return _SHARED_XFS
    except OSError as error:
        return _failure(folder, error)
    return ""


def why_delayed(host: Host, folder: str) -> str:
    """Return why GRUB may see a write to a folder only later; empty if it sees it at once."""
    where = mount_of(host, folder)
    if isinstance(where, Unknown) or where.file_system not in {"ext3", "ext4", "xfs"}:
        return ""
    if where.file_system == "xfs":
        mounts = _mounts(host, where.device)
        return "" if any(map(_is_only_for_boot, mounts)) else _SHARED_XFS
    try:
        with opened(host.path(folder), os.O_DIRECTORY) as descriptor:
            fcntl.ioctl(descriptor, _CHECKPOINT, struct.pack("I", _DRY_RUN))
    except OSError as error:
        # The snapshot worker may not make this call, but the workers that write may.
        return "" if error.errno == errno.EPERM else _failure(host.path(folder), error)
    return ""


def write_block_file(host: Host, path: Path, content: bytes, mode: int) -> None:
    """Write an environment block durably. Raises `OSError`.

    On XFS it is overwritten in place, as GRUB itself does. That needs no log, while after a rename
    GRUB may find neither the old file nor the new one.
    """
    status = path.stat() if path.exists() else None
    if status is None or status.st_size != len(content) or not _xfs_mounts(host, status):
        write_durably(path, content, mode=mode)
        return
    with named(path), path.open("r+b") as file:
        file.write(content)
        file.flush()
        os.fsync(file.fileno())


def _failure(folder: Path, error: OSError) -> str:
    if error.errno == errno.ENODEV:  # there is no journal
        return ""
    return f"the journal below {folder} could not be checkpointed: {error.strerror}"


def _mounts(host: Host, device: str) -> list[Mount]:
    mounts = mounts_of(host)
    return [] if isinstance(mounts, Unknown) else [m for m in mounts if m.device == device]


def _xfs_mounts(host: Host, status: os.stat_result) -> list[Mount]:
    """Return all mounts of a file's file system, if that is XFS."""
    device = f"{os.major(status.st_dev)}:{os.minor(status.st_dev)}"
    return [mount for mount in _mounts(host, device) if mount.file_system == "xfs"]


def _is_only_for_boot(mount: Mount) -> bool:
    """Return whether a whole file system is mounted at or below /boot. No other one is frozen."""
    return mount.root == "/" and f"{mount.place}/".startswith("/boot/")


def _freeze_and_thaw(descriptor: int) -> None:
    """Freeze a file system for a moment: nothing else empties the log of XFS. Raises `OSError`.

    A freeze outlives its process, and blocks every writer. So a child does it, with all signals
    blocked and in a session of its own: it finishes even if we are killed, and we thaw if it is.
    """
    checked(LIBC.syncfs(descriptor), "syncfs")  # so that writers wait for little
    mask = signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())
    try:
        child = os.fork()
        if child == 0:
            _in_child(descriptor)
        code = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
        if code < 0:
            with suppress(OSError):  # it was not frozen yet, or not any more
                fcntl.ioctl(descriptor, _THAW, 0)
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)
    # EBUSY: somebody else has frozen it since our write, which serves as well. They thaw it.
    if code not in {0, errno.EBUSY}:
        number = errno.EINTR if code < 0 else code
        raise OSError(number, os.strerror(number))


def _in_child(descriptor: int) -> None:
    code = errno.EIO
    try:
        os.setsid()
        fcntl.ioctl(descriptor, _FREEZE, 0)
        fcntl.ioctl(descriptor, _THAW, 0)
        code = 0
    except OSError as error:
        code = error.errno or code
    finally:
        os._exit(code)
