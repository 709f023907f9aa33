"""A record that is lost or damaged is read from its copy, written anew, and told."""

from pathlib import Path
from typing import Final

import pytest

from tests.fakes.folder import folder_host
from trialboot.core.errors import StoreError
from trialboot.core.facts import Unknown
from trialboot.features.load_test.object_store import MANIFEST
from trialboot.features.rehearsal.last_result import RECORD
from trialboot.host import record_repair, records
from trialboot.host.door import Host
from trialboot.writers import store
from trialboot.writers.contracts import CONTRACTS

REACHED: Final = "/var/lib/trialboot/reached.json"
WORDS: Final = tuple[str, ...]
NEWER: Final = '{"format": 2, "value": {"reached": ["gateway"]}}'
"""As a later release may write it."""


@pytest.fixture
def host(tmp_path: Path) -> Host:
    (tmp_path / "proc").mkdir()
    up(tmp_path, 100)
    return folder_host(tmp_path)


def up(root: Path, seconds: float) -> None:
    (root / "proc/uptime").write_text(f"{seconds:.2f} 0.00\n")


def file_of(host: Host, path: str = REACHED) -> Path:
    return host.path(path)


def copy_of(host: Host) -> Path:
    return host.path("/var/lib/trialboot/copies/reached.json")


def test_the_records_that_decide_something_have_a_copy() -> None:
    assert {
        *(f"{store.STATE}/decision.json", CONTRACTS, store.REACHED, MANIFEST, RECORD),
        *(store.DESIRED, store.DELIVERED, store.MEMBERSHIP),
    } == records.COPIED


def test_other_records_have_none(host: Host) -> None:
    records.save(host, store.COUNTERS, ())
    assert not host.path("/var/lib/trialboot/copies").exists()


@pytest.mark.parametrize("damage", [None, "", "{", '{"format": 1, "value": ["a", ', NEWER])
def test_a_lost_record_is_read_from_its_copy_and_written_anew(
    host: Host, damage: str | None
) -> None:
    records.save(host, REACHED, ("a", "b"))
    if damage is None:
        file_of(host).unlink()
    else:
        file_of(host).write_text(damage)
    assert records.load(host, REACHED, WORDS) == ("a", "b")

    text = record_repair.repair(host, REACHED, WORDS)
    assert text.endswith("; its copy took its place")
    assert records.load_file(file_of(host), WORDS, "") == ("a", "b")
    (told,) = record_repair.losses(host)
    assert told == f"{text}. Nothing else is lost: look for errors of this disk"
    aside = [path.read_text() for path in records.set_aside_files(host, REACHED)]
    assert aside == ([] if damage is None else [damage]), "what could not be read is kept"


def test_a_whole_record_gets_the_copy_that_an_older_release_did_not_write(host: Host) -> None:
    records.save(host, REACHED, ("new",))
    file_of(host).write_bytes(records.as_record(("older release",)))
    assert record_repair.repair(host, REACHED, WORDS) == ""
    assert copy_of(host).read_bytes() == file_of(host).read_bytes()
    assert record_repair.losses(host) == ()


def test_a_copy_that_the_disk_does_not_give_is_written_anew(host: Host) -> None:
    records.save(host, REACHED, ("a",))
    copy_of(host).unlink()
    copy_of(host).symlink_to("/proc/self/mem")  # reading it fails with EIO
    assert record_repair.repair(host, REACHED, WORDS) == ""
    assert copy_of(host).read_bytes() == file_of(host).read_bytes()


def test_what_cannot_be_read_anywhere_stays_unknown_and_where_it_is(host: Host) -> None:
    records.save(host, REACHED, ("a",))
    file_of(host).write_text("{")
    copy_of(host).write_text("[")
    assert record_repair.repair(host, REACHED, WORDS, from_older=True) == ""
    found = records.load(host, REACHED, WORDS)
    assert isinstance(found, Unknown)
    assert found.why.startswith(f"{REACHED}: ")
    assert file_of(host).read_text() == "{"


