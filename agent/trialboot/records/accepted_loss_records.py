"""Stores what a node has lost, and which losses the operator has accepted."""

from typing import Final

from trialboot.core.checks.accepted_losses import AcceptedLoss, LastLostItems
from trialboot.core.daemon_paths import STATE
from trialboot.host.host import Host
from trialboot.host.records import Record

ACCEPTED: Final = Record(f"{STATE}/accepted.json", tuple[AcceptedLoss, ...])
"""The losses that the operator has accepted, and that no baseline has learned yet."""
LOSSES: Final = Record(f"{STATE}/losses.json", LastLostItems)


def load_accepted_losses(host: Host) -> tuple[AcceptedLoss, ...]:
    """Return the accepted losses. A damaged record excuses nothing."""
    accepted = ACCEPTED.load(host)
    return accepted if isinstance(accepted, tuple) else ()


def load_last_losses(host: Host) -> LastLostItems:
    """Return what the last verdict and the last failed trial found broken, as far as known."""
    last = LOSSES.load(host)
    return last if isinstance(last, LastLostItems) else LastLostItems()
