"""Asks apt and dpkg which versions of a package they can get, and what a downgrade would do.

No program that it runs takes a lock or uses the network. Each takes up to a second, so only
`trialboot why` asks.
"""

import gzip
import io
import zlib
from collections.abc import Sequence
from contextlib import suppress
from functools import cached_property
from pathlib import Path
from typing import Final

from trialboot.core.errors import HostError
from trialboot.core.packages.package_changes import PackageChange
from trialboot.core.timestamp import Timestamp
from trialboot.host.file_systems.size_limited_reads import read_with_size_limit
from trialboot.host.host import Host
from trialboot.package_rollout.repair.apt_answers import (
    INDEX_FORMAT,
    ListedVersion,
    PackageIndex,
    SimulatedInstall,
    parse_indexes,
    parse_listed_versions,
    parse_simulated_install,
)
from trialboot.package_rollout.repair.snapshot_archive import (
    SOURCES_FILE,
    LoggedChange,
    list_times_when_listed,
    parse_dpkg_log,
)

_CACHE: Final = "/var/cache/apt/archives"
_MAX_BYTES: Final = 1 << 24
_MAX_LOGGED: Final = 16 << 20
"""The unpacked bytes of all of dpkg's logs together. That is about 30,000 upgrades."""
_SECONDS: Final = 60.0


class InstalledApt:
    """Answers `AptQuestions` for a host. Its methods raise `HostError` if a program fails."""

    def __init__(self, host: Host) -> None:
        self._host = host
        self._versions: dict[str, list[ListedVersion]] = {}

    @cached_property
    def _indexes(self) -> dict[str, PackageIndex]:
        argv = ("apt-get", "indextargets", "--format", INDEX_FORMAT, "Identifier: Packages")
        return parse_indexes(self._host.run(argv, timeout=_SECONDS))

    def list_indexes(self) -> list[PackageIndex]:
        """Return the indexes that apt has fetched."""
        return [*self._indexes.values()]

    def list_versions(self, row: PackageChange) -> list[ListedVersion]:
        """Return the versions of a package in those indexes."""
        name = _name_with_architecture(row)
        if name not in self._versions:
            said = self._host.run(("apt-cache", "madison", name), timeout=_SECONDS)
            self._versions[name] = parse_listed_versions(said, self._indexes)
        return self._versions[name]

    def find_cached_file(self, row: PackageChange) -> str:
        """Return the path of the version `before` in apt's cache; empty if it is not there."""
        versions = (row.before.replace(":", "%3a"), row.before.rpartition(":")[2])
        paths = (f"{_CACHE}/{row.name}_{x}_{row.architecture}.deb" for x in versions)
        return next(filter(self._host.exists, paths), "")  # an archive's names have no epoch

    def read_replaces(self, rows: Sequence[PackageChange]) -> str:
        """Return the fields `Replaces` of the installed packages, as one list."""
        names = map(_name_with_architecture, rows)
        return self._host.run(("dpkg-query", "--show", "--showformat=${Replaces},", *names))

    def simulate_install(self, arguments: Sequence[str]) -> SimulatedInstall:
        """Return what `apt-get install` would do with these versions and files."""
        argv = ("apt-get", "--simulate", "install", "--allow-downgrades", *arguments)
        done = self._host.run_check(argv, seconds=_SECONDS, most_bytes=_MAX_BYTES, environment={})
        said = done.output.decode(errors="replace")
        return parse_simulated_install(said, has_failed=done.code != 0)

    @cached_property
    def _log(self) -> dict[str, list[LoggedChange]]:
        """The changes in dpkg's logs, the newest logs first, as far as `_MAX_LOGGED` reaches.

        The logs only improve a guess, so one that cannot be read is left out.
        """
        parts, room = [], _MAX_LOGGED
        paths = self._host.path("/var/log").glob("dpkg.log*")
        for path in sorted(paths, key=_read_modification_time, reverse=True):
            with suppress(OSError, EOFError, zlib.error):
                stored = io.BytesIO(read_with_size_limit(path, _MAX_LOGGED))
                plain = gzip.GzipFile(fileobj=stored) if path.suffix == ".gz" else stored
                part = plain.read(room)
                room -= len(part)
                parts.append(part[: part.rfind(b"\n") + 1].decode(errors="replace"))
        return parse_dpkg_log("".join(parts))

    def list_times_when_listed(self, row: PackageChange) -> list[Timestamp]:
        """Return when its archive may have listed the version `before`, the likeliest first."""
        return list_times_when_listed(self._log, row, self._host.timestamp())

    def read_snapshot_sources(self) -> str:
        """Return the sources that the operator has added for a repair; empty without any."""
        return self._host.read_text(SOURCES_FILE) if self._host.exists(SOURCES_FILE) else ""


def read_held_packages(host: Host) -> set[str]:
    """Return the names of the packages that apt holds; none if it cannot tell."""
    try:
        return {x.partition(":")[0] for x in host.run(("apt-mark", "showhold")).split()}
    except HostError:
        return set()


def _read_modification_time(path: Path) -> float:
    try:
        return path.stat().st_mtime
    except OSError:
        return 0.0


def _name_with_architecture(row: PackageChange) -> str:
    return row.name if row.architecture == "all" else f"{row.name}:{row.architecture}"
