"""The root folder of a node whose screens are read."""

import shutil
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.unit.loaders.disk import Disk


@pytest.fixture
def root(monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """Give a folder into which everybody may look, as into / of a host."""
    Disk(monkeypatch)  # the node has ext4, whatever file system holds the folder
    folder = Path(tempfile.mkdtemp(prefix="trialboot-"))
    folder.chmod(0o755)
    yield folder
    shutil.rmtree(folder)
