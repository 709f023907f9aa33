"""When the daemon has the next kernel asked, and what it does with the answer."""

from dataclasses import replace

import pytest

from tests.bus.conftest import GOOD, NEW, Machine, failing, next_boot, wait_for
from tests.bus.trial_steps import note
from trialboot.daemon.rehearsals import REHEARSE

pytestmark = pytest.mark.bus

REFUSED = replace(NEW, objections=("its kernel refused a program of the CNI",))


def test_armed_change_is_withdrawn_if_rehearsal_refuses_it(
    machine: Machine,
) -> None:
    armed, refused = next_boot(GOOD, NEW, unrehearsed=True), next_boot(GOOD, REFUSED)
    machine.script(snapshot=[next_boot(), next_boot(), armed, refused])
    machine.runs()
    machine.ask("Look")
    wait_for("the arming", lambda: machine.state()["phase"] == "armed")
    machine.rests()
    assert machine.starts(REHEARSE) == []
    machine.later(61)
    wait_for("the refusal", lambda: machine.state()["refused"])
    assert len(machine.starts(REHEARSE)) == 1
    assert machine.state()["phase"] == "steady"
    machine.passes(3600)
    assert len(machine.starts(REHEARSE)) == 1


def test_error_of_rehearsal_worker_is_reported_and_retried_after_an_hour(machine: Machine) -> None:
    machine.script(
        snapshot=[next_boot(GOOD, NEW, unrehearsed=True)],
        rehearse=[failing("rehearse", "no room")],
    )
    machine.runs()
    machine.later(61)
    wait_for("the trouble", lambda: "rehearse: no room" in machine.state()["trouble"])
    machine.passes(3000)
    assert len(machine.starts(REHEARSE)) == 1
    machine.later(700)
    wait_for("another one", lambda: len(machine.starts(REHEARSE)) == 2)


def test_rehearsal_error_is_cleared_when_no_rehearsal_is_needed(machine: Machine) -> None:
    machine.script(
        snapshot=[next_boot(GOOD, NEW, unrehearsed=True)],
        rehearse=[failing("rehearse", "no room")],
    )
    machine.runs()
    machine.later(61)
    wait_for("the trouble", lambda: "rehearse: no room" in machine.state()["trouble"])
    machine.script(snapshot=[next_boot()])  # the change is undone, or QEMU removed
    machine.ask("Look")
    wait_for("no trouble any more", lambda: not machine.state()["trouble"])


def test_rehearsal_does_not_start_during_package_run(machine: Machine) -> None:
    machine.script(snapshot=[next_boot(GOOD, NEW, unrehearsed=True)])
    machine.runs()
    note(machine, 300, "begin")
    machine.passes(61)
    assert machine.starts(REHEARSE) == []
