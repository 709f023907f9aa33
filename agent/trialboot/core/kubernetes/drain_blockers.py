"""Defines what blocks the drain of a node, and how long kured then leaves that node alone.

trialboot only reads pods: it neither deletes nor evicts one, not even as a dry run.
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass, fields
from typing import Any, ClassVar, Final

from trialboot.core.timestamp import Timestamp, seconds_between

DRAIN_PATIENCE: Final = 300.0
"""Seconds after a cordon in which refused evictions are normal: replicas move one at a time."""
DRAIN_PAUSE: Final = 3600.0
"""Seconds after a blocked drain in which kured's lock is left to the other nodes."""
LOOK_SOON, LOOK_LATER = 120.0, 300.0
"""Seconds between two looks at a drain that is under way or blocked, and at one that may begin."""
_NAME: Final = re.compile(r"[a-z0-9][-a-z0-9.]{0,252}")


@dataclass(frozen=True, slots=True, kw_only=True)
class DrainBlocker:
    """A pod that a drain cannot remove. The field names are keys of the state and the summary."""

    STORED_AS: ClassVar[str] = "Blocker"
    namespace: str = ""
    pod: str = ""
    budget: str = ""
    """The PodDisruptionBudget that refuses the eviction; empty if something else is in the way."""
    why: str = ""
    is_ready: bool = True
    is_replaceable: bool = False
    """A ReplicaSet replaces the pod, and no volume ends with it."""
    is_among_broken: bool = False
    """No pod that a drain would evict from this node is Ready."""
    is_unexplained: bool = False
    """A drain has left the pod, and no disruption budget is known to protect it."""
    agent_of: str = ""
    """The API group of the controller that ties the pod to its node; empty for other pods."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Drain:
    """A drain that is expected, is under way, or was given up."""

    blockers: tuple[DrainBlocker, ...] = ()
    kured_at: Timestamp | None = None
    """When the node was last seen with kured's cordon."""


def must_pause_after_blocked_drain(kured_at: Timestamp | None, now: Timestamp) -> bool:
    """Return whether a node whose drain is blocked must not ask kured for another drain yet.

    kured asks again within seconds of giving a drain up, and so would keep its lock for ever.
    """
    return kured_at is not None and abs(seconds_between(kured_at, now)) < DRAIN_PAUSE


def is_shell_safe_name(name: str) -> bool:
    """Return whether an object's name means nothing special to a shell or to kubectl."""
    return _NAME.fullmatch(name) is not None


def parse_blockers(found: object) -> tuple[DrainBlocker, ...]:
    """Parse blockers from JSON, without those whose names could not stand in a command."""
    items = found if isinstance(found, list) else ()
    blockers = (_parse_blocker(item) for item in items if isinstance(item, dict))
    return tuple(
        each
        for each in blockers
        if all(map(is_shell_safe_name, (each.namespace, each.pod, each.budget or each.pod)))
    )


def _parse_blocker(found: Mapping[str, Any]) -> DrainBlocker:
    kinds = {field.name: type(field.default) for field in fields(DrainBlocker)}
    values: dict[str, Any] = {k: it for k, it in found.items() if type(it) is kinds.get(k)}
    return DrainBlocker(**values)
