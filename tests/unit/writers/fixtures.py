"""Gives each test of a writer the host that it asks for."""

from pathlib import Path

import pytest

from tests.fakes.folder import folder_host
from trialboot.host.host import Host


@pytest.fixture
def host(tmp_path: Path) -> Host:
    """Return a host without a file, whose clock stands at noon."""
    return folder_host(tmp_path)
