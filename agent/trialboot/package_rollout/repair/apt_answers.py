"""Defines what the repair of a node asks apt, and parses the answers of apt's programs."""

import re
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final, Protocol

from trialboot.core.packages.package_changes import PackageChange
from trialboot.core.packages.version_order import is_older_version
from trialboot.core.text.secret_masking import mask_secrets
from trialboot.core.timestamp import Timestamp

INDEX_FORMAT: Final = "$(DESCRIPTION)|$(SITE)|$(RELEASE)|$(COMPONENT)|$(ORIGIN)|$(LABEL)"
"""For `apt-get indextargets`, which lists only the indexes that apt has fetched."""
_INDEX_FIELDS: Final = 6
_REPLACES: Final = re.compile(r"([a-z\d][a-z\d.+-]*)(?::\w+)?\s*(?:\(([<=>]+)\s*([^)\s]+)\))?")
_UNMET: Final = re.compile(r"(?m)^ +(?:(\S+) : )?(?:Pre-?Depends|Depends|Breaks|Conflicts): (\S+)")


@dataclass(frozen=True, slots=True, kw_only=True)
class PackageIndex:
    """The list of packages of one component of one suite in an archive."""

    site: str
    """The archive's address, without a password."""
    suite: str = ""
    component: str = ""
    origin: str = ""
    label: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class ListedVersion:
    """A version of a package in an index."""

    version: str
    index: PackageIndex


@dataclass(frozen=True, slots=True, kw_only=True)
class SimulatedInstall:
    """What apt would do for a command. Names have no architecture."""

    installed: frozenset[str] = frozenset()
    removed: frozenset[str] = frozenset()
    unmet: frozenset[str] = frozenset()
    """The packages on either side of a dependency that apt cannot meet."""
    error: str = ""


class AptQuestions(Protocol):
    """What apt and dpkg know of a host. No question changes anything or uses the network."""

    def list_indexes(self) -> Sequence[PackageIndex]:
        """Return the indexes that apt has fetched."""

    def list_versions(self, row: PackageChange) -> Sequence[ListedVersion]:
        """Return the versions of a package in those indexes."""

    def find_cached_file(self, row: PackageChange) -> str:
        """Return the path of the version `before` in apt's cache; empty if it is not there."""

    def read_replaces(self, rows: Sequence[PackageChange]) -> str:
        """Return the fields `Replaces` of the installed packages, as one list."""

    def simulate_install(self, arguments: Sequence[str]) -> SimulatedInstall:
        """Return what `apt-get install` would do with these versions and files."""

    def list_times_when_listed(self, row: PackageChange) -> Sequence[Timestamp]:
        """Return when its archive may have listed the version `before`, the likeliest first."""

    def read_snapshot_sources(self) -> str:
        """Return the sources that the operator has added for a repair; empty without any."""


def parse_indexes(said: str) -> dict[str, PackageIndex]:
    """Return the indexes in lines of `INDEX_FORMAT`, by their description."""
    found = {}
    for line in said.splitlines():
        fields = ["" if x.startswith("$(") else x for x in line.split("|")]  # apt's «not set»
        if len(fields) == _INDEX_FIELDS:
            description, site, suite, component, origin, label = fields
            found[description.strip()] = PackageIndex(
                site=site, suite=suite, component=component, origin=origin, label=label
            )
    return found


def parse_listed_versions(said: str, indexes: dict[str, PackageIndex]) -> list[ListedVersion]:
    """Return the binary packages in the output of `apt-cache madison`."""
    rows = re.findall(r"(?m)^ *\S+ \| +(\S+) \| (.* Packages) *$", said)
    return [
        ListedVersion(version=version, index=indexes.get(x) or PackageIndex(site=x.split()[0]))
        for version, x in rows
    ]


def parse_simulated_install(said: str, *, has_failed: bool) -> SimulatedInstall:
    """Return the plan or the complaint in the output of `apt-get --simulate install`."""
    errors = [*re.findall(r"(?m)^E: (.*)", said), "apt has given no answer"]
    unmet = (name.partition(":")[0] for pair in _UNMET.findall(said) for name in pair if name)
    return SimulatedInstall(
        installed=frozenset(re.findall(r"(?m)^Inst ([^\s:]+)", said)),
        removed=frozenset(re.findall(r"(?m)^(?:Remv|Purg) ([^\s:]+)", said)),
        unmet=frozenset(unmet),
        error=mask_secrets(errors[0]) if has_failed else "",
    )


def list_replaced_packages(replaces: str, rows: Sequence[PackageChange]) -> set[str]:
    """Return the changed packages whose previous version a field `Replaces` names.

    Files of that version may now belong to the replacing package, whose downgrade deletes them.
    """
    return {
        row.name
        for name, relation, version in _REPLACES.findall(replaces)
        for row in rows
        if row.name == name and row.before
        if not (relation == "<<" and not is_older_version(row.before, version))
        if not (relation == "<=" and is_older_version(version, row.before))
    }
