"""How long a node was out of service for a trial."""

from dataclasses import replace

import pytest

from trialboot.core.trial.downtime import Absence, follow
from trialboot.core.trial.node import DesiredState

LEFT = "2026-12-22T12:00:00Z"
AHEAD = DesiredState(
    cordoned=True, reason="TrialAhead", message="m", condition="Unknown", boot="old", at="any"
)
TRIAL = replace(AHEAD, reason="TrialRunning", boot="new")
PROVEN = replace(TRIAL, cordoned=False, reason="BootProven", condition="True")
AWAY = Absence(boot="old", since=LEFT, earlier=30.0)


def after(before, desired, minute, *, cordoned=None):
    is_cordoned = desired.cordoned if cordoned is None else cordoned
    now = f"2026-12-22T12:{minute:02}:00Z"
    return follow(before, desired, cordoned=is_cordoned, now=now, earlier=30.0)


def test_it_lasts_from_the_order_to_the_uncordon():
    away = after(None, AHEAD, 0)
    assert away == AWAY
    assert after(away, TRIAL, 1) == away
    assert after(away, PROVEN, 2) == replace(AWAY, boot="new", seconds=150.0)


def test_it_lasts_through_a_rollback():
    back = replace(PROVEN, boot="back", reason="Recovered")
    failed = after(AWAY, replace(TRIAL, reason="TrialFailed"), 5)
    assert after(failed, back, 9) == replace(AWAY, boot="back", seconds=570.0)


def test_the_cordon_of_somebody_else_goes_on():
    assert after(AWAY, PROVEN, 2, cordoned=True) == AWAY


@pytest.mark.parametrize("before", [None, replace(AWAY, boot="new", seconds=150.0)])
def test_what_is_over_or_was_never_known_stays_so(before):
    assert after(before, PROVEN, 9) == before


def test_a_reboot_that_was_called_off_took_nothing():
    assert after(AWAY, replace(PROVEN, boot="old"), 2) is None


def test_a_clock_that_was_set_back_tells_nothing():
    late = replace(AWAY, since="2026-12-22T13:00:00Z")
    assert after(late, PROVEN, 2) is None


def test_an_uncordon_that_is_found_late_tells_nothing():
    now = "2026-12-22T15:00:00Z"
    assert follow(AWAY, PROVEN, cordoned=False, now=now, late=True) is None
