"""A clock ends things only while it is right."""

from dataclasses import replace
from typing import Final

from trialboot.core.trial.clock_trust import EVEN, ClockState, is_clock_trusted, update_clock_state

YEARS: Final = 3e8
NOON: Final = 1.8e9


def test_unsynchronised_clock_is_not_trusted() -> None:
    run = update_clock_state(None, clock=NOON + YEARS, monotonic=20)
    assert not is_clock_trusted(run, monotonic=20)


def test_synchronised_clock_is_trusted_until_it_jumps() -> None:
    run = replace(update_clock_state(None, clock=NOON, monotonic=20), synchronised=True)
    run = update_clock_state(run, clock=NOON + 3600 + 0.5, monotonic=3620)
    assert is_clock_trusted(run, monotonic=3620)
    run = update_clock_state(run, clock=NOON + 3610 + YEARS, monotonic=3630)
    assert run == ClockState(ahead=NOON + YEARS - 20, since=3630)
    assert not is_clock_trusted(run, monotonic=3630)


def test_unsynchronised_clock_is_trusted_after_hours_without_jump() -> None:
    run = None
    for hour in range(7):
        run = update_clock_state(run, clock=NOON + 3600 * hour + hour, monotonic=3600 * hour)
        assert is_clock_trusted(run, monotonic=3600 * hour) is (3600 * hour >= EVEN)
