"""The operator's programs are run for real: each event once, in order, whatever they do."""

import json
import os
from datetime import datetime, timedelta, timezone

import pytest

from tests.unit.readers.operator_programs import NOTIFY, operator_program
from trialboot.core.errors import HostError
from trialboot.features.notify import queue, worker
from trialboot.features.notify.rules.notification import (
    Notification,
    NotifiedEvent,
    PendingDelivery,
)
from trialboot.host.host import Host
from trialboot.host.run_programs import run_program_with_limits

pytestmark = pytest.mark.skipif(os.getuid() != 0, reason="programs must belong to root")
AT = "2026-01-01T00:00:00Z"


@pytest.fixture
def host(tmp_path):
    kernel = tmp_path / "proc/sys/kernel"
    (kernel / "random").mkdir(parents=True)
    (kernel / "hostname").write_text("node7\n")
    (kernel / "osrelease").write_text("6.1-good\n")
    (kernel / "random/boot_id").write_text("boot-now\n")
    (tmp_path / "proc/uptime").write_text("900000.00 0.00\n")
    (tmp_path / "run/trialboot").mkdir(parents=True)
    return machine(tmp_path)


def machine(root, clock=lambda: 0.0, later=0.0):
    return Host(
        root=root,
        run_check=run_program_with_limits,
        monotonic=clock,
        now=lambda: datetime.now(timezone.utc) + timedelta(seconds=later),
    )


def program(host, name, script):
    """Install a program; `$log` is where it writes."""
    text = f"#!/bin/sh\nlog={host.root}/log\n{script}\n"
    operator_program(host.root, name, NOTIFY, script=text)


def happens(host, *texts, programs=("10-a",)):
    for text in texts:
        event = Notification(event=NotifiedEvent.BLESSED, text=text, at=AT, boot="b")
        queue.enqueue_deliveries(
            host, [PendingDelivery(program=each, notification=event) for each in programs]
        )


def log(host):
    path = host.root / "log"
    return path.read_text().splitlines() if path.exists() else []


def test_program_gets_event_and_message_as_arguments_and_json_on_stdin(host):
    program(host, "10-a", 'echo "$#|$1|$2|$TRIALBOOT_BOOT" >>$log; cat >>$log')
    happens(host, "all is well")
    worker.deliver_queued_notifications(host)
    first, *document = log(host)
    assert first == "2|blessed|node7: all is well|b"
    assert json.loads("\n".join(document)) == {
        "format": 1,
        "event": "blessed",
        "host": "node7",
        "line": "node7: all is well",
        "kernel": None,
        "candidate": None,
        "reasons": [],
        "time": AT,
        "boot": "b",
    }


def test_each_program_is_started_once_for_each_event_in_order(host):
    for name in ("10-a", "20-b"):
        program(host, name, f'echo "{name} $2" >>$log')
    happens(host, "one", "two", programs=("10-a", "20-b"))
    worker.deliver_queued_notifications(host)
    worker.deliver_queued_notifications(host)
    assert log(host) == [
        f"{name} node7: {text}" for text in ("one", "two") for name in ("10-a", "20-b")
    ]


def test_failing_program_is_retried_in_order_without_blocking_others(host):
    program(
        host, "10-a", f'[ -e {host.root}/up ] || {{ echo "no route"; exit 7; }}; echo "$2" >>$log'
    )
    program(host, "20-b", 'echo "b $2" >>$log')
    happens(host, "one", "two", programs=("10-a", "20-b"))
    with pytest.raises(HostError, match=r"^10-a said «no route» \(exit 7\)$"):
        worker.deliver_queued_notifications(host)
    assert log(host) == ["b node7: one", "b node7: two"]
    (host.root / "up").touch()
    worker.deliver_queued_notifications(host)
    assert log(host)[2:] == ["node7: one", "node7: two"]


def test_hanging_program_is_killed_at_timeout(host, monkeypatch):
    monkeypatch.setattr(worker, "SECONDS", 0.3)
    program(host, "10-a", "sleep 60")
    program(host, "20-b", 'echo "$2" >>$log')
    happens(host, "one", programs=("10-a", "20-b"))
    with pytest.raises(HostError, match=r"^10-a said nothing \(timed out after \d s\)$"):
        worker.deliver_queued_notifications(host)
    assert log(host) == ["node7: one"]


def test_event_older_than_a_day_is_dropped_after_one_last_attempt(host, capsys):
    program(host, "10-a", "echo try >>$log; exit 1")
    happens(host, "one")
    worker.deliver_queued_notifications(machine(host.root, later=worker.GIVEN_UP + 60))
    assert log(host) == ["try"]
    assert capsys.readouterr().out == "blessed: 10-a said nothing (exit 1)\n"
    assert not queue.has_pending_deliveries(host)


def test_wrong_clock_just_after_boot_does_not_expire_events(host):
    program(host, "10-a", "exit 1")
    happens(host, "one")
    (host.root / "proc/uptime").write_text("40.00 0.00\n")
    with pytest.raises(HostError, match="10-a said nothing"):
        worker.deliver_queued_notifications(machine(host.root, later=3e8))
    assert queue.has_pending_deliveries(host)


def test_events_not_delivered_within_total_time_limit_stay_queued(host):
    program(host, "10-a", 'echo "$2" >>$log')
    happens(host, "one", "two")
    clock = iter([0.0, 0.0, worker.MAX_SECONDS])
    worker.deliver_queued_notifications(machine(host.root, clock=lambda: next(clock)))
    assert log(host) == ["node7: one"]
    assert queue.has_pending_deliveries(host)


def test_world_writable_program_is_not_run_until_mode_is_fixed(host):
    program(host, "10-a", 'echo "$2" >>$log')
    path = host.root / "etc/trialboot/notify.d/10-a"
    path.chmod(0o777)
    happens(host, "one")
    with pytest.raises(HostError, match=r"^10-a was not run: users other than root can change it"):
        worker.deliver_queued_notifications(host)
    assert log(host) == []
    path.chmod(0o755)
    worker.deliver_queued_notifications(host)
    assert log(host) == ["node7: one"]


def test_events_for_removed_program_are_dropped(host):
    happens(host, "one")
    worker.deliver_queued_notifications(host)
    assert not queue.has_pending_deliveries(host)


def test_event_stays_queued_if_json_file_cannot_be_written(host):
    program(host, "10-a", 'echo "$2" >>$log')
    happens(host, "one")
    (host.root / "run/trialboot/.notification.json.draft").mkdir()
    with pytest.raises(
        HostError, match=r"was not run: /run/trialboot/notification\.json: Is a dir"
    ):
        worker.deliver_queued_notifications(host)
    assert queue.has_pending_deliveries(host)


def test_every_program_gets_one_test_notification_on_request(host):
    for name in ("10-a", "20-b"):
        program(host, name, 'echo "$1 $2" >>$log')
    host.path(worker.TEST).touch()
    worker.deliver_queued_notifications(host)
    worker.deliver_queued_notifications(host)
    line = "test node7: a test of the notifications; nothing has happened"
    assert log(host) == [line, line]
