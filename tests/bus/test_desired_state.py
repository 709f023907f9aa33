"""The operator's own words over the bus: hold, release, roll-back, bless."""

import ctypes
from dataclasses import replace

import pytest

from tests.bus.conftest import AT, GOOD, NEW, OLDER, PIN, Machine, judgement, next_boot, wait_for
from tests.bus.trial_steps import EARNED, on_trial, todo
from tests.unit.core.trial.flat import flat_replace
from trialboot.core.errors import HostError
from trialboot.core.status_enums import NOT_LOOKED_AT, Outcome
from trialboot.core.trial.state import Decision
from trialboot.core.trial.state_types import Failure, Hold
from trialboot.records.request_records import RETRY_REQUEST

pytestmark = pytest.mark.bus


def test_held_change_is_armed_after_release_command(machine: Machine) -> None:
    machine.remembers(Decision(trial=EARNED))
    machine.script(snapshot=[next_boot(), next_boot(GOOD, NEW)])
    machine.runs()
    machine.ask("Hold", "freeze until Monday", "")
    wait_for("the hold", lambda: machine.state()["hold"])
    machine.rests()
    assert machine.state()["phase"] == "steady"
    assert machine.state()["hold"]["why"] == "freeze until Monday"
    machine.ask("Release")
    wait_for("the arming", lambda: machine.state()["phase"] == "armed")


def test_releasing_a_hold_marks_next_boot_outdated_before_dbus_reply(machine: Machine) -> None:
    machine.remembers(Decision(trial=replace(EARNED, hold=Hold(at=AT, why="freeze"))))
    machine.script(snapshot=[next_boot(GOOD, NEW), {**next_boot(GOOD, NEW), "delay": 2.0}])
    machine.runs()
    assert machine.state()["may_reboot"]["answer"]
    machine.ask("Release")
    assert machine.state()["next"]["outdated"] == NOT_LOOKED_AT
    assert machine.state()["may_reboot"]["reasons"] == [NOT_LOOKED_AT]
    wait_for("the arming", lambda: machine.state()["phase"] == "armed")
    wait_for("a snapshot from after the request", lambda: machine.state()["may_reboot"]["answer"])


def test_hold_expires_at_its_end_time(machine: Machine) -> None:
    machine.remembers(Decision(trial=EARNED))
    machine.script(snapshot=[next_boot(), next_boot(GOOD, NEW)])
    machine.runs()
    with pytest.raises(HostError, match="«tomorrow» is not a time"):
        machine.ask("Hold", "freeze", "tomorrow")
    machine.ask("Hold", "freeze", "2020-01-01T00:00:00+01:00")
    wait_for("the end of the hold", lambda: machine.state()["hold"] is None)
    wait_for("the arming", lambda: machine.state()["phase"] == "armed")


def test_hold_does_not_expire_while_clock_is_unsynchronized(machine: Machine) -> None:
    hold = Hold(at="2025-12-01T00:00:00Z", why="freeze", until="2025-12-02T00:00:00Z")
    machine.remembers(Decision(trial=replace(EARNED, hold=hold)))
    machine.write("/clock-is-free", "")
    machine.script(snapshot=[next_boot(GOOD, NEW)])
    machine.runs()
    assert (machine.state()["phase"], machine.state()["hold"]["why"]) == ("steady", "freeze")
    (told,) = machine.state()["trouble"]
    assert told.startswith("hold: it is past 2025-12-02T00:00:00Z by a clock that is not sync")
    (machine.root / "clock-is-free").unlink()
    machine.later(601)
    wait_for("the arming", lambda: machine.state()["phase"] == "armed")
    wait_for("the end of the trouble", lambda: not machine.state()["trouble"])
    assert machine.state()["hold"] is None


def test_roll_back_command_marks_candidate_as_failed_and_reboots(machine: Machine) -> None:
    on_trial(machine, Outcome.UNSURE)
    machine.runs()
    machine.ask("RollBack", "DNS is slow")
    wait_for("the reboot", machine.reboots)
    assert todo(machine.starts(PIN)[-1])[-2:] == ["SecureRollback good", "Reboot boot-now"]
    failed = machine.decision().trial.condemned[-1]
    assert failed.why == "rolled back by the operator: DNS is slow"


