"""Builds the commands that add a distribution's snapshot archive to apt, and that remove it.

A snapshot is named by its address, as both archives document it. That works with any apt and any
mirror, whereas apt's own option `snapshot` needs changes to the host's sources on Ubuntu 22.04.
Ubuntu's snapshots have all architectures below one address.
"""

import re
import shlex
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Final, TypeAlias

from trialboot.core.packages.package_changes import PackageChange
from trialboot.core.packages.version_order import is_older_version
from trialboot.core.timestamp import Timestamp, add_seconds, to_timestamp
from trialboot.package_rollout.repair.apt_answers import ListedVersion, PackageIndex

SOURCES_FILE: Final = "/etc/apt/sources.list.d/trialboot-snapshot.list"
_PIN_FILE: Final = "/etc/apt/preferences.d/trialboot-snapshot"
REMOVE_SNAPSHOTS: Final = f"rm -f {SOURCES_FILE} {_PIN_FILE}"
UPDATE_LISTS: Final = "apt-get update"
_DAY: Final = 86400.0
_WORD: Final = re.compile(r"[a-z][a-z\d-]*")
_OF_OTHER_ARCHIVE: Final = re.compile(r"(?i)[+~.\d](?:esm|fips|ppa|cloud)[.\d]")
"""How Ubuntu Pro, PPAs and Ubuntu's cloud archive mark their versions."""
_UBUNTU_PRO: Final = ("UbuntuESM", "UbuntuFIPS")
"""The beginnings of its origins."""
_LOGGED: Final = re.compile(r"(?m)^(\S+ \S+) (?:install|upgrade) ([^\s:]+):\S+ (\S+) (\S+)$")
LoggedChange: TypeAlias = tuple[str, str, str]
"""The local time, and the versions before and after."""


@dataclass(frozen=True, slots=True, kw_only=True)
class _Archive:
    host: str
    main: str
    security: str
    pockets: tuple[str, ...]
    """The endings of the suites that drop a version when it has a successor."""
    begins: str


_ARCHIVES: Final = {
    "Ubuntu": _Archive(
        host="snapshot.ubuntu.com",
        main="https://snapshot.ubuntu.com/ubuntu",
        security="https://snapshot.ubuntu.com/ubuntu",
        pockets=("-updates", "-security"),
        begins="2023-03-02T00:00:00Z",
    ),
    "Debian": _Archive(
        host="snapshot.debian.org",
        main="http://snapshot.debian.org/archive/debian",
        security="http://snapshot.debian.org/archive/debian-security",
        pockets=("", "-updates", "-security"),
        begins="2005-03-13T00:00:00Z",
    ),
}
"""By the `Origin` in an archive's Release file, which mirrors keep."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ArchiveSnapshot:
    """A distribution's archive as it was at one time."""

    distribution: str
    at: Timestamp
    sources: tuple[tuple[str, str, str], ...]
    """The address, the suite and the components of each line for apt."""

    @property
    def lines(self) -> list[str]:
        """The lines for apt. A snapshot's Release file has expired, but is still signed."""
        return [f"deb [check-valid-until=no] {x}/ {y} {z}" for x, y, z in self.sources]

    def is_fetched(self, indexes: Sequence[PackageIndex]) -> bool:
        """Return whether apt has any index of this snapshot."""
        return any(index.site == site for index in indexes for site, _, _ in self.sources)


def list_snapshots(
    row: PackageChange,
    listed: Sequence[ListedVersion],
    indexes: Sequence[PackageIndex],
    times: Sequence[Timestamp],
) -> list[ArchiveSnapshot]:
    """Return the snapshots that may have a package's previous version, one for each time.

    There is none unless that version came from Debian or Ubuntu itself, wherever the new one is
    from. Ubuntu's ESM, PPAs and all other archives have an origin of their own.
    """
    live = [x for x in listed if not _is_snapshot(x.index)] or listed
    home = _find_home_of_version(row.before, live)
    if not (home and _is_plain(home)):
        return []
    archive, release = _ARCHIVES[home.origin], home.suite.partition("-")[0]
    if home.suite == release and "" not in archive.pockets:
        return []  # that suite never changes, so an older version is of an earlier release
    # An update can move a package, as from universe to main.
    siblings = (x.index for x in live if x.index.origin == home.origin and _is_plain(x.index))
    components = " ".join(sorted({x.component for x in siblings}))
    followed = {x.suite for x in indexes if x.origin == home.origin}
    suites = dict.fromkeys(
        (home.suite, *(release + x for x in archive.pockets if release + x in followed))
    )
    return [
        ArchiveSnapshot(
            distribution=home.origin,
            at=at,
            sources=tuple((_build_address(archive, x, at), x, components) for x in suites),
        )
        for at in dict.fromkeys(Timestamp(max(each, archive.begins)) for each in times)
    ]


