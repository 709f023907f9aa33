"""apt's own service and timer behind `doctor --set upgrades`, under a real systemd.

A script answers for `may-upgrade`, and another one stands for the upgrade.
"""

import re
from collections.abc import Iterator
from pathlib import Path
from typing import Final

import pytest

from tests.system.conftest import PACKAGE, on_each_suite
from tests.system.nspawn import Machine
from tests.system.packages import Installed, apt
from tests.unit.features.doctor.old_drop_in import DROP_IN_OF_0_9_0
from trialboot.core.daemon_paths import UNSTORED, UNSTORED_UPGRADE_STOPS, UPGRADE_STOPS

SERVICE: Final = "apt-daily-upgrade.service"
ASKS, WAITS, DONE = (
    "may-upgrade --automatic",
    "may-upgrade --automatic --wait 690m",
    "may-upgrade --done",
)
_DROP_IN: Final = f"/etc/systemd/system/{SERVICE}.d/50-trialboot-take-turns.conf"
_COMMAND: Final = "/usr/local/bin/trialboot"
_ANSWER: Final = """\
#!/bin/sh
[ "$1" = may-upgrade ] || exec /usr/bin/trialboot "$@"
echo "$*" >>/srv/log
[ "$2" = --done ] || . /srv/answer
"""
_UPGRADE: Final = (
    "[Service]\nExecStartPre=\nExecStart=\nExecStart=sh -c 'echo upgrade >>/srv/log'\n"
)
_FOR_EVER: Final = "exec sleep 4321"


@pytest.fixture
def host(debian: Installed) -> Installed:
    debian.run("trialboot", "doctor", "--set", "upgrades")
    debian.run("systemctl", "disable", "apt-daily.timer", "apt-daily-upgrade.timer")
    debian.write(_COMMAND, _ANSWER, 0o755)
    debian.write(f"/etc/systemd/system/{SERVICE}.d/test.conf", _UPGRADE)
    debian.write("/srv/log", "")
    return debian


@pytest.fixture
def booted(host: Installed, tmp_path: Path) -> Iterator[Machine]:
    host.run("systemctl", "mask", "trialboot-verify.service")  # it prolongs the boot
    with Machine(host.place, tmp_path) as machine:
        yield machine


def take_log(host: Installed) -> list[str]:
    lines = host.read("/srv/log").splitlines()
    host.write("/srv/log", "")
    return lines


def run_service(host: Installed, machine: Machine, answer: str) -> list[str]:
    host.write("/srv/answer", answer)
    machine.run(("systemctl", "reset-failed"))  # also resets the limit on starts
    machine.run(("systemctl", "start", SERVICE))
    return take_log(host)


def begin_wait(host: Installed, machine: Machine) -> None:
    host.write("/srv/answer", _FOR_EVER)
    machine.run(("systemctl", "start", "--no-block", SERVICE))
    machine.wait_for(("ps", "-eo", "args"), "sleep 4321")


@on_each_suite
def test_crash_starts_the_upgrade_only_if_the_node_has_heard_of_no_stop(
    host: Installed, booted: Machine
) -> None:
    starts, crashes = ("exit 0", "exit 74"), ("exit 1", "exit 70", "exit 127")
    for answer in ("exit 3", "kill -9 $$", "kill $$", "exit 130", "exit 124"):
        assert run_service(host, booted, answer) == [WAITS, DONE], answer
        assert SERVICE not in booted.run(("systemctl", "--failed"))
    for answer in (*starts, *crashes):
        assert run_service(host, booted, answer) == [WAITS, "upgrade", DONE], answer
    # This host has no board, so a poll would delete the record.
    booted.run(("systemctl", "stop", "trialbootd.service", "trialboot-fleet.service"))
    host.write(UPGRADE_STOPS, "")
    for answer in (*starts, *crashes):
        assert ("upgrade" in run_service(host, booted, answer)) is (answer in starts), answer
    booted.wait_for(("journalctl", "--unit", SERVICE), "has ended with status 70")
    booted.run(("rm", UPGRADE_STOPS))
    booted.run(("sh", "-c", f"mkdir -p {UNSTORED} && echo any >{UNSTORED_UPGRADE_STOPS}"))
    assert "upgrade" not in run_service(host, booted, "exit 70")
    booted.run(("rm", UNSTORED_UPGRADE_STOPS))

    booted.run(("trialboot", "doctor", "--unset", "upgrades"))
    assert run_service(host, booted, "exit 3") == ["upgrade"]
    booted.run(("trialboot", "doctor", "--set", "upgrades"))
    assert run_service(host, booted, "exit 3") == [WAITS, DONE]

    booted.run(("rm", _COMMAND, "/usr/bin/trialboot"))
    assert run_service(host, booted, "exit 3") == ["upgrade"]
    booted.run(apt("remove", "trialboot"), timeout=120)
    assert "may-upgrade" not in booted.run(("systemctl", "show", SERVICE))


