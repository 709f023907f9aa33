"""A host that is disarmed while a decision is being performed gets no reboot and no one-shot."""

from typing import Final

import pytest

from tests.bus.conftest import (
    BOOT,
    GOOD,
    NEW,
    OBSERVE,
    PIN,
    Machine,
    judgement,
    next_boot,
    wait_for,
)
from tests.unit.core.trial.flat import flat_replace, flat_trial
from trialboot.config import PATH
from trialboot.core.status_enums import Outcome, Phase
from trialboot.core.trial.actions import Action, BootOnce, Keep, PinKnownGood
from trialboot.core.trial.state import Decision

pytestmark = pytest.mark.bus

ARMED: Final = flat_trial(
    phase=Phase.ARMED,
    known_good=GOOD.boot_set,
    pinned=True,
    candidate=NEW,
    boot=BOOT,
    running=GOOD,
)


def test_disarming_during_pre_reboot_notifications_cancels_reboot(machine: Machine) -> None:
    """The notify worker's only run is the one just before the reboot; it changes the mode."""
    machine.write("/etc/trialboot/notify.d/10-test", "#!/bin/sh\n")
    (machine.root / "etc/trialboot/notify.d/10-test").chmod(0o755)
    machine.remembers(Decision(trial=flat_replace(ARMED, phase=Phase.TRIAL, running=NEW)))
    machine.script(
        snapshot=[next_boot(NEW, NEW)],
        verify=[judgement(Outcome.WORSE)],
        notify=[{"files": {PATH: OBSERVE}}],
    )
    daemon = machine.start()
    wait_for("its end", lambda: machine.reboots() or machine.state()["delayed_handback"])
    machine.rests()
    assert "rebooting into the known-good" in machine.said[daemon.pid].read_text(), "too early"
    assert machine.reboots() == []
    assert machine.state()["mode"] == "observe"


@pytest.mark.parametrize(
    "action",
    [Keep(NEW.boot_set, NEW.entry), PinKnownGood(GOOD.boot_set), BootOnce(NEW.entry)],
    ids=lambda action: type(action).__name__,
)
def test_pending_boot_loader_action_is_not_performed_in_observe_mode(
    machine: Machine, action: Action
) -> None:
    """The host was disarmed while no daemon ran, and the last one had left this action undone."""
    machine.remembers(Decision(trial=ARMED, todo=(action,)))
    machine.configure(OBSERVE)
    machine.script(snapshot=[next_boot(GOOD, NEW)])
    machine.runs()
    wait_for("the loader to be given back", lambda: not machine.state()["pinned"])
    stored = [start["decision"]["todo"] for start in machine.starts(PIN)]
    assert {each["is"] for todo in stored for each in todo} - {"ForgetOnce", "Tell"} == {"Unpin"}
