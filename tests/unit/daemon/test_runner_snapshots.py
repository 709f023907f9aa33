"""Tests how `TrialRunner` passes snapshots and requests on to the trial."""

from dataclasses import replace

import pytest

from tests.unit.core.trial.flat import flat_replace
from tests.unit.core.trial.samples import (
    AT,
    BLESSED,
    BLIND,
    GOOD,
    HERE,
    LATER,
    NEW,
    OTHER,
    PIN_AND_TRY,
    RECOVERED,
    SOUND,
    STEADY,
    WAITING,
    condemned,
)
from tests.unit.daemon.rig import next_boot_of
from trialboot.core import daemon_paths
from trialboot.core.errors import HostError
from trialboot.core.status_enums import Phase
from trialboot.core.trial.actions import BootOnce, ForgetOnce
from trialboot.core.trial.events import BootPartitionFull, Recalled
from trialboot.core.trial.how_boots_ended import BootEnd, BootEndKind, BootEnds
from trialboot.core.trial.state import Decision, Trial
from trialboot.core.trial.state_machine.drill import DrillOrder
from trialboot.core.trial.state_machine.hold_expiry import LOOK_AGAIN
from trialboot.core.trial.state_machine.node_object_updates import make_node_update_action
from trialboot.core.trial.state_types import Drill, DrillFault, Hold, Probation
from trialboot.core.update.update import Update
from trialboot.daemon.trial_runner import MAX_UNKNOWN_SECONDS
from trialboot.records import (
    next_and_past_boot_records,
    node_object_records,
    pending_drill,
    request_records,
    trial_records,
)

UNCHANGED = next_boot_of(GOOD, GOOD)
DAMAGED = replace(UNCHANGED, damage=("its kernel is gone",))
UNKNOWN = next_boot_of(GOOD, BLIND)
ON_PROBATION = flat_replace(BLESSED, probation=Probation(blessed=NEW, since=AT))


def of_last_boot(trial: Trial) -> Trial:
    return replace(trial, boot=LATER)


# --- what runs


def test_booted_candidate_begins_its_trial(start) -> None:
    rig = start(of_last_boot(WAITING))
    assert not rig.runner.is_running_boot_set_known
    rig.identify(next_boot_of(NEW, NEW))
    assert (rig.stored.trial.phase, rig.runner.is_running_boot_set_known) == (Phase.TRIAL, True)


def test_snapshot_is_retaken_if_one_shot_was_set_after_boot(start) -> None:
    rig = start(of_last_boot(WAITING), BootOnce(NEW.entry))
    rig.identify(next_boot_of(GOOD, NEW))
    assert (rig.later(), rig.trial.boot) == (["pin", "snapshot"], LATER)
    rig.identify(next_boot_of(GOOD, NEW, once_pending=True))
    assert (rig.trial.phase, rig.trial.condemned) == (Phase.ARMED, ())


def test_unfinished_decision_is_completed_before_the_booted_event(start) -> None:
    rig = start(of_last_boot(STEADY), ForgetOnce())
    rig.runner.handle_snapshot(UNCHANGED, is_settled=True)
    assert (rig.later(), rig.snapshots.stale) == (["pin", "snapshot"], True)
    rig.identify(UNCHANGED)
    assert (rig.pinned, rig.trial.boot) == (["ForgetOnce"], HERE)


@pytest.mark.parametrize(("running", "boot"), [(GOOD, HERE), (BLIND, LATER)])
def test_desired_state_is_renewed_once_the_running_boot_set_is_known(start, running, boot) -> None:
    rig = start(of_last_boot(STEADY))
    node_object_records.save_desired_state(
        rig.host, make_node_update_action(rig.trial, AT, "BootProven", "sound").desired
    )
    rig.identify(next_boot_of(running, GOOD))
    assert node_object_records.load_desired_state(rig.host).boot == boot


def test_placeholder_record_is_replaced_once_real_record_becomes_readable(start) -> None:
    rig = start(Trial(report_only="the record cannot be read"))
    trial_records.save_decision(rig.host, Decision(trial=STEADY))
    rig.identify(UNCHANGED)
    assert rig.trial == STEADY


def test_record_corrupted_after_startup_leaves_trial_unchanged(start) -> None:
    rig = start(STEADY)
    for file in rig.host.path(daemon_paths.STATE).rglob("decision.json"):
        file.write_text("{")
    rig.identify(UNCHANGED)
    assert rig.trial == STEADY


