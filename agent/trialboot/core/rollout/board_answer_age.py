"""Decides how old an answer of the fleet may be when kured's sentinel passes it on.

kured asks every node each minute, but reboots one at a time. So in a large cluster the nodes take
turns at reading the board, and each offers its reboot only for a while after that.
"""

from typing import Final

FRESH: Final = 60.0
"""Seconds for which a poll of the cluster is not repeated."""
SENTINEL_PATIENCE: Final = 30.0
"""Seconds for which the sentinel waits for a poll. A busy node needs many of them."""
OFFER_LASTS: Final = 330.0
"""Seconds for which a yes stands without another poll: a little more than kured's period."""


def sentinel_poll_interval(*, spacing: float, waited: float, is_yes: bool) -> float:
    """Return the age at which an answer is renewed. A long wait is unlikely to end this minute."""
    return max(FRESH, spacing, 0.0 if is_yes else min(OFFER_LASTS, waited / 10))


def has_permission_expired(*, spacing: float, age: float) -> bool:
    """Return whether a yes is too old to drain a node for it, as after an unfinished poll."""
    return age >= min(OFFER_LASTS, max(FRESH, spacing) + SENTINEL_PATIENCE)
