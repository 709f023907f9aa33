"""Defines the time format of records: RFC 3339, UTC, seconds, ending in Z."""

from datetime import datetime, timezone
from typing import Final, NewType

Timestamp = NewType("Timestamp", str)
NEVER: Final = Timestamp("")
"""The placeholder for an event that has not happened, or whose time is unknown."""


def timestamp_of(moment: datetime) -> Timestamp:
    """Return a moment in the format of records. A moment without a time zone is read as UTC."""
    aware = moment if moment.tzinfo else moment.replace(tzinfo=timezone.utc)
    utc = aware.astimezone(timezone.utc).replace(microsecond=0, tzinfo=None)
    return Timestamp(f"{utc.isoformat()}Z")


def seconds_since(at: Timestamp, now: Timestamp) -> float:
    """Return the seconds between two times; 0 if the first one is empty."""
    if not at:
        return 0.0
    then, today = (datetime.fromisoformat(time.replace("Z", "+00:00")) for time in (at, now))
    return (today - then).total_seconds()


def parse_time(text: str) -> Timestamp:
    """Return a time of RFC 3339, in any time zone, in the format of records; empty if invalid."""
    try:
        return timestamp_of(datetime.fromisoformat(text.strip().replace("Z", "+00:00")))
    except (ValueError, OverflowError):
        return NEVER
