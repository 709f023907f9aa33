"""Checks that the daemon runs in a container, and that no unit has failed."""

import json

from tests.system.nspawn import Machine


def nothing_failed(machine: Machine) -> None:
    failed = machine.run(("systemctl", "list-units", "--failed", "--no-legend", "trialboot*"))
    assert failed == "", machine.run(("journalctl", "--no-pager", "--unit=trialboot*"))


def runs(machine: Machine, command: str = "trialboot") -> None:
    """Make sure that the daemon is up, has a state, and that nothing of ours has failed."""
    _is_steady(machine, command)
    nothing_failed(machine)


def runs_after_a_mistake(machine: Machine) -> None:
    """Make sure that the daemon is up, and that workers have failed only on the configuration."""
    _is_steady(machine, "trialboot")
    show = ("systemctl", "show", "--property=Id,ActiveState,ExecMainStatus", "trialboot*")
    units = [unit.split() for unit in machine.run(show).split("\n\n")]
    assert any("Id=trialbootd.service" in unit for unit in units)
    assert [x for x in units if "ActiveState=failed" in x and "ExecMainStatus=78" not in x] == []


def _is_steady(machine: Machine, command: str) -> None:
    machine.wait_for(("systemctl", "is-active", "trialbootd.service"), "active")
    machine.wait_for((command, "status", "--json"), '"phase"')
    # The daemon's first snapshot, and what else it does at once.
    machine.wait_for(("ls", "/var/lib/trialboot"), "snapshot.json")
    state = json.loads(machine.run((command, "status", "--json")))
    assert (state["mode"], state["phase"]) == ("observe", "steady")
