"""kured's options say whether our own alerts would pause it."""

import pytest

from trialboot.core.kured_alerts import (
    NOTE_LASTS,
    is_last_kured_call_recent,
    is_paused_by_any_alert,
)
from trialboot.core.timestamp import Timestamp, add_seconds


@pytest.mark.parametrize(
    ("arguments", "environment", "is_paused"),
    [
        ("--alert-filter-regexp=^Watchdog$", "PROMETHEUS_URL=http://p", False),
        ("--prometheus-url=", "", False),
        ("--prometheus-url=http://p --alert-filter-regexp=^Watchdog$", "", True),
        ("--prometheus-url http://p", "", True),
        ("--prometheus-url=http://p --alert-filter-match-only", "", False),
        ("--prometheus-url=http://p", "KURED_ALERT_FILTER_MATCH_ONLY=true", False),
        ("--alert-filter-match-only=False", "KURED_PROMETHEUS_URL=http://p", True),
    ],
)
def test_kured_is_paused_if_it_asks_prometheus_and_only_lists_exceptions(
    arguments: str, environment: str, *, is_paused: bool
) -> None:
    assert is_paused_by_any_alert(arguments.split(), environment.split()) is is_paused


def test_note_expires() -> None:
    at = Timestamp("2026-01-01T00:00:00Z")
    assert is_last_kured_call_recent(at, add_seconds(at, NOTE_LASTS - 1))
    assert not is_last_kured_call_recent(at, add_seconds(at, NOTE_LASTS))
