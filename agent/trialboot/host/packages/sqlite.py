"""Reads SQLite databases of package managers, without taking their locks or leaving files."""

from collections.abc import Callable, Iterable, Sequence
from contextlib import closing
from pathlib import Path
from typing import Any, Final, TypeVar

from trialboot.core.basic_host_facts import Unknown

_T = TypeVar("_T")
_MAX_STEPS: Final = 5_000_000
"""The maximum number of SQLite instructions per query; a row takes about 15."""
_LOCK_SECONDS: Final = 0.5
"""Seconds to wait for a lock; readers and one writer do not lock each other out."""


def read_rows(
    path: Path, query: str, parse: Callable[[Iterable[Any]], _T], values: Sequence[int] = ()
) -> _T | Unknown:
    """Return the result of `parse` on the rows of a query."""
    import sqlite3  # noqa: PLC0415  4 ms and 1 MiB: only hosts with rpm or dnf pay

    try:
        settled = _mtime_and_size_if_no_wal(path)
        # With «immutable» (https://www.sqlite.org/uri.html) SQLite takes no lock, creates no -shm
        # file and works on a read-only file system. It ignores the log, which must be empty.
        mode = "mode=ro" if settled is None else "mode=ro&immutable=1"
        address = f"{path.absolute().as_uri()}?{mode}"
        with closing(sqlite3.connect(address, timeout=_LOCK_SECONDS, uri=True)) as database:
            # A damaged or hostile schema may loop: the first call of the handler stops the query.
            database.set_progress_handler(lambda: 1, _MAX_STEPS)
            found = parse(database.execute(query, values))
        moved = settled is not None and _mtime_and_size_if_no_wal(path) != settled
    except (sqlite3.Error, OSError) as error:
        return Unknown(str(error))
    return Unknown("it changed while it was read") if moved else found


def _mtime_and_size_if_no_wal(path: Path) -> tuple[int, int] | None:
    """Return a database's mtime and size if its write-ahead log is empty, otherwise None.

    rpm empties the log when it exits, but a transaction may be running or may have been killed.
    """
    log = path.with_name(f"{path.name}-wal")
    if log.exists() and log.stat().st_size:
        return None
    status = path.stat()
    return status.st_mtime_ns, status.st_size
