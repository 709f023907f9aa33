"""The daemon gives the rules all that it knows when it is asked whether the node may reboot."""

import json
import os
from dataclasses import replace
from types import SimpleNamespace

import pytest

from tests.bus.conftest import BOOT, GOOD, NEW
from tests.fakes.folder import folder_host, write
from tests.unit.core.trial.flat import flat_replace, flat_trial
from tests.unit.core.trial.next_boots import HELD, NEXT_BOOT
from tests.unit.core.trial.samples import SOUND, UNSURE
from tests.unit.report.states import WISH, blocked_drain
from trialboot.core.daemon_paths import SPOOL
from trialboot.core.packages.transaction import HalfInstalledPackage, PackageRunState, Transaction
from trialboot.core.rollout.board import BoardMembership, LastBoardAnswer, PackageWait, Permission
from trialboot.core.status_enums import BoardAnswer, Phase
from trialboot.core.trial.actions import Keep
from trialboot.core.trial.events import Judgement
from trialboot.core.trial.state import Decision
from trialboot.daemon.process import Daemon
from trialboot.features.fleet.rules.polls.poll_orders import PollOrders
from trialboot.host.idle_lock import is_daemon_idle
from trialboot.package_rollout.failures.package_results import PackageResults
from trialboot.package_rollout.turn.upgrade_turn import UpgradeTurn
from trialboot.records import fleet_records, node_object_records, trial_records
from trialboot.records.package_result_records import RESULTS, TURN
from trialboot.report.state_file import read_state
from trialboot.writers.reboot_required_file import FLAG

STEADY = flat_trial(known_good=GOOD.boot_set, pinned=True, boot=BOOT, running=GOOD)
SAME = replace(NEXT_BOOT, wanted=GOOD, next_entry=GOOD.entry, changes=())
WAITING = flat_replace(STEADY, phase=Phase.ARMED, candidate=NEW, armed_at="2020-01-01T00:00:00Z")
UPDATED = replace(NEXT_BOOT, wanted=NEW, next_entry=GOOD.entry)
HALF_INSTALLED = HalfInstalledPackage(name="sed", architecture="amd64", state="half-configured")
LOCK = 'fleet.lock = "http://127.0.0.1:1"'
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


def status(daemon):
    return json.loads(daemon._publisher.state_as_json())


def holds(daemon):
    return status(daemon)["may_reboot"]["holds"]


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
    write(tmp_path, f"{SPOOL}/1-begin.ev", note)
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
        (False, LOCK, ["rollout"]),
    ],
    ids=["alone", "board", "FleetLock"],
)
def test_update_that_a_reboot_has_missed_waits_for_an_answer(
    start_daemon, is_member, setting, names
):
    daemon = start_daemon(
        WAITING,
        config=f"{ARMED}{setting}\n",
        next_boot=UPDATED,
        is_member=is_member,
    )
    assert list(holds(daemon)) == names


@pytest.mark.parametrize("setting", ["node.enabled = false", LOCK])
def test_board_that_is_no_longer_used_holds_nothing(start_daemon, setting):
    assert holds(start_daemon(config=f"{ARMED}{setting}\n", reboot_waits="w1 is broken")) == {}


def test_observing_node_does_not_wait_for_the_api_server(start_daemon):
    trial = flat_replace(STEADY, pinned=False)
    assert holds(start_daemon(trial, config=OBSERVE, answer=BoardAnswer.AWAY)) == {}


@pytest.mark.parametrize("other", [{"wants_reboot": "recalled"}, {"boot": "before"}])
def test_only_a_trial_of_this_boot_waits_for_a_slot(start_daemon, other):
    trial = flat_replace(WAITING, **other)
    assert holds(start_daemon(trial, config=f"{ARMED}{LOCK}\n", next_boot=UPDATED)) == {}


@pytest.mark.parametrize(("boot", "count"), [(BOOT, 1), ("before", 0)])
def test_blocked_drain_of_this_boot_holds_kured(start_daemon, boot, count):
    daemon = start_daemon()
    blocked = replace(blocked_drain(daemon._host.timestamp()), desired=replace(WISH, boot=boot))
    node_object_records.DELIVERED.save(daemon._host, blocked)
    assert len(status(daemon)["may_reboot"]["drain_waits"]) == count
    assert not status(daemon)["cluster"]["cordon_overruled"]


@pytest.mark.parametrize(("decided", "desired"), [(False, False), (True, False), (False, True)])
def test_init_container_sees_a_cordon_that_is_decided_or_desired(start_daemon, decided, desired):
    daemon = start_daemon(replace(STEADY, cordon=decided))
    node_object_records.save_desired_state(daemon._host, replace(WISH, cordoned=desired))
    assert status(daemon)["cluster"]["cordon_wished"] is (decided or desired)


@pytest.mark.parametrize(
    ("trial", "next_boot", "seconds", "is_idle"),
    [
        (STEADY, SAME, 60, True),
        (STEADY, SAME, 0, False),
        (STEADY, None, 60, False),
        (WAITING, UPDATED, 60, False),
        (flat_replace(STEADY, wants_reboot="recalled"), SAME, 60, False),
    ],
)
def test_quick_sentinel_answers_only_while_no_reboot_is_due(
    start_daemon, trial, next_boot, seconds, is_idle
):
    daemon, seen = start_daemon(trial, next_boot=next_boot), []
    daemon._publisher.write_state_file()
    root, before = str(daemon._host.root), daemon._host.monotonic() - 1
    with os.fdopen(os.eventfd(1)) as event:
        daemon._loop.watch(event.fileno(), lambda: seen.append(is_daemon_idle(root, now=before)))
        daemon._sleep(seconds)
    assert seen == [is_idle]


