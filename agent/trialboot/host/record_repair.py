"""Repairs lost or damaged records, and stores a note about it for the operator.

Only the process that writes a record repairs it, because two writers would undo each other's work.
"""

from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final, TypeVar

from trialboot.core import daemon_paths
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import HostError, StoreError
from trialboot.host import records
from trialboot.host.files import reraise_oserror_as, write_durably
from trialboot.host.host import Host

SHOWN: Final = 86400.0
"""How long a repaired loss is reported, in seconds."""
_LOSSES: Final = f"{daemon_paths.RUN}/losses"
_T = TypeVar("_T")


@dataclass(frozen=True, slots=True, kw_only=True)
class LostRecordNote:
    """What has happened to a record, and what to do."""

    text: str
    uptime: float
    """When it was found, in seconds since the kernel started."""
    is_repaired: bool


def repair_record(host: Host, path: str, kind: type[_T], *, from_older: bool = False) -> str:
    """Restore a missing or unreadable record; return what happened, or an empty string.

    The record is restored from its copy. If both are missing, `from_older` also allows the newest
    readable file that was set aside: an older release sets aside records that a newer one wrote. A
    readable record always wins, regardless of timestamps, because it was written after the other
    file was set aside, and the clock may have been wrong then. Raises `StoreError`.
    """
    found = records.load_record_ignoring_backup(host.path(path), kind, path)
    if not (found is None or isinstance(found, Unknown)):
        _refresh_backup_copy(host, path)
        return ""
    source = next(_iter_readable_backups(host, path, kind, from_older=from_older), None)
    if source is None:
        return ""
    with reraise_oserror_as(StoreError):
        content = source.read_bytes()
    is_copy = source == host.path(records.backup_copy_path(path))
    text = f"{path} was gone"
    if isinstance(found, Unknown):
        text = f"{found.why}; it was set aside as {records.move_unreadable_file_aside(host, path)}"
    with reraise_oserror_as(StoreError, f"{path} cannot be restored"):
        write_durably(host.path(path), content)
    records.write_backup_copy(host, path, content)
    text += f"; {'its copy' if is_copy else source.name} took its place"
    save_note_about_lost_record(
        host, path, f"{text}. Nothing else is lost: look for errors of this disk", is_repaired=True
    )
    return text


def _refresh_backup_copy(host: Host, path: str) -> None:
    """Bring the copy of an intact record up to date: an older release writes no copies."""
    with reraise_oserror_as(StoreError):
        content = host.path(path).read_bytes()
    try:
        is_same = host.path(records.backup_copy_path(path)).read_bytes() == content
    except OSError:  # the copy is missing, or its disk has errors
        is_same = False
    if not is_same:
        records.write_backup_copy(host, path, content)


def _iter_readable_backups(
    host: Host, path: str, kind: type[_T], *, from_older: bool
) -> Iterator[Path]:
    copy = host.path(records.backup_copy_path(path))
    is_gone = not copy.exists() and not host.path(path).exists()
    older = records.list_files_moved_aside(host, path) if from_older and is_gone else ()
    for file in (copy, *older):
        found = records.load_record_ignoring_backup(file, kind, file.name)
        if not (found is None or isinstance(found, Unknown)):
            yield file


# --- reporting losses ---------------------------------------------------------------------------


def save_note_about_lost_record(
    host: Host, path: str, text: str, *, is_repaired: bool = False
) -> None:
    """Store a note about a record for the daemon. Never raises: nothing depends on the note."""
    with suppress(HostError, StoreError):
        loss = LostRecordNote(text=text, uptime=host.uptime(), is_repaired=is_repaired)
        records.save(host, _lost_record_note_path(path), loss, mode=0o644)


def delete_note_about_lost_record(host: Host, path: str) -> None:
    """Delete the note that a record is lost, once the record exists again."""
    found = records.load(host, _lost_record_note_path(path), LostRecordNote)
    if isinstance(found, LostRecordNote) and not found.is_repaired:
        with suppress(StoreError):
            records.remove(host, _lost_record_note_path(path))


def read_notes_about_lost_records(host: Host) -> tuple[str, ...]:
    """Return the record losses to report; a repaired one is reported for a day."""
    notes = sorted(host.path(_LOSSES).glob("*"))
    found = (
        records.load_record_ignoring_backup(note, LostRecordNote, note.name) for note in notes
    )
    now = host.uptime()
    return tuple(
        loss.text
        for loss in found
        if isinstance(loss, LostRecordNote)
        and not (loss.is_repaired and now - loss.uptime > SHOWN)
    )


def _lost_record_note_path(path: str) -> str:
    return f"{_LOSSES}/{path.rpartition('/')[2]}"
