"""The daemon's pause before a second trial, its clock of being behind, and observed boots."""

from dataclasses import replace

from tests.unit.core.trial.samples import (
    AT,
    BLESSED,
    FRESH,
    GOOD,
    HERE,
    NEW,
    PAUSED,
    RECOVERED,
    SOUND,
    WAITING,
    WORSE,
    judged,
)
from tests.unit.daemon.rig import Rig, next_boot_of
from trialboot.core.rollout.board import BoardMembership, Recall
from trialboot.core.trial.execution.observe_mode import ObservedBoot, ObservedBoots, OutcomeIfArmed
from trialboot.core.trial.queries.pending_update import PendingUpdate, PendingUpdateReason
from trialboot.core.trial.state import Trial
from trialboot.daemon.pending_update import PendingUpdateTracker
from trialboot.features.fleet.rules.polls.poll_orders import PollOrders
from trialboot.features.fleet.stored_poll_orders import ORDERS, load_poll_orders
from trialboot.records import duration_and_counter_records, fleet_records, node_object_records

UPDATED = next_boot_of(GOOD, NEW)
BEHIND = PendingUpdate(since=AT, release="6.1-new", reason=PendingUpdateReason.FLEET, why="wait")


def test_snapshot_follows_the_pause(start) -> None:
    rig = start(PAUSED)
    rig.process(UPDATED)
    assert rig.runner.second_trial_at == "2026-01-01T01:00:00Z"
    assert rig.starts_after(3601, "snapshot")
    rig.switch_to("observe")
    assert rig.runner.second_trial_at == ""


def test_final_failure_has_no_pause(start) -> None:
    rig = start(RECOVERED)
    rig.process(UPDATED)
    assert (rig.runner.second_trial_at, rig.later(86400)) == ("", [])


def test_behind_clock_survives_restarts_and_ignores_rewording(start) -> None:
    host = start(WAITING).host
    PendingUpdateTracker(host).update(WAITING, UPDATED, "wait")
    clock = PendingUpdateTracker(host)
    clock.update(WAITING, replace(UPDATED, taken_at="2026-02-01T00:00:00Z"), "soon")
    assert (duration_and_counter_records.load_pending_update(host), clock.behind) == (
        BEHIND,
        replace(BEHIND, why="soon"),
    )
    clock.update(BLESSED, next_boot_of(NEW, NEW), None)
    assert not host.exists(duration_and_counter_records.BEHIND)


def test_behind_clock_runs_in_memory_until_it_can_be_stored(start) -> None:
    host = start(WAITING).host
    host.path(duration_and_counter_records.BEHIND).mkdir()
    clock = PendingUpdateTracker(host)
    clock.update(WAITING, UPDATED, "wait")
    assert clock.behind == BEHIND
    host.path(duration_and_counter_records.BEHIND).rmdir()
    clock.update(WAITING, UPDATED, "wait")
    assert duration_and_counter_records.load_pending_update(host) == BEHIND


def observing(start) -> Rig:
    """Return a daemon in observe mode that has found a changed boot."""
    start(FRESH, mode="observe").process(judged(SOUND))
    rig = start(Trial(), mode="observe")
    rig.runner.next_boot = next_boot_of(NEW, NEW, good_entry="Linux 6.1-good")
    rig.identify(rig.runner.next_boot)
    return rig


def test_observed_failure_is_stored_and_nothing_is_done(start) -> None:
    rig = observing(start)
    rig.process(judged(WORSE))
    boot = ObservedBoot(
        boot=HERE,
        at=AT,
        target=NEW,
        good=GOOD.boot_set,
        result=OutcomeIfArmed.ROLL_BACK,
        why="verdict worse: because worse",
        reasons=WORSE.reasons,
    )
    stored = ObservedBoots(
        good=GOOD.boot_set, entry="Linux 6.1-good", unproven=HERE, boots=(boot,)
    )
    assert duration_and_counter_records.load_observed_boots(rig.host) == stored
    assert (rig.pinned, rig.bus.reboots, node_object_records.load_desired_state(rig.host)) == (
        [],
        [],
        None,
    )


def test_observed_boot_gets_another_verification_after_a_dead_worker(start) -> None:
    rig = observing(start)
    rig.judging.verifications.request()
    rig.settle()
    rig.bus.end("verify", "failed")
    rig.settle()
    assert (rig.trial.judged, rig.runner.observed.boots[-1].result) == (
        None,
        OutcomeIfArmed.PENDING,
    )


def test_unchanged_observation_is_not_stored_again(start) -> None:
    rig = observing(start)
    duration_and_counter_records.OBSERVED.remove(rig.host)
    rig.identify(rig.runner.next_boot)
    rig.process(rig.runner.next_boot)
    assert not rig.host.exists(duration_and_counter_records.OBSERVED)


def test_only_a_readable_record_says_that_a_board_was_seen(start) -> None:
    host, membership = start(FRESH).host, fleet_records.MEMBERSHIP
    assert not fleet_records.has_seen_board(host)
    for seen in (False, True):
        membership.save(host, BoardMembership(seen=seen))
        assert fleet_records.has_seen_board(host) is seen
    for file in host.root.rglob("fleet.json"):
        file.write_text("{")
    assert not fleet_records.has_seen_board(host)


def test_missing_or_damaged_orders_of_a_poll_order_nothing(start) -> None:
    host = start(FRESH).host
    assert load_poll_orders(host) == PollOrders()
    orders = PollOrders(recall=Recall(fingerprint="1a2b", part="", trouble="a hang"))
    ORDERS.save(host, orders)
    assert load_poll_orders(host) == orders
    next(host.root.rglob("fleet-orders.json")).write_text("{")
    assert load_poll_orders(host) == PollOrders()
