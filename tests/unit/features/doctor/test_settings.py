"""doctor --set and --unset: on request, a file each, taken back where it does not come out."""

from collections.abc import Sequence
from pathlib import Path
from typing import Any

import pytest

from tests.unit.cli.shell import Shell
from tests.unit.features.doctor.machines import (
    EARLY,
    METRICS,
    WATCHDOG,
    Fedora,
    Machine,
)
from trialboot.core.errors import HostError
from trialboot.core.protection.doctor_setting import DoctorSetting
from trialboot.loaders.panic_and_watchdog_settings import WATCHDOG_IN_INITRD


@pytest.fixture
def machine(tmp_path: Path) -> Machine:
    return Machine(tmp_path)


def test_doctor_suggests_only_commands_that_work_on_a_bls_host(tmp_path: Path) -> None:
    host = Fedora(tmp_path)
    assert host.run("doctor", "--verbose") == 0
    for command in ("update-grub", "update-initramfs", "apt-get", "apt "):
        assert command not in host.out


# --- metrics ------------------------------------------------------------------------------------


class Socket(Shell):
    """A host whose systemd has the metrics socket."""

    state = "active"
    is_port_taken = False

    def __init__(self, root: Path) -> None:
        super().__init__(root)
        self.ran: list[str] = []
        (root / "run/systemd/system").mkdir(parents=True)

    def _call(self, *words: Any, **_: Any) -> Any:
        return {"ActiveState": self.state, "Listen": []}.get(words[-1], "")

    def _run(self, argv: Sequence[str], **_: object) -> str:
        self.ran.append(argv[1])
        if argv[1] == "start" and self.is_port_taken and self.host.exists(METRICS):
            raise HostError("Address already in use")
        return ""


def test_metrics_socket_is_restarted_only_if_setting_changed(tmp_path: Path) -> None:
    host, restart = Socket(tmp_path), ["daemon-reload", "stop", "start"]
    assert host.run("doctor", "--set", "metrics") == 0
    assert host.host.read_text(METRICS).endswith("ListenStream=\nListenStream=9477\n")
    assert host.run("doctor", "--set", "metrics") == 0
    assert "nothing to do" in host.err
    assert host.ran == restart
    host.state = "failed"
    assert host.run("doctor", "--set", "metrics") == 0
    assert host.run("doctor", "--unset", "metrics") == 0
    assert not host.host.exists(METRICS)
    assert host.ran == restart * 3


def test_metrics_setting_is_undone_if_the_socket_does_not_start(tmp_path: Path) -> None:
    host = Socket(tmp_path)
    host.is_port_taken = True
    assert host.run("doctor", "--set", "metrics") == 74
    assert not host.host.exists(METRICS)
    assert host.ran == ["daemon-reload", "stop", "start"] * 2


# --- watchdogs ----------------------------------------------------------------------------------


def test_set_watchdog_is_refused_without_hardware_watchdog(machine: Machine) -> None:
    for setting in ("watchdog", "watchdog-in-initrd"):
        assert machine.cli("--set", setting) == 74
        said = machine.err
        assert "there is no hardware watchdog" in said
        assert "first" not in said, "no other command helps either"
    assert not machine.has(WATCHDOG)
    assert not machine.has(EARLY)


def test_set_watchdog_writes_runtime_and_reboot_timeouts(machine: Machine) -> None:
    machine.with_watchdog()
    assert machine.cli("--set", "watchdog") == 0
    text = (machine.root / WATCHDOG.lstrip("/")).read_text()
    assert "[Manager]\nRuntimeWatchdogSec=60\nRebootWatchdogSec=10min\n" in text
    assert machine.runtime
    assert machine.cli("--unset", "watchdog") == 0
    assert (machine.has(WATCHDOG), machine.runtime) == (False, 0)


@pytest.mark.parametrize(
    ("path", "text", "code"),
    [
        ("/usr/lib/systemd/system.conf.d/90-vendor.conf", "RuntimeWatchdogSec = off", 74),
        ("/usr/lib/systemd/system.conf.d/10-vendor.conf", "RuntimeWatchdogSec=off", 0),
        ("/run/systemd/system.conf.d/90-vendor.conf", "#RuntimeWatchdogSec=off", 0),
    ],
)
def test_set_watchdog_is_refused_if_later_drop_in_overrides_it(
    machine: Machine, path: str, text: str, code: int
) -> None:
    machine.with_watchdog()
    machine.write(path, f"[Manager]\n{text}\n")
    assert machine.cli("--set", "watchdog") == code
    assert (f"{path} sets RuntimeWatchdogSec after ours" in machine.err) is bool(code)
    assert machine.has(WATCHDOG) is not bool(code)


def test_initrd_watchdog_requires_systemd_runtime_watchdog(machine: Machine) -> None:
    machine.with_watchdog()
    assert machine.cli("--set", "watchdog-in-initrd") == 74
    assert "first «trialboot doctor --set watchdog»" in machine.err
    machine.runtime = 60_000_000
    assert machine.cli("--set", "watchdog-in-initrd") == 0
    assert "update-initramfs -u -k all" in machine.err
    assert "SECONDS=120\n" in (machine.root / EARLY.lstrip("/")).read_text()
    assert EARLY == WATCHDOG_IN_INITRD


def test_unset_watchdog_also_takes_it_from_the_initrd(machine: Machine) -> None:
    machine.with_watchdog()
    machine.cli("--set", "watchdog")
    machine.cli("--set", "watchdog-in-initrd")
    assert machine.has(EARLY)
    assert machine.cli("--unset", "watchdog") == 0
    assert not machine.has(WATCHDOG)
    assert not machine.has(EARLY)


@pytest.mark.parametrize("setting", DoctorSetting)
def test_unset_of_absent_setting_succeeds_without_changes(
    machine: Machine, setting: DoctorSetting
) -> None:
    assert machine.cli("--unset", str(setting)) == 0
    assert "is not there: nothing to remove" in machine.err
    assert machine.ran == []
