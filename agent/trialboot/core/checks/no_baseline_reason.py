"""Why a node has no baseline yet. A separate module, so the daemon need not load the rest."""

from dataclasses import dataclass
from typing import ClassVar


@dataclass(frozen=True, slots=True, kw_only=True)
class NoBaselineReason:
    """Why the last verification of a node with a pod network learned no baseline."""

    STORED_AS: ClassVar[str] = "Unlearned"

    why: str
    seconds: float = 0.0
    """Seconds until the agents are old enough; 0 if they already were."""
    until: str = ""
    """The minute when they will be old enough, in UTC; empty if one of them keeps restarting."""