def test_roll_back_command_after_blessing_restores_previous_known_good(machine: Machine) -> None:
    machine.remembers(Decision(trial=flat_replace(EARNED, previous=OLDER.boot_set)))
    machine.script(snapshot=[next_boot()])
    machine.runs()
    assert machine.state()["previous"]["release"] == OLDER.boot_set.release
    machine.ask("RollBack", "it drops packets")
    wait_for("the reboot", machine.reboots)
    assert machine.decision().trial.known_good == OLDER.boot_set


def test_bless_command_makes_unsure_trial_the_known_good(machine: Machine) -> None:
    on_trial(machine, Outcome.UNSURE)
    machine.runs()
    assert machine.state()["phase"] == "trial"
    machine.ask("Bless", "I looked")
    wait_for("the blessing", lambda: machine.state()["phase"] == "steady")
    machine.rests()
    assert machine.decision().trial.known_good == NEW.boot_set


def test_inapplicable_commands_are_rejected_with_reason(machine: Machine) -> None:
    machine.remembers(Decision(trial=EARNED))
    machine.script(snapshot=[next_boot()], verify=[judgement(Outcome.SOUND)])
    machine.runs()
    assert "there is nothing to roll back to" in machine.ask("WhyNot", ["roll-back", "no"])
    assert "«soon» is not a time" in machine.ask("WhyNot", ["hold", "freeze", "soon"])
    assert machine.ask("WhyNot", ["hold", "freeze", ""]) == ""
    with pytest.raises(HostError, match="there is nothing to roll back to"):
        machine.ask("RollBack", "no")
    with pytest.raises(HostError, match="is the known-good already"):
        machine.ask("Bless", "yes")
    with pytest.raises(HostError, match="nothing is held"):
        machine.ask("Release")
    assert machine.reboots() == []
    assert machine.state()["hold"] is None


def test_phase_changed_signal_is_emitted_for_each_phase(machine: Machine) -> None:
    import dbus  # noqa: PLC0415  only here: what has no bus is skipped before
    from dbus.mainloop.glib import DBusGMainLoop  # noqa: PLC0415  as above

    connection = dbus.bus.BusConnection(machine.address, mainloop=DBusGMainLoop())
    heard: list[str] = []
    connection.add_signal_receiver(
        lambda phase, meaning: heard.append(f"{phase}: {meaning}"),
        signal_name="PhaseChanged",
        dbus_interface="org.trialboot1.Manager",
    )
    on_trial(machine, Outcome.SOUND)
    machine.runs()
    glib = ctypes.CDLL("libglib-2.0.so.0")
    glib.g_main_context_iteration.argtypes = (ctypes.c_void_p, ctypes.c_int)

    def both() -> bool:
        while glib.g_main_context_iteration(None, 0):
            pass
        return len(heard) > 2

    wait_for("the signals", both)
    connection.close()
    assert heard == [
        "armed: the next boot is a trial",
        "trial: this boot is on trial",
        "steady: no trial runs",
    ]


def test_retry_requested_via_kubectl_rearms_failed_change(machine: Machine) -> None:
    new = NEW.boot_set
    failed = Failure(fingerprint=new.fingerprint, release=new.release, why="worse", at=AT)
    machine.remembers(Decision(trial=replace(EARNED, condemned=(failed,))))
    machine.configure('mode = "armed"\n')
    machine.script(snapshot=[next_boot(GOOD, NEW)], node=[{"deliver": True}])
    machine.runs()
    assert machine.state()["phase"] == "steady"
    machine.write(RETRY_REQUEST, "as the node worker leaves it")
    machine.ask("LookAtNode")
    wait_for("the arming", lambda: machine.state()["phase"] == "armed")
    assert not (machine.root / RETRY_REQUEST.lstrip("/")).exists()
