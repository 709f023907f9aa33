"""The daemon gives the rules all that it knows when it is asked whether the node may reboot."""

import json
from dataclasses import replace
from types import SimpleNamespace

import pytest

from tests.bus.conftest import BOOT, GOOD, NEW
from tests.fakes.folder import folder_host, write
from tests.unit.core.trial.flat import flat_replace, flat_trial
from tests.unit.core.trial.next_boots import HELD, NEXT_BOOT
from trialboot.core.rollout.board import BoardMembership, LastBoardAnswer, PackageWait, Permission
from trialboot.core.status_enums import BoardAnswer, Phase
from trialboot.core.trial.actions import Keep
from trialboot.core.trial.state import Decision
from trialboot.daemon.process import Daemon
from trialboot.records import fleet_records, package_records, trial_records

STEADY = flat_trial(known_good=GOOD.boot_set, pinned=True, boot=BOOT, running=GOOD)
SAME = replace(NEXT_BOOT, wanted=GOOD, next_entry=GOOD.entry, changes=())
ARMED, OBSERVE = 'mode = "armed"\n', 'mode = "observe"\n'


@pytest.fixture
def start_daemon(tmp_path):
    """Return a function that starts a daemon after a snapshot; without an update, after a poll."""
    host, started = folder_host(tmp_path), []

    def start(trial=STEADY, *, todo=(), config=ARMED, next_boot=SAME, is_member=True, **asked):
        write(tmp_path, "/proc/sys/kernel/random/boot_id", f"{BOOT}\n")
        write(tmp_path, "/proc/uptime", "500.00 900.00\n")
        write(tmp_path, "/etc/trialboot/trialboot.toml", config)
        trial_records.save_decision(host, Decision(trial=trial, todo=todo))
        fleet_records.MEMBERSHIP.save(host, BoardMembership(seen=is_member))
        permission = Permission(answer=asked.pop("answer", BoardAnswer.GO), why="down")
        last = LastBoardAnswer(at=host.timestamp(), permission=permission, **asked)
        if trial.candidate is None:
            fleet_records.LAST_ANSWER.save(host, last)
        nothing = lambda *_: ""  # noqa: E731  each method of the bus
        bus = SimpleNamespace(acquire_name=nothing, watch_jobs=nothing, unit_job_path=nothing)
        started.append(daemon := Daemon(host, bus))
        daemon._read_settings()
        daemon._runner.next_boot = next_boot
        daemon._snapshots._changes_decided = daemon._snapshots._changes
        return daemon

    yield start
    for daemon in started:
        daemon._loop.close()


def holds(daemon):
    return json.loads(daemon._publisher.state_as_json())["may_reboot"]["holds"]


@pytest.mark.parametrize(
    ("facts", "names"),
    [
        ({}, []),
        ({"reboot_waits": "w1 is broken"}, ["broken_nodes"]),
        ({"quorum_waits": "s2 is away"}, ["control_plane"]),
        ({"storage_waits": "the last replica"}, ["storage"]),
        ({"package_wait": PackageWait(why="it has failed", package="systemd")}, ["packages"]),
        ({"answer": BoardAnswer.AWAY}, ["board_away"]),
        ({"reboot_waits": "w1 is broken", "is_member": False}, []),
    ],
)
def test_last_poll_holds_a_plain_reboot(start_daemon, facts, names):
    assert list(holds(start_daemon(**facts))) == names


@pytest.mark.parametrize(("config", "pinned"), [(ARMED, True), (OBSERVE, False)])
def test_change_after_the_last_snapshot_holds_in_any_mode(start_daemon, config, pinned):
    daemon = start_daemon(flat_replace(STEADY, pinned=pinned), config=config)
    assert holds(daemon) == {}
    daemon._snapshots.request_after_change()
    assert list(holds(daemon)) == ["busy"]


def test_running_package_manager_holds(start_daemon, tmp_path):
    daemon = start_daemon()
    write(tmp_path, "/proc/77/stat", f"77 (apt-get) S {'0 ' * 18}1000 0\n")
    note = f"event=begin\nup=490.00\nboot={BOOT}\npid=900\nchain=77:apt-get\nend\n"
    write(tmp_path, f"{package_records.SPOOL}/1-begin.ev", note)
    daemon._snapshots.runs.import_hook_notes()
    assert "a package run is under way" in holds(daemon)["busy"]


@pytest.mark.parametrize(
    "facts",
    [{"todo": (Keep(boot_set=GOOD.boot_set, entry=GOOD.entry),)}, {"config": OBSERVE}],
    ids=["an action is left", "disarmed, and still pinned"],
)
def test_loader_that_is_not_set_as_decided_holds(start_daemon, facts):
    assert holds(start_daemon(**facts)) == {"busy": "the boot loader is not set as decided yet"}


@pytest.mark.parametrize(("setting", "names"), [("false", ["held_back"]), ("true", [])])
def test_setting_allows_a_reboot_beside_an_update_on_hold(start_daemon, setting, names):
    daemon = start_daemon(
        flat_replace(STEADY, hold=HELD.hold),
        config=f"{ARMED}may_reboot.without_change = {setting}\n",
        next_boot=replace(NEXT_BOOT, next_entry=GOOD.entry),
    )
    assert list(holds(daemon)) == names


@pytest.mark.parametrize(
    ("is_member", "setting", "names"),
    [
        (False, "", []),
        (True, "", ["rollout"]),
        (False, 'fleet.lock = "http://127.0.0.1:1"', ["rollout"]),
    ],
    ids=["alone", "board", "FleetLock"],
)
def test_update_that_a_reboot_has_missed_waits_for_an_answer(
    start_daemon, is_member, setting, names
):
    daemon = start_daemon(
        flat_replace(STEADY, phase=Phase.ARMED, candidate=NEW, armed_at="2020-01-01T00:00:00Z"),
        config=f"{ARMED}{setting}\n",
        next_boot=replace(NEXT_BOOT, wanted=NEW, next_entry=GOOD.entry),
        is_member=is_member,
    )
    assert list(holds(daemon)) == names
