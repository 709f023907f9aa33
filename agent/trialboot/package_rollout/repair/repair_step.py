"""Chooses the next step of the repair of a node after a bad package.

The operator downgrades one suspect, waits for the verdict, and reboots. If the fault is still
there, the next suspect follows. No step installs a suspect again, because no downgrade in vain
clears one: applications recover slowly, two packages may be bad, and damage may outlast its cause.
Only the operator can decide that, with `plan_reinstall`.
"""

from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass
from typing import TypeAlias

from trialboot.core.packages.node_versions import is_node_change
from trialboot.core.packages.package_changes import PackageChange, SourceChange
from trialboot.package_rollout.repair.apt_answers import (
    AptQuestions,
    SimulatedInstall,
    list_replaced_packages,
)
from trialboot.package_rollout.repair.package_commands import (
    build_apt_command,
    build_dnf_command,
    name_previous_version,
    why_not_downgraded,
    why_not_only_upgraded,
)
from trialboot.package_rollout.repair.repair_progress import RepairProgress
from trialboot.package_rollout.repair.snapshot_archive import (
    ArchiveSnapshot,
    build_commands_to_add,
    list_snapshots,
)


@dataclass(frozen=True, slots=True)
class Downgrade:
    """Downgrade a suspect, with the other suspects that it cannot be parted from."""

    sources: tuple[SourceChange, ...]
    command: str


@dataclass(frozen=True, slots=True)
class DowngradeByHand:
    """Downgrade a suspect that no package manager has installed, such as k3s."""

    source: SourceChange


@dataclass(frozen=True, slots=True)
class AddSnapshot:
    """Add a snapshot archive, because apt cannot get a suspect's previous version."""

    source: SourceChange
    snapshot: ArchiveSnapshot
    commands: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class FetchSnapshot:
    """Run 'apt-get update', because apt has no lists yet of a snapshot archive that was added."""

    source: SourceChange


@dataclass(frozen=True, slots=True)
class AwaitVerdict:
    """Wait until trialboot has seen and judged the last package run."""


@dataclass(frozen=True, slots=True)
class RebootAfterDowngrade:
    """Reboot, because what runs may still be of the suspect version."""

    downgraded: tuple[SourceChange, ...]


@dataclass(frozen=True, slots=True)
class Reinstall:
    """Install downgraded suspects again, which frees them. It is an offer, and never a step."""

    downgraded: tuple[SourceChange, ...]
    command: str


@dataclass(frozen=True, slots=True)
class NoSuspectLeft:
    """No downgrade is left that has a safe command."""


RepairStep: TypeAlias = (
    Downgrade
    | DowngradeByHand
    | AddSnapshot
    | FetchSnapshot
    | AwaitVerdict
    | RebootAfterDowngrade
    | NoSuspectLeft
)
Skipped: TypeAlias = list[tuple[str, str]]
"""The suspects that get no command, each with the reason."""


def choose_repair_step(
    progress: RepairProgress,
    apt: AptQuestions | None,
    *,
    is_verdict_due: bool = False,
    needs_reboot: bool = True,
) -> tuple[RepairStep, Skipped]:
    """Return the next step, and the likelier suspects that it skips. `apt` is None with dnf."""
    if progress.downgraded and is_verdict_due:
        return AwaitVerdict(), []
    if needs_reboot and not progress.has_rebooted:
        return RebootAfterDowngrade(progress.downgraded), []
    skipped: Skipped = []
    for source in progress.untried:
        if is_node_change(source) and not progress.has_failed_before(source):
            return DowngradeByHand(source), skipped
        found = _plan_downgrade((source,), progress, apt)
        if not isinstance(found, str):
            return found, skipped
        skipped.append((source.name, found))
    return NoSuspectLeft(), skipped


def plan_reinstall(
    downgraded: Iterable[SourceChange], apt: AptQuestions | None
) -> Reinstall | None:
    """Return what undoes the downgrades of packages; None if there is no safe command."""
    in_vain = tuple(each for each in downgraded if not is_node_change(each))
    rows = _list_rows(in_vain)
    if not rows or why_not_only_upgraded(rows):
        return None
    if apt is None:
        return Reinstall(in_vain, build_dnf_command(rows))
    arguments = [_find_argument(row, rows, apt) for row in rows]
    if not all(arguments):
        return None
    plan = apt.simulate_install(arguments)
    if _why_refused(plan, rows) or not plan.installed:
        return None
    return Reinstall(in_vain, build_apt_command(arguments, may_downgrade=False))


