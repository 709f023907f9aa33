"""Tests how `TrialRunner` runs the pin worker, and what it does if that or the disk fails."""

from dataclasses import replace

import pytest

from tests.fakes.folder import write
from tests.unit.core.trial.samples import (
    AT,
    BLIND,
    FRESH,
    GOOD,
    HERE,
    LATER,
    NEW,
    PIN_AND_TRY,
    RETRY,
    SOUND,
    STEADY,
    WAITING,
    booted,
    judged,
    seen,
)
from tests.unit.daemon.rig import next_boot_of
from trialboot.core.daemon_paths import STATE_FILE
from trialboot.core.errors import (
    BootStoreError,
    BootStoreFullError,
    HostError,
    LoaderError,
    NotGivenBackError,
)
from trialboot.core.status_enums import Phase
from trialboot.core.trial.actions import BootOnce, ForgetOnce, Keep, PinKnownGood, Unpin
from trialboot.core.trial.events import Damaged, DrillWanted, Held
from trialboot.core.trial.state_types import DelayedHandback, DrillFault
from trialboot.daemon.trial_runner import DELAYED, GIVE_BACK_AGAIN, TRY_AGAIN
from trialboot.records import pending_drill

ARMING = (PinKnownGood(GOOD.boot_set), Keep(NEW.boot_set, NEW.entry), BootOnce(NEW.entry))
GIVE_BACK = (ForgetOnce(), Unpin())
HOLD = Held(at=AT, why="freeze")
REFUSED = LoaderError("grubenv is read-only")


def test_decision_is_stored_before_pin_worker_runs_and_is_published_afterwards(
    start, caplog
) -> None:
    rig = start(STEADY)
    rig.process(seen(NEW))
    assert rig.pinned == [PIN_AND_TRY]
    assert (rig.stored.trial.phase, rig.stored.todo) == (Phase.ARMED, ())
    assert rig.observer.decisions == [rig.stored]
    assert rig.state["phase"] == "armed"
    assert caplog.messages == [rig.trial.story[-1].text]


def test_no_op_event_starts_no_worker_and_logs_nothing(start, caplog) -> None:
    rig = start(STEADY)
    rig.process(seen(GOOD))
    assert (rig.later(), caplog.messages) == ([], [])


def test_deleted_state_file_is_written_again(start) -> None:
    rig = start(STEADY)
    rig.process()
    rig.host.path(STATE_FILE).unlink()
    rig.process(seen(GOOD))
    assert rig.state["phase"] == "steady"


def test_unfinished_arming_is_dropped_in_observe_mode(start, caplog) -> None:
    rig = start(WAITING, *ARMING, mode="observe")
    rig.process()
    assert ("pin" in rig.later(), rig.stored.todo) == (False, ())
    assert "not pinning, because the operator chose to observe meanwhile" in caplog.messages


def test_disarmed_host_that_keeps_a_failure_out_still_pins(start) -> None:
    trial = replace(STEADY, delayed_handback=DelayedHandback(why="it has failed"))
    rig = start(trial, PinKnownGood(GOOD.boot_set), mode="observe")
    rig.process()
    assert rig.pinned == ["PinKnownGood good"]


def test_one_shot_of_probation_guard_is_deleted_even_in_observe_mode(start) -> None:
    rig = start(STEADY, ForgetOnce(), PinKnownGood(GOOD.boot_set), mode="observe")
    rig.process()
    assert (rig.pinned, rig.stored.todo) == (["ForgetOnce"], ())


def test_loader_is_unpinned_in_observe_mode(start) -> None:
    rig = start(STEADY, *GIVE_BACK, mode="observe")
    rig.process()
    assert (rig.pinned, rig.stored.trial.pinned) == (["ForgetOnce, Unpin"], False)


def test_nothing_is_armed_if_boot_loader_is_unsupported(start) -> None:
    rig = start(STEADY)
    rig.runner.next_boot = next_boot_of(GOOD, NEW, controlled=False)
    rig.process(seen(NEW))
    assert (rig.trial.phase, rig.trial.pinned) == (Phase.STEADY, False)


@pytest.mark.parametrize(("todo", "masked"), [(ARMING, {"kexec"}), ((ForgetOnce(),), set())])
def test_kexec_script_is_masked_only_when_setting_one_shot(start, todo, masked) -> None:
    rig = start(WAITING, *todo)
    write(rig.root, "/etc/init.d/kexec")
    rig.process()
    assert rig.bus.masked == masked


def test_requested_drill_is_stored_on_disk(start) -> None:
    rig = start(replace(STEADY, judged=SOUND))
    rig.process(DrillWanted(at=AT, boot=HERE, failure=DrillFault.PANIC))
    assert pending_drill.read_drill_order(rig.host, rig.trial) is not None


# --- a decision that is not finished


