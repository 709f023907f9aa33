"""Fixtures for the tests that run the daemon's parts in this process."""

import logging
from collections.abc import Callable
from functools import partial
from pathlib import Path

import pytest

from tests.unit.daemon.rig import Rig


@pytest.fixture
def start(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> Callable[..., Rig]:
    """Return a function that starts a `Rig`. Its journal is `caplog`."""
    caplog.set_level(logging.INFO, "trialboot")
    return partial(Rig, tmp_path)
