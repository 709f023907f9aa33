"""The daemon holds the idle lock only while it lives and its node is idle."""

import time

import pytest

from tests.bus.conftest import GOOD, NEW, Machine, next_boot, wait_for
from trialboot.host.idle_lock import is_daemon_idle

pytestmark = pytest.mark.bus


def is_idle(machine: Machine) -> bool:
    return is_daemon_idle(str(machine.root), now=time.monotonic())


def test_killed_daemon_is_not_idle(machine: Machine) -> None:
    daemon = machine.runs()
    wait_for("the lock", lambda: is_idle(machine))
    machine.kill(daemon)
    assert not is_idle(machine)


def test_update_ends_the_idle_time(machine: Machine) -> None:
    machine.runs()
    wait_for("the lock", lambda: is_idle(machine))
    machine.script(snapshot=[next_boot(GOOD, NEW)])
    machine.ask("Look")
    wait_for("the update", lambda: machine.state()["phase"] == "armed")
    machine.rests()
    time.sleep(0.2)  # until it sleeps again
    assert not is_idle(machine)
