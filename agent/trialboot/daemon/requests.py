"""Turns the operator's requests on the bus into events of the trial."""

from collections.abc import Callable, Mapping
from datetime import datetime, timezone
from typing import Final

from trialboot.core.errors import HostError
from trialboot.core.facts import BootId
from trialboot.core.plain_text import sanitize_user_reason
from trialboot.core.timestamp import NEVER, Timestamp, to_timestamp
from trialboot.core.trial import events
from trialboot.core.trial.events import Event
from trialboot.core.trial.values import Failure

Request = tuple[str, ...]
"""The name of a request, and its arguments as they came over the bus."""

_EVENTS: Final[Mapping[str, Callable[[Timestamp, BootId, Request], Event]]] = {
    "retry": lambda at, _boot, _args: events.Retried(at=at),
    "allow": lambda at, _boot, _args: events.Allowed(at=at),
    "hold": lambda at, _boot, args: events.Held(at=at, why=args[0], until=_parse_time(args[1])),
    "release": lambda at, _boot, _args: events.Released(at=at),
    "go-alone": lambda at, _boot, args: events.GoesAlone(at=at, why=args[0]),
    "roll-back": lambda at, boot, args: events.RolledBack(at=at, boot=boot, why=args[0]),
    "drill": lambda at, boot, args: events.DrillWanted(
        at=at, boot=boot, failure=_parse_drill_failure(args[0])
    ),
    "call-off-drill": lambda at, _boot, args: events.DrillCalledOff(at=at, why=args[0]),
    "bless": lambda at, boot, args: events.Blessed(at=at, boot=boot, why=args[0]),
}


def _parse_drill_failure(text: str) -> Failure:
    """Parse the name of a drill's failure. Raises `HostError`."""
    try:
        return Failure(text)
    except ValueError as error:
        raise HostError(f"«{text}» is not a drill: choose from {', '.join(Failure)}") from error


def _parse_time(text: str) -> Timestamp:
    """Parse a time into a `Timestamp`; an empty text stays empty. Raises `HostError`."""
    if not text:
        return NEVER
    try:
        time = datetime.fromisoformat(text.replace("Z", "+00:00")).astimezone(timezone.utc)
    except (ValueError, OverflowError) as error:
        raise HostError(f"«{text}» is not a time such as 2026-12-24T06:00:00Z") from error
    return to_timestamp(time)


def convert_request_to_event(request: Request, at: Timestamp, boot: BootId) -> Event | None:
    """Return the event for a request; None if the request does not concern the trial.

    Raises `HostError` if an argument cannot be understood.
    """
    name, *args = map(sanitize_user_reason, request)
    make = _EVENTS.get(name)
    return make(at, boot, tuple(args)) if make else None
