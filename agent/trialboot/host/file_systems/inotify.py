"""Watches folders for changes with inotify(7)."""

import ctypes
import errno
import os
import struct
from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Final

from trialboot.core.errors import HostError
from trialboot.host.c_library import LIBC
from trialboot.host.file_systems.own_loader_writes import ANNOUNCEMENTS, is_own_temporary_file
from trialboot.host.host import Host

IN_CLOSE_WRITE = 0x8
IN_MOVED_FROM = 0x40
IN_MOVED_TO = 0x80
IN_CREATE = 0x100
IN_DELETE = 0x200
_IN_DELETE_SELF, _IN_MOVE_SELF = 0x400, 0x800
_IN_UNMOUNT, _IN_Q_OVERFLOW, _IN_IGNORED = 0x2000, 0x4000, 0x8000
_IN_ISDIR = 0x40000000
_FOLDERS_CHANGED: Final = _IN_MOVE_SELF | _IN_Q_OVERFLOW | _IN_IGNORED | _IN_ISDIR
_EVENT: Final = struct.Struct("iIII")
"""struct inotify_event: watch, mask, cookie, and the length of the name that follows."""


class FolderWatch:
    """Has a descriptor that becomes readable when something happens in one of some folders."""

    def __init__(self, host: Host, folders: Mapping[str, int]) -> None:
        """Watch those folders that exist, each with its mask. Raises `HostError`."""
        self._host, self._folders = host, folders
        self.descriptor: int = LIBC.inotify_init1(os.O_CLOEXEC | os.O_NONBLOCK)
        if self.descriptor < 0:
            raise HostError(f"no folder can be watched: {os.strerror(ctypes.get_errno())}")
        with suppress(OSError):  # then a write in place counts as somebody else's
            host.path(ANNOUNCEMENTS).mkdir(mode=0o700, exist_ok=True)
        self._announcements = self._add(ANNOUNCEMENTS, IN_CLOSE_WRITE | IN_DELETE)
        self._announced: str | None = None
        self._own_rename: int | None = None
        self._seen = 0
        """The masks of all events so far."""
        for folder, mask in folders.items():
            if self._add(folder, mask) < 0 and ctypes.get_errno() == errno.ENOSPC:
                os.close(self.descriptor)
                raise HostError(f"{folder} cannot be watched: raise fs.inotify.max_user_watches")

    def _add(self, folder: str, mask: int) -> int:
        path, mask = os.fsencode(self._host.path(folder)), mask | _IN_DELETE_SELF | _IN_MOVE_SELF
        return int(LIBC.inotify_add_watch(self.descriptor, path, mask))

    def renew(self) -> None:
        """Watch the folders that have these paths now: a watch stays with its inode.

        It does nothing until a folder has come or gone, because a broken automount can block.
        """
        if self._seen & _FOLDERS_CHANGED:
            for folder, mask in self._folders.items():
                self._add(folder, mask)

    def read_changes(self, *, ignore_own: bool = False) -> bool:
        """Read all events; return whether one is a change, or one that trialboot has not made."""
        has_changed = False
        for watch, mask, cookie, name in self._read_events():
            if watch == self._announcements and name:
                self._announced = name if mask & IN_CLOSE_WRITE else None
                continue
            if mask & IN_MOVED_FROM and is_own_temporary_file(name):
                self._own_rename = cookie
            is_own = (
                is_own_temporary_file(name)
                or name == self._announced
                or cookie == self._own_rename
            )
            # An automount expires again after each reading, so only its first unmount is news.
            is_news = not mask & (_IN_IGNORED | (self._seen & _IN_UNMOUNT))
            has_changed |= is_news and not (ignore_own and is_own)
            self._seen |= mask
        return has_changed

    def _read_events(self) -> Iterator[tuple[int, int, int, str]]:
        with suppress(BlockingIOError):
            while data := os.read(self.descriptor, 65536):
                end = 0
                while end < len(data):
                    watch, mask, cookie, length = _EVENT.unpack_from(data, end)
                    end += _EVENT.size + length
                    yield watch, mask, cookie, os.fsdecode(data[end - length : end].rstrip(b"\0"))