def take_request_for_node_worker(daemon):
    """Return whether the Node's summary is due to be written, and forget that."""
    daemon._follow_summary()
    daemon._publisher.write_state_file()
    due = daemon._runner.node.worker.due
    is_due = due.has_come
    due.clear()
    return is_due


@pytest.mark.parametrize(
    ("wait", "names"),
    [
        ({"storage_waits": "the last replica"}, ["storage"]),
        ({"package_wait": PackageWait("it has failed", "systemd")}, ["packages"]),
    ],
)
def test_poll_publishes_the_start_and_the_end_of_a_wait(start_daemon, wait, names):
    free = start_daemon()._fleet.last_answer
    daemon = start_daemon(WAITING, next_boot=UPDATED)
    host, free = daemon._host, replace(free, fingerprint=WAITING.candidate.boot_set.fingerprint)
    node_object_records.save_desired_state(host, replace(WISH, boot=BOOT))
    take_request_for_node_worker(daemon)
    for waits, is_news in (({}, False), (wait, True), (wait, False), ({}, True)):
        fleet_records.LAST_ANSWER.save(host, replace(free, **waits))
        daemon._fleet._on_worker_ended("done")
        assert take_request_for_node_worker(daemon) is is_news
        assert [*read_state(host)["may_reboot"]["holds"]] == (names if waits else [])


@pytest.mark.parametrize(
    ("trial", "verdict", "damage", "is_news"),
    [
        (WAITING, SOUND, (), False),
        (WAITING, UNSURE, (), True),
        (WAITING, SOUND, ("its initrd is gone",), True),
        (STEADY, SOUND, ("its initrd is gone",), False),
    ],
)
def test_plugin_hears_when_the_nodes_own_hold_ends(start_daemon, trial, verdict, damage, is_news):
    daemon = start_daemon(trial)
    node_object_records.save_desired_state(daemon._host, replace(WISH, boot=BOOT))
    runner = daemon._runner
    runner.decision = Decision(trial=replace(trial, judged=verdict))
    runner.next_boot = replace(UPDATED if trial.candidate else SAME, damage=damage)
    take_request_for_node_worker(daemon)
    runner.decision, runner.next_boot = Decision(trial=trial), replace(runner.next_boot, damage=())
    assert take_request_for_node_worker(daemon) is is_news


@pytest.mark.parametrize(
    ("boot", "answer", "is_set"),
    [(BOOT, BoardAnswer.GO, True), (BOOT, BoardAnswer.WAIT, False), ("x", BoardAnswer.GO, False)],
)
def test_rollback_asks_other_tools_for_its_reboot_only_in_its_turn(
    start_daemon, boot, answer, is_set
):
    trial = flat_replace(STEADY, wants_reboot="recalled", boot=boot)
    daemon = start_daemon(trial, return_turn=Permission(answer=answer, why="it says so"))
    daemon._fleet._on_worker_ended("done")
    assert daemon._host.exists(FLAG) is is_set


def test_first_trial_without_a_board_asks_for_no_reboot(start_daemon):
    daemon = start_daemon(flat_replace(WAITING, armed_at="2099-01-01T00:00:00Z"), is_member=False)
    daemon._fleet._on_worker_ended("done")
    assert not daemon._host.exists(FLAG)


@pytest.mark.parametrize(("half_done", "has_passed"), [((), True), ((HALF_INSTALLED,), False)])
def test_interrupted_run_keeps_its_turn_only_while_a_package_is_half_installed(
    start_daemon, half_done, has_passed
):
    condition = replace(SAME.condition, half_done=half_done)
    daemon = start_daemon(next_boot=replace(SAME, condition=condition))
    host, now = daemon._host, daemon._host.timestamp()
    run = Transaction(
        key="1",
        manager="apt",
        boot=BOOT,
        opened_at=400.0,
        closed_at=450.0,
        time=now,
        state=PackageRunState.INTERRUPTED,
        changes=(),
        settled=True,
    )
    daemon._snapshots.runs.journal = (run,)
    turn = UpgradeTurn(at=now, plan=("sed@2",), takers=("timer",), sound_for=0)
    daemon._packages.follow_poll(PollOrders(grant=turn))
    for _ in range(2):
        daemon._judging.follow_packages(Judgement(boot=BOOT, at=now, verdict=SOUND))
    assert (TURN.load(host) is None) is has_passed


def test_turn_starts_the_node_worker_for_new_package_results(start_daemon):
    daemon = start_daemon()
    node_object_records.save_desired_state(daemon._host, replace(WISH, boot=BOOT))
    take_request_for_node_worker(daemon)
    RESULTS.save(daemon._host, PackageResults(unbooted=("systemd@2",)))
    for reconcile in daemon._scheduler.reconcilers:
        reconcile()
    assert daemon._runner.node.worker.due.has_come
