"""Declares the records by which one process tells another that something was requested."""

from dataclasses import dataclass
from typing import ClassVar, Final

from trialboot.core.daemon_paths import RUN, STATE
from trialboot.host.records import Record

ORDERED: Final = Record(f"{RUN}/ordered.json", float)
"""When the shutdown that is under way was ordered, in seconds of uptime."""
REBOOT_INTENT: Final = Record(f"{RUN}/reboot-intent.json", str)
"""When `may-reboot` last asked the worker to reserve this node's turn: a `Timestamp`."""
REBOOT_QUESTION: Final = Record(f"{RUN}/reboot-question.json", str)
"""When a command last needed a poll that reads Longhorn: a `Timestamp`."""
RETRY_REQUEST: Final = Record(f"{RUN}/retry-request.json", str)
"""When the node worker found the request of `kubectl trialboot retry`: a `Timestamp`."""


@dataclass(frozen=True, slots=True)
class QueuedOperatorRequest:
    """A confirmed request of the operator that waits for the end of the pin worker."""

    STORED_AS: ClassVar[str] = "WaitingRequest"
    boot: str
    words: tuple[str, ...]
    """The command's name and its arguments."""


WAITING_REQUEST: Final = Record(f"{STATE}/request.json", QueuedOperatorRequest)
