"""Decides whether a host's clock can be trusted to expire something, such as a hold.

A node may boot with a clock that is years ahead, until it is synchronised.
"""

from dataclasses import dataclass, replace
from typing import Final

JUMP: Final = 60.0
"""The largest shift against the uptime, in seconds, that does not count as a jump of the clock."""
EVEN: Final = 6 * 3600.0
"""Seconds without a jump after which an unsynchronised clock is trusted."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ClockState:
    """How the clock has run since a process first read it."""

    ahead: float
    """The clock minus the uptime at the last reading, in seconds."""
    since: float
    """The uptime, in seconds, since which the clock has not jumped."""
    synchronised: bool = False
    """It was synchronised, and has not jumped since."""


def update_clock_state(before: ClockState | None, *, clock: float, monotonic: float) -> ClockState:
    """Return the state of the clock after one more reading."""
    ahead = clock - monotonic
    if before is None or abs(ahead - before.ahead) > JUMP:
        return ClockState(ahead=ahead, since=monotonic)
    return replace(before, ahead=ahead)


def is_clock_trusted(run: ClockState, *, monotonic: float) -> bool:
    """Return whether the clock can be trusted to expire something."""
    return run.synchronised or monotonic - run.since >= EVEN
