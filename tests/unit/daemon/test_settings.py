"""Tests the daemon's reading of its configuration."""

import logging
from pathlib import Path

import pytest

from tests.fakes.folder import folder_host, write
from trialboot.config import PATH
from trialboot.core.trial.values import Trial
from trialboot.daemon.loop import Loop
from trialboot.daemon.settings import CurrentConfig
from trialboot.daemon.state import StatePublisher
from trialboot.report.state import View


def test_change_of_mode_is_logged_once(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    host = folder_host(tmp_path)
    view = View(at=host.moment(), mode="observe", trial=Trial(), outlook=None)
    settings = CurrentConfig(host, StatePublisher(host, Loop(host).timer(print), lambda: view))
    with caplog.at_level(logging.INFO, "trialboot"):
        for mode in ("observe", "armed", "armed", "observe"):
            write(tmp_path, PATH, f'mode = "{mode}"\n')
            settings.read(Trial())
    assert caplog.messages == ["mode armed, was observe", "mode observe, was armed"]
