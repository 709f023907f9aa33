"""What the hooks left in a spool, taken as the daemon takes it: read, then removed."""

from trialboot.core.packages.note import HookNote
from trialboot.host.door import Host
from trialboot.readers.spool import read_notes, remove_notes


def take_notes(host: Host) -> tuple[HookNote, ...]:
    spooled = read_notes(host)
    remove_notes(host, spooled.files)
    return spooled.notes
