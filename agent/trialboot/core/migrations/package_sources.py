"""Completes the package runs of a release up to 0.8.0, which recorded no sources."""

from collections.abc import Iterable
from dataclasses import replace

from trialboot.core.basic_host_facts import Package, Unknown
from trialboot.core.packages.package_changes import (
    PackageChange,
)
from trialboot.core.packages.transaction import (
    Journal,
)


def add_missing_sources(journal: Journal, installed: Iterable[Package]) -> Journal | None:
    """Name the sources that an older record lacks, as the package list has them.

    Returns None if none is missing, because sources do not count when journals are compared.
    """
    known = {(each.name, each.architecture): each for each in installed}

    def complete(row: PackageChange) -> PackageChange:
        now = known.get((row.name, row.architecture))
        if now is None or row.source or row.source_after:
            return row
        version = now.source_version if now.version == row.after else ""
        return (
            replace(row, source=now.source, source_after=version) if now.source or version else row
        )

    rows = (row for run in journal if not isinstance(run.changes, Unknown) for row in run.changes)
    if all(complete(row) is row for row in rows):
        return None
    return tuple(
        run
        if isinstance(run.changes, Unknown)
        else replace(run, changes=tuple(map(complete, run.changes)))
        for run in journal
    )
