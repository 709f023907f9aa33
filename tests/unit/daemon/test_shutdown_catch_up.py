"""What the daemon still does after SIGTERM while the system goes down."""

import logging
import os
import socket
from dataclasses import replace

import pytest

from tests.unit.core.trial.samples import GOOD, LEAVING, NEW, STEADY
from tests.unit.daemon.rig import Rig, next_boot_of
from trialboot.core.errors import LoaderError
from trialboot.core.packages.transaction import WHOLE
from trialboot.core.status_enums import Phase
from trialboot.daemon.scheduler import DaemonContext
from trialboot.daemon.shutdown_catch_up import ATTEMPTS, LIMIT, ShutdownCatchUp

UNCHANGED = next_boot_of(GOOD, GOOD, once=None)
UPDATE = next_boot_of(GOOD, NEW, once=None)
HALF_INSTALLED = replace(UPDATE, condition=replace(WHOLE, unfinished=("run 7",)))


class Stopping(Rig):
    """A daemon whose next snapshot finds an update."""

    def __init__(self, root, trial=STEADY, mode="armed"):
        super().__init__(root, trial, mode=mode)
        self.later()

    def start_daemon(self):
        super().start_daemon()
        tools = DaemonContext(self.host, self.bus, self.publisher, self.scheduler)
        self.catch_up = ShutdownCatchUp(tools, self.snapshots, self.runner)
        self.snapshots.worker.on_end = self._pass_on_snapshot
        self.found, self.runner.next_boot = UPDATE, UNCHANGED

    def _pass_on_snapshot(self, result):
        if result == "done":
            self.runner.next_boot = self.found
            is_settled = self.catch_up.accept_snapshot(self.found)
            self.runner.handle_snapshot(self.found, is_settled=is_settled)

    def stop(self, *, is_shutdown=True):
        """Run until it would exit; return the units that it has started."""
        self.bus.leaving = self.bus.has_queued_shutdown = is_shutdown
        self.scheduler.is_stopping, self.bus.started, began = True, [], self.clock.monotonic()
        while self.catch_up.continue_work():
            self.bus.dispatch_messages()
            self.clock.sleep(self.scheduler.seconds_until_due())
            self.scheduler.run_due_work()
        self.seconds = self.clock.monotonic() - began
        return self.bus.started


@pytest.fixture(autouse=True)
def _whole_journal(caplog):
    caplog.set_level(logging.INFO, "trialboot")


@pytest.fixture
def rig(tmp_path):
    made = Stopping(tmp_path)
    made.snapshots.mark_stale()
    return made


def test_change_is_armed_without_a_pause_and_without_other_workers(rig):
    rig.judging.verifications.request()
    assert rig.stop() == ["snapshot", "pin"]
    assert (rig.stored.trial.phase, rig.stored.todo, rig.seconds) == (Phase.ARMED, (), 0)


def test_systemd_is_asked_for_the_time_and_the_journal_says_why(rig, monkeypatch, caplog):
    name = f"trialboot-test-{os.getpid()}"
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as supervisor:
        supervisor.bind(f"\0{name}")
        monkeypatch.setenv("NOTIFY_SOCKET", f"@{name}")
        rig.stop()
        assert supervisor.recv(4096, socket.MSG_DONTWAIT) == b"EXTEND_TIMEOUT_USEC=330000000"
    assert caplog.messages[0] == "the system goes down: first the next boot is prepared"
    assert caplog.messages[-1] == "the next boot is prepared"


def test_snapshot_for_a_notice_counts_for_decisions(rig):
    rig.snapshots.is_for_notice = True
    assert (rig.stop(), rig.snapshots.disturbed) == (["snapshot", "pin"], False)


def test_daemon_that_has_just_been_restarted_takes_its_first_snapshot(tmp_path):
    rig = Stopping(tmp_path)
    rig.runner.next_boot = None
    assert rig.stop() == ["snapshot", "pin"]


def test_shutdown_with_nothing_pending_starts_nothing(tmp_path, caplog):
    assert (Stopping(tmp_path).stop(), caplog.messages) == ([], [])


@pytest.mark.parametrize("other", [{"trial": LEAVING}, {"mode": "observe"}])
def test_rollback_and_observe_mode_start_nothing(tmp_path, other, caplog):
    rig = Stopping(tmp_path, **other)
    rig.snapshots.mark_stale()
    assert (rig.stop(), caplog.messages) == ([], [])


def test_plain_stop_of_the_daemon_starts_nothing(rig):
    assert rig.stop(is_shutdown=False) == []


def test_plain_stop_waits_for_the_pin_worker(rig):
    del rig.bus.workers["pin"]
    rig.snapshots.due.mark()
    assert rig.later() == ["snapshot", "pin"]
    assert rig.catch_up.continue_work()


def test_pin_worker_of_an_earlier_daemon_delays_the_shutdown_too(tmp_path, caplog):
    rig = Stopping(tmp_path)
    rig.bus.running.add("pin")
    rig.start_daemon()
    rig.bus.leaving = rig.bus.has_queued_shutdown = True
    assert rig.catch_up.continue_work()
    assert caplog.messages == ["the system goes down: first the next boot is prepared"]


def test_package_run_whose_note_is_unread_gets_no_trial(rig):
    rig.begin_package_run()
    assert rig.stop() == []


def test_package_run_that_begins_meanwhile_ends_the_delay(rig):
    def begin_run():
        rig.begin_package_run()
        rig.snapshots.process_hook_notes()
        return "failed"

    rig.bus.workers["snapshot"] = begin_run
    assert (rig.stop(), rig.seconds) == (["snapshot"], 0)


def test_half_installed_packages_get_no_trial_but_only_in_a_shutdown(rig):
    rig.found = HALF_INSTALLED
    assert rig.catch_up.accept_snapshot(HALF_INSTALLED)
    assert (rig.stop(), rig.stored.trial.phase) == (["snapshot"], Phase.STEADY)


def test_pin_worker_that_the_shutdown_has_cancelled_is_repeated(rig):
    work = rig.bus.workers.pop("pin")
    rig.snapshots.due.mark()
    assert rig.later() == ["snapshot", "pin"]
    rig.bus.end("pin", "canceled")
    rig.bus.workers["pin"], rig.found = work, replace(UPDATE, once=NEW)
    assert rig.stop() == ["pin", "snapshot"]
    assert (rig.stored.trial.phase, rig.stored.todo, rig.seconds) == (Phase.ARMED, (), 0)


def test_failing_snapshot_is_given_up(rig):
    rig.bus.workers["snapshot"] = lambda: "failed"
    assert (rig.stop(), rig.seconds) == (["snapshot"] * ATTEMPTS, 0)


def test_failing_pin_worker_is_given_up(rig):
    rig.pin_errors = [LoaderError("read-only")] * 20
    rig.stop()
    assert (bool(rig.stored.todo), rig.seconds) == (True, 0)


@pytest.mark.parametrize("worker", ["snapshot", "pin"])
def test_worker_that_hangs_delays_the_shutdown_until_the_limit(rig, worker):
    del rig.bus.workers[worker]
    assert (rig.stop()[-1], rig.seconds) == (worker, LIMIT)
