"""Tests the daemon's reading of its configuration."""

import logging
from pathlib import Path

import pytest

from tests.fakes.folder import folder_host, write
from tests.unit.core.trial.samples import FRESH, STEADY
from trialboot.config import DROP_INS, PATH, Mode
from trialboot.core.errors import ConfigError
from trialboot.core.trial.state import Trial
from trialboot.daemon.current_config import CurrentConfig
from trialboot.daemon.event_loop import DueTime
from trialboot.daemon.state_publisher import StatePublisher
from trialboot.report.to_json.state_json import StateFileInputs


def test_change_of_mode_is_logged_once(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    host = folder_host(tmp_path)
    view = StateFileInputs(at=host.timestamp(), mode="observe", trial=Trial(), next_boot=None)
    settings = CurrentConfig(host, StatePublisher(host, DueTime(host), lambda: view))
    with caplog.at_level(logging.INFO, "trialboot"):
        for mode in ("observe", "armed", "armed", "observe"):
            write(tmp_path, PATH, f'mode = "{mode}"\n')
            assert settings.read(Trial())
    assert caplog.messages == ["mode armed, was observe", "mode observe, was armed"]


def test_config_error_stops_the_daemon_of_an_unpinned_host(start) -> None:
    with pytest.raises(ConfigError, match="mode"):
        start(FRESH, mode="neither")


@pytest.mark.parametrize(
    ("trial", "mode", "in_force"),
    [
        (STEADY, "armed", Mode.ARMED),
        (STEADY, "neither", Mode.ARMED),
        (STEADY, "observe", Mode.OBSERVE),
        (FRESH, "observe", Mode.OBSERVE),
    ],
)
def test_daemon_starts_despite_config_error_if_pinned_or_observing(
    start, tmp_path, trial, mode, in_force
) -> None:
    write(tmp_path, f"{DROP_INS}/site.toml", "" if mode == "neither" else _with_mistake(mode))
    assert start(trial, mode=mode).runner.mode is in_force


def test_unreadable_config_file_is_rejected_and_observe_mode_is_kept(start, tmp_path) -> None:
    (tmp_path / DROP_INS.lstrip("/") / "site.toml").mkdir(parents=True)
    rig = start(FRESH)
    assert rig.settings.read(rig.trial) is False
    assert rig.runner.mode is rig.settings.config.mode is Mode.OBSERVE


@pytest.mark.parametrize("mode", Mode)
@pytest.mark.parametrize("before", Mode)
def test_invalid_config_can_disarm_but_not_arm(start, before, mode) -> None:
    rig = start(STEADY, mode=before)
    write(rig.root, PATH, _with_mistake(mode))
    assert rig.settings.read(rig.trial)
    assert rig.runner.mode is (before if mode is Mode.ARMED else Mode.OBSERVE)
    assert set(rig.troubles) == {"configuration"}
    rig.switch_to(mode)
    assert (rig.runner.mode, rig.troubles) == (mode, {})


@pytest.mark.parametrize(
    ("trial", "mode", "troubles"), [(STEADY, Mode.ARMED, {"mode"}), (FRESH, Mode.OBSERVE, set())]
)
def test_config_without_mode_does_not_disarm_pinned_host(start, trial, mode, troubles) -> None:
    rig = start(trial)
    write(rig.root, PATH, "")
    assert rig.settings.read(rig.trial)
    assert (rig.runner.mode, set(rig.troubles)) == (mode, troubles)


@pytest.mark.parametrize("trial", [FRESH, STEADY])
@pytest.mark.parametrize("mode", Mode)
def test_unparsable_config_leaves_mode_unchanged(start, trial, mode) -> None:
    rig = start(trial, mode=mode)
    write(rig.root, PATH, 'mode = "')
    assert rig.settings.read(rig.trial)
    assert rig.runner.mode is rig.settings.config.mode is mode
    assert set(rig.troubles) == {"configuration"}


def _with_mistake(mode: str) -> str:
    return f'mode = "{mode}"\nmistake = 1\n'
