"""Folders of the cache that are made by whoever needs them first."""

import fcntl
import shutil
from collections.abc import Callable
from pathlib import Path

from tests.vm.image import cache


def made_once(name: str, make: Callable[[Path], object]) -> Path:
    """Return a folder of the cache, made first where it has none.

    Its name is that of its kind, a dash and a key. Of a kind, one is made at a time: who comes
    meanwhile waits.
    """
    folder = cache() / name
    cache().mkdir(parents=True, exist_ok=True)
    with (cache() / f"{name.rpartition('-')[0]}.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not folder.exists():
            # It gets its own name only when it is whole.
            draft = folder.with_name(f"draft-{name}")
            shutil.rmtree(draft, ignore_errors=True)
            make(draft)
            draft.rename(folder)
    return folder
