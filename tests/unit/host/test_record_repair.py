"""A record that is lost or damaged is read from its copy, written anew, and told."""

import errno
from pathlib import Path
from typing import Final

import pytest

from tests.fakes.folder import folder_host
from tests.unit.loaders.host_folder import refused_below
from trialboot.core import daemon_paths
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import StoreError
from trialboot.features.load_test.bpf_object_store import MANIFEST
from trialboot.features.rehearsal.last_result import RECORD
from trialboot.host import record_repair, records
from trialboot.host.host import Host
from trialboot.records import (
    cluster_view_records,
    duration_and_counter_records,
    fleet_records,
    node_object_records,
    package_result_records,
)
from trialboot.records.baseline_records import BASELINES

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


def test_critical_records_have_backup_copy() -> None:
    assert {
        *(
            f"{daemon_paths.STATE}/decision.json",
            BASELINES,
            cluster_view_records.REACHED,
            MANIFEST,
            RECORD,
        ),
        *(node_object_records.DESIRED, node_object_records.DELIVERED, fleet_records.MEMBERSHIP),
        *(package_result_records.RESULTS, package_result_records.TURN, daemon_paths.UPGRADE_STOPS),
    } == records.COPIED


def test_failed_save_leaves_backup_copy_unchanged(host: Host) -> None:
    records.save(host, REACHED, ("old",))
    with (
        refused_below(file_of(host).parent, errno.EIO, elsewhere="copies"),
        pytest.raises(StoreError, match="nothing was decided or done"),
    ):
        records.save(host, REACHED, ("new",))
    file_of(host).unlink()
    assert records.load(host, REACHED, WORDS) == ("old",)


def test_non_critical_record_has_no_backup_copy(host: Host) -> None:
    records.save(host, duration_and_counter_records.COUNTERS, ())
    assert not host.path("/var/lib/trialboot/copies").exists()


@pytest.mark.parametrize("damage", [None, "", "{", '{"format": 1, "value": ["a", ', NEWER])
def test_missing_or_corrupt_record_is_restored_from_copy(host: Host, damage: str | None) -> None:
    records.save(host, REACHED, ("a", "b"))
    if damage is None:
        file_of(host).unlink()
    else:
        file_of(host).write_text(damage)
    assert records.load(host, REACHED, WORDS) == ("a", "b")

    text = record_repair.repair_record(host, REACHED, WORDS)
    assert text.endswith("; its copy took its place")
    assert records.load_record_ignoring_backup(file_of(host), WORDS, "") == ("a", "b")
    (told,) = record_repair.read_notes_about_lost_records(host)
    assert told == f"{text}. Nothing else is lost: look for errors of this disk"
    aside = [path.read_text() for path in records.list_files_moved_aside(host, REACHED)]
    assert aside == ([] if damage is None else [damage]), "what could not be read is kept"


def test_stale_copy_is_refreshed_from_intact_record(host: Host) -> None:
    records.save(host, REACHED, ("new",))
    file_of(host).write_bytes(records.serialize_record(("older release",)))
    assert record_repair.repair_record(host, REACHED, WORDS) == ""
    assert copy_of(host).read_bytes() == file_of(host).read_bytes()
    assert record_repair.read_notes_about_lost_records(host) == ()


def test_unreadable_backup_copy_is_rewritten_from_record(host: Host) -> None:
    records.save(host, REACHED, ("a",))
    copy_of(host).unlink()
    copy_of(host).symlink_to("/proc/self/mem")  # reading it fails with EIO
    assert record_repair.repair_record(host, REACHED, WORDS) == ""
    assert copy_of(host).read_bytes() == file_of(host).read_bytes()


def test_corrupt_record_with_corrupt_copy_is_unknown_and_left_in_place(host: Host) -> None:
    records.save(host, REACHED, ("a",))
    file_of(host).write_text("{")
    copy_of(host).write_text("[")
    assert record_repair.repair_record(host, REACHED, WORDS, from_older=True) == ""
    found = records.load(host, REACHED, WORDS)
    assert isinstance(found, Unknown)
    assert found.why.startswith(f"{REACHED}: ")
    assert file_of(host).read_text() == "{"


