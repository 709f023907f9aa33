"""Finds a second file system, for tests of files that no hard link can reach."""

from pathlib import Path

import pytest


def other_file_system(place: Path) -> Path:
    """Return a folder for temporary files on another file system than this place; or skip."""
    folders = (folder for folder in map(Path, ("/dev/shm", "/var/tmp")) if folder.is_dir())
    others = (folder for folder in folders if folder.stat().st_dev != place.stat().st_dev)
    return next(others, None) or pytest.skip("no second file system at hand")
