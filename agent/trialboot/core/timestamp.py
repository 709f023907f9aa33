"""Defines the time format of records: RFC 3339, UTC, seconds, ending in Z."""

from datetime import datetime, timedelta, timezone
from typing import Final, NewType

Timestamp = NewType("Timestamp", str)
NEVER: Final = Timestamp("")
"""The placeholder for an event that has not happened, or whose time is unknown."""


def to_timestamp(moment: datetime) -> Timestamp:
    """Return a moment in the format of records. A moment without a time zone is read as UTC."""
    aware = moment if moment.tzinfo else moment.replace(tzinfo=timezone.utc)
    utc = aware.astimezone(timezone.utc).replace(microsecond=0, tzinfo=None)
    return Timestamp(f"{utc.isoformat()}Z")


def seconds_between(at: Timestamp, now: Timestamp) -> float:
    """Return the seconds between two times; 0 if one of them is empty."""
    if not (at and now):
        return 0.0
    then, today = (datetime.fromisoformat(time.replace("Z", "+00:00")) for time in (at, now))
    return (today - then).total_seconds()


def add_seconds(at: Timestamp, seconds: float) -> Timestamp:
    """Return a time plus some seconds, at most the last time there is; empty if it is empty."""
    try:
        return at and to_timestamp(datetime.fromisoformat(at[:-1]) + timedelta(seconds=seconds))
    except OverflowError:
        return to_timestamp(datetime.max)  # noqa: DTZ901  it is read as UTC


def format_short_time(at: str) -> str:
    """Format a record's timestamp for people, in UTC and without the year."""
    day, _, time = at.partition("T")
    return f"{day[5:]} {time[:5]}Z" if time else day


def parse_rfc3339_time(text: str) -> Timestamp:
    """Return a time of RFC 3339, in any time zone, in the format of records; empty if invalid."""
    try:
        return to_timestamp(datetime.fromisoformat(text.strip().replace("Z", "+00:00")))
    except (ValueError, OverflowError):
        return NEVER
