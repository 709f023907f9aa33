"""Tests when the daemon reboots, what it waits for, and what calls a reboot off."""

import pytest

from tests.unit.core.trial.flat import flat_replace
from tests.unit.core.trial.samples import (
    AT,
    GOOD,
    HERE,
    LEAVING,
    OTHER,
    SOUND,
    TRYING,
    WORSE,
    judged,
)
from tests.unit.daemon.rig import BACKUP
from trialboot.config import Mode
from trialboot.core.daemon_paths import STATE
from trialboot.core.errors import BootStoreError, HostError, RebootDelayedError
from trialboot.core.trial.actions import PinKnownGood, Reboot, SecureRollback
from trialboot.core.trial.execution.shutdown_inhibitors import PATIENCE
from trialboot.core.trial.state_machine.node_object_updates import make_node_update_action
from trialboot.daemon.action_retries import DELAYED, TRY_AGAIN
from trialboot.daemon.rollback_reboot import NODE_LIMIT, NOTIFY_LIMIT
from trialboot.host.unstored_records import list_unstored
from trialboot.records import node_object_records
from trialboot.report import state_file

ROLLBACK = (SecureRollback(GOOD.boot_set), Reboot("verdict worse", HERE))
CHECK_LOCKS, SKIP_LOCKS = 1, 16
"""The flags of logind's RebootWithFlags."""


def test_after_worse_verdict_daemon_checks_known_good_then_notifies_then_reboots(
    start, caplog
) -> None:
    rig = start(TRYING)
    rig.observer.during_flush = lambda: rig.bus.started.append(f"{rig.bus.reboots} so far")
    rig.process(judged(WORSE))
    assert rig.bus.started[:4] == ["pin", "notify", "node", "[] so far"]
    assert rig.observer.flushed == [rig.stored]
    assert rig.bus.reboots == [CHECK_LOCKS]
    assert rig.publisher.counters == {"reboots": 1, "condemned": 1}
    assert rig.troubles == {}
    assert "rebooting into the known-good: verdict worse: because worse" in caplog.messages


def test_worse_verdict_is_published_while_the_known_good_is_checked(start) -> None:
    rig = start(TRYING)
    rig.runner.process_event(judged(WORSE))
    rig.scheduler.run_due_work()
    assert rig.bus.reboots == []
    assert state_file.read_state(rig.host)["phase"] == "condemned"


def test_blessing_is_published_only_once_the_new_known_good_is_kept(start) -> None:
    rig = start(TRYING)
    rig.runner.process_event(judged(SOUND))
    rig.scheduler.run_due_work()
    assert (rig.stored.trial.phase, rig.runner.pin.is_active) == ("steady", True)
    assert (rig.state["phase"], rig.state["due_verdict"]) == ("trial", {"failing": []})
    rig.settle()
    assert rig.state["phase"] == "steady"


def test_cancelled_reboot_is_retried_after_rechecking_known_good(start) -> None:
    rig = start(LEAVING, *ROLLBACK)
    rig.process()
    assert (rig.later(), rig.stored.todo) == (["pin"], ROLLBACK)
    rig.bus.leaving = True
    assert rig.later(TRY_AGAIN) == []
    rig.bus.leaving = False
    assert rig.starts_after(TRY_AGAIN, "pin")
    assert rig.bus.reboots == [CHECK_LOCKS, CHECK_LOCKS]
    assert "was cancelled" in rig.troubles["decision"]


def test_rollback_during_shutdown_checks_known_good_but_requests_no_reboot(start) -> None:
    rig = start(LEAVING, *ROLLBACK)
    rig.bus.leaving = True
    rig.process()
    assert (rig.later(), rig.bus.reboots, rig.stored.todo) == (["pin"], [], ROLLBACK)


def test_disarming_during_reboot_preparation_blocks_reboot(start) -> None:
    rig = start(LEAVING, *ROLLBACK)
    rig.observer.during_flush = lambda: rig.configure("observe")
    rig.process()
    assert rig.bus.reboots == []
    assert "the configuration says observe" in rig.troubles["decision"]
    rig.later()
    assert rig.runner.mode is Mode.OBSERVE
    rig.later(TRY_AGAIN)
    assert (rig.bus.reboots, rig.stored.todo) == ([], ())


def test_reload_to_observe_mode_during_preparation_cancels_reboot(start) -> None:
    rig = start(LEAVING, *ROLLBACK)
    rig.observer.during_flush = lambda: rig.switch_to("observe")
    rig.process()
    assert (rig.bus.reboots, rig.stored.todo) == ([], ())


def test_sigterm_during_reboot_preparation_keeps_reboot_pending(start) -> None:
    rig = start(LEAVING, *ROLLBACK)
    rig.observer.during_flush = lambda: setattr(rig.scheduler, "is_stopping", True)
    rig.process()
    assert (rig.bus.reboots, rig.stored.todo) == ([], ROLLBACK)
    assert "trialbootd is being stopped" in rig.troubles["decision"]


def test_pending_reboot_is_dropped_in_observe_mode(start, caplog) -> None:
    rig = start(LEAVING, *ROLLBACK, mode="observe")
    rig.process()
    assert (rig.pinned, rig.bus.reboots, rig.stored.todo) == ([], [], ())
    assert rig.observer.flushed == []
    assert "not rebooting, because the operator chose to observe" in caplog.text


