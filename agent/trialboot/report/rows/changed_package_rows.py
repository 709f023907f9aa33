"""Builds the rows of `trialboot why` on the packages and settings that may explain a fault."""

from collections.abc import Iterator
from typing import Final

from trialboot.core.failure_cause import NETWORKD
from trialboot.report.rows.common_screen_rows import Row, labeled_rows
from trialboot.report.rows.package_failure_rows import NO_SUSPECT, describe_gap, list_sources
from trialboot.report.state.monitoring_summary import is_verdict_worse
from trialboot.report.state.state_json_types import OtherPackagesJson, StateJson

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
    if others["are_suspects"]:  # each failure has rows of its own
        if not (others["sources"] or any(x["lasts"] for x in state["package_failures"])):
            yield "packages", NO_SUSPECT
        return
    if has_repair and others["count"] == 0:
        return
    fits = any(source["likely"] for source in others["sources"])
    is_explained = fits or others["restarted"] or not is_verdict_worse(state)
    remark = "" if is_explained else "; none is known to cause such a fault"
    lines = _describe_changes(others, remark, verbose=verbose, is_beside_update=is_beside_update)
    yield from labeled_rows("packages", lines)


def _describe_changes(
    others: OtherPackagesJson, remark: str, *, verbose: bool, is_beside_update: bool
) -> Iterator[str]:
    other = " other" if is_beside_update else ""
    shown = others["sources"]
    if others["count"] is None:
        yield f"which{other} packages changed is not known: {others['unknown']}"
        return
    if not shown:
        yield f"no{other} package has changed since this node was last sound"
        return
    how = "also changed, and not rolled back" if other else "changed since it was last sound"
    yield f"{how}{remark}:"
    yield from list_sources(shown, others["source_count"], verbose=verbose)
    yield from describe_gap(others["unknown"])
