"""Lists the packages that have changed since a node was last sound, the likely causes first."""

import re
from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.check_table import ReasonOrder, traits_of
from trialboot.core.packages.package_changes import (
    PackageChange,
    SourceChange,
    group_by_source,
    has_boot_package,
    is_vital_change,
    merge_many_package_changes,
)
from trialboot.core.packages.package_run_journal import KEPT
from trialboot.core.packages.transaction import Journal, Transaction
from trialboot.core.packages.vital_packages import can_package_fail_check, is_vital_package
from trialboot.core.verdict import Check, CheckAnswer, Verdict

_NO_CAUSE: Final = re.compile(
    r"linux-(.+-)?(headers|kbuild|tools|libc-dev|buildinfo)(-.*)?|kernel[\d.]*-.*|trialboot(-libs)?"
    r"|linux-(generic|virtual|lowlatency|oem|kvm|aws|azure|gcp|gke|ibm|oracle|raspi)(-.*)?"
)
"""Packages that follow the kernel's version and that a node does not run, and trialboot itself."""
_USED_BY_ALL: Final = re.compile(r"glibc|libc6|openssl|dbus|pam|bash|dash|coreutils|chrony")
"""Sources that are not vital by their name, but on which most services depend."""
_ONLY_DATA: Final = re.compile(r"tzdata|distro-info-data|manpages|publicsuffix|fonts-.*|.*-docs?")


@dataclass(frozen=True, slots=True, kw_only=True)
class ChangedPackages:
    """The package changes of a period that no rollback undoes."""

    likely: tuple[SourceChange, ...] = ()
    """Those that fit the fault, the likeliest first."""
    others: tuple[SourceChange, ...] = ()
    why_incomplete: str = ""
    """Why more may have changed; empty if the list is complete."""

    @property
    def sources(self) -> tuple[SourceChange, ...]:
        """All source packages, the likeliest first."""
        return self.likely + self.others

    @property
    def rows(self) -> tuple[PackageChange, ...]:
        """The changes of all their binary packages, in the same order."""
        return tuple(row for source in self.sources for row in source.packages)


def list_changed_packages(
    journal: Journal, verdict: Verdict | None = None, start: int | None = 0, end: int | None = None
) -> ChangedPackages:
    """Return the changes between two places that no rollback undoes, the likeliest causes first.

    A package fits the fault if the verdict names it, or if a failed check depends on it. A `start`
    of None is not known.
    """
    runs = journal[start:end]
    rows = merge_many_package_changes(
        x.changes for x in runs if not isinstance(x.changes, Unknown)
    )
    with_settings = {name for run in runs for name in run.with_settings}
    why_incomplete = _why_incomplete(journal, runs, start)
    return rank_changed_packages(rows, verdict, why_incomplete, with_settings)


def rank_changed_packages(
    rows: Sequence[PackageChange],
    verdict: Verdict | None,
    why_incomplete: str = "",
    with_settings: Collection[str] = (),
) -> ChangedPackages:
    """Return these changes without those that a rollback undoes, the likeliest causes first."""
    failed = [x for x in (verdict.checks if verdict else ()) if x.answer is CheckAnswer.FAIL]
    ranked = sorted(
        ((_rate_fit(x, failed), x) for x in group_by_source(_drop_boot_packages(rows))),
        key=lambda pair: (-pair[0], _rate_distance(pair[1], with_settings)),
    )
    # Any library's upgrade can restart a service, so then the names only order the list.
    fitting = 0 if verdict and verdict.restarted else sum(fit > 0 for fit, _ in ranked)
    return ChangedPackages(
        likely=tuple(source for _, source in ranked[:fitting]),
        others=tuple(source for _, source in ranked[fitting:]),
        why_incomplete=why_incomplete,
    )


def keep_vital_changes(run: Transaction) -> Transaction:
    """Return a run with only its vital packages, which are suspects even on weak evidence."""
    if isinstance(run.changes, Unknown):
        return run
    sources = group_by_source(run.changes)
    vital = (x for x in sources if any(is_vital_change(y, run.with_settings) for y in x.packages))
    return replace(run, changes=tuple(row for source in vital for row in source.packages))


def _why_incomplete(journal: Journal, runs: Sequence[Transaction], start: int | None) -> str:
    for run in runs:
        if isinstance(run.changes, Unknown):
            return run.changes.why
        if run.changed is not None:
            return f"not all {run.changed} changes of a package run are remembered"
    if start is None:
        return "it is not known when this node was last sound"
    if len(journal) >= KEPT and start == 0:
        return f"only the last {KEPT} package runs are remembered"
    return ""


def _drop_boot_packages(rows: Sequence[PackageChange]) -> list[PackageChange]:
    """Drop what a rollback undoes, unless it goes with a vital package, as systemd-boot does."""
    kept = {x for x in rows if not (has_boot_package((x.name,)) or _NO_CAUSE.fullmatch(x.name))}
    vital = {x.source for x in kept if is_vital_package(x.source)}
    return [x for x in rows if x in kept or x.source in vital]


def _list_names(source: SourceChange) -> set[str]:
    return {source.name, *(row.name for row in source.packages)}


def _is_vital(source: SourceChange) -> bool:
    return any(map(is_vital_package, _list_names(source)))


def _rate_distance(source: SourceChange, with_settings: Collection[str]) -> tuple[bool, ...]:
    """Return a key that sorts sources by how much a node's work depends on them, most first."""
    return (
        not (_is_vital(source) or source.name in with_settings),
        not _USED_BY_ALL.fullmatch(source.name),
        bool(_ONLY_DATA.fullmatch(source.name)),
        source.name.startswith("lib"),
    )


def _rate_fit(source: SourceChange, failed: Sequence[Check]) -> int:
    """Return 3 if a reason names it, 2 if it fits a fault, 1 if only a symptom, and else 0."""
    names = _list_names(source)
    # The name of any other package may be an ordinary word.
    word = r"[\w+-]+" if _is_vital(source) else r"[\w+-]+(?=\.service)"
    if any(names.intersection(re.findall(word, why)) for x in failed for why in x.reasons):
        return 3
    fits = (x for x in failed if any(can_package_fail_check(name, x.name) for name in names))
    ranks = (traits_of(check.name).rank for check in fits)
    return max((1 if rank is ReasonOrder.SYMPTOM else 2 for rank in ranks), default=0)
