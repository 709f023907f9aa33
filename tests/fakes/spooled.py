"""What the hooks left in a spool, taken as the daemon takes it: read, then removed."""

from trialboot.core.packages.hook_note import HookNote
from trialboot.host.host import Host
from trialboot.readers.package_hook_notes import read_package_hook_notes, remove_package_hook_notes


def take_notes(host: Host) -> tuple[HookNote, ...]:
    spooled = read_package_hook_notes(host)
    remove_package_hook_notes(host, spooled.files)
    return spooled.notes
