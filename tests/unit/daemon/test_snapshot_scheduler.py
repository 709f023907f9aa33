"""Tests which snapshots `SnapshotScheduler` allows as the basis of decisions."""

import shutil

from tests.fakes.folder import write
from tests.unit.core.trial.samples import GOOD, NEW, STEADY, seen
from trialboot.daemon.event_loop import Loop
from trialboot.daemon.snapshot_scheduler import QUIET_AFTER_PACKAGES


def with_running_snapshot(start):
    rig = start(STEADY)
    del rig.bus.workers["snapshot"]
    rig.snapshots.due.mark()
    assert rig.later() == ["snapshot"]
    return rig


def test_snapshot_that_overlaps_a_package_run_is_flagged_until_retaken(start) -> None:
    rig = with_running_snapshot(start)
    snapshots = rig.snapshots
    assert not snapshots.disturbed

    rig.begin_package_run()
    snapshots.process_hook_notes()
    shutil.rmtree(rig.root / "proc/777")
    snapshots.process_hook_notes()
    assert rig.later(QUIET_AFTER_PACKAGES) == []
    assert (snapshots.disturbed, snapshots.has_unsettled_changes) == (True, True)

    rig.bus.workers["snapshot"] = lambda: "done"
    assert rig.later() == ["snapshot"]
    assert (snapshots.disturbed, snapshots.has_unsettled_changes) == (False, False)


def test_snapshot_that_overlaps_the_pin_worker_is_discarded_and_repeated(start) -> None:
    rig = with_running_snapshot(start)
    rig.process(seen(NEW))
    rig.bus.end("snapshot")
    assert (rig.later(), rig.snapshot_results) == (["pin", "snapshot"], [])
    rig.bus.end("snapshot")
    assert (rig.later(), rig.snapshot_results) == ([], ["done"])


def test_unrecognised_writes_of_pin_worker_cause_no_busy_loop(start) -> None:
    rig, loop = start(STEADY), Loop()
    write(rig.root, "/boot/x")
    rig.snapshots.watch_boot_and_package_files(loop, rig.runner.pin)

    def pin() -> str:
        write(rig.root, "/boot/x")
        loop.wait(0)
        return "done"

    rig.bus.workers["pin"] = pin
    for pause in (5, 10, 20, 40, 80, 160, 300, 300):
        rig.process(seen(GOOD if rig.trial.candidate else NEW))
        assert rig.starts_after(pause, "snapshot")
