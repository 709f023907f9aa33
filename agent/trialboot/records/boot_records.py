"""Stores what the snapshots conclude about the next boot and the past ones."""

from typing import Final

from trialboot.core.places import RUN, STATE
from trialboot.core.trial.boot_end import Ends
from trialboot.core.trial.outlook import Outlook
from trialboot.host.door import Host
from trialboot.host.records import Record

OUTLOOK: Final = Record(f"{RUN}/outlook.json", Outlook)
ENDS: Final = Record(f"{STATE}/ends.json", Ends)
"""How the last boots ended."""
UNKNOWN_SINCE: Final = Record(f"{STATE}/next-unknown.json", str)
"""Since when the wanted boot set has been unknown. No file: it is known."""


def load_boot_ends(host: Host) -> Ends | None:
    """Return how the last boots ended; None without a readable record."""
    ends = ENDS.load(host)
    return ends if isinstance(ends, Ends) else None
