"""What rpm has installed and dnf not finished: whole, damaged, foreign."""

import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from tests.unit.core.formats import rpm_headers
from trialboot.core.basic_host_facts import Package, Unknown
from trialboot.core.packages.package_contents import PackageContents
from trialboot.host.host import Host
from trialboot.readers.rpmdb import (
    PLACES,
    describe_unfinished_transaction,
    parse_package_rows,
    read_rpm_contents,
    read_rpm_packages,
    read_unfinished_transactions,
)

SCHEMA = "CREATE TABLE Packages (hnum INTEGER PRIMARY KEY AUTOINCREMENT, blob BLOB NOT NULL)"
APP = rpm_headers.with_entry((rpm_headers.NAME, rpm_headers.STRING, 1, b"app\0"))
KEY = rpm_headers.header(
    (rpm_headers.NAME, rpm_headers.STRING, 1, b"gpg-pubkey\0"),
    *rpm_headers.KERNEL[1:3],
)
FOUND = (
    Package(name="app", version="6.12.0-55.el10", architecture="x86_64"),
    Package(name="kernel-core", version="6.12.0-55.el10", architecture="x86_64"),
)


def database(root: Path, *headers: object, place: str = PLACES[0]) -> Path:
    """Make a database as rpm leaves it at the end of a transaction: its log is empty."""
    path = root / place.lstrip("/") / "rpmdb.sqlite"
    path.parent.mkdir(parents=True)
    with closing(sqlite3.connect(path)) as base, base:
        base.execute("PRAGMA synchronous = OFF")
        base.execute(SCHEMA)
        base.executemany("INSERT INTO Packages (blob) VALUES (?)", [(raw,) for raw in headers])
    return path


@pytest.mark.parametrize("place", PLACES)
def test_packages_are_read_sorted_from_either_database_location(
    tmp_path: Path, place: str
) -> None:
    database(tmp_path, rpm_headers.header(*rpm_headers.KERNEL), APP, place=place)
    assert read_rpm_packages(Host(root=tmp_path)) == FOUND


def test_gpg_pubkey_entry_is_not_listed_as_package(tmp_path: Path) -> None:
    assert all(tag != rpm_headers.ARCHITECTURE for tag, *_ in rpm_headers.KERNEL[:3])
    database(tmp_path, KEY, APP)
    assert read_rpm_packages(Host(root=tmp_path)) == FOUND[:1]


def test_empty_database_yields_no_packages(tmp_path: Path) -> None:
    database(tmp_path)
    assert read_rpm_packages(Host(root=tmp_path)) == ()


def test_missing_database_is_unknown(tmp_path: Path) -> None:
    assert read_rpm_packages(Host(root=tmp_path)) == Unknown("no rpm database")


@pytest.mark.parametrize("name", ["Packages", "Packages.db"])
def test_bdb_or_ndb_database_is_reported_as_unsupported(tmp_path: Path, name: str) -> None:
    folder = tmp_path / "var/lib/rpm"
    folder.mkdir(parents=True)
    (folder / name).touch()
    assert read_rpm_packages(Host(root=tmp_path)) == Unknown(
        f"/var/lib/rpm/{name}: this form of rpm's database is not understood"
    )


def test_zero_byte_database_file_is_unknown(tmp_path: Path) -> None:
    database(tmp_path).write_bytes(b"")
    why = "rpm database: no such table: Packages"
    assert read_rpm_packages(Host(root=tmp_path)) == Unknown(why)


@pytest.mark.parametrize("damaged", [b"", b"\xff" * 40, "text", 7, bytes(16 * 1024 * 1024 + 1)])
def test_one_corrupt_header_makes_package_list_unknown(tmp_path: Path, damaged: object) -> None:
    database(tmp_path, APP, damaged)
    assert isinstance(read_rpm_packages(Host(root=tmp_path)), Unknown)


def test_more_than_50000_packages_make_result_unknown() -> None:
    rows = ((APP,) for _ in iter(int, 1))
    assert parse_package_rows(rows) == Unknown("it has more than 50000 packages")


# --- the histories of dnf4 and dnf5 --------------------------------------------------------------

DNF4 = "var/lib/dnf/history.sqlite"
DNF5 = "usr/lib/sysimage/libdnf5/transaction_history.sqlite"
SCHEMA4 = """
    CREATE TABLE trans (id INTEGER PRIMARY KEY AUTOINCREMENT, dt_begin INTEGER NOT NULL,
        dt_end INTEGER, cmdline TEXT, state INTEGER NOT NULL, comment TEXT DEFAULT '');
"""
SCHEMA5 = """
    CREATE TABLE trans_state (id INTEGER PRIMARY KEY, name TEXT);
    INSERT INTO trans_state VALUES (1, 'Started'), (2, 'Ok'), (3, 'Error');
    CREATE TABLE trans (id INTEGER PRIMARY KEY AUTOINCREMENT, dt_begin INTEGER NOT NULL,
        dt_end INTEGER, description TEXT, state_id INTEGER REFERENCES trans_state(id));
"""
OK4, OK5 = (1795613221, 1795613222, "-y install toy", 1), (1795613359, 1795613360, "dnf5 x", 2)
KILLED4, KILLED5 = (1795613300, 0, "-y upgrade", 0), (1795613400, 0, "dnf5 upgrade", 1)
SAID4 = "dnf's transaction 2 «-y upgrade», begun 2026-11-25T13:28:20+00:00, has not ended"
SAID5 = "dnf5's transaction 2 «dnf5 upgrade», begun 2026-11-25T13:30:00+00:00, has not ended"
Record = tuple[object, ...]


