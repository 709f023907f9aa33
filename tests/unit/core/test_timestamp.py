"""Times are written in one way, and can be subtracted."""

from datetime import datetime, timedelta, timezone

from trialboot.core.timestamp import (
    NEVER,
    Timestamp,
    later,
    seconds_since,
    timestamp_of,
    to_the_minute,
)

NOON = Timestamp("2026-01-31T12:00:00Z")


def test_seconds_are_added_up_to_the_last_time_there_is():
    assert later(NOON, 86460) == "2026-02-01T12:01:00Z"
    assert later(NOON, 1e30) == "9999-12-31T23:59:59Z"
    assert later(NEVER, 1) == NEVER


def test_people_read_a_time_without_year_and_seconds():
    assert (to_the_minute(NOON), to_the_minute(NEVER)) == ("01-31 12:00Z", "")


def test_a_moment_is_written_in_utc_without_fractions():
    east = timezone(timedelta(hours=2))
    assert timestamp_of(datetime(2026, 1, 31, 14, 0, 0, 999, east)) == NOON
    assert timestamp_of(datetime(2026, 1, 31, 12)) == NOON  # noqa: DTZ001  it has no zone


def test_seconds_are_counted_between_two_times():
    assert seconds_since(NOON, Timestamp("2026-01-31T13:00:01Z")) == 3601
    assert seconds_since(NEVER, NOON) == 0