@on_each_suite
def test_wait_delays_neither_apt_nor_a_stop_nor_a_reboot(host: Installed, booted: Machine) -> None:
    begin_wait(host, booted)
    limit = booted.run(("systemctl", "show", "--value", "--property=TimeoutStartUSec", SERVICE))
    assert limit in {"infinity\n", "12h\n"}
    (minutes,) = re.findall(r"(?m)^timeout (\d+)m trialboot", booted.run(("ps", "-eo", "args")))
    assert int(minutes) < 12 * 60, "systemd would fail the service first"
    booted.run(apt("install", "toy-a"))
    booted.run(("systemctl", "daemon-reexec"))
    assert "sleep 4321" in booted.run(("ps", "-eo", "args"))
    booted.run(("systemctl", "stop", SERVICE))
    assert "sleep 4321" not in booted.run(("ps", "-eo", "args"))
    assert take_log(host) == [WAITS, DONE]
    assert SERVICE not in booted.run(("systemctl", "--failed"))

    begin_wait(host, booted)
    booted.reboot()
    assert take_log(host) == [WAITS, DONE]


def end_wait(host: Installed, machine: Machine, *how: str) -> list[str]:
    machine.run(how)
    machine.wait_for(("sh", "-c", f"systemctl list-jobs {SERVICE}"), "No jobs")
    machine.try_run(("pkill", "-f", "^sleep 4321"))
    machine.run(("systemctl", "reset-failed"))
    return take_log(host)


@on_each_suite
def test_no_signal_starts_the_upgrade(host: Installed, booted: Machine) -> None:
    for signal in ("TERM", "INT", "HUP", "KILL", "USR1"):
        for whom in ("all", "control"):
            begin_wait(host, booted)
            kill = ("systemctl", "kill", f"--signal={signal}", f"--kill-who={whom}", SERVICE)
            assert end_wait(host, booted, *kill) == [WAITS, DONE], (signal, whom)


@on_each_suite
def test_upgrade_of_the_package_renews_the_drop_in_of_0_9_0(
    host: Installed, booted: Machine
) -> None:
    present = host.read(_DROP_IN)
    host.write(_DROP_IN, DROP_IN_OF_0_9_0)
    booted.run(("systemctl", "daemon-reload"))
    begin_wait(host, booted)
    booted.run(apt("install", "--reinstall", PACKAGE), timeout=120)
    assert (host.read(_DROP_IN), host.read("/srv/log")) == (present, f"{WAITS}\n")
    assert end_wait(host, booted, "systemctl", "stop", SERVICE) == [WAITS, DONE]
    begin_wait(host, booted)
    assert end_wait(host, booted, "systemctl", "kill", SERVICE) == [WAITS, DONE]


@on_each_suite
def test_timer_that_fires_during_the_boot_does_not_wait(host: Installed, tmp_path: Path) -> None:
    host.write("/srv/answer", "exit 3")
    at_once = "[Timer]\nOnActiveSec=0\nRandomizedDelaySec=0\nAccuracySec=1ms\n"
    host.write("/etc/systemd/system/apt-daily-upgrade.timer.d/test.conf", at_once)
    slow = "ExecStart=sh -c 'until grep -q done /srv/log; do sleep 0.1; done'"
    unit = f"[Service]\nType=oneshot\n{slow}\n[Install]\nWantedBy=multi-user.target\n"
    host.write("/etc/systemd/system/slow.service", unit)
    host.run("systemctl", "enable", "slow.service", "apt-daily-upgrade.timer")
    with Machine(host.place, tmp_path):
        assert take_log(host) == [ASKS, DONE]
