"""Defines the notification that the operator's programs receive, and its JSON document."""

from dataclasses import dataclass
from typing import Any, ClassVar, Final

from trialboot.core.python_compat import TextEnum
from trialboot.core.text.safe_text import escape_to_single_line
from trialboot.core.timestamp import Timestamp
from trialboot.core.trial.actions import Keep, PinKnownGood
from trialboot.core.trial.execution.observe_mode import ObservedBoot
from trialboot.core.trial.state import Decision, Trial

FORMAT: Final = 1
"""Number of the document's format. Keys may be added to a format, and never renamed."""


class NotifiedEvent(TextEnum):
    """The event names that programs receive: never rename one."""

    TRIAL_BEGAN = "trial-began"
    TRIAL_UNSURE = "trial-unsure"
    BLESSED = "blessed"
    TRIAL_FAILED = "trial-failed"
    KNOWN_GOOD_DAMAGED = "known-good-damaged"
    STRANDED = "stranded"
    RECOVERED = "recovered"
    NETWORK_WORSE = "network-worse"
    WOULD_KEEP = "would-keep"
    WOULD_ROLL_BACK = "would-roll-back"
    WOULD_NOT_TRY = "would-not-try"
    RESOLVED = "resolved"
    """A problem that was reported is over, and no other event says so."""
    TEST = "test"
    """Nothing has happened: the operator is testing the programs."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Notification:
    """One event, as each program receives it."""

    event: NotifiedEvent
    text: str
    """What happened, in one line without the host's name."""
    at: Timestamp
    boot: str
    kernel: str = ""
    """Release of the running kernel; empty if that is not known."""
    candidate: str = ""
    """Release of the candidate; empty without one."""
    reasons: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class PendingDelivery:
    """A notification that one program has not accepted yet."""

    STORED_AS: ClassVar[str] = "Delivery"
    program: str
    """Its file name."""
    notification: Notification


@dataclass(frozen=True, slots=True, kw_only=True)
class StateBehindNotifications:
    """The state from which events are derived: the trial, and any damage to the known-good."""

    STORED_AS: ClassVar[str] = "Known"

    trial: Trial
    damage: tuple[str, ...] = ()
    alarmed: bool = False
    """A problem was reported, and its end has not been reported yet."""
    observed: ObservedBoot | None = None
    """The last changed boot of observe mode that has a result."""


def must_still_keep_or_pin_boot_set(decision: Decision) -> bool:
    """Return whether a boot set is still to be kept or pinned, which may fail."""
    return any(isinstance(action, Keep | PinKnownGood) for action in decision.todo)


def format_notification_line(notification: Notification, host: str) -> str:
    """Return what happened on which host, as one line that can be printed."""
    return " ".join(escape_to_single_line(f"{host}: {notification.text}").split())


def notification_to_json(notification: Notification, host: str) -> dict[str, Any]:
    """Return the document that a program reads. Unknown values are None."""
    return {
        "format": FORMAT,
        "event": str(notification.event),
        "host": escape_to_single_line(host),
        "line": format_notification_line(notification, host),
        "kernel": escape_to_single_line(notification.kernel) or None,
        "candidate": escape_to_single_line(notification.candidate) or None,
        "reasons": [*map(escape_to_single_line, notification.reasons)],
        "time": notification.at,
        "boot": notification.boot,
    }
