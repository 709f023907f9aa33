"""Declares the order for the service that tries addresses from a pod, and its result."""

from dataclasses import dataclass
from typing import ClassVar, Final

from trialboot.core.checks.network.active_proof import DefaultGateway
from trialboot.core.daemon_paths import RUN
from trialboot.core.probe_targets import ProbeAddress
from trialboot.host.records import Record


@dataclass(frozen=True, slots=True, kw_only=True)
class ProbeRequest:
    """The request to the service: the addresses to try, and from where."""

    STORED_AS: ClassVar[str] = "PacketOrder"
    STORED_KEYS: ClassVar[dict[str, str]] = {"gateway_link": "door"}

    inode: int
    """The inode of the network namespace to send from (`Namespace`)."""
    gateway_link: DefaultGateway
    ways: tuple[ProbeAddress, ...]
    seconds: float


@dataclass(frozen=True, slots=True, kw_only=True)
class ProbeResults:
    """The result of a `ProbeRequest`."""

    STORED_AS: ClassVar[str] = "Answered"

    errors: tuple[str, ...] = ()
    """The error for each way; empty for one that was reached."""
    service: ProbeAddress | None = None
    """The API server's Service, if the process has it in its environment."""


PACKET_ORDER: Final = Record(f"{RUN}/reach.asked.json", ProbeRequest)
PACKET_RESULT: Final = Record(f"{RUN}/reach.json", ProbeResults)
