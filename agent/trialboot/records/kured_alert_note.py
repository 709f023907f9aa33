"""Notes for the metrics that a kured which our own alerts would pause has called a command."""

from contextlib import suppress
from typing import Final

from trialboot.core.daemon_paths import KURED_NOTE
from trialboot.core.errors import StoreError
from trialboot.core.kured_alerts import is_last_kured_call_recent
from trialboot.core.timestamp import parse_rfc3339_time
from trialboot.host.calling_kured import is_calling_kured_paused
from trialboot.host.host import Host
from trialboot.host.records import Record

_NOTE: Final = Record(KURED_NOTE, str)
"""The time of the last such call."""


def note_whether_alerts_pause_kured(host: Host, *, assumed: bool | None = None) -> None:
    """Write or delete the note, by kured's options. `assumed` counts if kured is not found."""
    found = is_calling_kured_paused(str(host.root))
    is_paused = assumed if found is None else found
    with suppress(StoreError):  # the caller may not be root, and needs its answer in any case
        if is_paused:
            _NOTE.save(host, host.timestamp())
        elif is_paused is False and host.exists(_NOTE):
            _NOTE.remove(host)


def is_kured_paused_by_alerts(host: Host) -> bool:
    """Return whether such a kured has called lately."""
    text = _NOTE.load(host)
    at = parse_rfc3339_time(text) if isinstance(text, str) else None
    return bool(at and is_last_kured_call_recent(at, host.timestamp()))
