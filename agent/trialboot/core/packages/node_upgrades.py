"""Turns a change of the Node's versions that no package explains into a run of the journal."""

import re
from collections.abc import Collection, Iterable
from dataclasses import replace
from typing import Final

from trialboot.core.basic_host_facts import Package
from trialboot.core.moment import Moment
from trialboot.core.packages.node_versions import DISTRIBUTIONS, VersionSighting
from trialboot.core.packages.package_changes import (
    PackageChange,
    describe_package_changes,
    diff_packages,
)
from trialboot.core.packages.package_run_journal import add_finished_run
from trialboot.core.packages.transaction import (
    NO_MANAGER,
    Journal,
    PackageRunState,
    Transaction,
)
from trialboot.core.status_enums import Outcome
from trialboot.core.timestamp import add_seconds, seconds_between
from trialboot.core.verdict import Verdict

_PACKAGE_NAMES: Final = {
    "kubelet": r"kubelet|kubernetes[\d.]*(-node)?$",
    "docker": r"docker(-ce|\.io)?$|moby-engine",
}
"""What the packages of a program have in their names, if that is not just its own name."""
_RELEASE: Final = re.compile(r"[0-9]+(\.[0-9]+){1,2}")


def list_node_changes(
    known: tuple[Package, ...], seen: tuple[Package, ...]
) -> tuple[PackageChange, ...]:
    """Return the changed versions. A first one is no change, nor is a distribution's runtime."""
    rows = tuple(row for row in diff_packages(known, seen) if row.before and row.after)
    return tuple(row for row in rows if row.name in DISTRIBUTIONS) or rows


def merge_node_versions(
    known: tuple[Package, ...], seen: tuple[Package, ...]
) -> tuple[Package, ...]:
    """Return what to remember. A version that is not reported stands, unless it was replaced."""
    if any(row.name in DISTRIBUTIONS for row in list_node_changes(known, seen)):
        return seen
    return tuple({each.name: each for each in (*known, *seen)}.values())


def drop_changes_of_packages(
    rows: Iterable[PackageChange], installed: Collection[Package]
) -> tuple[PackageChange, ...]:
    """Drop the versions that a package has installed, however long before their start."""
    return tuple(row for row in rows if not any(_provides(each, row) for each in installed))


def _provides(package: Package, row: PackageChange) -> bool:
    is_named = re.search(_PACKAGE_NAMES.get(row.name, row.name), package.name)
    return bool(is_named) and _find_release(package.version) == _find_release(row.after)


def _find_release(version: str) -> str:
    """Return the numbers that a program and its package have in common."""
    found = _RELEASE.search(version)
    return found[0] if found else version


def add_node_upgrade(
    journal: Journal,
    rows: tuple[PackageChange, ...],
    sighting: VersionSighting,
    now: Moment,
) -> Journal:
    """Add changed versions as a run, unless the daemon has done that before it died.

    The run begins as early as it may have, so that the pods which came with it count against it.
    But it does not begin before the last run.
    """
    earlier = [run.changes for run in journal if run.manager == NO_MANAGER]
    if earlier[-1:] == [rows]:
        return journal
    after_last = (add_seconds(now.redate(run.began), 1) for run in journal[-1:])
    began = min(max([sighting.earliest, *after_last]), now.at)
    ended = sighting.latest if began <= sighting.latest <= now.at else now.at
    opened_at = max(now.uptime - seconds_between(began, now.at), 0.0)
    run = Transaction(
        key="",
        manager=NO_MANAGER,
        boot=now.boot,
        opened_at=opened_at,
        closed_at=opened_at + seconds_between(began, ended),
        time=began,
        state=PackageRunState.CLOSED,
        why=f"the Node reports {describe_package_changes(rows)}",
        changes=rows,
        settled=True,
        heard=(now.uptime, 0),
    )
    return add_finished_run(journal, run)


def has_node_upgrade(journal: Journal, boot: str) -> bool:
    """Return whether a boot is the first in which the Node has reported one of its versions."""
    return any(run.manager == NO_MANAGER and run.boot == boot for run in journal)


def weaken_for_node_upgrade(verdict: Verdict) -> Verdict:
    """Return a failure as inconclusive for a kernel, which is not all that is new in its boot."""
    return replace(verdict, in_doubt=True) if verdict.outcome is Outcome.WORSE else verdict
