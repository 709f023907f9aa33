"""Builds the rows of `trialboot why` on the packages and settings that may explain a fault."""

from collections.abc import Iterator
from typing import Final

from trialboot.core.failure_cause import NETWORKD
from trialboot.core.packages.package_changes import describe_versions
from trialboot.report.common_screen_rows import Row, labeled_rows
from trialboot.report.monitoring_summary import is_verdict_worse
from trialboot.report.state_json_types import OtherPackagesJson, StateJson

_MAX_SOURCES: Final = 6
_RESTART_OF_NETWORKD: Final = (
    "deletes routes and rules as it starts",
    "restart what had set them, usually the CNI's agent; «trialboot doctor» says how to keep them",
)
_RESTART_OF_RUNTIME: Final = (
    "can lose track of running containers",
    "a drain and a reboot, unless a new version is at fault",
)


def has_cure_without_downgrade(others: OtherPackagesJson) -> bool:
    """Return whether a lost setting explains the fault, or a restart that no downgrade undoes."""
    return bool(others["settings"]) or others["restarted"] == [NETWORKD]


def changed_package_rows(
    state: StateJson, *, verbose: bool, is_beside_update: bool, has_repair: bool = False
) -> Iterator[Row]:
    """Yield what has changed since the node was last sound.

    With `has_repair`, the screen names suspects by itself, so it must not say that there is none.
    """
    others = state["other_packages"]
    if not others or not (is_beside_update or is_verdict_worse(state)):
        return
    lost = (
        f"{x['subject']}: {x['before']} → {x['after']}, as «trialboot next» had foreseen"
        for x in others["settings"]
    )
    yield from labeled_rows("setting", lost)
    for unit in others["restarted"]:
        harm, cure = _RESTART_OF_NETWORKD if unit == NETWORKD else _RESTART_OF_RUNTIME
        yield "restart", f"a package run has restarted {unit}, which {harm}"
        yield "cure", cure
    if has_repair and others["count"] == 0:
        return
    fits = any(source["likely"] for source in others["sources"])
    is_explained = fits or others["restarted"] or not is_verdict_worse(state)
    remark = "" if is_explained else "; none is known to cause such a fault"
    lines = _list_sources(others, remark, verbose=verbose, is_beside_update=is_beside_update)
    yield from labeled_rows("packages", lines)


def _list_sources(
    others: OtherPackagesJson, remark: str, *, verbose: bool, is_beside_update: bool
) -> Iterator[str]:
    other, shown = " other" * is_beside_update, others["sources"]
    if others["count"] is None:
        yield f"which{other} packages changed is not known: {others['unknown']}"
        return
    if not shown:
        yield f"no{other} package has changed since this node was last sound"
        return
    how = "also changed, and not rolled back" if other else "changed since it was last sound"
    yield f"{how}{remark}:"
    shown = shown[: None if verbose else _MAX_SOURCES]
    for x in shown:
        versions = describe_versions(x["name"], x["before"], x["after"], x["packages"])
        yield f"{versions}, likely" if x["likely"] else versions
    if left := others["source_count"] - len(shown):
        yield f"… and {left} more{'' if verbose else ' (--verbose)'}"
    if others["unknown"]:
        yield f"this list is incomplete: {others['unknown']}"
