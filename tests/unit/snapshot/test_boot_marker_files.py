"""Marks of boots are kept from one one-shot to the next, on hosts whose loader is pinned."""

import os
from pathlib import Path

import pytest

from tests.fakes.folder import folder_host
from trialboot.core.basic_host_facts import BootId, EntryId
from trialboot.core.trial.queries.boot_marker_evidence import BootMarker, PredictedBoot
from trialboot.host.host import Host
from trialboot.records.expected_boot_records import FORETOLD
from trialboot.snapshot.boot_marker_files import (
    MARKS,
    disable_boot_markers,
    read_boot_markers,
    read_predicted_boot_entry,
    read_seconds_down_before_this_boot,
    reset_boot_markers,
    save_predicted_boot_entry,
)

NOW = 1_700_000_000
FORETOLD_BY_A = PredictedBoot(boot=BootId("a"), entry=EntryId("first"), once=True)


def leave(host: Host, boot: str, age: int = 0) -> None:
    """Write a mark as packaging/node/boot/leave-mark does, some seconds ago."""
    place = host.path(f"{MARKS}/{boot}.mark")
    place.write_text("version=Linux version 6.1 (x)\nline=ro\nselected=\nneed=\nend\n")
    os.utime(place, (NOW - age, NOW - age))


def boots(marks: tuple[BootMarker, ...]) -> list[str]:
    return [mark.boot for mark in marks]


@pytest.fixture
def host(tmp_path: Path) -> Host:
    made = folder_host(tmp_path)
    save_predicted_boot_entry(made, FORETOLD_BY_A)
    return made


def test_marks_of_earlier_boots_are_read_oldest_first(host: Host) -> None:
    for boot, age in (("b", 10), ("c", 20), ("now", 0)):
        leave(host, boot, age)
    assert boots(read_boot_markers(host, BootId("now"))) == ["c", "b"]
    assert read_predicted_boot_entry(host, BootId("now")) == FORETOLD_BY_A
    assert read_predicted_boot_entry(host, BootId("a")) is None, (
        "it is about the boot after this one"
    )


def test_silence_begins_at_the_last_shutdown_or_mark(host: Host) -> None:
    os.utime(host.path(FORETOLD), (NOW - 900, NOW - 900))
    leave(host, "now", -5)
    assert read_seconds_down_before_this_boot(host, BootId("now"), NOW) == 900
    leave(host, "b", 60)
    assert read_seconds_down_before_this_boot(host, BootId("now"), NOW) == 60
    reset_boot_markers(host)
    assert read_seconds_down_before_this_boot(host, BootId("now"), NOW) == 0


def test_new_one_shot_clears_earlier_marks(host: Host) -> None:
    leave(host, "b")
    reset_boot_markers(host)
    assert read_boot_markers(host, BootId("now")) == ()
    assert read_predicted_boot_entry(host, BootId("now")) is None
    assert host.exists(MARKS), "the next boots leave marks"


def test_first_one_shot_creates_marks_directory(tmp_path: Path) -> None:
    made = folder_host(tmp_path)
    reset_boot_markers(made)  # a power cut may end this boot: no shutdown foretells anything
    leave(made, "b")
    assert boots(read_boot_markers(made, BootId("now"))) == ["b"]


def test_corrupt_marks_are_skipped(host: Host) -> None:
    leave(host, "b")
    host.path(f"{MARKS}/c.mark").write_text("version=Linux version 6.1\nli")
    host.path(f"{MARKS}/d.mark").mkdir()
    assert boots(read_boot_markers(host, BootId("now"))) == ["b"]


def test_disabling_boot_marks_removes_all_files_idempotently(host: Host) -> None:
    leave(host, "b")
    disable_boot_markers(host)
    assert not host.exists(MARKS)
    assert not host.exists(FORETOLD)
    disable_boot_markers(host)
