"""Decides which versions that have failed on other nodes concern this node, and how."""

import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, replace
from typing import Final

from trialboot.core.basic_host_facts import Package
from trialboot.core.board_news import FailedVersions
from trialboot.core.packages.node_versions import is_node_version
from trialboot.core.packages.version_order import is_older_version
from trialboot.core.status_enums import Exposure
from trialboot.core.timestamp import NEVER, Timestamp, seconds_between

GUESS_LASTS: Final = 7 * 86400.0
"""Seconds after a failure for which an upgrade may bring its version, unless a plan denies it."""
_APT_STEP: Final = re.compile(r"(\S+) (?:\S+ ){3}[<=>] (\S+) \S+ \S+ [^*].*")
_DNF_STEP: Final = re.compile(r"(\S+) (?!remove|replaced)\S+ (\S+)\.\w+")
_EPOCH_OR_REBUILD: Final = re.compile(r"^\d+:|\+b\d+$")


@dataclass(frozen=True, slots=True, kw_only=True)
class OwnVersions:
    """What this node has installed, is installing, and would install."""

    installed: tuple[Package, ...] = ()
    arriving: tuple[tuple[str, str], ...] = ()
    """Name and version of each package of a run whose changes `installed` still lacks."""
    running: tuple[Package, ...] = ()
    """The kubelet and the runtime that its Node reports."""
    unbooted: tuple[str, ...] = ()
    plan: tuple[str, ...] = ()
    lists_at: Timestamp = NEVER
    """When the package lists of `plan` were fetched; empty if that or the plan is not known."""


def parse_arriving_packages(steps: Iterable[str]) -> Iterator[tuple[str, str]]:
    """Yield name and version of each package that the steps of a hook's note install."""
    for step in steps:
        if found := _APT_STEP.fullmatch(step) or _DNF_STEP.fullmatch(step):
            yield found[1], found[2]


def find_exposures(
    failures: Iterable[FailedVersions], own: OwnVersions, now: Timestamp
) -> tuple[tuple[Exposure, FailedVersions], ...]:
    """Return the failures that concern this node, with only their most urgent versions.

    A version is named once, with its first conclusive failure if it has one. An inconclusive one
    no longer concerns a node that has booted with the version.
    """
    sources = {x.name: x.source or x.name for x in own.installed}
    has = _group((sources[x.name], x.source_version or x.version) for x in own.installed)
    gets = _group((sources.get(name, name), version) for name, version in own.arriving)
    found, named = [], set[str]()
    for failure in sorted(failures, key=lambda x: (x.in_doubt, x.at)):
        is_open = own.lists_at < failure.at and seconds_between(failure.at, now) < GUESS_LASTS
        kinds = {x: _classify(x, own, has, gets, is_open=is_open) for x in failure.versions}
        concerns = (x for x in Exposure if not (failure.in_doubt and x is Exposure.BOOTED))
        for exposure in [each for each in concerns if each in kinds.values()][:1]:
            if versions := tuple(x for x in kinds if kinds[x] is exposure and x not in named):
                named.update(versions)
                found.append((exposure, replace(failure, versions=versions)))
    return tuple(sorted(found, key=lambda pair: [*Exposure].index(pair[0])))


def _group(rows: Iterable[tuple[str, str]]) -> dict[str, set[str]]:
    """Return the versions of each source, without what only its binary packages may have."""
    groups: dict[str, set[str]] = {}
    for source, version in rows:
        groups.setdefault(source, set()).add(_EPOCH_OR_REBUILD.sub("", version))
    return groups


def _list_numbers(version: str) -> list[int]:
    """Return a key that sorts versions well enough for a guess."""
    return [int(digits) for digits in re.findall(r"[0-9]{1,18}", version)]


def _classify(
    failed: str,
    own: OwnVersions,
    has: Mapping[str, set[str]],
    gets: Mapping[str, set[str]],
    *,
    is_open: bool,
) -> Exposure | None:
    source, _, version = failed.partition("@")
    if is_node_version(source, version):
        return _classify_node_version(source, version, own.running)
    version = _EPOCH_OR_REBUILD.sub("", version)
    if source in gets:
        return Exposure.UNBOOTED if version in gets[source] else None
    if failed in own.unbooted:
        return Exposure.UNBOOTED
    if version in has.get(source, ()):
        return Exposure.BOOTED
    is_older = any(_list_numbers(each) < _list_numbers(version) for each in has.get(source, ()))
    guess = Exposure.POSSIBLE if is_open and is_older else None
    return Exposure.PLANNED if failed in own.plan else guess


def _classify_node_version(name: str, version: str, running: Iterable[Package]) -> Exposure | None:
    """Classify a version that no plan lists, so that it concerns any node with an older one."""
    own = next((each.version for each in running if each.name == name), "")
    if own == version:
        return Exposure.BOOTED
    return Exposure.POSSIBLE if own and is_older_version(own, version) else None
