"""Reads from the journal of package runs how far an operator has got with the repair of a node."""

from collections.abc import Collection, Iterator
from dataclasses import dataclass, replace

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.packages.package_changes import SourceChange, group_by_source
from trialboot.core.packages.transaction import Journal
from trialboot.core.packages.version_order import is_older_version
from trialboot.core.verdict import Verdict
from trialboot.package_rollout.suspect_packages import ChangedPackages, list_changed_packages


@dataclass(frozen=True, slots=True, kw_only=True)
class RepairProgress:
    """The suspects of a fault, and what the operator has done with them."""

    changed: ChangedPackages
    """All that differs now from the node as it was before the suspects."""
    tried: frozenset[str] = frozenset()
    """The suspects that were downgraded, even if they were installed again afterwards."""
    downgraded: tuple[SourceChange, ...] = ()
    """The downgrades that are in effect. `before` is the suspect version."""
    has_rebooted: bool = True
    """Whether the node has booted since the last of them."""
    bad: frozenset[tuple[str, str]] = frozenset()
    """The sources and versions that have caused an earlier failure."""
    suspects: frozenset[str] | None = None
    """The sources that the node has reported; None if all that have changed are suspects."""

    @property
    def untried(self) -> tuple[SourceChange, ...]:
        """The suspects that were never downgraded, the likeliest first."""
        left = (each for each in self.changed.sources if each.name not in self.tried)
        return tuple(x for x in left if self.suspects is None or x.name in self.suspects)

    @property
    def in_vain(self) -> tuple[SourceChange, ...]:
        """The downgrades in effect, except those that have ended an earlier failure."""
        return tuple(each for each in self.downgraded if not self.has_failed_before(each))

    def has_failed_before(self, source: SourceChange) -> bool:
        """Return whether undoing a change would bring the cause of an earlier failure back."""
        return (source.name, source.before) in self.bad


def find_repair_progress(
    journal: Journal,
    start: int | None,
    boot: str,
    verdict: Verdict | None,
    *,
    repair_start: int = 0,
) -> RepairProgress:
    """Return the progress of a repair, if the runs from the place `start` on are suspected.

    A downgrade before `repair_start` was made for another reason, so it is no try at this fault.
    """
    seen: set[str] = set()
    tried: set[str] = set()
    in_effect: dict[str, tuple[SourceChange, str]] = {}
    for place, source in list_source_changes(journal, start or 0):
        earlier, _ = in_effect.pop(source.name, (source, ""))
        if source.name in seen and place >= repair_start and _is_downgrade(source):
            tried.add(source.name)
            in_effect[source.name] = (_join_downgrades(earlier, source), journal[place].boot)
        seen.add(source.name)
    return RepairProgress(
        changed=list_changed_packages(journal, verdict, start=start),
        tried=frozenset(tried),
        downgraded=tuple(source for source, _ in in_effect.values()),
        has_rebooted=all(boot != other for _, other in in_effect.values()),
    )


def find_places_of_versions(
    journal: Journal, versions: Collection[tuple[str, str]]
) -> dict[tuple[str, str], int]:
    """Return the place of the last run that has brought each version, if the journal has it."""
    changes = list_source_changes(journal)
    return {(x.name, x.after): place for place, x in changes if (x.name, x.after) in versions}


def find_start_of_repair(
    before_failure: Journal,
    versions: Collection[tuple[str, str]],
    earlier_repairs: Collection[SourceChange],
) -> int:
    """Return the place after the last of these runs that brought a suspect or was a repair.

    The failure's own place would be too late: an operator may downgrade before the verdict.
    """
    repairs = {*earlier_repairs}
    places = (
        place + 1
        for place, source in list_source_changes(before_failure)
        if (source.name, source.after) in versions or source in repairs
    )
    return max(places, default=0)


def list_downgrades_in_effect(
    journal: Journal, versions: Collection[tuple[str, str]]
) -> tuple[SourceChange, ...]:
    """Return the downgrades from these sources' versions that no later run has replaced."""
    last = {source.name: source for _, source in list_source_changes(journal)}
    return tuple(x for x in last.values() if (x.name, x.before) in versions and _is_downgrade(x))


def list_downgrades_before_last(
    journal: Journal, versions: Collection[tuple[str, str]]
) -> tuple[SourceChange, ...]:
    """Return those downgrades in effect that a later one of them has had to follow."""
    in_effect = list_downgrades_in_effect(journal, versions)
    places = {source.name: place for place, source in list_source_changes(journal)}
    last = max((places[each.name] for each in in_effect), default=0)
    return tuple(each for each in in_effect if places[each.name] < last)


def list_source_changes(journal: Journal, start: int = 0) -> Iterator[tuple[int, SourceChange]]:
    """Yield each change of a source from a place on, with the place of its run."""
    for place, run in enumerate(journal[start:], start):
        if not isinstance(run.changes, Unknown):
            yield from ((place, source) for source in group_by_source(run.changes))


def _is_downgrade(source: SourceChange) -> bool:
    return any(
        x.before and x.after and is_older_version(x.after, x.before) for x in source.packages
    )


def _join_downgrades(first: SourceChange, second: SourceChange) -> SourceChange:
    """Return two downgrades of a source as one, with each package's version before both."""
    rows = {(x.name, x.architecture): x for x in (*second.packages, *first.packages)}
    return replace(first, after=second.after, packages=tuple(rows.values()))
