"""Stores boot marks, and the last shutdown's prediction, until the next one-shot is set.

The folder for marks exists only if the loader is pinned. Without it, a boot starts no process to
write a mark.
"""

from contextlib import suppress
from datetime import datetime, timezone
from pathlib import Path
from typing import Final

from trialboot.core import daemon_paths
from trialboot.core.basic_host_facts import BootId, Unknown
from trialboot.core.errors import StoreError
from trialboot.core.timestamp import Timestamp
from trialboot.core.trial.queries.boot_marker_evidence import (
    BootMarker,
    PredictedBoot,
    parse_boot_marker,
)
from trialboot.host import records
from trialboot.host.files import reraise_oserror_as, write_durably
from trialboot.host.host import Host
from trialboot.records.expected_boot_records import FORETOLD

MARKS: Final = f"{daemon_paths.STATE}/boots"
_ENDING: Final = ".mark"
_ABANDONED: Final = f"{MARKS}/abandoned"
"""An empty file, which fits on a full disk."""


def read_boot_markers(host: Host, running: BootId) -> tuple[BootMarker, ...]:
    """Return the marks of the boots before this one, since the last one-shot was set."""
    marks = [_read_mark(path) for path in sorted(host.path(MARKS).glob(f"*{_ENDING}"))]
    others = (mark for mark in marks if isinstance(mark, BootMarker) and mark.boot != running)
    return tuple(sorted(others, key=lambda mark: mark.at))


def list_boot_ids_with_marker(host: Host) -> set[BootId]:
    """Return the boots that left a mark since the last one-shot was set, including this one."""
    return {BootId(path.stem) for path in host.path(MARKS).glob(f"*{_ENDING}")}


def read_seconds_down_before_this_boot(host: Host, running: BootId, started: float) -> float:
    """Return the seconds from the last mark or shutdown to this boot's start; 0 without either."""
    marks = (path for path in host.path(MARKS).glob(f"*{_ENDING}") if path.stem != running)
    gaps = []
    for path in (host.path(FORETOLD), *marks):
        with suppress(OSError):
            gaps.append(max(started - path.stat().st_mtime, 0.0))
    return min(gaps, default=0.0)


def _read_mark(path: Path) -> BootMarker | Unknown:
    try:
        text = path.read_text(encoding="utf-8", errors="replace")
        changed = datetime.fromtimestamp(path.stat().st_mtime, timezone.utc)
    except OSError as error:
        return Unknown(f"{path.name}: {error.strerror}")
    boot = BootId(path.stem)
    return parse_boot_marker(text, boot, Timestamp(changed.isoformat()))


def mark_trial_abandoned(host: Host) -> None:
    """Store that this trial is left because the daemon keeps failing. Raises `StoreError`."""
    with reraise_oserror_as(StoreError, _ABANDONED):
        write_durably(host.path(_ABANDONED), b"")


def was_trial_abandoned(host: Host) -> bool:
    """Return whether the trial of the last one-shot was left because the daemon kept failing."""
    return host.exists(_ABANDONED)


def read_predicted_boot_entry(host: Host, running: BootId) -> PredictedBoot | None:
    """Return the previous boot's prediction for this one; None if it made none."""
    foretold = FORETOLD.load(host)
    return foretold if isinstance(foretold, PredictedBoot) and foretold.boot != running else None


def save_predicted_boot_entry(host: Host, foretold: PredictedBoot) -> None:
    """Store what is to boot next, and have the next boots leave marks. Raises `StoreError`."""
    FORETOLD.save(host, foretold)
    _create_marks_folder(host)


def reset_boot_markers(host: Host) -> None:
    """Delete the marks and the prediction for a new one-shot, and let later boots leave marks.

    Raises `StoreError`.
    """
    _delete_marks_and_prediction(host)
    _create_marks_folder(host)


def disable_boot_markers(host: Host) -> None:
    """Delete marks, prediction and folder, so that boots leave no marks. Raises `StoreError`."""
    _delete_marks_and_prediction(host)
    with suppress(OSError):  # it does not exist, or contains a foreign file
        host.path(MARKS).rmdir()


def _delete_marks_and_prediction(host: Host) -> None:
    marks = (f"{MARKS}/{file.name}" for file in host.path(MARKS).glob("*"))
    for path in (FORETOLD, *marks):
        records.remove(host, path)


def _create_marks_folder(host: Host) -> None:
    with reraise_oserror_as(StoreError, MARKS):
        host.path(MARKS).mkdir(mode=0o700, parents=True, exist_ok=True)
