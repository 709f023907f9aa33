"""A hold ends when its time has come, and not for a clock that is wrong for a moment."""

from typing import Final

import pytest

from trialboot.core.trial.state import Trial
from trialboot.core.trial.state_machine.hold_expiry import (
    LOOK_AGAIN,
    end_hold_if_expired,
    is_hold_expired,
    seconds_until_expiry_check,
)
from trialboot.core.trial.state_types import Hold

BEFORE, END, AFTER = (f"2026-03-01T1{hour}:00:00Z" for hour in (1, 2, 3))
YEARS_AHEAD: Final = "2036-03-01T11:00:00Z"
HOLD: Final = Hold(at=BEFORE, why="a fair", until=END)
HELD: Final = Trial(hold=HOLD)


@pytest.mark.parametrize("at", [END, AFTER, YEARS_AHEAD])
def test_hold_is_released_at_expiry_time(at: str) -> None:
    trial = end_hold_if_expired(HELD, at)
    assert trial.hold is None
    assert [(moment.at, moment.text) for moment in trial.story] == [
        (at, "the operator's hold has ended")
    ]


@pytest.mark.parametrize(
    ("trial", "at", "right"),
    [
        (HELD, BEFORE, True),
        (HELD, YEARS_AHEAD, False),
        (Trial(hold=Hold(at=BEFORE, why="for good")), YEARS_AHEAD, True),
        (Trial(), AFTER, True),
    ],
)
def test_hold_is_kept_if_unexpired_indefinite_or_clock_untrusted(
    trial: Trial, at: str, *, right: bool
) -> None:
    assert end_hold_if_expired(trial, at, clock_is_right=right) == trial


def test_hold_is_checked_at_expiry_time_and_periodically_once_overdue() -> None:
    assert seconds_until_expiry_check(HOLD, BEFORE) == 3601
    assert is_hold_expired(HOLD, YEARS_AHEAD)
    assert seconds_until_expiry_check(HOLD, YEARS_AHEAD) == LOOK_AGAIN
    assert seconds_until_expiry_check(Hold(at=BEFORE, why="for good"), BEFORE) is None
