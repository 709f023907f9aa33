"""Reads from the journal of package runs how far an operator has got with the repair of a node."""

from collections.abc import Collection, Iterator
from dataclasses import dataclass, replace

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.packages.package_changes import SourceChange, group_by_source
from trialboot.core.packages.suspect_packages import ChangedPackages, list_changed_packages
from trialboot.core.packages.transaction import Journal, Transaction
from trialboot.core.packages.version_order import is_older_version
from trialboot.core.timestamp import NEVER, Timestamp
from trialboot.core.verdict import Verdict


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
    since: Timestamp,
    boot: str,
    verdict: Verdict | None,
    *,
    repair_start: Timestamp = NEVER,
) -> RepairProgress:
    """Return the progress of a repair, if the runs from `since` on are suspected.

    A downgrade up to `repair_start` was made for another reason, so it is no try at this fault.
    """
    seen: set[str] = set()
    tried: set[str] = set()
    in_effect: dict[str, tuple[SourceChange, str]] = {}
    for run, source in list_source_changes(journal, since):
        earlier, _ = in_effect.pop(source.name, (source, ""))
        if source.name in seen and run.time > repair_start and _is_downgrade(source):
            tried.add(source.name)
            in_effect[source.name] = (_join_downgrades(earlier, source), run.boot)
        seen.add(source.name)
    last = max((run.time for run in journal), default=since)
    return RepairProgress(
        changed=list_changed_packages(journal, since, last, verdict),
        tried=frozenset(tried),
        downgraded=tuple(source for source, _ in in_effect.values()),
        has_rebooted=all(boot != other for _, other in in_effect.values()),
    )


def find_start_of_suspects(
    journal: Journal, versions: Collection[tuple[str, str]], failed_at: Timestamp
) -> Timestamp:
    """Return the time of the first run that brought a failure's suspects; empty if not known."""
    brought = {
        source.name: run.time
        for run, source in list_source_changes(journal, NEVER)
        if run.time <= failed_at and (source.name, source.after) in versions
    }
    return min(brought.values(), default=NEVER)


def find_start_of_repair(
    journal: Journal,
    versions: Collection[tuple[str, str]],
    failed_at: Timestamp,
    earlier_repairs: Collection[SourceChange],
) -> Timestamp:
    """Return the time of the last run before a failure that brought a suspect or was a repair.

    The failure's own time would be too late, because an operator may downgrade before the verdict.
    """
    repairs = {*earlier_repairs}
    times = (
        run.time
        for run, source in list_source_changes(journal, NEVER)
        if (source.name, source.after) in versions or source in repairs
    )
    return max((time for time in times if time <= failed_at), default=NEVER)


def list_downgrades_in_effect(
    journal: Journal, versions: Collection[tuple[str, str]]
) -> tuple[SourceChange, ...]:
    """Return the downgrades from these sources' versions that no later run has replaced."""
    last = {source.name: source for _, source in list_source_changes(journal, NEVER)}
    return tuple(x for x in last.values() if (x.name, x.before) in versions and _is_downgrade(x))


def list_downgrades_before_last(
    journal: Journal, versions: Collection[tuple[str, str]]
) -> tuple[SourceChange, ...]:
    """Return those downgrades in effect that a later one of them has had to follow."""
    in_effect = list_downgrades_in_effect(journal, versions)
    wanted = {*in_effect}
    times = {x.name: run.time for run, x in list_source_changes(journal, NEVER) if x in wanted}
    last = max(times.values(), default=NEVER)
    return tuple(each for each in in_effect if times[each.name] < last)


def list_source_changes(
    journal: Journal, since: Timestamp
) -> Iterator[tuple[Transaction, SourceChange]]:
    """Yield each change of a source from a time on, with its run."""
    for run in journal:
        if run.time >= since and not isinstance(run.changes, Unknown):
            yield from ((run, source) for source in group_by_source(run.changes))


def _is_downgrade(source: SourceChange) -> bool:
    return any(
        x.before and x.after and is_older_version(x.after, x.before) for x in source.packages
    )


def _join_downgrades(first: SourceChange, second: SourceChange) -> SourceChange:
    """Return two downgrades of a source as one, with each package's version before both."""
    rows = {(x.name, x.architecture): x for x in (*second.packages, *first.packages)}
    return replace(first, after=second.after, packages=tuple(rows.values()))
