"""A hold ends when its time has come, and not for a clock that is wrong for a moment."""

from typing import Final

import pytest

from trialboot.core.trial.hold_expiry import (
    LOOK_AGAIN,
    is_past,
    seconds_until_look,
    without_ended_hold,
)
from trialboot.core.trial.values import Hold, Trial

BEFORE, END, AFTER = (f"2026-03-01T1{hour}:00:00Z" for hour in (1, 2, 3))
YEARS_AHEAD: Final = "2036-03-01T11:00:00Z"
HOLD: Final = Hold(at=BEFORE, why="a fair", until=END)
HELD: Final = Trial(hold=HOLD)


@pytest.mark.parametrize("at", [END, AFTER, YEARS_AHEAD])
def test_a_hold_ends_at_its_time(at: str) -> None:
    trial = without_ended_hold(HELD, at)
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
def test_otherwise_nothing_changes(trial: Trial, at: str, *, right: bool) -> None:
    assert without_ended_hold(trial, at, clock_is_right=right) == trial


def test_the_next_look_is_when_the_hold_ends_or_when_the_clock_may_be_right() -> None:
    assert seconds_until_look(HOLD, BEFORE) == 3601
    assert is_past(HOLD, YEARS_AHEAD)
    assert seconds_until_look(HOLD, YEARS_AHEAD) == LOOK_AGAIN
    assert seconds_until_look(Hold(at=BEFORE, why="for good"), BEFORE) is None
