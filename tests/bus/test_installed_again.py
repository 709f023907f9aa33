"""The package was removed and is installed again: the record stayed, the boot loader did not."""

import pytest

from tests.bus.conftest import GOOD, PIN, SNAPSHOT, Machine, next_boot, wait_for
from tests.unit.core.trial.flat import flat_trial
from trialboot.core.status_enums import Phase
from trialboot.core.trial.actions import Repair
from trialboot.core.trial.state import Decision

pytestmark = pytest.mark.bus


def test_reinstall_repins_known_good_before_first_snapshot(machine: Machine) -> None:
    trial = flat_trial(phase=Phase.RECOVERED, known_good=GOOD.boot_set, pinned=True)
    machine.remembers(Decision(trial=trial, todo=(Repair(GOOD.boot_set),)))
    machine.script(snapshot=[next_boot()], pin=[{"delay": 1.5}])
    machine.runs_until(PIN)
    assert machine.starts(SNAPSHOT) == []
    assert machine.state()["pinned"] is False
    wait_for("the first look", lambda: machine.starts(SNAPSHOT))
    assert machine.decision().todo == ()
