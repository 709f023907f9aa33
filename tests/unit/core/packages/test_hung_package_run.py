"""A package run counts as hung when the alert about it fires."""

from dataclasses import replace

from trialboot.core.packages.hung_package_run import find_hung_package_run
from trialboot.core.packages.transaction import PackageRunState, Transaction

RUN = Transaction(key="1", manager="apt", boot="b", opened_at=100.0, time="1999-01-01T00:00:00Z")
SIX_HOURS_LATER = 100.0 + 6 * 3600


def test_open_run_hangs_after_six_hours_of_uptime_whatever_its_date() -> None:
    assert find_hung_package_run((RUN,), SIX_HOURS_LATER - 1) is None
    assert find_hung_package_run((RUN,), SIX_HOURS_LATER) == RUN


def test_run_that_has_ended_does_not_hang() -> None:
    ended = replace(RUN, state=PackageRunState.CLOSED)
    assert find_hung_package_run((ended,), SIX_HOURS_LATER) is None
