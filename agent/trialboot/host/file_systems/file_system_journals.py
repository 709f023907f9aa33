"""Makes writes visible to GRUB, which reads a file system without replaying its journal."""

import errno
import fcntl
import os
import signal
import struct
from contextlib import suppress
from pathlib import Path
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.host.c_library import LIBC, check_libc_result
from trialboot.host.file_systems.mounts import Mount, find_mount_for_path, read_mounts
from trialboot.host.file_systems.own_loader_writes import announce_own_loader_write
from trialboot.host.files import add_filename_to_oserror, open_fd, write_durably
from trialboot.host.host import Host

_CHECKPOINT: Final = 0x4004662B
"""EXT4_IOC_CHECKPOINT, _IOW('f', 43, __u32), since Linux 5.14 (fs/ext4/ext4.h)."""
_DRY_RUN: Final = 0x4
_FREEZE, _THAW = 0xC0045877, 0xC0045878
"""FIFREEZE and FITHAW, _IOWR('X', 119 and 120, int) (linux/fs.h)."""
_SHARED_XFS: Final = (
    "GRUB does not replay the log of xfs, and /boot has no file system of its own that could be "
    "frozen: GRUB may miss a new kernel or entry for a minute"
)


def checkpoint_file_system_journal(host: Host, folder: Path) -> str:
    """Write the journal below a folder to its final place. Return a note if that failed.

    Otherwise GRUB would not see a rename after a power cut. On vfat and ext2 the fsync of file and
    folder is enough. If this fails, the file system does it within a minute or so, and at unmount.
    """
    try:
        with open_fd(folder, os.O_DIRECTORY) as descriptor:
            xfs = _find_xfs_mount(host, folder)
            if xfs is None:
                fcntl.ioctl(descriptor, _CHECKPOINT, struct.pack("I", 0))
            elif _is_fd_on_mounted_file_system(
                host, _find_dedicated_boot_mount_point(host, xfs), descriptor
            ):
                _freeze_and_thaw_file_system(descriptor)
            else:
                return _SHARED_XFS
    except OSError as error:
        return _describe_checkpoint_error(folder, error)
    return ""


def why_grub_may_read_stale_data(host: Host, folder: str) -> str:
    """Return why GRUB may see a write to a folder only later; empty if it sees it at once."""
    where = find_mount_for_path(host, folder)
    if isinstance(where, Unknown) or where.file_system not in {"ext3", "ext4", "xfs"}:
        return ""
    if where.file_system == "xfs":
        return "" if _find_dedicated_boot_mount_point(host, where) else _SHARED_XFS
    try:
        with open_fd(host.path(folder), os.O_DIRECTORY) as descriptor:
            fcntl.ioctl(descriptor, _CHECKPOINT, struct.pack("I", _DRY_RUN))
    except OSError as error:
        # The snapshot worker may not make this call, but the workers that write may.
        return (
            ""
            if error.errno == errno.EPERM
            else _describe_checkpoint_error(host.path(folder), error)
        )
    return ""


def write_environment_block(host: Host, path: Path, content: bytes, mode: int) -> None:
    """Write an environment block durably. Raises `OSError`.

    On XFS it is overwritten in place, as GRUB itself does. That needs no log, while after a rename
    GRUB may find neither the old file nor the new one.
    """
    if not (path.exists() and path.stat().st_size == len(content) and _find_xfs_mount(host, path)):
        write_durably(path, content, mode=mode)
        return
    with (
        announce_own_loader_write(host, path),
        add_filename_to_oserror(path),
        path.open("r+b") as file,
    ):
        file.write(content)
        file.flush()
        os.fsync(file.fileno())


def _describe_checkpoint_error(folder: Path, error: OSError) -> str:
    if error.errno == errno.ENODEV:  # there is no journal
        return ""
    return f"the journal below {folder} could not be checkpointed: {error.strerror}"


def _find_xfs_mount(host: Host, path: Path) -> Mount | None:
    """Return the mount that holds a path, if it is XFS."""
    where = find_mount_for_path(host, f"/{path.relative_to(host.root)}")
    return where if isinstance(where, Mount) and where.file_system == "xfs" else None


def _find_dedicated_boot_mount_point(host: Host, mount: Mount) -> str:
    """Return where at or below /boot all of a file system is mounted; empty if it holds more.

    `mount` itself may be a part of it: a unit's sandbox mounts each writable folder again.
    """
    mounts = read_mounts(host)
    same = () if isinstance(mounts, Unknown) else (m for m in mounts if m.device == mount.device)
    whole = (m.place for m in same if m.root == "/")
    return next((place for place in whole if f"{place}/".startswith("/boot/")), "")


def _is_fd_on_mounted_file_system(host: Host, place: str, descriptor: int) -> bool:
    """Return whether an open folder really is on the file system that is mounted at a place."""
    top = host.path(place) if place else None
    return top is not None and top.is_mount() and top.stat().st_dev == os.fstat(descriptor).st_dev


def _freeze_and_thaw_file_system(descriptor: int) -> None:
    """Freeze a file system for a moment: nothing else empties the log of XFS. Raises `OSError`.

    A freeze outlives its process, and blocks every writer. So a child does it, with all signals
    blocked and in a session of its own: it finishes even if we are killed, and we thaw if it is.
    """
    check_libc_result(LIBC.syncfs(descriptor), "syncfs")  # so that writers wait for little
    mask = signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())
    try:
        child = os.fork()
        if child == 0:
            _freeze_thaw_and_exit(descriptor)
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


def _freeze_thaw_and_exit(descriptor: int) -> None:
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
