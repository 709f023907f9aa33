"""A question counts as polled only if it goes on after a yes."""

import pytest

from tests.unit.features.fleet.rules.samples import at
from trialboot.core.rollout.may_reboot_polls import (
    MayRebootPolls,
    count_may_reboot_poll,
    is_may_reboot_polled,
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
