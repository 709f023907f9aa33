"""Defines the desired state: what the Node object of this node should say in the cluster.

It is no list of requests: the worker updates the object until it says all of this.
"""

from dataclasses import replace
from typing import ClassVar, Final

from trialboot.core.dataclass import dataclass
from trialboot.core.timestamp import NEVER, Timestamp

TRIAL_BEGINS: Final = "TrialRunning"
"""The reason of the first desired state of each trial."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Notice:
    """One Event of the cluster. The key names it, so a repeated write changes nothing."""

    key: str
    kind: str
    """`Normal` or `Warning`, as core/v1 Event.type has it."""
    reason: str
    message: str
    at: Timestamp
    """RFC 3339, UTC, seconds, ending in Z."""


@dataclass(frozen=True, slots=True, kw_only=True)
class DesiredState:
    """Cordon, condition `BootProven` and Events that fit the trial's phase."""

    STORED_AS: ClassVar[str] = "Wish"

    cordoned: bool
    reason: str
    """One CamelCase word, for the condition and the annotation."""
    message: str
    condition: str
    """`True`, `False` or `Unknown`: status of the Node condition `BootProven`."""
    boot: str
    at: Timestamp
    notices: tuple[Notice, ...] = ()
    since: Timestamp = NEVER
    """Since when the node is to be cordoned; empty if it is not."""


def following(before: DesiredState | None, desired: DesiredState) -> DesiredState:
    """Return a desired state with its Events, and the time since when the node is to be cordoned.

    This time names the cordon. It stays the same through other reasons and reboots, until the node
    is to be uncordoned or another trial begins: who takes the cordon off for good does so for all
    of this time.
    """
    desired = replace(desired, notices=_news(before, desired))
    if not desired.cordoned:
        return desired
    goes_on = before is not None and before.cordoned and desired.reason != TRIAL_BEGINS
    return replace(desired, since=began(before) if before and goes_on else desired.at)


def _news(before: DesiredState | None, desired: DesiredState) -> tuple[Notice, ...]:
    """Return the Events of a desired state: each verdict says the same again, and is no news.

    What comes back later in the same boot is: a network may get worse once a month.
    """
    if before and (before.boot, before.reason) == (desired.boot, desired.reason):
        known = tuple(notice for notice in before.notices if notice.reason == desired.reason)
        if known:
            return known
    return tuple(replace(each, key=f"{each.key}-{each.at}") for each in desired.notices)


def began(desired: DesiredState) -> Timestamp:
    """Return since when the node is to be cordoned; records of older releases do not say it."""
    return desired.since or desired.at
