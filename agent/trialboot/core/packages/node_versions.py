"""Names the kubelet and the runtime that a Node reports, as if they were packages.

Their versions begin with `v`, which no version of dpkg does. So other nodes can tell from a
suspect on the board that no package manager installs it.
"""

import re
from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import Final

from trialboot.core.basic_host_facts import Package
from trialboot.core.packages.package_changes import SourceChange
from trialboot.core.timestamp import Timestamp, add_seconds

DISTRIBUTIONS: Final = ("k3s", "rke2", "k0s")
"""Each is a kubelet that brings its own runtime."""
_RUNTIMES: Final = ("containerd", "cri-o", "docker")
_VERSION: Final = re.compile(r"v?([0-9]+\.[0-9][-+.~A-Za-z0-9]{0,60})")
_STATUS_LAGS: Final = 60.0
"""Seconds for which a Node may still show the version that has been replaced."""


@dataclass(frozen=True, slots=True, kw_only=True)
class VersionSighting:
    """The versions that the Node has last reported in this boot, and when they came."""

    versions: tuple[Package, ...]
    earliest: Timestamp
    """They have not run before that time, unless in an earlier boot."""
    latest: Timestamp
    """They have run from then on."""
    confirmed_at: Timestamp
    """No other versions have run up to that time."""


def name_node_versions(kubelet: str, runtime: str) -> tuple[Package, ...]:
    """Return the versions of a Node's status, without any that it does not know."""
    return tuple(
        Package(name=name, architecture="", version=f"v{found[1]}")
        for name, version in _list_programs(kubelet, runtime)
        if (found := _VERSION.fullmatch(version))
    )


def _list_programs(kubelet: str, runtime: str) -> Iterator[tuple[str, str]]:
    yield next((name for name in DISTRIBUTIONS if name in kubelet), "kubelet"), kubelet
    name, _, version = runtime.partition("://")
    if name in _RUNTIMES and "k3s" not in version:  # RKE2 also brings k3s's containerd
        yield name, version


def is_node_version(name: str, version: str) -> bool:
    """Return whether a version is one that a Node has reported, and not that of a package."""
    return name in {*DISTRIBUTIONS, "kubelet", *_RUNTIMES} and version.startswith("v")


def is_node_suspect(suspect: str) -> bool:
    """Return the same for a version as the board names it."""
    name, _, version = suspect.partition("@")
    return is_node_version(name, version)


def is_node_change(source: SourceChange) -> bool:
    """Return whether a change was made without a package manager, which so cannot undo it."""
    return any(is_node_version(row.name, row.after) for row in source.packages)


def update_sighting(
    last: VersionSighting | None,
    versions: tuple[Package, ...],
    *,
    booted: Timestamp,
    polled_after: Timestamp,
    running_since: Timestamp,
    is_ready: bool,
) -> VersionSighting:
    """Return the sighting after one more verification.

    A Node that is not Ready confirms nothing: its kubelet may be gone, and its status old.
    `running_since` is when the kubelet has started, or the present if that is not known.
    """
    if last is None or last.versions != versions:
        earliest = last.confirmed_at if last else booted
        last = VersionSighting(
            versions=versions, earliest=earliest, latest=running_since, confirmed_at=earliest
        )
    confirmed_at = max(last.earliest, add_seconds(polled_after, -_STATUS_LAGS))
    return replace(last, confirmed_at=confirmed_at) if is_ready else last
