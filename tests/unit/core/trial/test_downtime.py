"""How long a node was out of service for a trial."""

from dataclasses import replace

import pytest

from trialboot.core.trial.desired_node_state import DesiredNodeState
from trialboot.core.trial.queries.downtime import Downtime, update_downtime

LEFT = "2026-12-22T12:00:00Z"
AHEAD = DesiredNodeState(
    cordoned=True, reason="TrialAhead", message="m", condition="Unknown", boot="old", at="any"
)
TRIAL = replace(AHEAD, reason="TrialRunning", boot="new")
PROVEN = replace(TRIAL, cordoned=False, reason="BootProven", condition="True")
AWAY = Downtime(boot="old", since=LEFT, earlier=30.0)


def after(before, desired, minute, *, cordoned=None):
    is_cordoned = desired.cordoned if cordoned is None else cordoned
    now = f"2026-12-22T12:{minute:02}:00Z"
    return update_downtime(before, desired, cordoned=is_cordoned, now=now, earlier=30.0)


def test_downtime_lasts_from_cordon_request_to_uncordon():
    away = after(None, AHEAD, 0)
    assert away == AWAY
    assert after(away, TRIAL, 1) == away
    assert after(away, PROVEN, 2) == replace(AWAY, boot="new", seconds=150.0)


def test_downtime_includes_time_spent_rolling_back():
    back = replace(PROVEN, boot="back", reason="Recovered")
    failed = after(AWAY, replace(TRIAL, reason="TrialFailed"), 5)
    assert after(failed, back, 9) == replace(AWAY, boot="back", seconds=570.0)


def test_downtime_continues_while_someone_else_keeps_node_cordoned():
    assert after(AWAY, PROVEN, 2, cordoned=True) == AWAY


@pytest.mark.parametrize("before", [None, replace(AWAY, boot="new", seconds=150.0)])
def test_downtime_update_leaves_finished_or_missing_record_unchanged(before):
    assert after(before, PROVEN, 9) == before


def test_cancelled_reboot_records_no_downtime():
    assert after(AWAY, replace(PROVEN, boot="old"), 2) is None


def test_downtime_is_discarded_if_clock_was_set_back():
    late = replace(AWAY, since="2026-12-22T13:00:00Z")
    assert after(late, PROVEN, 2) is None


def test_downtime_is_discarded_if_uncordon_is_noticed_late():
    now = "2026-12-22T15:00:00Z"
    assert update_downtime(AWAY, PROVEN, cordoned=False, now=now, late=True) is None
