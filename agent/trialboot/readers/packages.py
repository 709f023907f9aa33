"""Reads dpkg's package database: what is installed, and which packages are only half installed.

It starts no process and takes no lock.
"""

import os
import time
from collections.abc import Iterable
from dataclasses import dataclass
from datetime import datetime, timezone
from functools import partial
from typing import Final

from trialboot.core.basic_host_facts import Package, Unknown
from trialboot.core.packages.package_contents import PackageContents, parse_package_contents
from trialboot.core.packages.transaction import (
    AptHistoryRecord,
    HalfInstalledPackage,
    PackageDatabaseState,
)
from trialboot.core.timestamp import NEVER, Timestamp, to_timestamp
from trialboot.host.file_systems.size_limited_reads import read_with_size_limit
from trialboot.host.host import Host

FOLDER: Final = "/var/lib/dpkg"
STATUS: Final = f"{FOLDER}/status"
UPDATES: Final = f"{FOLDER}/updates"
HISTORY: Final = "/var/log/apt/history.log"
_MAX_STATUS_BYTES: Final = 12 << 20
"""The maximum size of the status file, in bytes; 3,000 packages take 3 MiB."""
_MAX_PACKAGES: Final = 50_000
_TAIL: Final = 16 << 10
"""Bytes to read from the end of apt's history: usually enough for the last record."""
_LONG_TAIL: Final = 1 << 20
"""Bytes to read for a record that names thousands of packages."""
_CHUNK: Final = 1 << 18
"""Bytes of a package's list of files that are searched at once."""

_FINISHED: Final = frozenset({"installed", "config-files", "not-installed"})
_UNPACKED: Final = frozenset(
    {"installed", "unpacked", "half-configured", "triggers-awaited", "triggers-pending"}
)


@dataclass(frozen=True, slots=True, kw_only=True)
class DpkgDatabase:
    """The package database at one moment."""

    packages: tuple[Package, ...] | Unknown
    condition: PackageDatabaseState


def read_dpkg_database(host: Host) -> DpkgDatabase:
    """Read the packages and the condition of the database; the status file is read once."""
    raw = _read_dpkg_status_file(host)
    packages, half_done = (raw, raw) if isinstance(raw, Unknown) else parse_dpkg_status(raw)
    return DpkgDatabase(
        packages=packages,
        condition=PackageDatabaseState(
            half_done=half_done if host.exists(FOLDER) else (),
            updates=_list_dpkg_update_files(host),
            history=_read_last_apt_history_record(host),
        ),
    )


def _read_dpkg_status_file(host: Host) -> bytes | Unknown:
    try:
        raw = read_with_size_limit(host.path(STATUS), _MAX_STATUS_BYTES)
    except OSError as error:
        return Unknown(f"{STATUS}: {error.strerror}")
    if raw.count(b"\nPackage: ") > _MAX_PACKAGES:
        return Unknown(f"{STATUS}: too large to be dpkg's")
    return raw


def parse_dpkg_status(raw: bytes) -> tuple[tuple[Package, ...], tuple[HalfInstalledPackage, ...]]:
    """Return the packages whose files are there, and those in an unfinished state; both sorted.

    A package that is only unpacked, or waits for a trigger, has the files of its version. The
    files of a half-installed package belong to no version.
    """
    unpacked: list[Package] = []
    half_done: list[tuple[str, str, str]] = []
    for paragraph in raw.split(b"\n\n"):
        lines = b"\n%b\n" % paragraph
        status = _dpkg_status_field_value(lines, b"\nStatus: ")
        state, name = status.rpartition(" ")[2], _dpkg_status_field_value(lines, b"\nPackage: ")
        if not state or not name:
            continue
        architecture = _dpkg_status_field_value(lines, b"\nArchitecture: ")
        if state in _UNPACKED:
            source, _, version = _dpkg_status_field_value(lines, b"\nSource: ").partition(" ")
            unpacked.append(
                Package(
                    name=name,
                    architecture=architecture,
                    version=_dpkg_status_field_value(lines, b"\nVersion: "),
                    source=source,
                    source_version=version.strip("()"),
                )
            )
        if state not in _FINISHED:
            half_done.append((name, architecture, state))
    return (
        tuple(sorted(unpacked)),
        tuple(
            HalfInstalledPackage(name=n, architecture=a, state=s) for n, a, s in sorted(half_done)
        ),
    )


