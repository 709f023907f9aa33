"""For whom a reboot of ours waits, and since when."""

from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from tests.fakes.folder import Clock, folder_host, write
from trialboot.config import PATH, Mode
from trialboot.core.errors import RebootDelayedError
from trialboot.core.trial.inhibitors import PATIENCE
from trialboot.daemon.jobs import Tools
from trialboot.daemon.reboots import Reboots


def test_a_reboot_that_was_called_off_has_used_up_no_patience(tmp_path: Path) -> None:
    clock, modes = Clock(), [Mode.ARMED]
    clock.sleep(1)

    def call(*words: Any, **_more: Any) -> Any:
        assert words[3] == "ListInhibitors", "a backup is at work"
        return [("shutdown", "backup", "it runs", "block", 0, 42)]

    write(tmp_path, PATH, 'mode = "armed"\n')
    tools: Any = Tools(
        folder_host(tmp_path, monotonic=clock.monotonic, call=call),
        *(SimpleNamespace(), SimpleNamespace()),
        SimpleNamespace(is_system_leaving=lambda: False),
    )
    snapshots: Any = SimpleNamespace(runs=SimpleNamespace(manager=""), read_notes=lambda: None)
    reboots = Reboots(
        tools, snapshots, lambda: modes[-1], lambda: False, prepare=lambda: None, reload=None
    )
    with pytest.raises(RebootDelayedError):
        reboots.request("worse")
    modes.append(Mode.OBSERVE)
    reboots.request("worse")
    modes.append(Mode.ARMED)
    clock.sleep(PATIENCE)
    with pytest.raises(RebootDelayedError):
        reboots.request("worse again")


def test_a_package_run_of_which_only_the_notes_tell_holds_up_a_reboot(tmp_path: Path) -> None:
    """It began before the daemon did, which finishes its last decision before all else."""
    write(tmp_path, PATH, 'mode = "armed"\n')
    tools: Any = Tools(
        folder_host(tmp_path, monotonic=lambda: 1.0, call=lambda *_words, **_more: []),
        *(SimpleNamespace(), SimpleNamespace()),
        SimpleNamespace(is_system_leaving=lambda: False),
    )
    runs = SimpleNamespace(manager="")
    snapshots: Any = SimpleNamespace(
        runs=runs, read_notes=lambda: setattr(runs, "manager", "dpkg")
    )
    reboots = Reboots(
        tools, snapshots, lambda: Mode.ARMED, lambda: False, prepare=lambda: None, reload=None
    )
    with pytest.raises(RebootDelayedError, match="dpkg"):
        reboots.request("worse")
