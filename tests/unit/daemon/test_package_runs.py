"""The journal on disk: notes and package lists are let go only once they are remembered."""

import json
import shutil
from pathlib import Path

import pytest

from tests.fakes.folder import folder_host, write
from tests.fakes.locks import held
from tests.unit.report.states import next_boot
from trialboot.core.basic_host_facts import BootId, Unknown
from trialboot.core.errors import StoreError
from trialboot.core.packages.package_changes import PackageChange
from trialboot.core.packages.transaction import PackageRunState
from trialboot.daemon.package_runs import MAX_BYTES, PackageRuns
from trialboot.host import records
from trialboot.host.record_repair import read_notes_about_lost_records
from trialboot.readers.package_hook_notes import FOLDER
from trialboot.records import package_records
from trialboot.records.package_records import JOURNAL

BOOT = BootId("boot-now")
APT = 777
TIME = "2026-01-01T00:00:00Z"
KERNEL = "linux-image-6.2 - - none < 6.2 amd64 none /a.deb"


class Place:
    """A host that is a folder, with an apt that lives or not."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self.host = folder_host(root)
        (root / FOLDER.lstrip("/")).mkdir(parents=True)
        self.write("/proc/uptime", "900.00 1.00")
        self.write(f"/proc/{APT}/stat", f"{APT} (apt-get) S {'0 ' * 18}1000 0\n")

    def write(self, path: str, text: str) -> None:
        write(self.root, path, text)

    def note(self, at: int, event: str, *plan: str, chain: str = f"{APT}:apt-get") -> None:
        lines = [f"event={event}", f"up={at}.00", f"boot={BOOT}", f"pid={at}", f"chain={chain}"]
        lines += [f"pkg={step}" for step in plan]
        self.write(f"{FOLDER}/{at:013}-{at}-{event}.ev", "\n".join([*lines, "end", ""]))

    def notes(self) -> list[str]:
        return sorted(path.name for path in (self.root / FOLDER.lstrip("/")).iterdir())

    def runs(self) -> PackageRuns:
        return PackageRuns(self.host, BOOT)


def import_notes(runs: PackageRuns):
    """Do with the notes what one turn of the daemon does."""
    notes = runs.import_hook_notes()
    runs.delete_imported_notes()
    return notes


def is_running(runs: PackageRuns) -> bool:
    """Look at the processes once more, without a new note."""
    import_notes(runs)
    return bool(runs.active_package_manager)


@pytest.fixture
def place(tmp_path: Path) -> Place:
    return Place(tmp_path)


def test_package_journal_is_not_written_if_hooks_left_no_notes(place: Place) -> None:
    assert import_notes(place.runs()) == ()
    assert not (place.root / JOURNAL.lstrip("/")).exists()


def test_package_run_is_active_from_its_begin_hook_to_its_end_hook(place: Place) -> None:
    runs = place.runs()
    place.note(300, "begin", KERNEL)
    assert import_notes(runs)
    assert runs.active_package_manager == "apt"
    assert place.notes() == []
    place.note(310, "end")
    assert len(import_notes(runs)) == 1
    assert (runs.last_run_affects_boot, runs.active_package_manager) == (True, "")


def test_installing_unrelated_package_is_not_marked_as_affecting_boot(place: Place) -> None:
    runs = place.runs()
    place.note(300, "begin", "vim - - none < 9 amd64 none /vim.deb")
    place.note(310, "end")
    import_notes(runs)
    assert runs.last_run_affects_boot is False


def test_package_journal_survives_daemon_restart(place: Place) -> None:
    place.note(300, "begin", KERNEL)
    import_notes(place.runs())
    assert place.runs().active_package_manager == "apt"


def test_notes_from_hooks_are_kept_while_package_journal_is_unwritable(place: Place) -> None:
    runs = place.runs()
    place.note(300, "begin", KERNEL)
    (place.root / JOURNAL.lstrip("/")).mkdir()
    (place.root / "run").touch()  # memory does not take it either
    with pytest.raises(StoreError):
        import_notes(runs)
    assert len(place.notes()) == 1
    (place.root / JOURNAL.lstrip("/")).rmdir()
    assert import_notes(runs)
    assert place.notes() == []


def test_package_run_is_marked_interrupted_when_apt_process_dies(place: Place) -> None:
    runs = place.runs()
    place.note(300, "begin", KERNEL)
    import_notes(runs)
    assert is_running(runs)
    shutil.rmtree(place.root / f"proc/{APT}")
    assert not is_running(runs)
    assert runs.journal[-1].state is PackageRunState.INTERRUPTED


def test_package_run_without_known_process_ends_after_ten_idle_minutes(place: Place) -> None:
    runs = place.runs()
    place.note(300, "begin", KERNEL, chain="")
    import_notes(runs)
    place.write("/proc/uptime", "899.00 1.00")
    assert is_running(runs)
    place.write("/proc/uptime", "901.00 1.00")
    assert not is_running(runs)
    ended = runs.reconcile_with_snapshot(next_boot(), TIME)
    assert ended is not None
    assert ended.state is PackageRunState.INTERRUPTED


DPKG = "var/lib/dpkg/lock"


def test_package_run_of_killed_apt_stays_active_while_dpkg_lock_is_held(place: Place) -> None:
    runs = place.runs()
    place.note(300, "begin", KERNEL)
    import_notes(runs)
    shutil.rmtree(place.root / f"proc/{APT}")
    with held(write(place.root, DPKG)):
        assert is_running(runs)
        assert runs.reconcile_with_snapshot(next_boot(), TIME) is None
        assert runs.active_package_manager == "apt"
    assert not is_running(runs)
    assert runs.journal[-1].why.endswith("is gone and never reported its end")


def test_idle_package_run_ends_once_dpkg_lock_is_free_even_if_apt_is_alive(place: Place) -> None:
    runs = place.runs()
    place.note(300, "begin", KERNEL)
    import_notes(runs)
    place.write("/proc/uptime", "901.00 1.00")
    with held(write(place.root, DPKG)):
        assert is_running(runs)
    assert not is_running(runs)
    assert (runs.active_package_manager, runs.journal[-1].why) == ("", "it never reported its end")


def test_snapshot_closes_finished_package_run_and_stores_new_package_list(place: Place) -> None:
    runs = place.runs()
    place.note(300, "begin", KERNEL)
    place.note(310, "end")
    import_notes(runs)
    place.write(package_records.PACKAGES_SEEN, "newer")
    ended = runs.reconcile_with_snapshot(next_boot(), TIME)
    assert ended is not None
    assert (ended.state, ended.settled) == (PackageRunState.CLOSED, True)
    assert place.host.read_text(package_records.PACKAGES) == "newer"
    assert not place.host.exists(package_records.PACKAGES_SEEN)
    assert runs.reconcile_with_snapshot(next_boot(), TIME) is None


NOT_READ = Unknown("the database cannot be read")


def test_new_package_list_is_stored_only_after_its_changes_are_recorded(place: Place) -> None:
    """A snapshot saw a newer list, the daemon died, the next snapshot could read nothing."""
    runs = place.runs()
    records.save(place.host, package_records.PACKAGES, ())
    place.write(package_records.PACKAGES_SEEN, "newer")
    runs.reconcile_with_snapshot(next_boot(packages=NOT_READ), TIME)
    assert place.host.read_text(package_records.PACKAGES_SEEN) == "newer"
    change = PackageChange(name="a", architecture="all", before="1", after="2")
    ended = runs.reconcile_with_snapshot(next_boot(packages=(change,)), TIME)
    assert ended is not None
    assert ended.changes == (change,)
    assert place.host.read_text(package_records.PACKAGES) == "newer"


@pytest.mark.parametrize("before", [None, "", "no list"])
def test_first_package_list_becomes_the_baseline(place: Place, before: str | None) -> None:
    if before is not None:
        place.write(package_records.PACKAGES, before)
    place.write(package_records.PACKAGES_SEEN, "first")
    place.runs().reconcile_with_snapshot(next_boot(packages=NOT_READ), TIME)
    assert place.host.read_text(package_records.PACKAGES) == "first"


def test_oversized_package_journal_is_moved_aside(place: Place) -> None:
    records.save(place.host, JOURNAL, ())
    path = place.root / JOURNAL.lstrip("/")
    path.write_bytes(path.read_bytes().ljust(MAX_BYTES))
    place.runs()
    assert read_notes_about_lost_records(place.host) == ()
    path.write_bytes(path.read_bytes() + b" ")
    place.runs()
    assert f"has {MAX_BYTES + 1} bytes" in read_notes_about_lost_records(place.host)[0]
    assert not path.exists()


def test_unreadable_package_journal_is_moved_aside(place: Place) -> None:
    place.write(JOURNAL, json.dumps({"format": 9}))
    runs = place.runs()
    assert runs.journal == ()
    assert "it was set aside as" in read_notes_about_lost_records(place.host)[0]
    assert list((place.root / "var/lib/trialboot").glob("transactions.json.unreadable-*"))


def test_corrupt_package_journal_that_cannot_be_moved_aside_causes_no_crash(place: Place) -> None:
    place.write(JOURNAL, json.dumps({"format": 9}))
    stamp = place.host.now().strftime("%Y%m%dT%H%M%SZ")
    place.write(f"{JOURNAL}.unreadable-{stamp}/in-its-way", "")
    runs = place.runs()
    assert runs.journal == ()
    assert f"{JOURNAL} cannot be set aside: " in read_notes_about_lost_records(place.host)[0]


def test_note_is_imported_once_although_it_stays_until_the_turn_ends(place: Place) -> None:
    place.note(10, "begin")
    runs = place.runs()
    assert [len(runs.import_hook_notes()) for _ in range(2)] == [1, 0]
    assert len(place.notes()) == 1
    runs.delete_imported_notes()
    assert place.notes() == []
