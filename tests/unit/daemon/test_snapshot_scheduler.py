"""Tests which snapshots `SnapshotScheduler` allows as the basis of decisions."""

import shutil

import pytest

from tests.unit.core.trial.samples import GOOD, STEADY
from trialboot.core.trial.actions import PinKnownGood


def test_snapshot_that_overlaps_a_package_run_is_flagged_until_retaken(start) -> None:
    rig = start(STEADY)
    snapshots = rig.snapshots
    snapshots.start()
    assert not snapshots.disturbed

    rig.begin_package_run()
    snapshots.process_hook_notes()
    assert snapshots.runs.active_package_manager == "apt"
    shutil.rmtree(rig.root / "proc/777")
    snapshots.process_hook_notes()
    assert not snapshots.runs.active_package_manager

    snapshots.start()  # the first one is still running
    assert rig.bus.started == ["snapshot"]
    assert snapshots.disturbed
    assert snapshots.has_unsettled_changes

    snapshots.record_end()
    snapshots.start()
    assert not snapshots.disturbed
    assert not snapshots.has_unsettled_changes


@pytest.mark.parametrize("for_notice", [False, True])
def test_snapshot_that_overlaps_the_pin_worker_is_repeated_once(start, for_notice) -> None:
    rig = start(STEADY, PinKnownGood(GOOD.boot_set))
    snapshots = rig.snapshots
    (snapshots.start_display_only_snapshot if for_notice else snapshots.start)()
    rig.runner.perform_pin_actions(rig.runner.decision.todo)
    assert snapshots.repeat_if_outdated()

    for task in rig.loop.pop_due_timers():
        task()
    assert rig.bus.started == ["snapshot", "pin", "snapshot"]
    assert not snapshots.repeat_if_outdated()
    assert snapshots.record_end() is for_notice


def test_snapshot_after_the_pin_worker_counts(start) -> None:
    rig = start(STEADY, PinKnownGood(GOOD.boot_set))
    rig.runner.finish_pending_actions()
    rig.snapshots.start()
    assert not rig.snapshots.repeat_if_outdated()
