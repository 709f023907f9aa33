"""Defines an event of a trial as the operator's programs get it, and its document."""

from typing import Any, Final

from trialboot.core.dataclass import dataclass
from trialboot.core.language import Word
from trialboot.core.plaintext import one_line
from trialboot.core.timestamp import Timestamp
from trialboot.core.trial.actions import Keep, PinKnownGood
from trialboot.core.trial.values import Decision, Trial

FORMAT: Final = 1
"""Number of the document's format. Keys may be added to a format, and never renamed."""


class NotifiedEvent(Word):
    """The words by which programs know the events: never rename one."""

    TRIAL_BEGAN = "trial-began"
    TRIAL_UNSURE = "trial-unsure"
    BLESSED = "blessed"
    TRIAL_FAILED = "trial-failed"
    KNOWN_GOOD_DAMAGED = "known-good-damaged"
    STRANDED = "stranded"
    RECOVERED = "recovered"
    NETWORK_WORSE = "network-worse"
    RESOLVED = "resolved"
    """Something bad was told that no other event has ended."""
    TEST = "test"
    """Nothing has happened: the operator tries the programs."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Notification:
    """One event, as each program gets it."""

    event: NotifiedEvent
    text: str
    """What happened, in one line without the host's name."""
    at: Timestamp
    boot: str
    kernel: str = ""
    """Release of the kernel that runs; empty if that is not known."""
    candidate: str = ""
    """Release of the candidate; empty without one."""
    reasons: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class Delivery:
    """A notification that one program has not accepted yet."""

    program: str
    """Its file name."""
    notification: Notification


@dataclass(frozen=True, slots=True, kw_only=True)
class Known:
    """What the events follow from: the trial, and what the known-good has lost on disk."""

    trial: Trial
    damage: tuple[str, ...] = ()
    alarmed: bool = False
    """Something bad was told, and not yet that all is well again."""


def is_open(decision: Decision) -> bool:
    """Return whether a boot set is still to be kept or pinned, which may fail."""
    return any(isinstance(action, Keep | PinKnownGood) for action in decision.todo)


def line_of(notification: Notification, host: str) -> str:
    """Return what happened on which host, as one line that can be printed."""
    return " ".join(one_line(f"{host}: {notification.text}").split())


def document_of(notification: Notification, host: str) -> dict[str, Any]:
    """Return the document that a program reads; what is not known is None."""
    return {
        "format": FORMAT,
        "event": str(notification.event),
        "host": one_line(host),
        "line": line_of(notification, host),
        "kernel": one_line(notification.kernel) or None,
        "candidate": one_line(notification.candidate) or None,
        "reasons": [*map(one_line, notification.reasons)],
        "time": notification.at,
        "boot": notification.boot,
    }
