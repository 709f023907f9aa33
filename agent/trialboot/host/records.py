"""Reads and writes records: JSON files with a format number, replaced whole.

A record whose loss would change a verdict, a reboot, a cordon or what is armed has a copy with the
same content. It is read where the record itself is gone or damaged.
"""

import json
from contextlib import suppress
from pathlib import Path
from typing import Final, TypeVar

from trialboot.core import places
from trialboot.core.errors import StoreError
from trialboot.core.facts import Unknown
from trialboot.core.record import parse, shallow
from trialboot.host.door import Host
from trialboot.host.files import errors_as, remove_durably, sync_folder, write_durably

FORMAT: Final = 1
COPIED: Final = frozenset(
    f"{places.STATE}/{name}.json"
    for name in (
        *("decision", "contracts", "reached", "objects", "rehearsal"),
        *("wish", "delivered", "fleet"),
    )
)
"""The records that have a copy."""
_T = TypeVar("_T")


def save(
    host: Host, path: str, value: object, *, mode: int = 0o600, is_large: bool = False
) -> None:
    """Store a record durably, then its copy if it has one. Raises `StoreError`."""
    target, content = host.path(path), as_record(value, is_large=is_large)
    try:
        target.parent.mkdir(parents=True, exist_ok=True)
        write_durably(target, content, mode=mode)
    except OSError as error:
        raise StoreError(
            f"{path} cannot be written: {error.strerror}; nothing was decided or done: "
            "make room or repair the file system"
        ) from error
    if path in COPIED:
        write_copy(host, path, content)


def as_record(value: object, *, is_large: bool = False) -> bytes:
    """Return the content of a record's file: for people with a line for each value.

    A large one has a single line: lines would take ten times as long.
    """
    record, indent = {"format": FORMAT, "value": value}, None if is_large else 1
    text = json.dumps(record, default=shallow, ensure_ascii=False, indent=indent)
    # Bytes of a name that are not UTF-8 become escapes of JSON, which `load` turns back.
    return f"{text}\n".encode("utf-8", "backslashreplace")


def load(host: Host, path: str, kind: type[_T]) -> _T | Unknown | None:
    """Return a record, if need be from its copy; None if there is none, else why it is unknown."""
    found = load_file(host.path(path), kind, path)
    if path not in COPIED or not (found is None or isinstance(found, Unknown)):
        return found
    copy = load_file(host.path(copy_of(path)), kind, copy_of(path))
    if copy is None or (isinstance(copy, Unknown) and found is not None):
        return found
    return copy


def load_file(file: Path, kind: type[_T], name: str) -> _T | Unknown | None:
    """Return the record in this file alone; `name` is what a reason calls it."""
    try:
        text = file.read_text(encoding="utf-8")
    except FileNotFoundError:
        return None
    except (OSError, UnicodeDecodeError) as error:
        return Unknown(f"{name}: {error}")
    try:
        record = json.loads(text)
        if not isinstance(record, dict) or record.get("format") != FORMAT or "value" not in record:
            return Unknown(f"{name}: not a record of format {FORMAT}")
        return parse(kind, record["value"], name)
    except (ValueError, RecursionError) as error:
        return Unknown(f"{name}: {error}")


def copy_of(path: str) -> str:
    """Return the path of a record's copy."""
    folder, _, name = path.rpartition("/")
    return f"{folder}/copies/{name}"


def write_copy(host: Host, path: str, content: bytes) -> None:
    """Replace the copy of a record. Where that fails there is none: an old one would mislead."""
    copy = host.path(copy_of(path))
    try:
        copy.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        write_durably(copy, content)
    except OSError:
        with suppress(OSError):
            copy.unlink(missing_ok=True)


def remove(host: Host, path: str) -> None:
    """Delete a record durably, if there is one. Raises `StoreError`."""
    with errors_as(StoreError, f"{path} cannot be deleted"):
        remove_durably(host.path(path))


def set_aside(host: Host, path: str) -> str:
    """Rename a file that cannot be read, so that nothing is lost; return its new path.

    Where the record itself is gone, this is its copy.
    """
    stamp = host.now().strftime("%Y%m%dT%H%M%SZ")
    target = host.path(path)
    copy = host.path(copy_of(path))
    aside = target.with_name(f"{target.name}.unreadable-{stamp}")
    with errors_as(StoreError, f"{path} cannot be set aside"):
        (copy if copy.exists() and not target.exists() else target).rename(aside)
        sync_folder(target.parent)
    return str(Path(path).with_name(aside.name))


def set_aside_files(host: Host, path: str) -> list[Path]:
    """Return what was set aside of a record, the newest first."""
    target = host.path(path)
    return sorted(target.parent.glob(f"{target.name}.unreadable-*"), reverse=True)
