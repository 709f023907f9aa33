"""Decides which patch cordons or uncordons a Node.

The cordon and our ownership annotation are set in one write. The cordons of others are never
undone.

kured and the system upgrade controller remove any cordon once after a reboot, without knowing why
it was set, so we set it again. If it is removed more than `REPAIRS` times in one boot, we take
that as deliberate, and it stays off as long as this cordon is desired
(`core.trial.desired_node_state.merge_with_previous_desired_state`). The annotation counts the
removals. On a broken node the first removal stands: see `workers/node.py`.

Cordoning a node that already has our cordon changes nothing, because kubectl sends no request. A
cordon without our annotation belongs to somebody else, so an operator who wants to keep the cordon
deletes the annotation. After a drain we delete it ourselves.
"""

import json
from collections.abc import Mapping
from typing import Any, Final

from trialboot.cluster.api import MANAGER, Body
from trialboot.core.trial.desired_node_state import DesiredNodeState, cordon_start_time

OWNERSHIP: Final = "trialboot.io/cordoned"
REPAIRS: Final = 2
"""How often a cordon that others remove is set again in one boot."""
KURED: Final = "kured"
_PLAY: Final = "upgrade.yml"
"""The field managers of kured's cordon, and of that of our Ansible play."""


def decide_cordon_patch(
    node: Body, desired: DesiredNodeState, boot: str, *, drained: bool = False
) -> Body | None:
    """Return the merge patch for cordon and annotation, or None if they need no change.

    `boot` is the running boot. `drained` means that somebody has drained the node while it had our
    cordon.
    """
    if drained and is_cordoned_by_us(node):
        return _build_cordon_patch(node, None)
    if desired.cordoned:
        return _patch_for_desired_cordon(node, desired, boot)
    if OWNERSHIP not in _get_node_annotations(node):
        return None
    if is_cordoned_by_us(node):
        return _build_cordon_patch(node, None, {"unschedulable": None})
    return _build_cordon_patch(node, None)


def _patch_for_desired_cordon(node: Body, desired: DesiredNodeState, boot: str) -> Body | None:
    ownership = _parse_ownership_annotation(node)
    is_same = ownership.get("at") == cordon_start_time(desired)
    removals = _times_our_cordon_was_removed(ownership, boot) if is_same else 0
    if is_cordoned(node):
        if not is_cordoned_by_us(node) or (is_same and ownership.get("reason") == desired.reason):
            return None
        return _build_cordon_patch(node, _format_ownership_annotation(desired, boot, removals))
    if removals > REPAIRS:
        return None
    if is_same:
        removals += 1
    spec = {"unschedulable": True} if removals <= REPAIRS else None
    return _build_cordon_patch(node, _format_ownership_annotation(desired, boot, removals), spec)


def is_cordoned(node: Body) -> bool:
    """Return whether a Node is cordoned, whoever did it."""
    return bool((node.get("spec") or {}).get("unschedulable"))


def is_cordoned_by_us(node: Body) -> bool:
    """Return whether the cordon has our annotation, and nobody else has set it since."""
    return (
        is_cordoned(node)
        and OWNERSHIP in _get_node_annotations(node)
        and _cordon_field_managers(node) <= {MANAGER}
    )


def describe_foreign_cordon(node: Body) -> str:
    """Return by whom or for whom the node is cordoned; empty if it is not, or only by us."""
    if not is_cordoned(node) or is_cordoned_by_us(node):
        return ""
    others = " and ".join(sorted(_cordon_field_managers(node) - {MANAGER}))
    return f"by {others}" if others else f"for whoever drained it or took {OWNERSHIP} off"


def advise_on_foreign_cordon(node: Body, name: str) -> str:
    """Return what ends somebody else's cordon. A tool that may still be at work ends its own."""
    managers = _cordon_field_managers(node)
    if managers == {_PLAY}:
        return "if that play has stopped, run it again: it uncordons the node once that is sound"
    if managers == {KURED}:
        return "kured ends that once its reboot leaves the node sound, or if it gives up the drain"
    return f"«kubectl uncordon {name}» ends that"


def _cordon_field_managers(node: Body) -> set[str]:
    """Return the field managers of `spec.unschedulable`, which are deleted with the field."""
    return {
        str(entry.get("manager"))
        for entry in node["metadata"].get("managedFields") or ()
        if "f:unschedulable" in ((entry.get("fieldsV1") or {}).get("f:spec") or {})
    }


def _build_cordon_patch(node: Body, ownership: str | None, spec: Body | None = None) -> Body:
    body: Body = {
        "metadata": {
            "resourceVersion": node["metadata"]["resourceVersion"],
            "annotations": {OWNERSHIP: ownership},
        }
    }
    return body if spec is None else {**body, "spec": spec}


def _format_ownership_annotation(desired: DesiredNodeState, boot: str, removals: int) -> str:
    ownership: Body = {
        "by": MANAGER,
        "boot": boot,
        "at": cordon_start_time(desired),
        "reason": desired.reason,
    }
    if removals:
        ownership["again"] = removals
    return json.dumps(ownership, separators=(",", ":"))


def _parse_ownership_annotation(node: Body) -> Body:
    """Return the content of our annotation; empty if it is missing or not a JSON object."""
    try:
        ownership = json.loads(_get_node_annotations(node).get(OWNERSHIP, "{}"))
    except (TypeError, ValueError, RecursionError):
        return {}
    return ownership if isinstance(ownership, dict) else {}


def _times_our_cordon_was_removed(ownership: Body, boot: str) -> int:
    """Return how often the cordon was removed in this boot. A count above `REPAIRS` persists."""
    removals = ownership.get("again", 0)
    if not isinstance(removals, int):
        return REPAIRS
    return removals if ownership.get("boot") == boot or removals > REPAIRS else 0


def _get_node_annotations(node: Body) -> Mapping[str, Any]:
    return node["metadata"].get("annotations") or {}
