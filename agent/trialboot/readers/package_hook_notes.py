"""Reads the notes of the package managers' hooks, and whether a package manager still runs.

The format is defined by packaging/node/dpkg/package-hook: `key=value` lines, of which the last is
`end`; a file without it is incomplete.
"""

import os
import re
from collections import defaultdict
from collections.abc import Collection, Iterable
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime, timezone
from pathlib import Path
from typing import Final

from trialboot.core.packages.hook_note import HookNote, PackageManagerProcess
from trialboot.core.timestamp import NEVER, Timestamp, to_timestamp
from trialboot.host.files import is_file_locked
from trialboot.host.host import Host

FOLDER: Final = "/var/lib/trialboot/spool"
_MAX_NOTE_BYTES: Final = 65536
"""Bytes read of a note: about 600 steps of a plan. The rest is skipped, up to the last line."""
_MAX_DRAFT_AGE: Final = 60.0
"""Seconds that a hook may take to write its note; it normally takes milliseconds."""
_LAST_LINE: Final = b"\nend\n"
_SECONDS: Final = re.compile(r"\d{1,12}(?:\.\d{1,9})?", re.ASCII)
_NUMBER: Final = re.compile(r"\d{1,10}", re.ASCII)


@dataclass(frozen=True, slots=True, kw_only=True)
class PendingHookNotes:
    """Notes in the order in which they were written, and the names of their files."""

    notes: tuple[HookNote, ...]
    files: tuple[str, ...]


def read_package_hook_notes(host: Host, skip: Collection[str] = ()) -> PendingHookNotes:
    """Read all notes but the files in `skip`. A note that is read twice counts only once."""
    notes, files = [], []
    for path in sorted(host.path(FOLDER).glob("*.ev")):
        # A note that cannot be read now is tried again at the next wake-up.
        with suppress(OSError):
            if path.name not in skip and path.is_file():
                changed = datetime.fromtimestamp(path.stat().st_mtime, timezone.utc)
                notes.append(
                    parse_package_hook_note(_read_hook_note_text(path), to_timestamp(changed))
                )
                files.append(path.name)
    return PendingHookNotes(notes=sort_notes_chronologically(notes), files=tuple(files))


def remove_package_hook_notes(host: Host, files: Iterable[str]) -> None:
    """Remove the files of notes that the journal has, and drafts whose hook was killed."""
    for name in files:
        with suppress(OSError):
            (host.path(FOLDER) / name).unlink()
    long_ago = host.now().timestamp() - _MAX_DRAFT_AGE
    for draft in host.path(FOLDER).glob("*.tmp"):
        with suppress(OSError):
            if draft.stat().st_mtime < long_ago:
                draft.unlink()


def read_time_of_lists(host: Host) -> Timestamp:
    """Return when apt has last fetched its lists, as the hook has noted; empty if not known."""
    try:
        changed = (host.path(FOLDER) / "lists").stat().st_mtime
    except OSError:
        return NEVER
    return to_timestamp(datetime.fromtimestamp(changed, timezone.utc))


def _read_hook_note_text(path: Path) -> str:
    with path.open("rb") as file:
        raw = file.read(_MAX_NOTE_BYTES)
        if len(raw) == _MAX_NOTE_BYTES:
            file.seek(-len(_LAST_LINE), os.SEEK_END)
            raw = raw[: raw.rfind(b"\n")] + (_LAST_LINE if file.read() == _LAST_LINE else b"\n")
    return raw.decode("utf-8", errors="replace")


def sort_notes_chronologically(notes: Iterable[HookNote]) -> tuple[HookNote, ...]:
    """Sort notes as they were written: by boot, and within a boot by uptime."""
    known = tuple(notes)
    first: dict[str, str] = {}
    for note in known:
        first[note.boot] = min(first.get(note.boot, note.time), note.time)
    return tuple(sorted(known, key=lambda note: (first[note.boot], note.boot, note.at, note.pid)))


def parse_package_hook_note(text: str, time: Timestamp = NEVER) -> HookNote:
    """Parse the text of a note; `time` is when it was written.

    Unknown keys are ignored, and invalid values count as missing. `whole` is false for an
    incomplete note.
    """
    lines = text.split("\n")
    pairs = [line.partition("=") for line in lines]
    values = defaultdict(str, {key: value for key, _, value in pairs})
    chain = (word.partition(":") for word in values["chain"].split())
    uptime = values["up"]
    return HookNote(
        event=values["event"],
        boot=values["boot"],
        packages=tuple(value for key, _, value in pairs if key == "pkg"),
        whole=lines[-2:] == ["end", ""],
        at=float(uptime) if _SECONDS.fullmatch(uptime) else 0.0,
        time=time,
        pid=_int_or_zero(values["pid"]),
        chain=tuple(
            PackageManagerProcess(pid=_int_or_zero(pid), name=name)
            for pid, _, name in chain
            if _int_or_zero(pid)
        ),
        action=values["action"],
        user=values["sudo_user"],
        command=values["command"],
    )


def _int_or_zero(word: str) -> int:
    return int(word) if _NUMBER.fullmatch(word) else 0


_STARTED: Final = 19
"""Index of `starttime`, field 22 of /proc/PID/stat (proc(5)), after the name in brackets."""
_SLACK: Final = 1.0
"""The tolerance in seconds, because process start times are coarse."""


def find_live_pids(host: Host, processes: Iterable[tuple[int, float]]) -> frozenset[int]:
    """Return which processes still run, each given by pid and an uptime at which it ran.

    A process that started later only reuses the pid. If the start time cannot be read, the process
    counts as running.
    """
    return frozenset(
        pid for pid, seen in processes if _is_process_alive(host.path(f"/proc/{pid}/stat"), seen)
    )


def _is_process_alive(stat: Path, seen: float) -> bool:
    try:
        text = stat.read_text(encoding="utf-8", errors="replace")
    except (FileNotFoundError, ProcessLookupError):
        return False
    except OSError:
        return True
    fields = text.rpartition(")")[2].split()
    if len(fields) <= _STARTED or not fields[_STARTED].isdecimal():
        return True
    started = int(fields[_STARTED]) / os.sysconf("SC_CLK_TCK")
    return fields[0] not in {"Z", "X"} and started <= seen + _SLACK


_LOCKS: Final = (
    "/var/lib/dpkg/lock-frontend",
    "/var/lib/dpkg/lock",
    "/var/lib/rpm/.rpm.lock",
    "/usr/lib/sysimage/rpm/.rpm.lock",
)
"""Files that dpkg, apt and rpm lock with fcntl(2) while they change their databases."""


def is_package_database_locked(host: Host) -> bool:
    """Return whether a process has locked a package database; true if the check fails."""
    return any(is_file_locked(host.path(lock)) for lock in _LOCKS)
