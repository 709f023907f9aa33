"""Puts records right that were lost or damaged, and remembers for people what has happened.

Only the process that writes a record puts it right: two writers would undo each other's work.
"""

from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final, TypeVar

from trialboot.core import places
from trialboot.core.dataclass import dataclass
from trialboot.core.errors import HostError, StoreError
from trialboot.core.facts import Unknown
from trialboot.host import records
from trialboot.host.door import Host
from trialboot.host.files import errors_as, write_durably

SHOWN: Final = 86400.0
"""Seconds for which a loss that is repaired is told."""
_LOSSES: Final = f"{places.RUN}/losses"
_T = TypeVar("_T")


@dataclass(frozen=True, slots=True, kw_only=True)
class Loss:
    """What has happened to a record, and what to do."""

    text: str
    uptime: float
    """When it was found, in seconds since the kernel started."""
    is_repaired: bool


def repair(host: Host, path: str, kind: type[_T], *, from_older: bool = False) -> str:
    """Write a record anew if it is gone or cannot be read; return what has happened, or nothing.

    It comes from its copy. Where both are gone, `from_older` also takes the newest file that was
    set aside and can be read today: an older release sets aside what a newer one wrote. A record
    that can be read always wins, whatever the times say: it was written after the other was set
    aside, and the clock may have been wrong then. Raises `StoreError`.
    """
    found = records.load_file(host.path(path), kind, path)
    if not (found is None or isinstance(found, Unknown)):
        _renew_copy(host, path)
        return ""
    source = next(_readable(host, path, kind, from_older=from_older), None)
    if source is None:
        return ""
    content, is_copy = source.read_bytes(), source == host.path(records.copy_of(path))
    text = f"{path} was gone"
    if isinstance(found, Unknown):
        text = f"{found.why}; it was set aside as {records.set_aside(host, path)}"
    with errors_as(StoreError, f"{path} cannot be written anew"):
        write_durably(host.path(path), content)
    records.write_copy(host, path, content)
    text += f"; {'its copy' if is_copy else source.name} took its place"
    tell(
        host, path, f"{text}. Nothing else is lost: look for errors of this disk", is_repaired=True
    )
    return text


def _renew_copy(host: Host, path: str) -> None:
    """Make the copy of a whole record: an older release writes none."""
    content = host.path(path).read_bytes()
    try:
        is_same = host.path(records.copy_of(path)).read_bytes() == content
    except OSError:  # there is none, or its disk gives errors
        is_same = False
    if not is_same:
        records.write_copy(host, path, content)


def _readable(host: Host, path: str, kind: type[_T], *, from_older: bool) -> Iterator[Path]:
    copy = host.path(records.copy_of(path))
    is_gone = not copy.exists() and not host.path(path).exists()
    older = records.set_aside_files(host, path) if from_older and is_gone else ()
    for file in (copy, *older):
        found = records.load_file(file, kind, file.name)
        if not (found is None or isinstance(found, Unknown)):
            yield file


# --- what is told of it -------------------------------------------------------------------------


def tell(host: Host, path: str, text: str, *, is_repaired: bool = False) -> None:
    """Store for the daemon what has happened to a record. It never raises: nothing hangs on it."""
    with suppress(HostError, StoreError):
        loss = Loss(text=text, uptime=host.uptime(), is_repaired=is_repaired)
        records.save(host, _loss_of(path), loss, mode=0o644)


def forget(host: Host, path: str) -> None:
    """Delete the note that a record is lost: there is one again."""
    found = records.load(host, _loss_of(path), Loss)
    if isinstance(found, Loss) and not found.is_repaired:
        with suppress(StoreError):
            records.remove(host, _loss_of(path))


def losses(host: Host) -> tuple[str, ...]:
    """Return what is to be told of records now; of one that is repaired, for a day."""
    notes = sorted(host.path(_LOSSES).glob("*"))
    found = (records.load_file(note, Loss, note.name) for note in notes)
    now = host.uptime()
    return tuple(
        loss.text
        for loss in found
        if isinstance(loss, Loss) and not (loss.is_repaired and now - loss.uptime > SHOWN)
    )


def _loss_of(path: str) -> str:
    return f"{_LOSSES}/{path.rpartition('/')[2]}"
