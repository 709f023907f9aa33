"""Reads which versions of some source packages are installed now, and whether they are on hold.

It starts no process and takes no lock.
"""

import re
from collections.abc import Collection
from typing import Final, NamedTuple

from trialboot.core.basic_host_facts import Package, Unknown
from trialboot.core.errors import HostError
from trialboot.host.host import Host
from trialboot.readers.packages import STATUS, read_dpkg_database
from trialboot.readers.rpmdb import read_rpm_packages

_VERSION_LOCKS: Final = {
    "/etc/dnf/plugins/versionlock.list": r"(?m)^([^\s#!]\S*)-\d+:",
    "/etc/dnf/versionlock.toml": r'(?m)^name *= *"([^"]+)"',
}
"""The files in which dnf 4 and dnf 5 keep their holds, and where the names stand in them."""


class InstalledSource(NamedTuple):
    """What a host has of one source package."""

    versions: frozenset[str]
    """More than one if only some of its binary packages were upgraded."""
    is_held: bool
    """One of its binary packages is on hold."""


def read_installed_sources(
    host: Host, names: Collection[str]
) -> dict[str, InstalledSource] | Unknown:
    """Return those of the named source packages that are installed."""
    has_dpkg = host.exists(STATUS)
    packages = read_dpkg_database(host).packages if has_dpkg else read_rpm_packages(host)
    if isinstance(packages, Unknown):
        return packages
    try:
        locked = {
            name
            for path, pattern in _VERSION_LOCKS.items()
            if not has_dpkg and host.exists(path)
            for name in re.findall(pattern, host.read_text(path))
        }
    except HostError as error:
        return Unknown(str(error))
    by_source: dict[str, list[Package]] = {}
    for package in packages:
        by_source.setdefault(package.source or package.name, []).append(package)
    return {
        name: InstalledSource(
            frozenset(x.source_version or x.version for x in by_source[name]),
            any(x.is_held or x.name in locked for x in by_source[name]),
        )
        for name in names
        if name in by_source
    }
