"""Decides when an unfinished action is performed again, and whether that is a trouble."""

from typing import Final, NamedTuple

from trialboot.core.errors import RebootDelayedError, RebootUnderWayError, StoreError

TRY_AGAIN: Final = 300.0
"""Seconds after which the rest of a decision is performed again."""
DELAYED: Final = 60.0
"""Seconds after which a reboot that waits for other work is tried again."""


class Retry(NamedTuple):
    """The pause before the next attempt, and the trouble to publish meanwhile."""

    pause: float
    source: str
    trouble: str
    """Empty if all goes as planned."""


def plan_retry(error: Exception) -> Retry:
    """Return what follows from the error of an action."""
    # A record that could not be stored is a trouble until one can be.
    source = "record" if isinstance(error, StoreError) else "decision"
    pause = DELAYED if isinstance(error, RebootDelayedError) else TRY_AGAIN
    is_planned = isinstance(error, RebootUnderWayError)
    return Retry(pause, source, "" if is_planned else f"{error}; tried again every {pause:.0f} s")
