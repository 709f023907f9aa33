"""Databases of others are read while they are in use, killed, damaged or endless."""

import os
import sqlite3
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from tests.fakes.damage import damaged
from trialboot.core.basic_host_facts import Unknown
from trialboot.host.packages.sqlite import read_rows

INSERT = "INSERT INTO words VALUES (?)"


@pytest.fixture
def path(tmp_path: Path) -> Path:
    """Give a database with one word, as its program leaves it: its log is empty."""
    with closing(sqlite3.connect(tmp_path / "base")) as base, base:
        base.execute("CREATE TABLE words (word TEXT)")
        base.execute(INSERT, ("first",))
    return tmp_path / "base"


@pytest.fixture
def writer(path: Path) -> Iterator[sqlite3.Connection]:
    """Yield the connection of a program that runs: its write-ahead log is never emptied."""
    with closing(sqlite3.connect(path, isolation_level=None)) as base:
        base.execute("PRAGMA journal_mode = WAL")
        base.execute("PRAGMA wal_autocheckpoint = 0")
        base.execute(INSERT, ("second",))
        yield base


def words(path: Path) -> list[str] | Unknown:
    return read_rows(path, "SELECT word FROM words", lambda rows: [word for (word,) in rows])


def test_reading_database_does_not_modify_or_create_files(path: Path) -> None:
    with closing(sqlite3.connect(path)) as base:
        base.execute("PRAGMA journal_mode = WAL")
    before = path.read_bytes()
    assert words(path) == ["first"]
    assert list(path.parent.iterdir()) == [path]
    assert path.read_bytes() == before


def test_uncommitted_changes_of_active_writer_are_not_read(
    path: Path, writer: sqlite3.Connection
) -> None:
    writer.execute("BEGIN IMMEDIATE")
    writer.execute("DELETE FROM words")
    assert words(path) == ["first", "second"]


def test_committed_rows_in_wal_of_killed_writer_are_read(path: Path) -> None:
    child = os.fork()
    if child == 0:
        base = sqlite3.connect(path, isolation_level=None)
        base.execute("PRAGMA journal_mode = WAL")
        base.execute(INSERT, ("second",))
        os._exit(0)
    os.waitpid(child, 0)
    before = sorted(path.parent.iterdir())
    assert len(before) == 3
    assert words(path) == ["first", "second"]
    assert sorted(path.parent.iterdir()) == before


def test_a_locked_database_is_unknown(path: Path, writer: sqlite3.Connection) -> None:
    writer.execute("PRAGMA locking_mode = EXCLUSIVE")
    writer.execute(INSERT, ("third",))
    assert words(path) == Unknown("database is locked")


def test_database_modified_during_read_is_unknown(path: Path) -> None:
    assert read_rows(path, "SELECT 1", lambda _: os.utime(path)) == Unknown(
        "it changed while it was read"
    )


def test_endless_query_is_interrupted(path: Path) -> None:
    endless = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT i FROM n"
    assert read_rows(path, f"{endless} WHERE i < 0", list) == Unknown("interrupted")


@pytest.mark.parametrize(
    ("content", "why"),
    [
        (b"", "no such table: words"),
        (b"no database " * 99, "file is not a database"),
        (b"SQLite format 3\0" + b"\xff" * 4096, ""),
        (None, ""),
    ],
)
def test_invalid_database_file_is_unknown(path: Path, content: bytes | None, why: str) -> None:
    path.unlink()
    if content is None:
        path.mkdir()
    else:
        path.write_bytes(content)
    found = words(path)
    assert isinstance(found, Unknown)
    assert why in found.why


@given(st.data())
@settings(suppress_health_check=[HealthCheck.function_scoped_fixture], max_examples=60)
def test_reading_corrupted_database_never_raises(path: Path, data: st.DataObject) -> None:
    place = path.with_name("damaged")
    place.write_bytes(data.draw(damaged(path.read_bytes(), most=20)))
    assert isinstance(words(place), list | Unknown)