def test_broken_configuration_does_not_stop_a_rollback(start) -> None:
    rig = start(LEAVING, *ROLLBACK)
    rig.switch_to("neither")
    rig.process()
    assert rig.bus.reboots == [CHECK_LOCKS]


def test_rollback_does_not_reboot_if_known_good_is_not_confirmed_as_default(start) -> None:
    rig = start(LEAVING, *ROLLBACK)
    rig.pin_errors = [HostError("the default is another entry")]
    rig.process()
    assert (rig.bus.reboots, rig.stored.todo) == ([], ROLLBACK)


def test_inhibitor_lock_delays_the_reboot_until_the_timeout(start) -> None:
    rig = start(LEAVING, make_node_update_action(LEAVING, AT, "TrialFailed", "worse"), *ROLLBACK)
    rig.bus.locks = [BACKUP]
    rig.process()
    assert rig.later() == ["pin"]
    assert "backup (process 42) blocks it" in rig.troubles["decision"]
    assert rig.starts_after(DELAYED, "pin")
    assert (rig.bus.reboots, rig.observer.flushed) == ([], [])
    rig.later(PATIENCE - DELAYED)
    assert rig.bus.reboots == [SKIP_LOCKS]


def test_timeout_for_inhibitor_locks_starts_again_after_cancelled_reboot(start) -> None:
    rig = start(LEAVING)
    rig.bus.locks = [BACKUP]
    with pytest.raises(RebootDelayedError):
        rig.runner.reboot("worse")
    rig.switch_to("observe")
    rig.runner.reboot("worse")
    rig.switch_to("armed")
    rig.clock.sleep(PATIENCE)
    with pytest.raises(RebootDelayedError):
        rig.runner.reboot("worse again")


def test_package_run_delays_reboot_even_before_its_hook_notes_are_processed(start) -> None:
    rig = start(LEAVING, *ROLLBACK)
    rig.begin_package_run()
    rig.process()
    assert rig.bus.reboots == []
    assert "a package run is under way (apt)" in rig.troubles["decision"]


def test_package_run_started_during_preparation_delays_reboot(start) -> None:
    rig = start(LEAVING, *ROLLBACK)
    rig.observer.during_flush = rig.begin_package_run
    rig.process()
    assert (rig.bus.reboots, rig.stored.todo) == ([], ROLLBACK)


def test_broken_disk_does_not_stop_a_rollback(start) -> None:
    rig = start(TRYING)
    rig.break_disk()
    rig.process(judged(WORSE))
    assert rig.bus.reboots == [CHECK_LOCKS]
    assert rig.pinned == [f"SecureRollback good, Reboot {HERE}"]
    assert f"{STATE}/decision.json" in list_unstored(rig.host)


@pytest.mark.parametrize(("worker", "limit"), [("node", NODE_LIMIT), ("notify", NOTIFY_LIMIT)])
@pytest.mark.parametrize("stops", [False, True])
def test_hanging_report_delays_the_reboot_until_its_limit(start, worker, limit, stops) -> None:
    rig = start(TRYING)
    del rig.bus.workers[worker]
    rig.scheduler.reconcilers.append(
        lambda: setattr(rig.scheduler, "is_stopping", stops and worker in rig.bus.running)
    )
    began = rig.clock.seconds
    rig.process(judged(WORSE))
    assert rig.bus.reboots == ([] if stops else [CHECK_LOCKS])
    assert round(rig.clock.seconds - began) == (0 if stops else limit)


def test_reboot_does_not_wait_for_a_node_object_that_is_up_to_date(start) -> None:
    rig = start(LEAVING, *ROLLBACK)
    node_object_records.NO_CLUSTER.save(rig.host, AT)
    rig.runner.set_desired_state(make_node_update_action(LEAVING, AT, "TrialFailed", "").desired)
    del rig.bus.workers["node"]
    began = rig.clock.seconds
    rig.settle()
    assert (rig.bus.reboots, round(rig.clock.seconds - began)) == ([CHECK_LOCKS], 0)


def test_rollback_check_gets_its_own_run_after_an_earlier_pin(start) -> None:
    cordon = make_node_update_action(LEAVING, AT, "TrialFailed", "worse")
    rig = start(LEAVING, PinKnownGood(GOOD.boot_set), cordon, *ROLLBACK)
    assert rig.later() == ["pin", "pin"]


def test_daemon_is_busy_while_it_reports_a_rollback(start) -> None:
    rig, busy = start(LEAVING, *ROLLBACK), []
    rig.observer.during_flush = lambda: busy.append(rig.runner.is_busy)
    rig.settle()
    assert (busy, rig.runner.is_busy) == ([True], False)


def test_second_boot_store_failure_in_a_row_is_retried_before_the_node_is_stranded(start) -> None:
    rig = start(flat_replace(LEAVING, previous=OTHER.boot_set), *ROLLBACK)
    rig.pin_errors = [BootStoreError("it cannot be read")] * 3
    rig.settle()
    assert rig.bus.reboots == []
    rig.later(TRY_AGAIN)
    assert (rig.trial.known_good, rig.bus.reboots) == (OTHER.boot_set, [CHECK_LOCKS])
