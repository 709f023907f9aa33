"""The real daemon has the board looked at, and tells what the fleet has answered."""

import pytest

from tests.bus.conftest import AT, NEW, SNAPSHOT, Machine, next_boot, record, wait_for
from tests.bus.trial_steps import EARNED
from tests.unit.core.trial.flat import flat_replace
from trialboot.core import daemon_paths
from trialboot.core.rollout.board import BoardMembership, LastBoardAnswer, Permission
from trialboot.core.status_enums import BoardAnswer, Phase
from trialboot.core.trial.held_back_firmware import FirmwareFailure
from trialboot.core.trial.state import Decision
from trialboot.features.fleet.rules.polls.poll_state import PollState
from trialboot.features.fleet.stored_board_answers import POLL_STATE
from trialboot.records import fleet_records

pytestmark = pytest.mark.bus
FLEET = "trialboot-fleet.service"
LATER = "2099-01-01T00:00:00Z"


def answers(permission, **more):
    """Script a look that finds this answer for the new boot set."""
    asked = LastBoardAnswer(at=AT, permission=permission, fingerprint=NEW.boot_set.fingerprint)
    files = {
        fleet_records.LAST_ANSWER: asked,
        fleet_records.MEMBERSHIP: BoardMembership(seen=True, polled_at=LATER),
    }
    return {"files": {path: record(value) for path, value in {**files, **more}.items()}}


@pytest.fixture
def member(machine: Machine) -> Machine:
    """Give a node whose candidate still waits after a reboot."""
    machine.configure('mode = "armed"\n')
    machine.remembers(Decision(trial=flat_replace(EARNED, phase=Phase.ARMED, candidate=NEW)))
    machine.script(snapshot=[next_boot(wanted=NEW, once=True)])
    return machine


def test_may_reboot_is_denied_while_fleet_withholds_permission(
    member: Machine,
) -> None:
    member.script(
        fleet=[answers(Permission(answer=BoardAnswer.WAIT, why="worker-1 tries it first"))]
    )
    member.runs()
    state = wait_for("the answer", lambda: member.state()["fleet"] and member.state())
    assert state["fleet"]["answer"] == "wait"
    assert "worker-1 tries it first" in state["may_reboot"]["reasons"]
    assert state["next"]["held_back"] == "worker-1 tries it first"
    units = [call.get("unit") for call in member.calls()]
    assert units.index(FLEET) > units.index(SNAPSHOT)
    assert units.count(FLEET) == 1


def test_go_alone_command_permits_reboot_without_fleet_approval(member: Machine) -> None:
    member.script(
        fleet=[answers(Permission(answer=BoardAnswer.WAIT, why="worker-1 tries it first"))]
    )
    member.runs()
    wait_for("the answer", lambda: member.state()["fleet"]["answer"])
    member.ask("GoAlone", "a fix in a hurry")
    wait_for("the permission", lambda: member.state()["may_reboot"]["answer"])
    assert member.state()["next"]["held_back"] == ""
    assert member.decision().trial.alone == NEW.boot_set.fingerprint


def test_fleet_permission_creates_reboot_required_file(member: Machine) -> None:
    go = Permission(answer=BoardAnswer.GO, why="this node tries it first")
    calls = PollState(boot="boot-now", requests_reboot=True)
    member.script(fleet=[answers(go, **{POLL_STATE: calls})])
    member.runs()
    wait_for("the flag", (member.root / "run/reboot-required").exists)
    assert member.state()["may_reboot"] == {
        "answer": True,
        "reasons": [],
        "refusal": "",
        "holds": {},
        "drain_waits": ["this node offers its reboot again after its next poll"],  # `AT` is old
    }


def test_board_is_not_polled_when_node_updates_are_disabled(machine: Machine) -> None:
    machine.runs()
    assert machine.starts(FLEET) == []
    assert machine.state()["fleet"] is None


def test_firmware_that_failed_on_another_node_starts_a_snapshot(member: Machine) -> None:
    failure = FirmwareFailure(parts=("firmware a 1",), is_proven=True, release="", node="worker-1")
    stopped = Permission(answer=BoardAnswer.FAILED, why="it failed")
    member.script(fleet=[answers(stopped)])
    member.runs()

    def count_snapshots_after_poll(*failures: FirmwareFailure) -> int:
        polls = len(member.starts(FLEET))
        member.script(
            fleet=[answers(stopped, **{f"{daemon_paths.STATE}/fleet-firmware.json": failures})]
        )
        member.ask("LookAtBoard")
        wait_for("the poll", lambda: len(member.starts(FLEET)) > polls)
        member.rests()
        return len(member.starts(SNAPSHOT))

    before = count_snapshots_after_poll()
    count_snapshots_after_poll(failure)
    wait_for("another snapshot", lambda: len(member.starts(SNAPSHOT)) > before)
