"""Declares the order for the service that tries addresses from a pod, and its result."""

from dataclasses import dataclass
from typing import Final

from trialboot.core.places import RUN
from trialboot.core.verify.network.active_proof import Door, Way
from trialboot.host.records import Record


@dataclass(frozen=True, slots=True, kw_only=True)
class PacketOrder:
    """The request to the service: the addresses to try, and from where."""

    inode: int
    """The inode of the network namespace to send from (`Namespace`)."""
    door: Door
    ways: tuple[Way, ...]
    seconds: float


@dataclass(frozen=True, slots=True, kw_only=True)
class Answered:
    """The result of a `PacketOrder`."""

    errors: tuple[str, ...] = ()
    """The error for each way; empty for one that was reached."""
    service: Way | None = None
    """The API server's Service, if the process has it in its environment."""


PACKET_ORDER: Final = Record(f"{RUN}/reach.asked.json", PacketOrder)
PACKET_RESULT: Final = Record(f"{RUN}/reach.json", Answered)
