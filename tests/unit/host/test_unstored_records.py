"""Records that the disk does not take are kept in memory, and stored in order when it does."""

import errno
import shutil
import stat
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from tests.fakes.folder import folder_host
from tests.unit.loaders.host_folder import refused_below
from trialboot.core.daemon_paths import STATE, UNSTORED
from trialboot.core.errors import StoreError
from trialboot.host import records
from trialboot.host.host import Host
from trialboot.host.records import Record, backup_copy_path, store_unstored
from trialboot.host.unstored_records import find_unstored_file, list_unstored

JOURNAL, RESULTS, SEEN, PACKAGES, OTHER = (
    Record(f"{STATE}/{name}.json", str)
    for name in ("transactions", "package-results", "packages-seen", "packages", "waiting")
)


@pytest.fixture
def host(tmp_path: Path) -> Host:
    made = folder_host(tmp_path)
    for record in (JOURNAL, RESULTS, PACKAGES, OTHER):
        record.save(made, "old")
    return made


@contextmanager
def read_only(host: Host) -> Iterator[None]:
    drafts = [block(host, each) for each in (RESULTS, backup_copy_path(RESULTS), OTHER)]
    yield
    for draft in drafts:
        draft.rmdir()


def block(host: Host, record: str) -> Path:
    """Let the disk refuse one record, as if it were too large."""
    draft = host.path(record).with_name(f".{host.path(record).name}.draft")
    draft.mkdir()
    return draft


def reboot(host: Host) -> None:
    shutil.rmtree(host.path("/run"))


def test_healthy_disk_leaves_nothing_in_memory(host: Host) -> None:
    RESULTS.remove(host)
    store_unstored(host)
    assert not host.exists(UNSTORED)


def test_refused_record_is_read_from_memory_until_the_reboot(host: Host) -> None:
    with read_only(host):
        RESULTS.save(host, "new")
        with pytest.raises(StoreError, match="cannot be written"):
            store_unstored(host)
    assert (RESULTS.load(host), list_unstored(host)) == ("new", (RESULTS,))
    reboot(host)
    assert RESULTS.load(host) == "old"


def test_only_root_can_read_an_unstored_record(host: Host) -> None:
    with read_only(host):
        RESULTS.save(host, "new")
    places = (host.path(UNSTORED), find_unstored_file(host, RESULTS))
    assert [stat.S_IMODE(each.stat().st_mode) for each in places] == [0o700, 0o600]


@pytest.mark.parametrize("value", ["new", None])
def test_change_reaches_the_disk_and_the_copy_once_there_is_room(host: Host, value) -> None:
    with read_only(host):
        RESULTS.save(host, value) if value else RESULTS.remove(host)
    assert (RESULTS.load(host), host.exists(RESULTS)) == (value, True)
    store_unstored(host)
    assert list_unstored(host) == ()
    assert (RESULTS.load(host), records.load(host, backup_copy_path(RESULTS), str)) == (value,) * 2


def test_value_that_needs_the_disk_is_not_kept_in_memory(host: Host) -> None:
    with read_only(host):
        RESULTS.save(host, "new")
        for save in (OTHER.save, RESULTS.save_on_disk):
            with pytest.raises(StoreError, match="make room or repair"):
                save(host, "newest")
    assert (OTHER.load(host), RESULTS.load(host)) == ("old", "new")
    RESULTS.save_on_disk(host, "newest")
    assert (RESULTS.load(host), list_unstored(host)) == ("newest", ())


def test_refusal_of_the_disk_is_raised_if_memory_is_full_too(host: Host) -> None:
    with refused_below(host.root, errno.ENOSPC), pytest.raises(StoreError, match=RESULTS):
        RESULTS.save(host, "new")


def test_no_record_overtakes_an_earlier_one(host: Host) -> None:
    SEEN.save(host, "new")
    block(host, JOURNAL)
    JOURNAL.save(host, "new")
    RESULTS.save(host, "new")
    records.rename(host, SEEN, PACKAGES)
    with pytest.raises(StoreError, match=JOURNAL):
        RESULTS.save_on_disk(host, "newest")
    assert [each.load(host) for each in (RESULTS, SEEN, PACKAGES)] == ["new", None, "new"]
    reboot(host)
    assert [each.load(host) for each in (JOURNAL, RESULTS, PACKAGES)] == ["old"] * 3


def test_small_records_are_stored_although_a_package_list_does_not_fit(host: Host) -> None:
    draft = block(host, SEEN)
    SEEN.save(host, "new")
    RESULTS.save(host, "new")
    assert list_unstored(host) == (SEEN,)
    records.rename(host, SEEN, PACKAGES)
    records.rename(host, SEEN, PACKAGES)
    draft.rmdir()
    store_unstored(host)
    assert (SEEN.load(host), PACKAGES.load(host), list_unstored(host)) == (None, "new", ())


def test_disk_counts_if_the_unstored_record_is_unreadable(host: Host) -> None:
    with read_only(host):
        RESULTS.save(host, "new")
    find_unstored_file(host, RESULTS).write_text("half")
    assert RESULTS.load(host) == "old"
