"""Marks of boots are kept from one one-shot to the next, on hosts whose loader is pinned."""

import os
from pathlib import Path

import pytest

from tests.fakes.folder import folder_host
from trialboot.core.facts import BootId, EntryId
from trialboot.core.trial.marks import Foretold, Mark
from trialboot.host.door import Host
from trialboot.nextboot.boot_marks import (
    FORETOLD,
    MARKS,
    end_marks,
    foretell,
    read_foretold,
    read_marks,
    renew_marks,
)

NOW = 1_700_000_000
FORETOLD_BY_A = Foretold(boot=BootId("a"), entry=EntryId("first"), once=True)


def leave(host: Host, boot: str, age: int = 0) -> None:
    """Write a mark as packaging/boot/leave-mark does, some seconds ago."""
    place = host.path(f"{MARKS}/{boot}.mark")
    place.write_text("version=Linux version 6.1 (x)\nline=ro\nselected=\nneed=\nend\n")
    os.utime(place, (NOW - age, NOW - age))


def boots(marks: tuple[Mark, ...]) -> list[str]:
    return [mark.boot for mark in marks]


@pytest.fixture
def host(tmp_path: Path) -> Host:
    made = folder_host(tmp_path)
    foretell(made, FORETOLD_BY_A)
    return made


def test_the_boots_before_this_one_are_read_in_their_order(host: Host) -> None:
    for boot, age in (("b", 10), ("c", 20), ("now", 0)):
        leave(host, boot, age)
    assert boots(read_marks(host, BootId("now"))) == ["c", "b"]
    assert read_foretold(host, BootId("now")) == FORETOLD_BY_A
    assert read_foretold(host, BootId("a")) is None, "it is about the boot after this one"


def test_a_new_one_shot_begins_anew(host: Host) -> None:
    leave(host, "b")
    renew_marks(host)
    assert read_marks(host, BootId("now")) == ()
    assert read_foretold(host, BootId("now")) is None
    assert host.exists(MARKS), "the next boots leave marks"


def test_the_first_one_shot_lets_boots_leave_marks(tmp_path: Path) -> None:
    made = folder_host(tmp_path)
    renew_marks(made)  # a power cut may end this boot: no shutdown foretells anything
    leave(made, "b")
    assert boots(read_marks(made, BootId("now"))) == ["b"]


def test_a_damaged_mark_hides_no_other(host: Host) -> None:
    leave(host, "b")
    host.path(f"{MARKS}/c.mark").write_text("version=Linux version 6.1\nli")
    host.path(f"{MARKS}/d.mark").mkdir()
    assert boots(read_marks(host, BootId("now"))) == ["b"]


def test_nothing_is_left_where_nothing_is_pinned(host: Host) -> None:
    leave(host, "b")
    end_marks(host)
    assert not host.exists(MARKS)
    assert not host.exists(FORETOLD)
    end_marks(host)
