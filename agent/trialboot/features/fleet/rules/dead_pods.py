"""Decides which pods may be deleted to unblock the drain before a rollback or an update.

By default a PodDisruptionBudget that is short of healthy pods also protects the broken ones. The
pods that a bad kernel has broken would so prevent the reboot that fixes them.
"""

from collections.abc import Mapping
from typing import Any, Final

from trialboot.core.gate.armed import candidate_if_armed
from trialboot.core.gate.board import Asked
from trialboot.core.known_work import KnownWork
from trialboot.core.language import Word
from trialboot.core.timestamp import Timestamp, parse_rfc3339_time, seconds_between
from trialboot.core.trial.state import Trial

DRAIN_PATIENCE: Final = 120.0
"""Seconds after kured's cordon at which a pod that is not terminating was refused its eviction."""
DEAD_AFTER: Final = 300.0
"""Seconds for which a pod must not have been Ready."""
_REPLACED_BY: Final = frozenset({"ReplicaSet", "StatefulSet"})
_WITHOUT_DATA: Final = frozenset(
    {"name", "configMap", "secret", "projected", "downwardAPI", "emptyDir"}
)
"""The keys of volumes that end with their pod in any drain."""


class Drain(Word):
    """What a node is drained for."""

    ROLLBACK = "a rollback"
    UPDATE = "an update"


def find_drain_to_unblock(trial: Trial, work: KnownWork, asked: Asked) -> Drain | None:
    """Return the permitted reboot that may repair a node's pods; None if there is none.

    A kernel that has broken them after its soak is not rolled back, so only an update helps.
    """
    if asked.return_turn:
        return Drain.ROLLBACK if asked.return_turn.is_granted else None
    is_due = asked.permission.is_granted and candidate_if_armed(trial) is not None
    return Drain.UPDATE if is_due and work.has_failing_application else None


def is_dead_and_replaceable(pod: Mapping[str, Any], drain: Drain, now: Timestamp) -> bool:
    """Return whether deleting a pod ends no service and interrupts no work on stored data.

    A database that is not Ready may be recovering, so it stays while any of its containers runs.
    For an update every such pod stays, because it may be a standby.
    """
    metadata, status = pod.get("metadata", {}), pod.get("status", {})
    owners = {owner.get("kind") for owner in metadata.get("ownerReferences", ())}
    if (
        metadata.get("deletionTimestamp")
        or status.get("phase") != "Running"
        or not owners & _REPLACED_BY
    ):
        return False
    is_dead = any(
        (each.get("type"), each.get("status")) == ("Ready", "False")
        and seconds_between(parse_rfc3339_time(each.get("lastTransitionTime") or now), now)
        >= DEAD_AFTER
        for each in status.get("conditions", ())
    )
    volumes = pod.get("spec", {}).get("volumes", ())
    has_data = "StatefulSet" in owners or not all(map(_WITHOUT_DATA.issuperset, volumes))
    containers = (*status.get("containerStatuses", ()), *status.get("initContainerStatuses", ()))
    runs = any("running" in each.get("state", {}) for each in containers)
    return is_dead and not (runs and (has_data or drain is Drain.UPDATE))
