"""Tracks the packages that a node does not install or boot because a version is stopped."""

from collections.abc import Collection, Iterable
from dataclasses import dataclass, replace
from typing import ClassVar, Final

from trialboot.core.packages.version_order import is_older_version
from trialboot.core.python_compat import TextEnum
from trialboot.core.record_codec import parse_record
from trialboot.core.rollout.board_entries import PackagesFailed
from trialboot.core.timestamp import NEVER, Timestamp
from trialboot.package_rollout.failures.package_results import get_source


class WaitCause(TextEnum):
    """Why a package waits."""

    FAILED = "failed"
    KEPT_BACK = "kept_back"
    """It cannot be installed without a stopped version."""
    FREED = "freed"
    """Its stop has ended, and no upgrade has run since."""


@dataclass(frozen=True, slots=True, kw_only=True)
class WaitingPackage:
    """A version that waits for an `upgrade` or a `reboot`, which is its `what`."""

    SKIPS_UNKNOWN: ClassVar[bool] = True

    what: str
    version: str
    since: Timestamp
    """When the first version of its source had to wait."""
    cause: WaitCause


@dataclass(frozen=True, slots=True)
class Step:
    """What the operator can do about a failure."""

    text: str
    command: str


@dataclass(frozen=True, slots=True, kw_only=True)
class WaitingPackages:
    """All that waits on a node."""

    at: Timestamp = NEVER
    """When an upgrade last asked."""
    packages: tuple[WaitingPackage, ...] = ()
    newer: tuple[str, ...] = ()
    """The versions that upgrades were offered in place of stopped ones."""
    steps: tuple[Step, ...] = ()


NOTHING_WAITS: Final = WaitingPackages()


def parse_waiting_packages(found: object) -> tuple[WaitingPackage, ...]:
    """Return the packages in a node's summary; none if they cannot be read."""
    try:
        return parse_record(WaitingPackages, {"packages": found}, "summary").packages
    except ValueError:
        return ()


def list_waiting_packages(
    before: WaitingPackages,
    what: str,
    versions: Iterable[str],
    stopped: Collection[str],
    now: Timestamp,
) -> tuple[WaitingPackage, ...]:
    """Return one of these versions for each source, the stopped ones first."""
    since = {get_source(each.version): each.since for each in before.packages}
    chosen = {get_source(x): x for x in sorted(versions, key=lambda x: (x in stopped, x))}
    return tuple(
        WaitingPackage(
            what=what,
            version=version,
            since=min(since.get(get_source(version), now), now),
            cause=WaitCause.FAILED if version in stopped else WaitCause.KEPT_BACK,
        )
        for version in sorted(chosen.values(), key=lambda x: (x not in stopped, x))
    )


def list_newer_versions(
    before: WaitingPackages, plan: Collection[str], stopped: Collection[str]
) -> tuple[str, ...]:
    """Return what this plan or an earlier one has in place of a version that is still stopped."""
    replaced = {*map(get_source, stopped)} - {get_source(x) for x in plan if x in stopped}
    offered = {get_source(x): x for x in (*before.newer, *sorted(plan))}
    return tuple(
        version
        for source, version in sorted(offered.items())
        if source in replaced
        and all(
            is_older_version(x.partition("@")[2], version.partition("@")[2])
            for x in stopped
            if get_source(x) == source
        )
    )


def mark_freed_packages(
    packages: Collection[WaitingPackage], stopped: Collection[str]
) -> tuple[WaitingPackage, ...]:
    """Return the packages with `FREED` where no stopped version holds them any more."""
    is_any_stopped = any(each.version in stopped for each in packages)
    return tuple(
        each
        if each.version in stopped or (is_any_stopped and each.cause is WaitCause.KEPT_BACK)
        else replace(each, cause=WaitCause.FREED)
        for each in packages
    )


def choose_step(
    failure: PackagesFailed,
    waiting: Collection[str],
    newer: Iterable[str],
    *,
    is_gone: bool,
    is_here: bool = False,
) -> Step | None:
    """Return the one step that fits a failure; None if only a newer version can help.

    `waiting` are the versions that nodes would install or boot. A retry frees all suspects, so it
    fits only once no node would still take the one that has been replaced. `is_here` says that
    the reader is on the failed node.
    """
    node = failure.node
    if failure.is_unhealthy and is_here:
        return Step("Packages have failed on this node. The next step:", "trialboot why")
    if failure.is_unhealthy and not is_gone:
        if not failure.is_in_service:
            return Step(f"Repair {node}. Begin there with:", "trialboot why")
        if failure.applications:
            return Step(f"Applications fail on {node}. Begin there with:", "trialboot why")
        # Only that node knows the words for what it has lost.
        text = f"{node} works. If its loss is harmless, get the 'trialboot accept' command there:"
        return Step(text, "trialboot why")
    wanted = {get_source(version) for version in failure.suspects if version in waiting}
    replaced = set(map(get_source, failure.suspects)) - wanted
    if wanted and (fixes := sorted({x for x in newer if get_source(x) in replaced})):
        text = f"If {' or '.join(fixes[:3])} is the fix, free the other suspects:"
        return Step(text, f"kubectl trialboot retry {node}")
    return None