def test_a_record_that_is_gone_and_has_a_damaged_copy_was_there(host: Host) -> None:
    records.save(host, REACHED, ("a",))
    file_of(host).unlink()
    copy_of(host).write_text("[")
    found = records.load(host, REACHED, WORDS)
    assert isinstance(found, Unknown)
    aside = records.set_aside(host, REACHED)
    assert host.path(aside).read_text() == "["
    assert records.load(host, REACHED, WORDS) is None


def test_where_all_is_gone_the_newest_file_counts_that_can_be_read_again(host: Host) -> None:
    for time, words in (("20260101", ("old",)), ("20260301", ("new",))):
        records.save(host, f"{REACHED}.unreadable-{time}T000000Z", words)
    newest = file_of(host, f"{REACHED}.unreadable-20260401T000000Z")
    newest.write_text("{")
    assert record_repair.repair(host, REACHED, WORDS) == ""
    assert record_repair.repair(host, REACHED, WORDS, from_older=True) == (
        f"{REACHED} was gone; reached.json.unreadable-20260301T000000Z took its place"
    )
    assert records.load(host, REACHED, WORDS) == ("new",)
    assert len(records.set_aside_files(host, REACHED)) == 3


def test_what_is_there_wins_over_what_was_set_aside(host: Host) -> None:
    records.save(host, f"{REACHED}.unreadable-20990101T000000Z", ("set aside",))
    records.save(host, REACHED, ("present",))
    assert record_repair.repair(host, REACHED, WORDS, from_older=True) == ""
    assert records.load(host, REACHED, WORDS) == ("present",)


def test_without_any_file_there_is_no_record(host: Host) -> None:
    assert record_repair.repair(host, REACHED, WORDS, from_older=True) == ""
    assert records.load(host, REACHED, WORDS) is None


def test_a_copy_that_cannot_be_renewed_is_deleted(host: Host) -> None:
    records.save(host, REACHED, ("old",))
    copy_of(host).with_name(".reached.json.draft").mkdir()  # as on a full disk
    records.save(host, REACHED, ("new",))
    assert not copy_of(host).exists(), "an old one would mislead"
    assert records.load(host, REACHED, WORDS) == ("new",)


def test_a_disk_that_takes_nothing_is_an_error_and_the_copy_is_still_read(host: Host) -> None:
    records.save(host, REACHED, ("a",))
    file_of(host).unlink()
    file_of(host).with_name(".reached.json.draft").mkdir()
    with pytest.raises(StoreError, match=r"reached\.json cannot be restored: "):
        record_repair.repair(host, REACHED, WORDS)
    assert records.load(host, REACHED, WORDS) == ("a",)


# --- what is told -------------------------------------------------------------------------------


def test_a_repaired_record_is_told_for_a_day_and_a_lost_one_until_there_is_one_again(
    host: Host, tmp_path: Path
) -> None:
    record_repair.report_loss(host, REACHED, "repaired", is_repaired=True)
    record_repair.report_loss(host, CONTRACTS, "lost")
    assert record_repair.losses(host) == ("lost", "repaired")
    up(tmp_path, 100 + record_repair.SHOWN + 1)
    assert record_repair.losses(host) == ("lost",)
    record_repair.forget(host, CONTRACTS)
    assert record_repair.losses(host) == ()


def test_a_repaired_record_is_not_forgotten_at_once(host: Host) -> None:
    record_repair.report_loss(host, REACHED, "repaired", is_repaired=True)
    record_repair.forget(host, REACHED)
    assert record_repair.losses(host) == ("repaired",)


def test_what_cannot_be_told_stops_nothing(tmp_path: Path) -> None:
    record_repair.report_loss(folder_host(tmp_path), REACHED, "without an uptime")
    assert list(tmp_path.iterdir()) == []
