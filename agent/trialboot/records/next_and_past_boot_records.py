"""Stores what the snapshots conclude about the next boot and the past ones."""

from typing import Final

from trialboot.core.daemon_paths import RUN, STATE
from trialboot.core.trial.how_boots_ended import BootEnds
from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.host.host import Host
from trialboot.host.records import Record

NEXT_BOOT: Final = Record(f"{RUN}/outlook.json", NextBoot)
ENDS: Final = Record(f"{STATE}/ends.json", BootEnds)
"""How the last boots ended."""
UNKNOWN_SINCE: Final = Record(f"{STATE}/next-unknown.json", str)
"""Since when the wanted boot set has been unknown. No file: it is known."""


def load_boot_ends(host: Host) -> BootEnds | None:
    """Return how the last boots ended; None without a readable record."""
    ends = ENDS.load(host)
    return ends if isinstance(ends, BootEnds) else None
