"""A question counts as polled only if it goes on after a yes."""

import pytest

from tests.unit.features.fleet.rules.samples import at
from trialboot.core.rollout.may_reboot_polls import (
    MayRebootPolls,
    count_may_reboot_poll,
    is_may_reboot_polled,
    is_worker_polled,
)


@pytest.mark.parametrize(
    ("yes", "minute", "expected"), [(0, 5, True), (1, 5, False), (9, 5, False), (0, 7, False)]
)
def test_series_is_polled_five_minutes_after_its_first_yes(
    yes: int, minute: int, *, expected: bool
) -> None:
    series = MayRebootPolls()
    for each in range(5):
        series = count_may_reboot_poll(series, at(each), is_yes=each == yes)
    assert is_may_reboot_polled(series, at(minute)) is expected


@pytest.mark.parametrize(
    ("last", "minute", "expected"), [(4, 240, False), (5, 240, True), (5, 365, False)]
)
def test_questions_of_one_moment_do_not_make_a_worker_polled(last, minute, expected):
    series = MayRebootPolls(first_yes=at(0), last=at(last))
    assert is_worker_polled(series, at(minute)) is expected
