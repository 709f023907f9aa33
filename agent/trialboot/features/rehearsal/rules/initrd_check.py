"""Determines from a kernel's messages whether it can use its own initrd."""

import re
from dataclasses import dataclass
from typing import Final

from trialboot.features.rehearsal.rules.root_disk import RootDisk

ARRIVED: Final = "/arrived"
"""The program that an initrd must start on the test root. It exits with `ARRIVED_CODE`."""
ARRIVED_CODE: Final = 42
NO_PROGRAM: Final = "rdinit=/none"
"""The argument for a kernel that only unpacks its initrd: it finds no program there and no root,
and panics."""

# When PID 1 exits, the kernel prints its wait status and panics.
_ENDED: Final = f"exitcode=0x{ARRIVED_CODE << 8:08x}"
_UNPACKED: Final = "Unable to mount root fs"
"""A kernel whose initrd has no program to start goes on to this panic."""
_UNPACKING: Final = re.compile(r"Initramfs unpacking failed: (.+)")
_OUT_OF_MEMORY: Final = re.compile(r"write error|.*memory.*")
"""The guest ran out of memory, which says nothing about the initrd."""
_NO_ROOT: Final = re.compile(r"(?:ALERT!|Warning:) +(\S+ does not exist)")
"""The messages of initramfs-tools and of dracut."""


@dataclass(frozen=True, slots=True)
class InitrdTestResult:
    """What a kernel's messages say about its initrd."""

    why_unusable: str = ""
    """The error message of the kernel or the initrd; empty if there was none."""
    works: bool = False
    """The initrd passed. If this is false and `why_unusable` is empty, there was no answer."""
    finds_root: bool = False


def kernel_args_for_root_disk(disk: RootDisk) -> str:
    """Return kernel arguments that make an initrd find the root on this disk, or give up.

    The wait is long: at idle priority, an emulated disk can take a minute to appear.
    """
    give_up = "rootdelay=90 rd.retry=90 rd.shell=0 rd.emergency=reboot"
    return f"root={disk.root} ro init={ARRIVED} noresume {give_up}"


def parse_initrd_test_result(console: str) -> InitrdTestResult:
    """Read whether the initrd was unpacked, and whether it found the root."""
    if _ENDED in console:
        return InitrdTestResult(works=True, finds_root=True)
    reasons = [reason.strip() for reason in _UNPACKING.findall(console)]
    reasons = [reason for reason in reasons if not _OUT_OF_MEMORY.fullmatch(reason)]
    missing = [f"its root was not found: {words}" for words in _NO_ROOT.findall(console)]
    why = next(iter([*reasons, *missing]), "")
    return InitrdTestResult(why, works=not why and _UNPACKED in console)
