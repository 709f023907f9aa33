"""The shells of the operators in these tests."""

from pathlib import Path

import pytest

from tests.unit.boot_hosts import protected
from tests.unit.cli.shell import Shell


@pytest.fixture
def shell(tmp_path: Path) -> Shell:
    return Shell(tmp_path)


@pytest.fixture
def node(tmp_path: Path) -> Shell:
    """Give a shell on a host that survives a panic."""
    return Shell(protected(tmp_path))