def test_crash_of_previous_boot_counts_against_probation(start) -> None:
    rig = start(of_last_boot(ON_PROBATION))
    end = BootEnd(boot=LATER, found_in=HERE, at=AT, release="6.1-new", how=BootEndKind.PANIC)
    next_and_past_boot_records.ENDS.save(rig.host, BootEnds(boot=HERE, ends=(end,)))
    rig.identify(next_boot_of(NEW, NEW))
    assert rig.trial.probation.crashes == 1
    assert rig.runner.policy.probation_seconds == 7 * 86400


def test_drill_records_the_boot_in_which_it_cut_off_the_network(start) -> None:
    wanted = Drill(failure=DrillFault.NETWORK, at=AT, boot=LATER, entry=GOOD.entry)
    rig = start(of_last_boot(flat_replace(STEADY, drill=wanted)))
    pending_drill.ORDER.save(rig.host, DrillOrder(at=AT, boot=LATER, failed_at=AT, failed=HERE))
    rig.identify(UNCHANGED)
    assert rig.trial.drill.cut_off == HERE


# --- what would boot next


def test_changed_wanted_boot_set_is_armed(start) -> None:
    rig = start(STEADY)
    rig.snapshots.request_after_change()
    rig.later()
    rig.identify(next_boot_of(GOOD, NEW))
    assert (rig.pinned, rig.snapshots.stale) == ([], True)
    rig.runner.handle_snapshot(next_boot_of(GOOD, NEW), is_settled=True)
    rig.settle()
    assert (rig.pinned, rig.troubles, rig.snapshots.stale) == ([PIN_AND_TRY], {}, False)
    assert rig.later(MAX_UNKNOWN_SECONDS) == ["pin"]


def test_snapshot_retries_an_unfinished_decision_once(start) -> None:
    rig = start(STEADY, ForgetOnce())
    rig.pin_errors = [HostError("grubenv is read-only")] * 2
    rig.process(next_boot_of(GOOD, NEW))
    assert (rig.pinned, rig.trial) == (["ForgetOnce"], STEADY)


def test_nothing_is_armed_until_current_boot_is_recorded(start) -> None:
    rig = start(of_last_boot(STEADY))
    rig.process(next_boot_of(GOOD, NEW))
    assert rig.pinned == []


@pytest.mark.parametrize("mode", ["armed", "observe"])
def test_unsupported_boot_loader_is_reported_as_trouble_only_in_armed_mode(start, mode) -> None:
    rig = start(STEADY, mode=mode)
    rig.process(replace(UNCHANGED, controlled=False))
    assert ("loader" in rig.troubles) is (mode == "armed")


def test_repair_is_checked_by_one_more_snapshot(start) -> None:
    rig = start(STEADY)
    rig.process(DAMAGED)
    assert rig.troubles == {"known-good": "it is not whole: its kernel is gone"}
    assert (rig.pinned, rig.later()) == (["Repair good"], ["pin", "snapshot"])
    rig.process(DAMAGED)
    assert rig.later() == ["pin"], "lasting damage must not cause a loop"
    rig.process(DAMAGED)
    assert rig.later() == ["pin", "snapshot"]
    rig.process(UNCHANGED)
    assert rig.troubles == {}


def test_no_follow_up_snapshot_if_repair_decision_cannot_be_stored(start) -> None:
    rig = start(STEADY)
    rig.break_disk()
    rig.process(DAMAGED)
    assert rig.later() == []


@pytest.mark.parametrize(
    ("next_boot", "done"), [(UNCHANGED, "Discard other"), (DAMAGED, "Repair good")]
)
def test_boot_partition_space_is_freed_only_if_known_good_is_intact(
    start, next_boot, done
) -> None:
    rig = start(flat_replace(STEADY, previous=OTHER.boot_set))
    crowded = BootPartitionFull(at=AT, fingerprint=OTHER.boot_set.fingerprint, why="3 MiB free")
    rig.process(replace(next_boot, crowded=crowded))
    assert rig.pinned == [done]


def test_failed_boot_set_is_rearmed_at_once_if_new_cni_programs_load(start) -> None:
    rig = start(replace(RECOVERED, condemned=(replace(condemned(NEW), programs=("1",)),)))
    update = Update(parts=("kernel",), dependencies=("programs 2",))
    rig.process(next_boot_of(GOOD, replace(NEW, update=update)))
    assert rig.pinned == [PIN_AND_TRY]


