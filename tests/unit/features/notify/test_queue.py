"""What is still to be told is kept in its order, whatever the disk does."""

import pytest

from trialboot.core.errors import StoreError
from trialboot.features.notify import queue
from trialboot.features.notify.rules.notification import Delivery, Notification, NotifiedEvent


def delivery(text="t", program="10-a"):
    event = Notification(event=NotifiedEvent.BLESSED, text=text, at="now", boot="b")
    return Delivery(program=program, notification=event)


def taken(host, *without):
    found = []
    while queued := queue.first(host, without):
        found.append(queued.delivery.notification.text)
        queue.remove(queued)
    return found


def full(host, folder):
    """Have a file where the folder should be."""
    path = host.path(folder)
    path.parent.mkdir(parents=True, exist_ok=True)
    path.touch()


def test_deliveries_come_back_whole_and_in_order(host):
    assert queue.first(host) is None
    queue.add(host, [delivery("one"), delivery("two")])
    queue.add(host, [delivery("thr\udcffe")])
    assert queue.is_any_waiting(host)
    assert queue.first(host).delivery == delivery("one")
    assert taken(host) == ["one", "two", "thr\udcffe"]
    assert not queue.is_any_waiting(host)


def test_those_of_a_program_that_waits_are_passed_over(host):
    queue.add(host, [delivery("one"), delivery("two", "20-b"), delivery("three")])
    assert taken(host, "10-a") == ["two"]
    assert taken(host) == ["one", "three"]


def test_the_oldest_go_where_nobody_takes_them(host):
    queue.add(host, [delivery(str(number)) for number in range(queue.MAX_NOTICES + 3)])
    assert taken(host)[:2] == ["3", "4"]


def test_while_the_disk_takes_nothing_they_wait_beside_it_in_their_order(host):
    full(host, queue.FOLDER)
    queue.add(host, [delivery("one")])
    assert len(list(host.path(queue.BESIDE).iterdir())) == 1
    host.path(queue.FOLDER).unlink()
    queue.add(host, [delivery("two")])
    assert taken(host) == ["one", "two"]


def test_what_can_be_stored_nowhere_is_trouble(host):
    full(host, queue.FOLDER)
    full(host, queue.BESIDE)
    with pytest.raises(StoreError, match=r"cannot be stored: /run/trialboot/notices: "):
        queue.add(host, [delivery()])


@pytest.mark.parametrize("content", ["", "[]", '{"format": 2}', '{"format": 1, "value": {}}'])
def test_a_damaged_file_is_kept_and_holds_nothing_up(host, content):
    queue.add(host, [delivery("one"), delivery("two")])
    damaged = queue.first(host).path
    damaged.write_text(content)
    assert taken(host) == ["two"]
    (kept,) = damaged.parent.iterdir()
    assert kept.name == f"{damaged.name}.unreadable-20260101T120000Z"
    assert kept.read_text() == content
