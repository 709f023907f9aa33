"""Runs are in the order of the journal, whatever their dates are."""

from dataclasses import replace

import pytest

from tests.unit.core.packages.changed_packages import run
from trialboot.core.packages.run_order import (
    find_end_of_period,
    find_place_after_run,
    find_start_of_period,
)
from trialboot.core.packages.transaction import PackageRunState

SET_BACK = tuple(run(time=time) for time in "4723")


@pytest.mark.parametrize(("name", "place"), [("4", 1), ("7", 2), ("2", 3), ("3", 4), ("5", 0)])
def test_later_runs_are_those_that_follow_in_the_journal(name, place):
    assert find_place_after_run(SET_BACK, name) == place


def test_period_has_each_run_between_the_first_and_the_last_with_a_fitting_date():
    assert (find_start_of_period(SET_BACK, "5"), find_end_of_period(SET_BACK, "2")) == (1, 3)
    assert (find_start_of_period(SET_BACK, "8"), find_end_of_period(SET_BACK, "1")) == (4, 0)


@pytest.mark.parametrize(
    ("states", "since", "start"),
    [
        (("closed", "interrupted", "closed"), "3", 1),
        (("interrupted", "interrupted", "closed"), "3", 0),
        (("interrupted", "closed", "closed"), "3", 2),
        (("closed", "failed", "closed"), "3", 2),
        (("closed", "interrupted"), "3", 2),
    ],
)
def test_run_that_finishes_interrupted_ones_brings_their_versions(states, since, start):
    runs = (replace(run(time=str(n)), state=PackageRunState(x)) for n, x in enumerate(states, 1))
    assert find_start_of_period(tuple(runs), since) == start
