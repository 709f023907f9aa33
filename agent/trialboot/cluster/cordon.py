"""Decides what is written to a Node so that it is cordoned, or cordoned no more.

The cordon and our ownership annotation are one write. The cordons of others are never undone.

kured and the system upgrade controller take off any cordon once after a reboot, without knowing
why it was set. So it is set again. Who takes it off more often in one boot means it, and it stays
off as long as this cordon is desired (`core.trial.node.following`). The annotation counts that.

Who cordons a node that has our cordon changes nothing: kubectl sends no request. Without our
annotation the cordon is theirs. So who wants to keep it deletes that, and after a drain we do.
"""

import json
from collections.abc import Mapping
from typing import Any, Final

from trialboot.cluster.api import MANAGER, Body
from trialboot.core.trial.node import DesiredState, began

OWNERSHIP: Final = "trialboot.io/cordoned"
REPAIRS: Final = 2
"""How often a cordon that others take off is set again in one boot."""


def decide_cordon(
    node: Body, desired: DesiredState, boot: str, *, drained: bool = False
) -> Body | None:
    """Return the merge patch for cordon and annotation, or None if they need no change.

    `boot` is the boot that runs. `drained`: somebody has emptied the node under our cordon.
    """
    if drained and is_ours(node):
        return _patch(node, None)
    if desired.cordoned:
        return _decide_to_cordon(node, desired, boot)
    if OWNERSHIP not in _annotations(node):
        return None
    if is_ours(node):
        return _patch(node, None, {"unschedulable": None})
    return _patch(node, None)


def _decide_to_cordon(node: Body, desired: DesiredState, boot: str) -> Body | None:
    ownership = _ownership(node)
    is_same = ownership.get("at") == began(desired)
    removals = _removals(ownership, boot) if is_same else 0
    if is_cordoned(node):
        if not is_ours(node) or (is_same and ownership.get("reason") == desired.reason):
            return None
        return _patch(node, _new_ownership(desired, boot, removals))
    if removals > REPAIRS:
        return None
    if is_same:
        removals += 1
    spec = {"unschedulable": True} if removals <= REPAIRS else None
    return _patch(node, _new_ownership(desired, boot, removals), spec)


def is_cordoned(node: Body) -> bool:
    """Return whether a Node is cordoned, whoever did it."""
    return bool((node.get("spec") or {}).get("unschedulable"))


def is_ours(node: Body) -> bool:
    """Return whether the cordon has our annotation, and nobody else has set it since."""
    return is_cordoned(node) and OWNERSHIP in _annotations(node) and _managers(node) <= {MANAGER}


def whose(node: Body) -> str:
    """Return by whom or for whom the node is cordoned, if not for a trial; else empty."""
    if not is_cordoned(node) or is_ours(node):
        return ""
    others = " and ".join(sorted(_managers(node) - {MANAGER}))
    return f"by {others}" if others else f"for who drained it or took {OWNERSHIP} off"


def _managers(node: Body) -> set[str]:
    """Return who has set `spec.unschedulable`; the server deletes them together with the field."""
    return {
        str(entry.get("manager"))
        for entry in node["metadata"].get("managedFields") or ()
        if "f:unschedulable" in ((entry.get("fieldsV1") or {}).get("f:spec") or {})
    }


def _patch(node: Body, ownership: str | None, spec: Body | None = None) -> Body:
    body: Body = {
        "metadata": {
            "resourceVersion": node["metadata"]["resourceVersion"],
            "annotations": {OWNERSHIP: ownership},
        }
    }
    return body if spec is None else {**body, "spec": spec}


def _new_ownership(desired: DesiredState, boot: str, removals: int) -> str:
    ownership: Body = {"by": MANAGER, "boot": boot, "at": began(desired), "reason": desired.reason}
    if removals:
        ownership["again"] = removals
    return json.dumps(ownership, separators=(",", ":"))


def _ownership(node: Body) -> Body:
    """Return what our annotation says; nothing if it is missing or not written by us."""
    try:
        ownership = json.loads(_annotations(node).get(OWNERSHIP, "{}"))
    except (TypeError, ValueError, RecursionError):
        return {}
    return ownership if isinstance(ownership, dict) else {}


def _removals(ownership: Body, boot: str) -> int:
    """Return how often others have taken the cordon off in this boot, or that it stays off."""
    removals = ownership.get("again", 0)
    if not isinstance(removals, int):
        return REPAIRS
    return removals if ownership.get("boot") == boot or removals > REPAIRS else 0


def _annotations(node: Body) -> Mapping[str, Any]:
    return node["metadata"].get("annotations") or {}
