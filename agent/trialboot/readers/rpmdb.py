"""Reads rpm's packages and dnf's unfinished transactions, without running them or locking.

rpm's database is SQLite, its default since 4.16; the table is defined in its lib/backend/sqlite.c.
"""

from collections.abc import Callable, Collection, Iterable
from datetime import datetime, timezone
from typing import Any, Final, TypeVar

from trialboot.core.basic_host_facts import Package, Unknown
from trialboot.core.formats.rpm_header import parse_file_paths, parse_header
from trialboot.core.packages.package_contents import PackageContents, parse_package_contents
from trialboot.host.host import Host
from trialboot.host.packages.sqlite import read_rows

_T = TypeVar("_T")

PLACES: Final = ("/usr/lib/sysimage/rpm", "/var/lib/rpm")
_DATABASE: Final = "rpmdb.sqlite"
_OTHER_FORMATS: Final = ("Packages", "Packages.db")
"""Berkeley DB (RHEL 8 and older) and ndb (SUSE)."""

_MAX_HEADER: Final = 16 * 1024 * 1024
"""The maximum size of a header, in bytes; a package with 20,000 files needs about 3 MiB."""
_MAX_PACKAGES: Final = 50_000

_HEADERS: Final = """
    SELECT CASE WHEN length(blob) <= ? THEN blob END FROM Packages LIMIT ?
"""
_MAX_COMMAND: Final = 200
"""The maximum length of a command line that is shown, in characters."""
_HISTORIES: Final = (
    # libdnf/transaction/sql/create.sql; state 0 is TransactionState::UNKNOWN.
    (
        "dnf",
        "/var/lib/dnf/history.sqlite",
        """
            SELECT id, dt_begin, substr(cmdline, 1, 200), state = 0 OR coalesce(dt_end, 0) = 0
            FROM trans ORDER BY id DESC LIMIT 1
        """,
    ),
    # libdnf5/transaction/db/sql; the states are named in a table of their own.
    (
        "dnf5",
        "/usr/lib/sysimage/libdnf5/transaction_history.sqlite",
        """
            SELECT trans.id, dt_begin, substr(description, 1, 200), trans_state.name = 'Started'
            FROM trans LEFT JOIN trans_state ON trans_state.id = state_id
            ORDER BY trans.id DESC LIMIT 1
        """,
    ),
)
"""Program, database, and the query for id, start (Unix seconds), command line, and whether the
newest transaction has not ended."""


def read_rpm_packages(host: Host) -> tuple[Package, ...] | Unknown:
    """Read all installed packages, sorted; Unknown if one of them cannot be read."""
    return _read_headers(host, parse_package_rows)


def read_rpm_contents(
    host: Host, packages: Collection[Package]
) -> tuple[PackageContents, ...] | Unknown:
    """Return what some installed packages ship."""

    def search(row: tuple[Any, ...]) -> PackageContents | None:
        package = parse_header(row[0]) if isinstance(row[0], bytes) else None
        if not isinstance(package, Package) or package not in packages:
            return None
        return parse_package_contents(package, [b"\n".join(parse_file_paths(row[0]))])

    return _read_headers(host, lambda rows: tuple(filter(None, map(search, rows))))


def _read_headers(host: Host, parse: Callable[[Iterable[Any]], _T | Unknown]) -> _T | Unknown:
    for place in PLACES:
        if host.exists(f"{place}/{_DATABASE}"):
            database = host.path(f"{place}/{_DATABASE}")
            found = read_rows(database, _HEADERS, parse, (_MAX_HEADER, _MAX_PACKAGES + 1))
            return Unknown(f"rpm database: {found.why}") if isinstance(found, Unknown) else found
    for place in PLACES:
        for name in _OTHER_FORMATS:
            if host.exists(f"{place}/{name}"):
                return Unknown(f"{place}/{name}: this form of rpm's database is not understood")
    return Unknown("no rpm database")


def parse_package_rows(rows: Iterable[tuple[Any, ...]]) -> tuple[Package, ...] | Unknown:
    """Parse the headers in the table `Packages`, without `gpg-pubkey`, which is only a key."""
    packages = []
    for number, (header,) in enumerate(rows, 1):
        if number > _MAX_PACKAGES:
            return Unknown(f"it has more than {_MAX_PACKAGES} packages")
        if not isinstance(header, bytes):
            return Unknown("a header is too large or invalid")
        package = parse_header(header)
        if isinstance(package, Unknown):
            return package
        if package.name != "gpg-pubkey":
            packages.append(package)
    return tuple(sorted(packages))


def read_unfinished_transactions(host: Host) -> tuple[str, ...] | Unknown:
    """Return a sentence for each dnf whose newest transaction has not ended: killed, or running.

    Older transactions do not count: dnf never completes their records, but somebody who ran dnf
    again has seen the host work.
    """
    sentences: list[str] = []
    for program, path, newest in _HISTORIES:
        if host.exists(path):
            rows = read_rows(host.path(path), newest, tuple)
            if isinstance(rows, Unknown):
                return Unknown(f"{path}: {rows.why}")
            sentences.extend(
                describe_unfinished_transaction(program, row) for row in rows if row[3]
            )
    return tuple(sentences)


def describe_unfinished_transaction(program: str, row: tuple[Any, ...]) -> str:
    """Turn a record that has not ended (id, start, command line) into a sentence."""
    number, begun, line, _ = row
    command = "".join(c if c.isprintable() else "?" for c in str(line or ""))
    shown = f" «{command[:_MAX_COMMAND]}»" if command else ""
    return (
        f"{program}'s transaction {number}{shown}, begun {_format_unix_time(begun)}, has not ended"
    )


def _format_unix_time(seconds: Any) -> str:
    try:
        return datetime.fromtimestamp(seconds, timezone.utc).isoformat()
    except (TypeError, ValueError, OverflowError, OSError):
        return "at an unknown time"
