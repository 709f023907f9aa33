"""Defines what a node remembers of stopped upgrades, so that no error turns a no into a yes."""

from collections.abc import Iterable
from dataclasses import dataclass

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.rollout.board import PackageWait
from trialboot.package_rollout.failures.package_results import get_source


@dataclass(frozen=True, slots=True, kw_only=True)
class UpgradeStops:
    """What stopped upgrades when this node last read the board. It stands until the next time."""

    pause: str = ""
    """Why no node may upgrade; or empty."""
    versions: tuple[str, ...] = ()
    """The stopped versions."""
    incomplete: tuple[str, ...] = ()
    """Those of them whose failure has more suspects than the board names."""


def select_versions_to_leave_out(stops: UpgradeStops, plan: Iterable[str]) -> tuple[str, ...]:
    """Return a plan's stopped versions; none if the rest may still have an unnamed suspect."""
    stopped = tuple(version for version in plan if version in stops.versions)
    return stopped if set(stopped).isdisjoint(stops.incomplete) else ()


def find_remembered_stop(
    stops: UpgradeStops | Unknown | None, plan: tuple[str, ...] | Unknown
) -> PackageWait | None:
    """Return what stands against a plan while the board cannot be asked."""
    if stops is None:
        return None
    if isinstance(stops, Unknown):
        return PackageWait(f"upgrades were stopped, and the reason is lost: {stops.why}", "")
    for version in stops.versions:
        if isinstance(plan, Unknown) or version in plan:
            return PackageWait(f"{version} has failed", get_source(version), is_stopped=True)
    return PackageWait(stops.pause, "") if stops.pause else None