def test_failed_pin_is_reported_and_retried(start) -> None:
    rig = start(STEADY)
    rig.pin_errors = [REFUSED]
    rig.process(seen(NEW))
    assert rig.troubles == {"decision": "grubenv is read-only; tried again every 300 s"}
    assert (rig.later(), rig.stored.todo) == (["pin"], ARMING)
    assert (rig.later(TRY_AGAIN - 1), rig.later(1)) == ([], ["pin", "snapshot"])
    assert (rig.troubles, rig.stored.todo) == ({}, ())
    assert rig.observer.decisions[-1] == rig.stored
    assert rig.snapshots.stale


def test_failed_retry_of_pin_worker_requests_no_snapshot(start) -> None:
    rig = start(WAITING, *ARMING)
    rig.pin_errors = [REFUSED]
    rig.process()
    assert rig.later() == ["pin"]


def test_stale_error_is_not_reported_for_a_killed_pin_worker(start) -> None:
    rig = start(WAITING, *ARMING)
    rig.leave_trouble("pin", BootStoreError("of last week"))
    rig.bus.workers["pin"] = lambda: "timeout"
    rig.process()
    assert rig.troubles["decision"].startswith("trialboot-pin.service ended: timeout")
    assert rig.stored.todo == ARMING


def test_unfinished_decision_is_completed_before_a_new_event(start) -> None:
    rig = start(WAITING, *ARMING)
    rig.process(RETRY)
    assert (rig.pinned, rig.stored.trial.forgiven_at) == ([PIN_AND_TRY], AT)


def test_event_is_dropped_while_previous_decision_is_stuck(start) -> None:
    rig = start(WAITING, *ARMING)
    rig.pin_errors = [REFUSED]
    rig.process(HOLD)
    assert (rig.stored.trial, rig.stored.todo) == (WAITING, ARMING)


def test_booted_candidate_starts_trial_even_if_arming_is_unfinished(start) -> None:
    rig = start(replace(WAITING, boot=LATER), *ARMING)
    rig.pin_errors = [REFUSED]
    rig.process(booted(NEW, HERE))
    assert rig.trial.phase is Phase.TRIAL
    assert rig.pinned == [PIN_AND_TRY, "ForgetOnce, cordon"]


def test_arming_waits_until_decision_can_be_stored(start) -> None:
    rig = start(STEADY)
    rig.break_disk()
    rig.process(seen(NEW))
    assert (rig.pinned, rig.trial, set(rig.troubles)) == ([], STEADY, {"record"})
    rig.repair_disk()
    rig.process(seen(NEW))
    assert (rig.pinned, rig.troubles) == ([PIN_AND_TRY], {})


def test_no_op_event_succeeds_on_broken_disk(start) -> None:
    rig = start(STEADY)
    rig.break_disk()
    rig.process(seen(GOOD))
    assert rig.troubles == {}


@pytest.mark.parametrize(("todo", "runs"), [(ARMING, 0), ((ForgetOnce(),), 1)])
def test_broken_disk_blocks_setting_one_shot_but_allows_deleting_it(start, todo, runs) -> None:
    rig = start(WAITING, *todo)
    rig.break_disk()
    rig.process()
    assert len(rig.pinned) == runs


@pytest.mark.parametrize(("todo", "runs"), [(ARMING, [PIN_AND_TRY]), ((), [])])
def test_pin_worker_of_an_earlier_daemon_ends_before_anything_is_decided(
    start, todo, runs
) -> None:
    rig = start(WAITING, *todo)
    work, rig.bus.running = rig.bus.workers.pop("pin"), {"pin"}
    rig.start_daemon()
    assert rig.runner.is_busy
    rig.snapshots.due.mark()
    rig.process(HOLD)
    assert (rig.later(), rig.trial) == ([], WAITING)
    rig.bus.end("pin")
    rig.bus.workers["pin"] = work
    rig.settle()
    assert (rig.pinned, bool(rig.trial.hold), rig.runner.is_busy) == (runs, True, False)


def test_action_that_fails_with_a_disk_error_is_retried(start) -> None:
    rig = start(STEADY)

    def fail(_desired: object) -> None:
        raise OSError("the disk is gone")

    rig.runner.set_desired_state = fail
    rig.process(judged(SOUND))
    assert rig.troubles == {"decision": "the disk is gone; tried again every 300 s"}


def test_events_behind_a_host_error_are_decided_later(start) -> None:
    rig = start(STEADY)
    rig.settle()
    rig.observer.record_decision = lambda *_: rig.host.read_text("/missing")
    with pytest.raises(HostError):
        rig.runner.process_event(RETRY, HOLD)
    assert rig.runner.is_busy
    write(rig.root, "/missing")
    rig.later(DELAYED)
    assert rig.trial.hold


# --- the boot store


def test_candidate_is_withdrawn_if_boot_store_copy_fails(start) -> None:
    rig = start(WAITING, *ARMING)
    rig.pin_errors = [BootStoreError("its initrd has changed")]
    rig.process()
    assert (rig.trial.phase, rig.trial.lack) == (Phase.STEADY, None)
    assert rig.pinned == [PIN_AND_TRY, "ForgetOnce"]
    assert rig.troubles == {"vault": "its initrd has changed"}
    assert rig.observer.decisions == [rig.stored]
    assert "snapshot" not in rig.later(), "it would arm the same candidate at once"
    rig.process(RETRY)
    assert rig.troubles == {}


