"""What is decided about cordon, condition and Event names, as tables."""

import json
from dataclasses import replace
from typing import Any

import pytest

from tests.unit.cluster.desired_states import AT, OURS, PROVEN, TRIAL
from trialboot.cluster.cordon import OWNERSHIP, decide_cordon_patch
from trialboot.cluster.update_node_object import (
    CONDITION,
    build_event_name,
    decide_condition_patch,
)
from trialboot.core.trial.desired_node_state import DesiredNodeState

OLD = OURS.replace(AT, "2026-11-20T12:00:00Z")
OTHER_REASON = OURS.replace("TrialRunning", "TrialUnsure")
MARK_ONLY = {"metadata": {"resourceVersion": "7", "annotations": {OWNERSHIP: None}}}
UNCORDON = {**MARK_ONLY, "spec": {"unschedulable": None}}
CORDON = {
    "metadata": {"resourceVersion": "7", "annotations": {OWNERSHIP: OURS.replace(" ", "")}},
    "spec": {"unschedulable": True},
}
RENEW = {"metadata": CORDON["metadata"]}


def _object(ownership: str | None, cordoned: object, *owners: str) -> dict[str, Any]:
    field: dict[str, Any] = {"f:spec": {"f:unschedulable": {}}}
    return {
        "metadata": {
            "resourceVersion": "7",
            "annotations": {} if ownership is None else {OWNERSHIP: ownership},
            "managedFields": [{"manager": owner, "fieldsV1": field} for owner in owners],
        },
        "spec": {"unschedulable": True} if cordoned else {},
    }


@pytest.mark.parametrize(
    ("node", "desired", "patch"),
    [
        (_object(None, False), TRIAL, CORDON),
        (_object(None, True, "kubectl-cordon"), TRIAL, None),
        (_object(None, True, "trialboot"), TRIAL, None),
        (_object(OURS, True, "trialboot"), TRIAL, None),
        (_object(OURS, True), TRIAL, None),
        (_object(OURS, True, "kubectl-cordon"), TRIAL, None),
        (_object(OLD, True, "trialboot"), TRIAL, RENEW),
        (_object(OLD, False), TRIAL, CORDON),
        (_object(OTHER_REASON, True, "trialboot"), TRIAL, RENEW),
        (_object("scribble", True, "trialboot"), TRIAL, RENEW),
        (_object("[]", False), TRIAL, CORDON),
        (_object(None, False), PROVEN, None),
        (_object(None, True, "kubectl-cordon"), PROVEN, None),
        (_object(None, True, "trialboot"), PROVEN, None),
        (_object(OURS, True, "trialboot"), PROVEN, UNCORDON),
        (_object(OURS, True), PROVEN, UNCORDON),
        (_object("scribble", True, "trialboot"), PROVEN, UNCORDON),
        (_object(OURS, True, "kubectl-cordon"), PROVEN, MARK_ONLY),
        (_object(OURS, True, "trialboot", "other"), PROVEN, MARK_ONLY),
        (_object(OURS, False), PROVEN, MARK_ONLY),
    ],
)
def test_patch_depends_on_desired_state_and_on_who_owns_the_cordon(
    node: Any, desired: DesiredNodeState, patch: Any
) -> None:
    assert decide_cordon_patch(node, desired, "6f1c") == patch


def _after(again: object, boot: str = "6f1c", **more: Any) -> dict[str, Any]:
    """Return an uncordoned Node whose receipt says how often the cordon was taken off."""
    return _object(json.dumps({**json.loads(OURS), "boot": boot, "again": again, **more}), False)


@pytest.mark.parametrize(
    ("node", "again", "cordons"),
    [
        (_object(OURS, False), 1, True),
        (_after(1), 2, True),
        (_after(2), 3, False),
        (_after(2, "before"), 1, True),
        (_after("often"), 3, False),
        (_after(3, at="of another cordon"), None, True),
    ],
)
def test_removed_cordon_is_restored_at_most_twice_per_boot(
    node: Any, again: int | None, *, cordons: bool
) -> None:
    patch = decide_cordon_patch(node, TRIAL, "6f1c")
    assert patch is not None
    ownership = json.loads(patch["metadata"]["annotations"][OWNERSHIP])
    assert (ownership.get("again"), ownership["boot"]) == (again, "6f1c")
    assert patch.get("spec") == ({"unschedulable": True} if cordons else None)


@pytest.mark.parametrize("boot", ["6f1c", "before"])
def test_no_patch_is_sent_after_third_uncordon(boot: str) -> None:
    assert decide_cordon_patch(_after(3, boot), TRIAL, "6f1c") is None
    assert (
        decide_cordon_patch(_after(3, boot), replace(TRIAL, reason="TrialFailed"), "6f1c") is None
    )


def _saying(**old: str) -> dict[str, Any]:
    return {"status": {"conditions": [{"type": "Ready"}, {"type": CONDITION, **old}]}}


@pytest.mark.parametrize(
    ("old", "since"),
    [
        ({"status": "Unknown", "reason": "Other", "lastTransitionTime": "then"}, "then"),
        ({"status": "True", "reason": "TrialRunning", "lastTransitionTime": "then"}, AT),
        ({"status": "Unknown"}, AT),
        ({}, AT),
    ],
)
def test_last_transition_time_changes_only_with_condition_status(
    old: dict[str, str], since: str
) -> None:
    patch = decide_condition_patch(_saying(**old), TRIAL)
    assert patch is not None
    assert patch["status"]["conditions"][0]["lastTransitionTime"] == since


def test_unchanged_condition_is_not_patched() -> None:
    same = {"status": "Unknown", "reason": TRIAL.reason, "message": TRIAL.message}
    assert decide_condition_patch(_saying(**same), TRIAL) is None


@pytest.mark.parametrize(
    ("key", "name"),
    [
        ("1f3a-condemned", "n.trialboot-1f3a-condemned"),
        ("Boot_1/Failed!", "n.trialboot-boot-1-failed"),
        ("../..", "n.trialboot-notice"),
        ("x" * 300, "n.trialboot-" + "x" * 241),
    ],
)
def test_event_name_is_sanitized_to_a_dns_name(key: str, name: str) -> None:
    assert build_event_name("n", key) == name
