"""Changes of a boot set that has failed."""

from trialboot.core.update.next_boot_change import Change, ChangeKind, make_change
from trialboot.core.update.suspects import BootSetDifferences

BAD_FILE = 'e100 0000:00:03.0 eth0: Firmware "e100/d102e_ucode.bin" has wrong size 500'
NEW_KERNEL = make_change(ChangeKind.KERNEL_SWITCHED, "release", "6.1", "6.12")
REBUILT_KERNEL = make_change(ChangeKind.KERNEL_REBUILT, "image of 6.1", "#1", "#2")
FIRMWARE = make_change(ChangeKind.FIRMWARE_USED, "e100/d102e_ucode.bin.zst", "aa", "bb")
INITRD = make_change(ChangeKind.INITRD_REBUILT, "initrd of 6.1", "as before", "rebuilt")
MODULE = make_change(ChangeKind.MODULE_REBUILT, "ice", "as loaded", "rebuilt")


def arguments(after: str, before: str = "ro quiet") -> Change:
    return make_change(ChangeKind.COMMAND_LINE, "command line", before, after)


def differing(
    *changes: Change, release: str = "6.1", since: str = "", until: str = "5", error: str = ""
) -> BootSetDifferences:
    reasons = ("link eth0 is down", f"the kernel reports: {error}")
    return BootSetDifferences(
        release=release, changes=changes, since=since, until=until, reasons=reasons
    )
