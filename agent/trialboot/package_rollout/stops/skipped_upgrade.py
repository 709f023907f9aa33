"""Defines an automatic upgrade that did not run, and for how long it is reported."""

from dataclasses import dataclass
from typing import Final

from trialboot.core.timestamp import Timestamp, seconds_between

SKIP_IS_SHOWN: Final = 8 * 86400.0
"""Seconds after which the timer of a skipped upgrade counts as switched off. Some run weekly."""


@dataclass(frozen=True, slots=True, kw_only=True)
class SkippedUpgrade:
    """The last automatic upgrade, which did not run."""

    at: Timestamp
    why: str
    taker: str
    """As in `UpgradeRequest`."""


def is_skip_recent(skipped: SkippedUpgrade, now: Timestamp) -> bool:
    """Return whether a skipped upgrade is still reported."""
    return abs(seconds_between(skipped.at, now)) < SKIP_IS_SHOWN
