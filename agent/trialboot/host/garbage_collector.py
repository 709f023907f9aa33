"""Tunes Python's garbage collector for commands and workers, which are short-lived."""

import atexit
import gc
from typing import Final

_OBJECTS: Final = 100_000
"""New objects between two collections: about 10 MiB. Python's default is 700."""


def reduce_garbage_collection() -> None:
    """Collect cycles rarely, and not at exit: they cost a tenth of a short process's time.

    Imports and snapshots create thousands of objects, but hardly any cycles.
    """
    gc.set_threshold(_OBJECTS)
    atexit.register(gc.freeze)