def _dpkg_status_field_value(lines: bytes, key: bytes) -> str:
    return lines.partition(key)[2].partition(b"\n")[0].decode(errors="replace")


def read_contents(
    host: Host, packages: Iterable[Package]
) -> tuple[PackageContents, ...] | Unknown:
    """Return what some installed packages ship."""
    try:
        return tuple(filter(None, (_read_contents_of(host, each) for each in packages)))
    except OSError as error:
        return Unknown(f"{FOLDER}/info: {error.strerror}")


def _read_contents_of(host: Host, package: Package) -> PackageContents | None:
    """Search a package's list of files. Its name has the architecture if several can coexist."""
    for name in (f"{package.name}:{package.architecture}", package.name):
        path = host.path(f"{FOLDER}/info/{name}.list")
        if path.is_file():
            with path.open("rb") as file:
                chunks = iter(partial(file.readlines, _CHUNK), [])
                return parse_package_contents(package, map(b"".join, chunks))
    return None


def _list_dpkg_update_files(host: Host) -> tuple[str, ...] | Unknown:
    """Return the files of dpkg's update journal, which dpkg merges into the status file."""
    try:
        names = [entry.name for entry in host.path(UPDATES).iterdir()]
    except FileNotFoundError:
        return ()
    except OSError as error:
        return Unknown(f"{UPDATES}: {error.strerror}")
    return tuple(sorted(name for name in names if name.isdecimal()))


def _read_last_apt_history_record(host: Host) -> AptHistoryRecord | Unknown | None:
    try:
        tail = _read_apt_history_tail(host, _TAIL)
        if len(tail) == _TAIL and _START not in tail:
            tail = _read_apt_history_tail(host, _LONG_TAIL)
    except FileNotFoundError:
        return None
    except OSError as error:
        return Unknown(f"{HISTORY}: {error.strerror}")
    return parse_last_apt_history_record(tail)


def _read_apt_history_tail(host: Host, size: int) -> bytes:
    with host.path(HISTORY).open("rb") as file:
        file.seek(max(0, file.seek(0, os.SEEK_END) - size))
        return file.read(size)


_START: Final = b"\nStart-Date: "


def parse_last_apt_history_record(tail: bytes) -> AptHistoryRecord | Unknown | None:
    """Return the last record of apt's history; None if it has none, as after a rotation."""
    _, start_mark, record = (b"\n" + tail).rpartition(_START)
    if not start_mark:
        return Unknown(f"{HISTORY}: no record is found") if record.strip() else None
    start, *lines = record.decode(errors="replace").split("\n")
    values = {key: value for key, _, value in (line.partition(": ") for line in lines)}
    moment = _local_time_to_utc(start)
    if not moment:
        return Unknown(f"{HISTORY}: {start[:40]!r} is no time")
    return AptHistoryRecord(
        start=moment,
        end=values.get("End-Date", ""),
        command=values.get("Commandline", ""),
        user=values.get("Requested-By", ""),
        error=values.get("Error", ""),
    )


def _local_time_to_utc(local: str) -> Timestamp:
    """Turn apt's local time into RFC 3339 in UTC; empty if it is invalid."""
    try:
        seconds = time.mktime(time.strptime(local.strip(), "%Y-%m-%d %H:%M:%S"))
        return to_timestamp(datetime.fromtimestamp(seconds, timezone.utc))
    except (ValueError, OverflowError, OSError):
        return NEVER
