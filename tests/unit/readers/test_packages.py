"""The package database as dpkg keeps it, and apt's own record of its last run."""

import time
import tracemalloc
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.fakes.folder import write
from tests.unit.readers.package_records import RECORD, TEXT
from trialboot.core.basic_host_facts import Package, Unknown
from trialboot.core.packages.transaction import (
    AptHistoryRecord,
    HalfInstalledPackage,
    PackageDatabaseState,
)
from trialboot.host.host import Host
from trialboot.readers.packages import (
    HISTORY,
    STATUS,
    UPDATES,
    DpkgDatabase,
    parse_dpkg_status,
    parse_last_apt_history_record,
    read_dpkg_database,
)


@pytest.fixture(autouse=True)
def _in_utc(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    monkeypatch.setenv("TZ", "UTC")
    time.tzset()
    yield
    monkeypatch.undo()
    time.tzset()


def package(name: str, architecture: str, version: str) -> Package:
    return Package(name=name, architecture=architecture, version=version)


def half(name: str, state: str) -> HalfInstalledPackage:
    return HalfInstalledPackage(name=name, architecture="all", state=state)


def dpkg(root: Path, status: str | bytes | None = TEXT, history: str | None = None) -> Host:
    for path, text in ((STATUS, status), (HISTORY, history)):
        place = write(root, path, text or "")
        if text is None:
            place.unlink()
    return Host(root=root)


PACKAGES = (
    package("base", "all", "3"),
    package("broken", "all", "4"),
    package("waits", "all", "6"),
    package("zlib1g", "amd64", "1:1.2.13.dfsg-1"),
    package("zlib1g", "i386", "1:1.2.13.dfsg-1"),
)
HALF_DONE = (
    half("broken", "half-configured"),
    half("torn", "half-installed"),
    half("waits", "triggers-pending"),
)


def test_dpkg_status_yields_sorted_installed_and_unfinished_packages() -> None:
    assert parse_dpkg_status(TEXT.encode()) == (PACKAGES, HALF_DONE)


@pytest.mark.parametrize("text", ["", "\n\n\n", "Package: a\n", "Status: a ok installed\n"])
def test_empty_dpkg_status_yields_no_packages(text: str) -> None:
    assert parse_dpkg_status(text.encode()) == ((), ())


def test_dpkg_database_includes_packages_and_dpkg_health_details(tmp_path: Path) -> None:
    host = dpkg(tmp_path)
    condition = PackageDatabaseState(half_done=HALF_DONE, updates=(), history=None)
    assert read_dpkg_database(host) == DpkgDatabase(packages=PACKAGES, condition=condition)


def test_missing_dpkg_status_makes_packages_unknown(tmp_path: Path) -> None:
    host = dpkg(tmp_path, status=None)
    why = Unknown(f"{STATUS}: No such file or directory")
    assert read_dpkg_database(host).packages == why
    assert read_dpkg_database(host).condition.half_done == why


def test_host_without_dpkg_has_no_unfinished_packages(tmp_path: Path) -> None:
    assert read_dpkg_database(Host(root=tmp_path)).condition == PackageDatabaseState(
        half_done=(), updates=(), history=None
    )
    assert isinstance(read_dpkg_database(Host(root=tmp_path)).packages, Unknown)


@pytest.mark.parametrize(
    ("status", "why"),
    [
        (b"x" * (13 << 20), "File too large"),
        (b"\nPackage: a\nStatus: a b installed\n" * 50_001, "too large to be dpkg's"),
    ],
)
def test_oversized_dpkg_status_is_unknown(tmp_path: Path, status: bytes, why: str) -> None:
    host = dpkg(tmp_path, status)
    assert read_dpkg_database(host).packages == Unknown(f"{STATUS}: {why}")


def test_reading_50000_packages_stays_below_64_mib(tmp_path: Path) -> None:
    paragraph = b"Package: package-name-%d\nStatus: install ok installed\nVersion: 1\n%s\n\n"
    host = dpkg(tmp_path, b"".join(paragraph % (n, b"x" * 150) for n in range(50_000)))
    tracemalloc.start()
    found = read_dpkg_database(host).packages
    peak = tracemalloc.get_traced_memory()[1]
    tracemalloc.stop()
    assert len(found) == 50_000
    assert peak < 64 << 20


@pytest.mark.parametrize("path", [STATUS, UPDATES, HISTORY])
def test_unreadable_dpkg_or_apt_file_makes_only_affected_field_unknown(
    tmp_path: Path, path: str
) -> None:
    host = dpkg(tmp_path, status=None)
    place = tmp_path / path.lstrip("/")
    if path == UPDATES:
        place.write_text("")
    else:
        place.mkdir()
    condition = read_dpkg_database(host).condition
    parts = {STATUS: condition.half_done, UPDATES: condition.updates, HISTORY: condition.history}
    assert isinstance(parts[path], Unknown)
    assert path in str(parts[path])
    unknown = [part for part in parts.values() if isinstance(part, Unknown)]
    assert len(unknown) == (1 if path == STATUS else 2)  # there is no status file then


@pytest.mark.parametrize(
    ("entries", "left"),
    [
        ([], ()),
        (["tmp.i"], ()),
        (["0001"], ("0001",)),
        (["tmp.i", "0002", "0001"], ("0001", "0002")),
    ],
)
def test_leftover_dpkg_journal_entries_are_listed(
    tmp_path: Path, entries: list[str], left: tuple[str, ...]
) -> None:
    host = dpkg(tmp_path)
    folder = tmp_path / UPDATES.lstrip("/")
    folder.mkdir()
    for name in entries:
        (folder / name).touch()
    assert read_dpkg_database(host).condition.updates == left


# --- apt's history ------------------------------------------------------------------------------


def test_times_command_user_and_error_of_last_apt_run_are_read_from_history(
    tmp_path: Path,
) -> None:
    earlier = RECORD.replace("13:1", "12:1").replace("ann", "bob")
    assert read_dpkg_database(
        dpkg(tmp_path, history=earlier + RECORD)
    ).condition.history == AptHistoryRecord(
        start="2026-11-25T13:11:00Z",
        end="2026-11-25  13:12:00",
        command="apt-get install linux-image-amd64",
        user="ann (1000)",
        error="Sub-process /usr/bin/dpkg returned an error code (1)",
    )


def test_history_record_of_killed_apt_has_no_end_date() -> None:
    tail = RECORD + "\nStart-Date: 2026-11-25  14:00:00\nCommandline: apt-get install x\n"
    assert parse_last_apt_history_record(tail.encode()) == AptHistoryRecord(
        start="2026-11-25T14:00:00Z", end="", command="apt-get install x"
    )


def test_apt_history_local_time_is_converted_to_utc(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("TZ", "Etc/GMT-5")  # five hours ahead
    time.tzset()
    assert parse_last_apt_history_record(RECORD.encode()).start == "2026-11-25T08:11:00Z"


@pytest.mark.parametrize("text", ["", "\n", "\n\n"])
def test_empty_apt_history_yields_no_record(tmp_path: Path, text: str) -> None:
    assert read_dpkg_database(dpkg(tmp_path, history=text)).condition.history is None


@pytest.mark.parametrize(
    ("text", "why"),
    [
        ("\0\0\0", "no record is found"),
        ("Start-Date: soon\n", "'soon' is no time"),
        ("Start-Date: \n", "'' is no time"),
        ("Start-Date: 2026-13-25  13:11:00\n", "is no time"),
    ],
)
def test_malformed_apt_history_is_unknown(text: str, why: str) -> None:
    assert why in parse_last_apt_history_record(text.encode()).why


@pytest.mark.parametrize("size", [5_000, 50_000])
def test_long_apt_history_record_is_read_completely(tmp_path: Path, size: int) -> None:
    long = RECORD.replace("(6.1.1, automatic)", "(6.1.1, automatic), p (1)" * (size // 25))
    record = read_dpkg_database(dpkg(tmp_path, history=RECORD * 100 + long)).condition.history
    assert (record.command, bool(record.end)) == ("apt-get install linux-image-amd64", True)


def test_huge_apt_history_is_read_with_less_than_1_mib_of_memory(tmp_path: Path) -> None:
    host = dpkg(tmp_path, history="x" * (20 << 20) + RECORD)
    tracemalloc.start()
    assert isinstance(read_dpkg_database(host).condition.history, AptHistoryRecord)
    peak = tracemalloc.get_traced_memory()[1]
    tracemalloc.stop()
    assert peak < 1 << 20


def test_oversized_apt_history_record_is_unknown(tmp_path: Path) -> None:
    found = read_dpkg_database(dpkg(tmp_path, history="x" * (3 << 20))).condition.history
    assert found == Unknown(f"{HISTORY}: no record is found")
