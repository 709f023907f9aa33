"""Queues notifications for the operator's programs: one file for each event and program.

The daemon adds files and the notify worker removes them, so neither changes what the other wrote.
"""

from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.daemon_paths import STATE
from trialboot.core.errors import StoreError
from trialboot.features.notify.rules.notification import PendingDelivery, StateBehindNotifications
from trialboot.host import records
from trialboot.host.files import remove_durably, reraise_oserror_as, write_durably
from trialboot.host.host import Host
from trialboot.host.records import Record

FOLDER: Final = "/var/lib/trialboot/notices"
BESIDE: Final = "/run/trialboot/notices"
"""Used while the disk cannot be written; lost on reboot."""
MAX_NOTICES: Final = 256
"""The maximum number of files; beyond that the oldest are deleted."""


@dataclass(frozen=True, slots=True)
class QueuedDelivery:
    """A delivery, and the file that holds it."""

    path: Path
    delivery: PendingDelivery
    since: float
    """When it was stored, in seconds since 1970."""


KNOWN: Final = Record(f"{STATE}/notified.json", StateBehindNotifications)
"""The state at the last event, so that a decision just before a power cut is reported after it."""


def enqueue_deliveries(host: Host, deliveries: Iterable[PendingDelivery]) -> None:
    """Append deliveries to the queue. Raises `StoreError`."""
    waiting = _list_queue_files(host)
    number = int(waiting[-1].stem) if waiting else 0
    for delivery in deliveries:
        number += 1
        _write_queue_file(host, f"{number:012}.json", records.serialize_record(delivery))
    for path in _list_queue_files(host)[:-MAX_NOTICES]:
        path.unlink(missing_ok=True)


def _write_queue_file(host: Host, name: str, content: bytes) -> None:
    why = ""
    for folder in (FOLDER, BESIDE):
        path = host.path(folder) / name
        try:
            path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
            write_durably(path, content)
        except OSError as error:
            why = f"{folder}: {error.strerror}"
        else:
            return
    raise StoreError(f"a notification cannot be stored: {why}; tried again after the next verdict")


def has_pending_deliveries(host: Host) -> bool:
    """Return whether a notification is queued.

    True if the queue cannot be read, so that the worker runs and reports why.
    """
    try:
        return bool(_list_queue_files(host))
    except OSError:
        return True


def read_oldest_queued_delivery(host: Host, without: Iterable[str] = ()) -> QueuedDelivery | None:
    """Return the oldest delivery that is not for a program in `without`; None if there is none.

    A file that cannot be read is renamed, and never deleted.
    """
    held = frozenset(without)
    for path in _list_queue_files(host):
        found = records.load_record_ignoring_backup(path, PendingDelivery, path.name)
        if isinstance(found, Unknown):
            records.move_unreadable_file_aside(host, f"/{path.relative_to(host.root)}")
        elif found and found.program not in held:
            with suppress(FileNotFoundError):  # the daemon has just deleted the oldest
                return QueuedDelivery(path, found, path.stat().st_mtime)
    return None


def remove_queued_delivery(queued: QueuedDelivery) -> None:
    """Delete a delivery: its program is not started for this event again. Raises `StoreError`."""
    with reraise_oserror_as(StoreError, f"{queued.path} cannot be removed"):
        remove_durably(queued.path)


def _list_queue_files(host: Host) -> list[Path]:
    """Return the files of all deliveries, the oldest first."""
    folders = (host.path(FOLDER), host.path(BESIDE))
    found = (path for folder in folders for path in folder.glob("*.json"))
    return sorted((path for path in found if path.stem.isdecimal()), key=lambda path: path.stem)
