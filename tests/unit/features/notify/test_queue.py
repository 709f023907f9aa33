"""What is still to be told is kept in its order, whatever the disk does."""

import pytest

from trialboot.core.errors import StoreError
from trialboot.features.notify import queue
from trialboot.features.notify.rules.notification import (
    Notification,
    NotifiedEvent,
    PendingDelivery,
)


def delivery(text="t", program="10-a"):
    event = Notification(event=NotifiedEvent.BLESSED, text=text, at="now", boot="b")
    return PendingDelivery(program=program, notification=event)


def taken(host, *without):
    found = []
    while queued := queue.read_oldest_queued_delivery(host, without):
        found.append(queued.delivery.notification.text)
        queue.remove_queued_delivery(queued)
    return found


def full(host, folder):
    """Have a file where the folder should be."""
    path = host.path(folder)
    path.parent.mkdir(parents=True, exist_ok=True)
    path.touch()


def test_queued_deliveries_are_returned_intact_and_in_order(host):
    assert queue.read_oldest_queued_delivery(host) is None
    queue.enqueue_deliveries(host, [delivery("one"), delivery("two")])
    queue.enqueue_deliveries(host, [delivery("thr\udcffe")])
    assert queue.has_pending_deliveries(host)
    assert queue.read_oldest_queued_delivery(host).delivery == delivery("one")
    assert taken(host) == ["one", "two", "thr\udcffe"]
    assert not queue.has_pending_deliveries(host)


def test_deliveries_for_excluded_program_are_skipped_and_kept(host):
    queue.enqueue_deliveries(host, [delivery("one"), delivery("two", "20-b"), delivery("three")])
    assert taken(host, "10-a") == ["two"]
    assert taken(host) == ["one", "three"]


def test_full_queue_drops_oldest_deliveries(host):
    queue.enqueue_deliveries(
        host, [delivery(str(number)) for number in range(queue.MAX_NOTICES + 3)]
    )
    assert taken(host)[:2] == ["3", "4"]


def test_unwritable_queue_falls_back_to_runtime_directory_and_keeps_order(host):
    full(host, queue.FOLDER)
    queue.enqueue_deliveries(host, [delivery("one")])
    assert len(list(host.path(queue.BESIDE).iterdir())) == 1
    host.path(queue.FOLDER).unlink()
    queue.enqueue_deliveries(host, [delivery("two")])
    assert taken(host) == ["one", "two"]


def test_enqueue_raises_if_queue_and_fallback_are_both_unwritable(host):
    full(host, queue.FOLDER)
    full(host, queue.BESIDE)
    with pytest.raises(StoreError, match=r"cannot be stored: /run/trialboot/notices: "):
        queue.enqueue_deliveries(host, [delivery()])


@pytest.mark.parametrize("content", ["", "[]", '{"format": 2}', '{"format": 1, "value": {}}'])
def test_corrupt_file_is_moved_aside_and_does_not_block_queue(host, content):
    queue.enqueue_deliveries(host, [delivery("one"), delivery("two")])
    damaged = queue.read_oldest_queued_delivery(host).path
    damaged.write_text(content)
    assert taken(host) == ["two"]
    (kept,) = damaged.parent.iterdir()
    assert kept.name == f"{damaged.name}.unreadable-20260101T120000Z"
    assert kept.read_text() == content
