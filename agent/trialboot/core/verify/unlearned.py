"""Why a node has no contract yet. A separate module, so the daemon need not load the rest."""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True, kw_only=True)
class Unlearned:
    """Why the last verification of a node with a pod network learned no contract."""

    why: str
    seconds: float = 0.0
    """Seconds until the agents are old enough; 0 if they already were."""
    until: str = ""
    """The minute when they will be old enough, in UTC; empty if one of them keeps restarting."""
