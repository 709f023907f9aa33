"""Decides when the operator's hold expires."""

from dataclasses import replace
from typing import Final

from trialboot.core.timestamp import Timestamp, seconds_between
from trialboot.core.trial.state import Trial, with_timeline_entry
from trialboot.core.trial.state_types import Hold

LOOK_AGAIN: Final = 600.0
"""Seconds until an untrusted clock is checked again."""


def end_hold_if_expired(trial: Trial, at: Timestamp, *, clock_is_right: bool = True) -> Trial:
    """End an expired hold if the clock can be trusted; otherwise return the trial unchanged."""
    if trial.hold is None or not is_hold_expired(trial.hold, at) or not clock_is_right:
        return trial
    return with_timeline_entry(replace(trial, hold=None), at, "the operator's hold has ended")


def is_hold_expired(hold: Hold, now: Timestamp) -> bool:
    """Return whether a hold has expired by the clock. A hold without an end never expires."""
    return bool(hold.until) and now >= hold.until


def seconds_until_expiry_check(hold: Hold, now: Timestamp) -> float | None:
    """Return the seconds until a hold may have expired; None if it has no end.

    If an expired hold is still there, the clock was not trusted.
    """
    if not hold.until:
        return None
    return LOOK_AGAIN if is_hold_expired(hold, now) else seconds_between(now, hold.until) + 1