def history(root: Path, name: str, *records: Record) -> Path:
    path = root / name
    path.parent.mkdir(parents=True)
    with closing(sqlite3.connect(path)) as base, base:
        base.execute("PRAGMA synchronous = OFF")
        base.executescript(SCHEMA4 if name == DNF4 else SCHEMA5)
        columns = "cmdline, state" if name == DNF4 else "description, state_id"
        insert = f"INSERT INTO trans (dt_begin, dt_end, {columns}) VALUES (?, ?, ?, ?)"  # noqa: S608  both are ours
        base.executemany(insert, records)
    return path


def test_host_without_dnf_has_no_unfinished_transaction(tmp_path: Path) -> None:
    assert read_unfinished_transactions(Host(root=tmp_path)) == ()


@pytest.mark.parametrize("name", [DNF4, DNF5])
def test_empty_dnf_history_has_no_unfinished_transaction(tmp_path: Path, name: str) -> None:
    history(tmp_path, name)
    assert read_unfinished_transactions(Host(root=tmp_path)) == ()


@pytest.mark.parametrize(
    ("name", "records", "said"),
    [
        (DNF4, (OK4, OK4), ()),
        (DNF4, (OK4, KILLED4), (SAID4,)),
        (DNF4, (OK4, (1795613300, None, "-y upgrade", 0)), (SAID4,)),
        (DNF4, (OK4, (1795613300, None, "-y upgrade", 2)), (SAID4,)),
        (DNF4, (KILLED4, OK4), ()),
        (DNF4, ((1, 2, "x", 2),), ()),
        (DNF5, (OK5, OK5), ()),
        (DNF5, (OK5, KILLED5), (SAID5,)),
        (DNF5, (KILLED5, OK5), ()),
        (DNF5, ((1, 2, "x", 3),), ()),
        (DNF5, ((1, 2, "x", 77),), ()),
    ],
)
def test_only_newest_dnf_transaction_can_be_reported_unfinished(
    tmp_path: Path, name: str, records: tuple[Record, ...], said: tuple[str, ...]
) -> None:
    history(tmp_path, name, *records)
    assert read_unfinished_transactions(Host(root=tmp_path)) == said


def test_dnf4_and_dnf5_histories_are_both_read(tmp_path: Path) -> None:
    history(tmp_path, DNF4, OK4, KILLED4)
    history(tmp_path, DNF5, OK5, KILLED5)
    assert read_unfinished_transactions(Host(root=tmp_path)) == (SAID4, SAID5)


@pytest.mark.parametrize(
    ("row", "said"),
    [
        ((7, 0, None, 1), "7, begun 1970-01-01T00:00:00+00:00"),
        ((7, "soon", "", 1), "7, begun at an unknown time"),
        ((7, 2**62, "", 1), "7, begun at an unknown time"),
        ((7, 0, "a\nb\x1b[1m", 1), "7 «a?b?[1m», begun 1970-01-01T00:00:00+00:00"),
    ],
)
def test_unfinished_transaction_is_formatted_as_one_sanitized_line(row: Record, said: str) -> None:
    assert (
        describe_unfinished_transaction("dnf", row) == f"dnf's transaction {said}, has not ended"
    )


@pytest.mark.parametrize("name", [DNF4, DNF5])
def test_unreadable_dnf_history_is_unknown_with_path_in_reason(tmp_path: Path, name: str) -> None:
    history(tmp_path, name).write_bytes(b"")
    assert read_unfinished_transactions(Host(root=tmp_path)) == Unknown(
        f"/{name}: no such table: trans"
    )


def test_only_the_asked_packages_are_searched_for_settings(tmp_path: Path) -> None:
    files = rpm_headers.list_files([b"/usr/lib/sysctl.d/"], {b"50-a.conf": 0})
    database(tmp_path, APP, rpm_headers.header(*rpm_headers.KERNEL, *files), 7)
    host = Host(root=tmp_path)
    assert read_rpm_contents(host, FOUND) == (
        PackageContents(package=FOUND[1], has_settings=True),
    )
    assert read_rpm_contents(host, FOUND[:1]) == ()


def test_module_of_dracut_is_a_hook_and_a_unit_file_is_a_service(tmp_path: Path) -> None:
    folders = [b"/usr/lib/dracut/modules.d/90a/", b"/usr/lib/systemd/system/"]
    files = rpm_headers.list_files(folders, {b"module-setup.sh": 0, b"a.service": 1})
    database(tmp_path, APP, rpm_headers.header(*rpm_headers.KERNEL, *files))
    (found,) = read_rpm_contents(Host(root=tmp_path), FOUND)
    assert (found.has_initrd_hook, found.services) == (True, ("a.service",))
