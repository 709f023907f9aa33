"""Waits for something without taking the CPU from it."""

import time
from collections.abc import Iterator

_LEAST_PAUSE, _LONGEST_PAUSE = 0.2, 3.0
_PAUSE_PER_SECOND_OF_WORK = 4


def attempts(seconds: float) -> Iterator[None]:
    """Yield once for each attempt until the time is over, with a pause that grows with its cost.

    An attempt may start Python in a container, on the cores that the daemon there needs.
    """
    end = time.monotonic() + seconds
    while True:
        began = time.monotonic()
        yield
        if began > end:
            return
        pause = _PAUSE_PER_SECOND_OF_WORK * (time.monotonic() - began)
        time.sleep(min(max(pause, _LEAST_PAUSE), _LONGEST_PAUSE))