def _find_home_of_version(version: str, listed: Sequence[ListedVersion]) -> PackageIndex | None:
    """Return the distribution's index that has dropped a version; None if it was another's.

    apt does not remember where a version came from. The archive that had it lists a successor, so
    the nearest later version tells. Ubuntu Pro only adds to Ubuntu's versions.
    """
    if _OF_OTHER_ARCHIVE.search(version):
        return None
    later = [
        x
        for x in listed
        if is_older_version(version, x.version) and not x.index.origin.startswith(_UBUNTU_PRO)
    ]
    nearest = (x for x in later if not any(is_older_version(y.version, x.version) for y in later))
    return next((x.index for x in nearest if x.index.origin in _ARCHIVES), None)


def _is_plain(index: PackageIndex) -> bool:
    return bool(_WORD.fullmatch(index.suite) and _WORD.fullmatch(index.component))


def _build_address(archive: _Archive, suite: str, at: Timestamp) -> str:
    base = archive.security if suite.endswith("-security") else archive.main
    return f"{base}/{re.sub('[-:]', '', at)}"


def _is_snapshot(index: PackageIndex) -> bool:
    return any(f"//{archive.host}/" in index.site for archive in _ARCHIVES.values())


def build_commands_to_add(
    snapshot: ArchiveSnapshot, added: str, indexes: Sequence[PackageIndex]
) -> tuple[str, ...]:
    """Return the commands that add a snapshot to the sources that were `added` before.

    A pin keeps every upgrade from taking a version from there, such as one that was withdrawn
    since. A host that follows that archive by itself gets none, because it would end its upgrades.
    """
    host = _ARCHIVES[snapshot.distribution].host
    is_followed = any(f"//{host}/" in x.site and f"{x.site}/ " not in added for x in indexes)
    pin = ("Package: *", f"Pin: origin {host}", "Pin-Priority: 1")
    echoes = "; ".join(f"echo {shlex.quote(line)}" for line in pin)
    lines = (line for line in snapshot.lines if line not in added)
    return (
        *(() if is_followed or host in added else (f"({echoes}) | tee {_PIN_FILE}",)),
        *(f"echo {shlex.quote(line)} | tee -a {SOURCES_FILE}" for line in lines),
        UPDATE_LISTS,
    )


def parse_dpkg_log(log: str) -> dict[str, list[LoggedChange]]:
    """Return the installations and upgrades in dpkg's log, by the name of their package."""
    found: dict[str, list[LoggedChange]] = {}
    for match in _LOGGED.finditer(log):
        found.setdefault(match[2], []).append((match[1], match[3], match[4]))
    return found


def list_times_when_listed(
    log: Mapping[str, Sequence[LoggedChange]], row: PackageChange, now: Timestamp
) -> list[Timestamp]:
    """Return when an archive may have listed a package's previous version, the likeliest first.

    That is when dpkg's log says that it was installed, or a day before, because apt's lists may be
    so old. A version that came with the host's image is looked for before its upgrade.
    """
    runs = [
        (at, old, new)
        for text, old, new in log.get(row.name, ())
        if (at := _parse_local_time(text))
    ]
    came = min((at for at, old, new in runs if new == row.before != old), default=None)
    # The result must not change by the minute, or no snapshot would ever count as added.
    today = Timestamp(f"{now[:10]}T00:00:00Z")
    went = min((at for at, old, new in runs if old == row.before != new), default=today)
    guesses = [add_seconds(went, -days * _DAY) for days in (1, 7, 30, 120)]
    if came is None or came > went:  # a later one is a downgrade
        return guesses
    return [came, add_seconds(came, -_DAY), *(at for at in guesses[:1] if at > came)]


def _parse_local_time(text: str) -> Timestamp | None:
    try:
        return to_timestamp(datetime.fromisoformat(text).astimezone())
    except (ValueError, OverflowError):
        return None