def test_new_change_ends_guard_and_is_armed_in_same_snapshot(start) -> None:
    guarded = replace(ON_PROBATION.probation, guard=NEW.entry)
    rig = start(flat_replace(ON_PROBATION, probation=guarded))
    rig.process(next_boot_of(NEW, OTHER, once=NEW))
    assert rig.pinned == [
        "ForgetOnce, PinKnownGood new",
        "PinKnownGood new, Keep other, BootOnce other",
    ]


def test_loader_is_unpinned_after_one_day_of_unknown_next_boot(start) -> None:
    rig = start(STEADY)
    rig.process(UNKNOWN)
    assert rig.starts_after(MAX_UNKNOWN_SECONDS, "snapshot")
    assert rig.trial.pinned
    rig.process(UNKNOWN)
    assert (rig.trial.pinned, rig.later()) == (False, ["pin"])


def test_countdown_to_unpin_is_reset_once_next_boot_is_known_again(start) -> None:
    rig = start(STEADY)
    rig.process(UNKNOWN)
    rig.process(UNCHANGED)
    rig.later(MAX_UNKNOWN_SECONDS)
    rig.process(UNKNOWN)
    assert rig.trial.pinned


def held_until(time: str) -> Trial:
    return replace(STEADY, hold=Hold(at=AT, why="freeze", until=time))


def test_snapshot_is_scheduled_for_hold_expiry(start) -> None:
    rig = start(held_until("2026-01-01T01:00:00Z"))
    rig.process(UNCHANGED)
    assert rig.troubles == {}
    assert rig.starts_after(3601, "snapshot")


@pytest.mark.parametrize("is_synchronised", [True, False])
def test_hold_expires_only_with_synchronised_clock(start, is_synchronised) -> None:
    rig = start(held_until("2025-01-01T00:00:00Z"))
    rig.bus.is_synchronised = is_synchronised
    rig.identify(UNCHANGED)
    assert rig.troubles == {}, "the clock has not been checked yet"
    rig.process(UNCHANGED)
    assert (rig.trial.hold is None) is is_synchronised
    assert ("hold" in rig.troubles) is not is_synchronised
    assert rig.starts_after(LOOK_AGAIN, "snapshot") is not is_synchronised


# --- requests


def test_package_run_blocks_drill_request_but_not_hold_request(start) -> None:
    rig = start(replace(STEADY, judged=SOUND))
    wanted = ("drill", "panic")
    assert rig.requests.why_refused(wanted) == ""
    rig.begin_package_run()
    rig.snapshots.process_hook_notes()
    assert rig.requests.why_refused(wanted) == "a package run is under way (apt)"
    assert rig.requests.why_refused(("hold", "freeze", "")) == ""
    assert rig.requests.why_refused(("release",)) == "nothing is held"


@pytest.mark.parametrize(
    ("trial", "recalled", "changes"),
    [(BLESSED, NEW, True), (BLESSED, OTHER, False), (of_last_boot(BLESSED), NEW, False)],
)
def test_recall_applies_only_to_known_good_and_only_after_boot_is_identified(
    start, trial, recalled, changes
) -> None:
    rig = start(trial)
    event = Recalled(
        at="2026-01-01T12:00:00Z", fingerprint=recalled.boot_set.fingerprint, why="it leaks"
    )
    rig.runner.handle_recall(event)
    assert rig.later() == (["pin", "snapshot"] if changes else [])


def test_retry_request_from_node_object_clears_failure_and_triggers_snapshot(start) -> None:
    rig = start(RECOVERED)
    request_records.RETRY_REQUEST.save(rig.host, AT)
    rig.runner.node.worker.on_end("done")
    assert (rig.trial.condemned, rig.snapshots.stale, rig.later()) == ((), True, ["snapshot"])
    assert not rig.host.exists(request_records.RETRY_REQUEST)


def test_failure_of_node_worker_is_reported_and_decision_is_still_published(start) -> None:
    rig = start(RECOVERED)
    rig.leave_trouble("node", HostError("no route"))
    rig.runner.node.worker.on_end("failed")
    assert rig.troubles == {"node": "no route"}
    assert rig.observer.decisions == [Decision(trial=RECOVERED)]
