"""Watches the system calls that make a write durable, and simulates a disk that loses writes."""

import fcntl
import os
import stat
from pathlib import Path

_CHECKPOINT = 0x4004662B


class Disk:
    """Remembers what each folder held when it was last synced, and last checkpointed."""

    def __init__(self, monkeypatch):
        self.synced_files = set()
        self.syncs = 0
        self.after_sync = lambda: None
        self._synced, self._checkpointed = {}, {}
        self._ioctl = fcntl.ioctl
        monkeypatch.setattr(os, "fsync", self._fsync)
        monkeypatch.setattr(fcntl, "ioctl", self._checkpoint)

    def is_synced(self, folder):
        """Return whether the folder, as it is now, would survive a power cut."""
        return self._synced.get(folder.stat().st_ino) == _listing(folder)

    def is_checkpointed(self, folder):
        """Return whether GRUB, which replays no journal, would see the folder as it is now."""
        return self._checkpointed.get(folder.stat().st_ino) == _listing(folder)

    def was_checkpointed(self, folder):
        return folder.stat().st_ino in self._checkpointed

    def _fsync(self, descriptor):
        status = os.fstat(descriptor)
        if stat.S_ISDIR(status.st_mode):
            self._synced[status.st_ino] = _listing(descriptor)
        else:
            self.synced_files.add(status.st_ino)
        self.syncs += 1
        self.after_sync()

    def _checkpoint(self, descriptor, request, *arguments):
        if request != _CHECKPOINT:
            return self._ioctl(descriptor, request, *arguments)
        self._checkpointed[os.fstat(descriptor).st_ino] = _listing(descriptor)
        return 0


def _listing(folder):
    with os.scandir(folder) as entries:
        return {entry.name: entry.inode() for entry in entries}


def lose_writes(monkeypatch, name):
    """Make each replacement of the files with this name succeed, and have no effect."""
    replace = Path.replace

    def lossy(draft, target):
        return draft.unlink() if Path(target).name == name else replace(draft, target)

    monkeypatch.setattr(Path, "replace", lossy)


def make_unreadable(path):
    """Put a folder in the place of a file: permissions would not stop root."""
    path.unlink(missing_ok=True)
    path.mkdir(parents=True)


def make_too_large(path):
    """Pad a file with a comment, beyond what trialboot reads of a menu or a setting."""
    path.write_bytes(path.read_bytes().ljust(2 << 20, b"#"))