def _plan_downgrade(
    sources: tuple[SourceChange, ...], progress: RepairProgress, apt: AptQuestions | None
) -> RepairStep | str:
    """Return the step that leads to the downgrade of these suspects, or why there is none."""
    rows = _list_rows(sources)
    if why := _why_not_put_back(sources, progress):
        return why
    if apt is None:  # nothing simulates dnf, so no package may have replaced another one
        why = why_not_only_upgraded(progress.changed.rows)
        return why or Downgrade(sources, build_dnf_command(rows))
    others = [x for x in progress.changed.sources if not (x in sources or is_node_change(x))]
    replaced = list_replaced_packages(apt.read_replaces(rows), _list_rows(others))
    if tied := _select_sources(others, replaced):
        return _plan_downgrade((*sources, *tied), progress, apt)
    for source in sources:
        for row in source.packages:
            if not _find_argument(row, rows, apt):
                return _plan_snapshot(source, row, apt)
    return _plan_apt_downgrade(sources, others, progress, apt)


def _why_not_put_back(sources: Sequence[SourceChange], progress: RepairProgress) -> str:
    """Return why these suspects must not get their previous versions; empty if they may."""
    if repair := next(filter(progress.has_failed_before, sources), None):
        return f"{repair.name} {repair.before} has failed on this node"
    return why_not_downgraded(_list_rows(sources), progress.changed)


def _plan_apt_downgrade(
    sources: tuple[SourceChange, ...],
    others: Sequence[SourceChange],
    progress: RepairProgress,
    apt: AptQuestions,
) -> RepairStep | str:
    rows = _list_rows(sources)
    arguments = [_find_argument(row, rows, apt) for row in rows]
    plan = apt.simulate_install(arguments)
    upgraded = [each for each in others if not why_not_only_upgraded(each.packages)]
    if tied := _select_sources(upgraded, plan.installed | plan.removed | plan.unmet):
        return _plan_downgrade((*sources, *tied), progress, apt)
    if why := _why_refused(plan, rows):
        return why
    # If apt has nothing to do, the operator has just run this command.
    return Downgrade(sources, build_apt_command(arguments)) if plan.installed else AwaitVerdict()


def _plan_snapshot(
    source: SourceChange, row: PackageChange, apt: AptQuestions
) -> RepairStep | str:
    indexes, added = apt.list_indexes(), apt.read_snapshot_sources()
    times = apt.list_times_when_listed(row)
    snapshots = list_snapshots(row, apt.list_versions(row), indexes, times)
    for each in snapshots:
        if not all(line in added for line in each.lines):
            return AddSnapshot(source, each, build_commands_to_add(each, added, indexes))
        if not each.is_fetched(indexes):
            return FetchSnapshot(source)
    why = "the snapshots lack it too" if snapshots else "no snapshot archive is known for it"
    return (
        f"apt cannot get {row.name} {row.before}, and {why}. "
        "If you have its .deb, put that into /var/cache/apt/archives"
    )


def _find_argument(row: PackageChange, rows: Sequence[PackageChange], apt: AptQuestions) -> str:
    """Return the word for apt that means a package's previous version; empty if there is none."""
    is_listed = any(each.version == row.before for each in apt.list_versions(row))
    return name_previous_version(row, rows) if is_listed else apt.find_cached_file(row)


def _why_refused(plan: SimulatedInstall, rows: Sequence[PackageChange]) -> str:
    """Return why apt would do anything but replace these packages; empty if it would not."""
    names = {row.name for row in rows}
    if plan.error:
        unmet = _join_names(plan.unmet - names)
        return f"it does not fit the installed {unmet}" if unmet else f"apt says: {plan.error}"
    if plan.removed:
        return f"apt would remove {_join_names(plan.removed)}"
    more = _join_names(plan.installed - names)
    return more and f"apt would also install {more}"


def _join_names(names: Collection[str], most: int = 3) -> str:
    more = f" and {len(names) - most} more" if len(names) > most else ""
    return ", ".join(sorted(names)[:most]) + more


def _list_rows(sources: Sequence[SourceChange]) -> list[PackageChange]:
    return [row for source in sources for row in source.packages]


def _select_sources(sources: Sequence[SourceChange], names: Collection[str]) -> list[SourceChange]:
    return [each for each in sources if any(row.name in names for row in each.packages)]
