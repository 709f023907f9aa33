"""What is believed of a blocked drain, and how long kured leaves its node alone."""

from dataclasses import asdict

import pytest

from trialboot.core.kubernetes.drain_blockers import (
    DRAIN_PAUSE,
    DrainBlocker,
    must_pause_after_blocked_drain,
    parse_blockers,
)
from trialboot.core.timestamp import Timestamp, add_seconds

NOW = Timestamp("2026-01-01T12:00:00Z")
WEB = DrainBlocker(namespace="shop", pod="web-1", budget="web", why="it needs 2", is_ready=False)


@pytest.mark.parametrize(
    ("age", "pauses"), [(0, True), (DRAIN_PAUSE - 1, True), (DRAIN_PAUSE, False), (-86400, False)]
)
def test_pause_ends_after_an_hour_even_if_the_clock_was_set_back(age, pauses):
    assert must_pause_after_blocked_drain(add_seconds(NOW, -age), NOW) is pauses


def test_drain_by_somebody_else_does_not_pause_kured():
    assert not must_pause_after_blocked_drain(None, NOW)


def test_blockers_are_parsed_without_unknown_keys_and_wrong_types():
    assert parse_blockers([asdict(WEB) | {"later": 1, "is_replaceable": "yes"}, 3]) == (WEB,)
    assert parse_blockers("web") == ()


@pytest.mark.parametrize("key", ["namespace", "pod", "budget"])
@pytest.mark.parametrize("name", ["a b", "a;b", "--all", "a\n", "$a"])
def test_name_that_could_not_stand_in_a_command_is_not_believed(key, name):
    assert parse_blockers([asdict(WEB) | {key: name}]) == ()
