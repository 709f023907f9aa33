"""Keeps old panics from counting again, also after an upgrade from 0.4.0.

That release knew a panic by the file in which systemd-pstore joins its parts, and later ones know
it by the part. A record that lists the parts has a mark among them.
"""

from collections.abc import Iterable
from dataclasses import replace
from typing import Final

from trialboot.core.trial.how_boots_ended import MAX_DUMPS, BootEnds
from trialboot.host.host import Host
from trialboot.readers.crashes import read_crash_logs
from trialboot.records import next_and_past_boot_records

_MARK: Final = "parts in "
"""With the id of a boot: that boot has listed the parts."""


def load_and_upgrade_boot_ends(host: Host) -> BootEnds | None:
    """Return the record; one of 0.4.0 with the parts that were there. Raises `StoreError`."""
    ends = next_and_past_boot_records.load_boot_ends(host)
    if ends is None or f"{_MARK}{ends.boot}" in ends.dumps:
        return ends
    if ends.boot == host.boot_id():
        return save_boot_ends(host, ends)
    try:
        written = host.path(next_and_past_boot_records.ENDS).stat().st_mtime
    except OSError:  # only its copy is left
        return ends
    return _with_dumps(ends, (dump.identity for dump in read_crash_logs(host, until=written)))


def save_boot_ends(host: Host, ends: BootEnds) -> BootEnds:
    """Store and return the record, with all present logs accounted for. Raises `StoreError`."""
    parts = (dump.identity for dump in read_crash_logs(host))
    ends = _with_dumps(ends, (*parts, f"{_MARK}{ends.boot}"))
    next_and_past_boot_records.ENDS.save(host, ends)
    return ends


def _with_dumps(ends: BootEnds, identities: Iterable[str]) -> BootEnds:
    """Move identities to the end of the record, so that they are the last to be forgotten."""
    last = dict.fromkeys(identities)
    older = (one for one in ends.dumps if one not in last and not one.startswith(_MARK))
    return replace(ends, dumps=(*older, *last)[-MAX_DUMPS:])
