"""disarm is the emergency stop: no mistake, no drop-in and no dead daemon keeps a host armed."""

import os
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import pytest

from tests.unit.cli.shell import BUS, Shell
from trialboot.config import DROP_INS, Mode, read_mode
from trialboot.core.errors import HostError

SLICE = "/sys/fs/cgroup/system.slice"


class Machine(Shell):
    """It has a systemd that starts the daemon."""

    def _run(self, argv: Sequence[str], **_: Any) -> str:
        if argv[1] == "reset-failed":
            raise HostError("Unit trialbootd.service not loaded.")
        self.calls.append((*BUS, argv[1]))
        return ""


@pytest.fixture
def machine(tmp_path: Path) -> Machine:
    made = Machine(tmp_path)
    made.write(f"{SLICE}/trialbootd.service/cgroup.procs", "1\n")
    made.configure('mode = "armed"\n')
    return made


@pytest.mark.parametrize(
    ("main", "drop_in", "mistake"),
    [
        ('mode = "armed"\n', "", ""),
        ('mode = "armed"\n', 'mode = "armed"\n', ""),
        ('mode = "armed"\n', 'mode = "armd"\n', "50-site.toml:1: mode must be"),
        ('mode = "armed"\n', "verify.unit = 3\n", "50-site.toml:1: unknown key: verify.unit"),
        ('mode = "armed"\nunits = [\n', "", "trialboot.toml:2: "),
        ("\0", "", "UTF-16"),
    ],
)
def test_disarm_succeeds_with_invalid_config_and_reports_the_error(
    machine: Machine, main: str, drop_in: str, mistake: str
) -> None:
    machine.configure(main)
    machine.write(f"{DROP_INS}/50-site.toml", drop_in)
    assert machine.run("disarm") == 0
    assert read_mode(machine.host) is Mode.OBSERVE
    assert machine.asked == ["Reload"]
    first, *others = machine.err.splitlines()
    assert first.startswith("disarmed: ")
    assert not mistake or ("to correct: /etc/trialboot/" in others[0] and mistake in others[0])


def test_disarm_succeeds_with_unreadable_drop_in(machine: Machine) -> None:
    machine.host.path(DROP_INS).mkdir()
    machine.host.path(f"{DROP_INS}/site.toml").symlink_to("nowhere")
    assert machine.run("disarm") == 0
    assert read_mode(machine.host) is Mode.OBSERVE


def test_disarm_succeeds_with_inaccessible_main_config(machine: Machine) -> None:
    machine.file.unlink()
    machine.file.mkdir()
    machine.write(f"{DROP_INS}/50-site.toml", 'mode = "armed"\n')
    assert machine.run("disarm") == 0
    assert read_mode(machine.host) is Mode.OBSERVE


def test_disarm_starts_stopped_daemon_to_restore_boot_loader(machine: Machine) -> None:
    machine.host.path(f"{SLICE}/trialbootd.service").rename(machine.root / "gone")
    machine.broken = HostError("org.trialboot1 Reload: nobody has the name")
    assert machine.run("disarm") == 0
    assert machine.asked[-1] == "start"
    assert machine.config().mode is Mode.OBSERVE


def test_arm_and_disarm_without_root_fail_and_suggest_sudo(
    shell: Shell, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    for command in ("arm", "disarm"):
        assert shell.run(command) == HostError.exit_code
        assert "only root may do that: run it with sudo" in shell.err
