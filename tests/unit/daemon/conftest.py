"""Fixtures for the tests that run the daemon's parts in this process."""

import logging
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.unit.daemon.rig import Rig


@pytest.fixture
def start(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> Iterator[Callable[..., Rig]]:
    """Return a function that starts a `Rig`. Its journal is `caplog`."""
    caplog.set_level(logging.INFO, "trialboot")
    rigs: list[Rig] = []

    def make(*arguments: Any, **options: Any) -> Rig:
        rigs.append(Rig(tmp_path, *arguments, **options))
        return rigs[-1]

    yield make
    for rig in rigs:
        rig.loop.close()
