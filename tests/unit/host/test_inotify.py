"""Folders are watched."""

import os
import select
from pathlib import Path

import pytest

from trialboot.core.errors import HostError
from trialboot.host.inotify import IN_MOVED_TO, watch_folders


def readable(descriptor: int) -> bool:
    return bool(select.select([descriptor], [], [], 0.2)[0])


def test_rename_into_watched_folder_triggers_event(tmp_path: Path) -> None:
    watched, other = tmp_path / "spool", tmp_path / "other"
    watched.mkdir()
    other.write_text("x")
    descriptor = watch_folders({watched: IN_MOVED_TO, tmp_path / "gone": IN_MOVED_TO})
    try:
        (watched / ".draft").write_text("x")
        assert not readable(descriptor)
        other.rename(watched / "1.ev")
        assert readable(descriptor)
    finally:
        os.close(descriptor)


def test_watching_missing_folder_fails_without_leaking_descriptor(tmp_path: Path) -> None:
    descriptors = set(Path("/proc/self/fd").iterdir())
    with pytest.raises(HostError, match="gone cannot be watched: No such file or directory"):
        watch_folders({tmp_path / "gone": IN_MOVED_TO})
    assert set(Path("/proc/self/fd").iterdir()) == descriptors
