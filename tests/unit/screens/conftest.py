"""The root folder of a node whose screens are read."""

import shutil
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest


@pytest.fixture
def root() -> Iterator[Path]:
    """Give a folder into which everybody may look, as into / of a host."""
    folder = Path(tempfile.mkdtemp(prefix="trialboot-"))
    folder.chmod(0o755)
    yield folder
    shutil.rmtree(folder)
