"""Builds the update of the Node object for each reason that a trial can have."""

from collections.abc import Mapping
from types import MappingProxyType
from typing import Final, NamedTuple

from trialboot.core.timestamp import Timestamp
from trialboot.core.trial.actions import UpdateNode
from trialboot.core.trial.desired_node_state import DesiredNodeState, NodeEvent
from trialboot.core.trial.state import Trial


class NodeState(NamedTuple):
    """What a reason does to the Node object."""

    is_cordoned: bool
    status: str
    """Of the condition `BootProven`."""
    event: str
    """The type of its Event; empty for none."""


NODE_STATES: Final[Mapping[str, NodeState]] = MappingProxyType(
    {
        "Observing": NodeState(is_cordoned=False, status="Unknown", event=""),
        "TrialAhead": NodeState(is_cordoned=True, status="Unknown", event=""),
        "Booted": NodeState(is_cordoned=False, status="Unknown", event=""),
        "TrialRunning": NodeState(is_cordoned=True, status="Unknown", event="Normal"),
        "Drilled": NodeState(is_cordoned=True, status="Unknown", event="Normal"),
        "Crashed": NodeState(is_cordoned=False, status="Unknown", event="Warning"),
        "Recalled": NodeState(is_cordoned=False, status="Unknown", event="Warning"),
        "TrialUnsure": NodeState(is_cordoned=True, status="Unknown", event="Warning"),
        "TrialFailed": NodeState(is_cordoned=True, status="False", event="Warning"),
        "KnownGoodDamaged": NodeState(is_cordoned=True, status="False", event="Warning"),
        "Stranded": NodeState(is_cordoned=True, status="False", event="Warning"),
        "Recovered": NodeState(is_cordoned=False, status="True", event="Warning"),
        "RecoveredUnsure": NodeState(is_cordoned=False, status="Unknown", event="Warning"),
        "FaultElsewhere": NodeState(is_cordoned=False, status="False", event="Warning"),
        "BootProven": NodeState(is_cordoned=False, status="True", event=""),
        "BootUnkept": NodeState(is_cordoned=False, status="True", event=""),
        "NextBootUnknown": NodeState(is_cordoned=False, status="True", event="Warning"),
        "NetworkWorse": NodeState(is_cordoned=False, status="False", event="Warning"),
    }
)
"""The Node object's state for each reason.

An empty type means that no Event is created.
"""


def make_node_update_action(
    trial: Trial,
    at: Timestamp,
    reason: str,
    message: str,
    *,
    cordon: bool = False,
    notice: str = "",
) -> UpdateNode:
    """Return the action that updates the Node object; `cordon` and `notice` add to its state."""
    cordoned, condition, kind = NODE_STATES[reason]
    kind = notice or kind
    # One Event for each boot and reason: the key makes a repeated request idempotent.
    key = f"{trial.boot[:8]}-{reason.lower()}"
    notices = (
        (NodeEvent(key=key, kind=kind, reason=reason, message=message, at=at),) if kind else ()
    )
    return UpdateNode(
        DesiredNodeState(
            cordoned=cordoned or cordon,
            reason=reason,
            message=message,
            condition=condition,
            boot=trial.boot,
            at=at,
            notices=notices,
        )
    )
