"""Tunes Python's garbage collector for commands and workers, which end soon."""

import atexit
import gc
from typing import Final

_OBJECTS: Final = 100_000
"""New objects between two searches for cycles, some 10 MiB. Python's own number is 700."""


def collect_rarely() -> None:
    """Search for cycles rarely, and not at the exit: that was a tenth of a short process's time.

    Imports and snapshots make many thousand objects, and hardly a cycle among them.
    """
    gc.set_threshold(_OBJECTS)
    atexit.register(gc.freeze)
