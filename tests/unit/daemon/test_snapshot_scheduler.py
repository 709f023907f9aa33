"""Tests which snapshots `SnapshotScheduler` allows as the basis of decisions."""

import shutil

from tests.unit.core.trial.samples import STEADY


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
