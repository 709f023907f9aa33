"""Declares the order for the service that tries addresses from a pod, and its result."""

from dataclasses import dataclass
from typing import ClassVar

from trialboot.core.checks.network.active_proof import DefaultGateway
from trialboot.core.daemon_paths import RUN
from trialboot.core.settings.probe_targets import ProbeAddress
from trialboot.host.records import Record


@dataclass(frozen=True, slots=True, kw_only=True)
class ProbeRequest:
    """The request to the service: the addresses to try."""

    STORED_AS: ClassVar[str] = "PacketOrder"
    STORED_KEYS: ClassVar[dict[str, str]] = {"gateway_link": "door"}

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


def probe_request_record(inode: int) -> Record[ProbeRequest]:
    """Return the record of what the network namespace with this inode has to try."""
    return Record(f"{RUN}/reach-{inode}.asked.json", ProbeRequest)


def probe_results_record(inode: int) -> Record[ProbeResults]:
    """Return the record of what the network namespace with this inode has reached."""
    return Record(f"{RUN}/reach-{inode}.json", ProbeResults)