@pytest.mark.parametrize("mode", ["armed", "observe"])
def test_boot_store_trouble_on_unpinned_host_persists_only_in_armed_mode(start, mode) -> None:
    rig = start(FRESH)
    rig.pin_errors = [BootStoreError("its initrd has changed")]
    rig.process(judged(SOUND))
    rig.switch_to(mode)
    rig.process(RETRY)
    assert ("vault" in rig.troubles) is (mode == "armed")


def test_required_space_is_recorded_if_boot_store_partition_is_full(start) -> None:
    rig, lacks = start(WAITING, *ARMING), 1 << 60
    rig.pin_errors = [BootStoreFullError("no room", "/boot", lacks)]
    rig.process()
    assert (rig.trial.lack.place, rig.trial.lack.enough > lacks) == ("/boot", True)


def test_reaching_boot_store_size_limit_is_not_recorded_as_lack_of_disk_space(start) -> None:
    rig = start(WAITING, *ARMING)
    rig.pin_errors = [BootStoreFullError("the boot store is at its limit")]
    rig.process()
    assert (rig.trial.phase, rig.trial.lack) == (Phase.STEADY, None)


def test_withdrawing_a_candidate_is_retried_after_an_error(start) -> None:
    rig = start(WAITING, *ARMING)
    rig.pin_errors = [BootStoreError("its initrd has changed"), REFUSED]
    rig.process()
    assert (rig.later(), rig.stored.todo) == (["pin", "pin"], (ForgetOnce(),))
    assert rig.starts_after(TRY_AGAIN, "pin")


def test_one_shot_is_retried_after_boot_store_error_if_no_boot_set_was_being_stored(start) -> None:
    rig = start(WAITING, BootOnce(NEW.entry))
    rig.pin_errors = [BootStoreError("it cannot be tidied")]
    rig.process()
    assert (rig.trial.phase, set(rig.troubles)) == (Phase.ARMED, {"decision"})


def test_failed_repair_is_reported_and_leaves_no_pending_action(start) -> None:
    rig = start(STEADY)
    rig.pin_errors = [BootStoreError("no copy is left")]
    rig.process(Damaged(at=AT, why=("its kernel is gone",)))
    assert rig.troubles == {"repair": "no copy is left; tried again with the next snapshot"}
    assert rig.stored.todo == ()


# --- giving the boot loader back


@pytest.mark.parametrize(
    ("mode", "once_pending", "error", "is_postponed"),
    [
        ("armed", True, HostError("busy"), True),
        ("observe", False, HostError("busy"), True),
        ("observe", True, HostError("busy"), False),
        ("observe", None, HostError("busy"), False),
        ("observe", True, NotGivenBackError("update-grub fails"), True),
    ],
)
def test_failed_unpin_is_postponed_unless_one_shot_is_pending_in_observe_mode(
    start, mode, once_pending, error, is_postponed
) -> None:
    rig = start(STEADY, *GIVE_BACK, mode=mode)
    if once_pending is not None:
        rig.runner.next_boot = next_boot_of(GOOD, GOOD, once_pending=once_pending)
    rig.pin_errors = [error]
    rig.process()
    assert rig.stored.trial.pinned
    assert rig.stored.todo == (() if is_postponed else GIVE_BACK)
    assert set(rig.troubles) == {"boot loader" if is_postponed else "decision"}


def postponed_give_back(start, mode):
    rig = start(STEADY, *GIVE_BACK, mode=mode)
    rig.pin_errors = [NotGivenBackError("update-grub fails")]
    rig.process()
    rig.later()
    return rig


def test_postponed_unpin_schedules_snapshot_for_retry(start) -> None:
    rig = start(STEADY, mode="observe")
    rig.pin_errors = [NotGivenBackError("update-grub fails")]
    rig.process(seen(GOOD))
    assert rig.starts_after(GIVE_BACK_AGAIN, "snapshot")


def test_unpin_that_fails_again_is_logged_once(start, caplog) -> None:
    rig = postponed_give_back(start, "observe")
    rig.pin_errors = [NotGivenBackError("update-grub fails")]
    rig.process(next_boot_of(GOOD, GOOD))
    assert sum(line.startswith("boot loader: ") for line in caplog.messages) == 1


def test_successful_unpin_clears_trouble(start) -> None:
    rig = postponed_give_back(start, "observe")
    rig.process(seen(GOOD))
    assert (rig.troubles, rig.later()) == ({}, ["pin"])


@pytest.mark.parametrize(
    ("mode", "wanted", "stays"),
    [("armed", GOOD, False), ("armed", BLIND, True), ("observe", GOOD, True)],
)
def test_unpin_error_is_cleared_in_armed_mode_once_wanted_boot_set_is_known(
    start, mode, wanted, stays
) -> None:
    rig = postponed_give_back(start, mode)
    rig.pin_errors = [NotGivenBackError("update-grub fails")]
    rig.process(next_boot_of(GOOD, wanted))
    assert ("boot loader" in rig.troubles) is stays