def test_missing_record_with_corrupt_copy_loads_as_unknown(host: Host) -> None:
    records.save(host, REACHED, ("a",))
    file_of(host).unlink()
    copy_of(host).write_text("[")
    found = records.load(host, REACHED, WORDS)
    assert isinstance(found, Unknown)
    aside = records.move_unreadable_file_aside(host, REACHED)
    assert host.path(aside).read_text() == "["
    assert records.load(host, REACHED, WORDS) is None


def test_record_without_backup_is_restored_from_newest_valid_file_moved_aside(host: Host) -> None:
    for time, words in (("20260101", ("old",)), ("20260301", ("new",))):
        records.save(host, f"{REACHED}.unreadable-{time}T000000Z", words)
    newest = file_of(host, f"{REACHED}.unreadable-20260401T000000Z")
    newest.write_text("{")
    assert record_repair.repair_record(host, REACHED, WORDS) == ""
    assert record_repair.repair_record(host, REACHED, WORDS, from_older=True) == (
        f"{REACHED} was gone; reached.json.unreadable-20260301T000000Z took its place"
    )
    assert records.load(host, REACHED, WORDS) == ("new",)
    assert len(records.list_files_moved_aside(host, REACHED)) == 3


def test_existing_record_is_preferred_to_a_file_that_was_moved_aside(host: Host) -> None:
    records.save(host, f"{REACHED}.unreadable-20990101T000000Z", ("set aside",))
    records.save(host, REACHED, ("present",))
    assert record_repair.repair_record(host, REACHED, WORDS, from_older=True) == ""
    assert records.load(host, REACHED, WORDS) == ("present",)


def test_record_without_any_file_loads_as_none(host: Host) -> None:
    assert record_repair.repair_record(host, REACHED, WORDS, from_older=True) == ""
    assert records.load(host, REACHED, WORDS) is None


def test_stale_backup_copy_is_deleted_if_update_fails(host: Host) -> None:
    records.save(host, REACHED, ("old",))
    copy_of(host).with_name(".reached.json.draft").mkdir()  # as on a full disk
    records.save(host, REACHED, ("new",))
    assert not copy_of(host).exists(), "an old one would mislead"
    assert records.load(host, REACHED, WORDS) == ("new",)


def test_failed_restore_raises_error_and_record_still_loads_from_backup(host: Host) -> None:
    records.save(host, REACHED, ("a",))
    file_of(host).unlink()
    file_of(host).with_name(".reached.json.draft").mkdir()
    with pytest.raises(StoreError, match=r"reached\.json cannot be restored: "):
        record_repair.repair_record(host, REACHED, WORDS)
    assert records.load(host, REACHED, WORDS) == ("a",)


# --- what is told -------------------------------------------------------------------------------


def test_note_about_repaired_record_expires_but_note_about_lost_record_stays(
    host: Host, tmp_path: Path
) -> None:
    record_repair.save_note_about_lost_record(host, REACHED, "repaired", is_repaired=True)
    record_repair.save_note_about_lost_record(host, BASELINES, "lost")
    assert record_repair.read_notes_about_lost_records(host) == ("lost", "repaired")
    up(tmp_path, 100 + record_repair.SHOWN + 1)
    assert record_repair.read_notes_about_lost_records(host) == ("lost",)
    record_repair.delete_note_about_lost_record(host, BASELINES)
    assert record_repair.read_notes_about_lost_records(host) == ()


def test_note_about_repaired_record_is_not_deleted_like_note_about_lost_record(host: Host) -> None:
    record_repair.save_note_about_lost_record(host, REACHED, "repaired", is_repaired=True)
    record_repair.delete_note_about_lost_record(host, REACHED)
    assert record_repair.read_notes_about_lost_records(host) == ("repaired",)


def test_note_about_lost_record_is_not_stored_if_uptime_is_unavailable(tmp_path: Path) -> None:
    record_repair.save_note_about_lost_record(folder_host(tmp_path), REACHED, "without an uptime")
    assert list(tmp_path.iterdir()) == []
