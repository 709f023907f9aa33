"""Defines the desired state of this node's Node object in the cluster.

It is not a queue of requests: the worker updates the object until it matches.
"""

from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import ClassVar, Final

from trialboot.core.timestamp import NEVER, Timestamp

TRIAL_BEGINS: Final = "TrialRunning"
"""The reason of the first desired state of each trial."""
CONDITION: Final = "BootProven"
CONTROL_PLANE_ROLES: Final = frozenset(
    {
        *(f"node-role.kubernetes.io/{role}" for role in ("control-plane", "master", "etcd")),
        "node.kubernetes.io/microk8s-controlplane",
    }
)


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeEvent:
    """One Event of the cluster. The key names it, so a repeated write changes nothing."""

    STORED_AS: ClassVar[str] = "Notice"
    key: str
    kind: str
    """`Normal` or `Warning`, as in core/v1 Event.type."""
    reason: str
    message: str
    at: Timestamp
    """RFC 3339, UTC, seconds, ending in Z."""


@dataclass(frozen=True, slots=True, kw_only=True)
class DesiredNodeState:
    """Cordon, condition `BootProven` and Events that fit the trial's phase."""

    STORED_AS: ClassVar[str] = "Wish"

    cordoned: bool
    reason: str
    """One CamelCase word, for the condition and the annotation."""
    message: str
    condition: str
    """`True`, `False` or `Unknown`: status of the Node condition `BootProven`."""
    boot: str
    at: Timestamp
    notices: tuple[NodeEvent, ...] = ()
    since: Timestamp = NEVER
    """When the cordon was first desired; empty if none is."""
    needs_room: bool = False
    """The cordon is only set if `would_half_of_nodes_stay_in_service`. Once set, it stays."""


def would_half_of_nodes_stay_in_service(in_service: Mapping[str, bool], node: str) -> bool:
    """Return whether at least half of these nodes stay in service without one of them."""
    return 2 * sum(
        is_in_service for name, is_in_service in in_service.items() if name != node
    ) >= len(in_service)


def merge_with_previous_desired_state(
    before: DesiredNodeState | None, desired: DesiredNodeState
) -> DesiredNodeState:
    """Return a desired state with its Events, and with the time at which its cordon began.

    This time identifies the cordon. It stays the same across new reasons and reboots, until the
    node is to be uncordoned or another trial begins. If somebody removes the cordon for good, it
    stays off for this whole period.
    """
    desired = replace(desired, notices=_deduplicate_events(before, desired))
    if not desired.cordoned:
        return desired
    goes_on = before is not None and before.cordoned and desired.reason != TRIAL_BEGINS
    return replace(desired, since=cordon_start_time(before) if before and goes_on else desired.at)


def _deduplicate_events(
    before: DesiredNodeState | None, desired: DesiredNodeState
) -> tuple[NodeEvent, ...]:
    """Return the Events of a desired state. A repeated verdict creates no new Event.

    A reason that returns later in the same boot does: a network may get worse once a month.
    """
    if before and (before.boot, before.reason) == (desired.boot, desired.reason):
        known = tuple(notice for notice in before.notices if notice.reason == desired.reason)
        if known:
            return known
    return tuple(replace(each, key=f"{each.key}-{each.at}") for each in desired.notices)


def cordon_start_time(desired: DesiredNodeState) -> Timestamp:
    """Return when the cordon was first desired. A record may lack `since`."""
    return desired.since or desired.at
