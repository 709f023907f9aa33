"""Notes for the metrics that a kured which our own alerts would pause has called a command."""

from contextlib import suppress
from typing import Final

from trialboot.core.daemon_paths import RUN
from trialboot.core.errors import HostError, StoreError
from trialboot.core.kured_alerts import is_kured_note_current, is_paused_by_any_alert
from trialboot.core.timestamp import parse_rfc3339_time
from trialboot.host.host import Host
from trialboot.host.records import Record

_NOTE: Final = Record(f"{RUN}/kured.json", str)
"""The time of the last such call."""
_ANCESTORS: Final = 4
"""How far up kured is looked for. A shell or a script may be in between."""


def note_whether_alerts_pause_kured(host: Host, *, assumed: bool | None = None) -> None:
    """Write or delete the note, by kured's options. `assumed` counts if kured is not found."""
    found = _is_calling_kured_paused(host)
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
    return bool(at and is_kured_note_current(at, host.timestamp()))


def _is_calling_kured_paused(host: Host) -> bool | None:
    """Return None if no ancestor of this process is kured, which shares the host's process ids."""
    process = "/proc/self"
    with suppress(HostError):
        for _ in range(_ANCESTORS):
            parent = host.read_text(f"{process}/stat").rpartition(")")[2].split()[1]
            process = f"/proc/{parent}"
            program, *arguments = host.read_text(f"{process}/cmdline").split("\0")
            if program.rpartition("/")[2] == "kured":
                environment = host.read_text(f"{process}/environ").split("\0")
                return is_paused_by_any_alert(arguments, environment)
    return None
