"""Builds the update of the Node object for each reason that a trial can have."""

from collections.abc import Mapping
from types import MappingProxyType
from typing import Final

from trialboot.core.timestamp import Timestamp
from trialboot.core.trial.actions import UpdateNode
from trialboot.core.trial.desired_node_state import DesiredNodeState, NodeEvent
from trialboot.core.trial.state import Trial

NODE_STATES: Final[Mapping[str, tuple[bool, str, str]]] = MappingProxyType(
    {
        "Observing": (False, "Unknown", ""),
        "TrialAhead": (True, "Unknown", ""),
        "Booted": (False, "Unknown", ""),
        "TrialRunning": (True, "Unknown", "Normal"),
        "Drilled": (True, "Unknown", "Normal"),
        "Crashed": (False, "Unknown", "Warning"),
        "Recalled": (False, "Unknown", "Warning"),
        "TrialUnsure": (True, "Unknown", "Warning"),
        "TrialFailed": (True, "False", "Warning"),
        "KnownGoodDamaged": (True, "False", "Warning"),
        "Stranded": (True, "False", "Warning"),
        "Recovered": (False, "True", "Warning"),
        "RecoveredUnsure": (False, "Unknown", "Warning"),
        "FaultElsewhere": (False, "False", "Warning"),
        "BootProven": (False, "True", ""),
        "BootUnkept": (False, "True", ""),
        "NextBootUnknown": (False, "True", "Warning"),
        "NetworkWorse": (False, "False", "Warning"),
    }
)
"""The Node object's state for each reason: (cordoned, status of `BootProven`, Event type).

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
