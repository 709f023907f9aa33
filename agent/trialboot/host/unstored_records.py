"""Keeps the content of records in memory, until the next boot, while the disk does not take it.

`records.py` decides when. Each record has one file below `UNSTORED`, which only root can open. An
empty file stands for a deletion.
"""

import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from trialboot.core.daemon_paths import STATE, UNSTORED
from trialboot.host.files import lock_for_update, make_folder, write_durably
from trialboot.host.host import Host

MAY_STAY_UNSTORED: Final = tuple(
    f"{STATE}/{name}.json"
    for name in (
        *("decision", "fleet", "wish", "delivered", "upgrade-stops", "fleet-firmware"),
        *("transactions", "node-versions", "package-results", "upgrade-turn"),
        *("looked", "reservation", "soak", "work"),
        *("packages-with-settings", "packages-seen", "packages"),
    )
)
"""The records without which a node could not judge itself, cordon itself or tell the board.

None reaches the disk while one before it is unstored. So what a reboot finds there is what a power
cut could have left: no package list is ahead of the journal, and no poll ahead of the results.
"""
DELETED: Final = b""


def find_unstored_file(host: Host, path: str) -> Path:
    """Return where a record is while it is unstored."""
    return host.path(UNSTORED) / path.rpartition("/")[2]


def read_unstored(host: Host, path: str) -> bytes | None:
    """Return a record's unstored content; None if the disk is up to date. Raises `OSError`."""
    try:
        return find_unstored_file(host, path).read_bytes()
    except (FileNotFoundError, NotADirectoryError):
        return None


def list_unstored(host: Host) -> tuple[str, ...]:
    """Return the unstored records, in the order in which they go to the disk."""
    try:
        names = os.listdir(host.path(UNSTORED))  # noqa: PTH208  the daemon asks in each turn
    except OSError:  # the caller cannot read them either, or the disk has never been full
        return ()
    return tuple(path for path in MAY_STAY_UNSTORED if path.rpartition("/")[2] in names)


@contextmanager
def lock_unstored(host: Host) -> Iterator[None]:
    """Keep other processes from changing what is unstored. Raises `OSError` and `StoreError`."""
    host.path(UNSTORED).parent.mkdir(parents=True, exist_ok=True)
    make_folder(host.path(UNSTORED))
    with lock_for_update(host.path(UNSTORED) / "any"):
        yield


def keep_unstored(host: Host, path: str, content: bytes) -> None:
    """Replace the unstored content of a record. Raises `OSError` and `StoreError`."""
    with lock_unstored(host):
        write_durably(find_unstored_file(host, path), content)
