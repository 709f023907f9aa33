"""Tells whether a retry or a failure has come after a permission, without comparing their dates.

A permission names the retry and the failures that the node already had. Their dates serve only as
those names, so it does not matter how the clock has stepped in between.
"""

from typing import Protocol

from trialboot.core.timestamp import Timestamp
from trialboot.core.trial.state import Trial, list_withdrawn_failures


class DatedPermission(Protocol):
    """A turn or a reservation."""

    @property
    def at(self) -> Timestamp:
        """When it was given."""

    @property
    def follows(self) -> tuple[Timestamp, ...]:
        """What `list_past_events` has returned then. An entry may lack it."""


def list_past_events(trial: Trial) -> tuple[Timestamp, ...]:
    """Return the date of the last retry, even if it is empty, and those of all failures."""
    return trial.forgiven_at, *(each.at for each in (*trial.forgiven, *trial.condemned))


def has_come_after(permission: DatedPermission, event: Timestamp) -> bool:
    """Return whether the retry, failure or run with this date has come after a permission."""
    earlier = permission.follows
    return bool(event) and (event not in earlier if earlier else permission.at < event)


def is_permission_for_withdrawn_failure(trial: Trial, permission: DatedPermission) -> bool:
    """Return whether a permission was for a trial whose failure is withdrawn."""
    events = (trial.forgiven_at, *(each.at for each in list_withdrawn_failures(trial)))
    return any(has_come_after(permission, each) for each in events)
