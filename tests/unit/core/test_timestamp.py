"""Times are written in one way, and can be subtracted."""

from datetime import datetime, timedelta, timezone

from trialboot.core.timestamp import (
    NEVER,
    Timestamp,
    add_seconds,
    format_short_time,
    seconds_between,
    to_timestamp,
)

NOON = Timestamp("2026-01-31T12:00:00Z")


def test_adding_seconds_saturates_at_year_9999():
    assert add_seconds(NOON, 86460) == "2026-02-01T12:01:00Z"
    assert add_seconds(NOON, 1e30) == "9999-12-31T23:59:59Z"
    assert add_seconds(NEVER, 1) == NEVER


def test_short_format_omits_year_and_seconds():
    assert (format_short_time(NOON), format_short_time(NEVER)) == ("01-31 12:00Z", "")


def test_timestamp_is_formatted_in_utc_without_fractions():
    east = timezone(timedelta(hours=2))
    assert to_timestamp(datetime(2026, 1, 31, 14, 0, 0, 999, east)) == NOON
    assert to_timestamp(datetime(2026, 1, 31, 12)) == NOON  # noqa: DTZ001  it has no zone


def test_seconds_between_returns_difference_or_zero_if_time_is_unset():
    assert seconds_between(NOON, Timestamp("2026-01-31T13:00:01Z")) == 3601
    assert seconds_between(NEVER, NOON) == 0
