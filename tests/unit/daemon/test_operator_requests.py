"""Tests that a request is on disk when it is confirmed, and what becomes of it then."""

import pytest

from tests.fakes.folder import write
from tests.unit.core.trial.samples import AT, GOOD, HERE, LATER, LEAVING, NEW, STEADY, TRYING, seen
from trialboot.core.errors import HostError, StoreError
from trialboot.core.trial.actions import ForgetOnce, Reboot, SecureRollback
from trialboot.records.request_records import RETRY_REQUEST, WAITING_REQUEST

HOLD, BLESS = ("hold", "freeze", ""), ("bless", "it works")


def with_waiting_bless(start):
    rig = start(TRYING, ForgetOnce())
    rig.scheduler.run_due_work()
    rig.requests.submit(BLESS)
    assert rig.stored.trial == TRYING
    return rig


def test_hold_is_stored_and_published_at_once(start) -> None:
    rig = start(STEADY)
    rig.requests.submit(HOLD)
    assert rig.stored.trial.hold.why == "freeze"
    assert (rig.observer.decisions, rig.later()) == ([rig.stored], ["snapshot"])


def test_hold_during_pin_is_stored_beside_the_unfinished_actions(start) -> None:
    rig = start(STEADY)
    rig.runner.process_event(seen(NEW))
    rig.scheduler.run_due_work()
    todo = rig.stored.todo
    rig.requests.submit(HOLD)
    assert (rig.stored.trial.hold.why, rig.stored.todo) == ("freeze", todo)
    assert rig.observer.decisions == []
    assert rig.later() == ["pin", "snapshot"]
    assert (rig.stored.trial.hold.why, rig.stored.todo) == ("freeze", ())


@pytest.mark.parametrize("request_", [HOLD, BLESS])
def test_request_that_cannot_be_stored_is_refused(start, request_) -> None:
    rig = start(TRYING)
    rig.break_disk()
    with pytest.raises(StoreError):
        rig.requests.submit(request_)
    assert rig.trial == TRYING


def test_roll_back_needs_no_disk(start) -> None:
    rig = start(TRYING)
    rig.break_disk()
    rig.requests.submit(("roll-back", "it is slow"))
    rig.settle()
    assert len(rig.bus.reboots) == 1


def test_bless_during_pin_is_carried_out_by_the_next_daemon(start) -> None:
    rig = with_waiting_bless(start)
    rig.start_daemon()
    rig.settle()
    assert (rig.stored.trial.known_good, rig.stored.todo) == (NEW.boot_set, ())
    assert not rig.host.exists(WAITING_REQUEST)


def test_waiting_request_is_visibly_refused_if_pin_fails(start, caplog) -> None:
    rig = with_waiting_bless(start)
    rig.pin_errors = [HostError("grubenv is read-only")]
    rig.settle()
    told = rig.stored.trial.story[-1].text
    assert told.startswith("'bless' was not carried out: the last decision")
    assert told in caplog.messages
    assert rig.state["story"][-1]["text"] == told


def test_waiting_request_does_not_apply_to_another_boot(start) -> None:
    rig = with_waiting_bless(start)
    write(rig.root, "/proc/sys/kernel/random/boot_id", LATER)
    rig.start_daemon()
    rig.settle()
    assert rig.trial.known_good == GOOD.boot_set
    assert rig.trial.story[-1].text == "'bless' was not carried out: the host has rebooted since"


def test_waiting_request_outlasts_a_broken_disk(start) -> None:
    rig = with_waiting_bless(start)
    rig.bus.dispatch_messages()
    rig.break_disk()
    rig.settle()
    rig.repair_disk()
    rig.later(60)
    assert rig.stored.trial.known_good == NEW.boot_set


def test_retry_from_the_node_object_is_not_consumed_while_it_is_refused(start) -> None:
    rig = start(LEAVING, SecureRollback(GOOD.boot_set), Reboot("worse", HERE))
    RETRY_REQUEST.save(rig.host, AT)
    rig.runner.node.worker.on_end("done")
    assert (rig.trial, rig.host.exists(RETRY_REQUEST)) == (LEAVING, True)
