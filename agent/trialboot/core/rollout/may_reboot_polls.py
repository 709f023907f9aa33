"""Distinguishes a `may-reboot` that is polled from one that a reboot follows."""

from dataclasses import dataclass
from typing import ClassVar, Final

from trialboot.core.timestamp import NEVER, Timestamp, seconds_between

LONGEST_GAP: Final = 150.0
"""Seconds without a question that end a series. kured asks each minute."""
LONGEST_GAP_OF_WORKER: Final = 6 * 3600.0
"""The same where a reboot can do without a reservation. It is far longer than one lasts."""
POLLED_AFTER: Final = 300.0
"""Seconds from the first yes of a series after which no reboot is expected any more."""


@dataclass(frozen=True, slots=True, kw_only=True)
class MayRebootPolls:
    """The current series of questions."""

    STORED_AS: ClassVar[str] = "Questions"

    first_yes: Timestamp = NEVER
    last: Timestamp = NEVER


def count_may_reboot_poll(
    before: MayRebootPolls, now: Timestamp, *, is_yes: bool, gap: float = LONGEST_GAP
) -> MayRebootPolls:
    """Return the series after one more question."""
    first_yes = before.first_yes if seconds_between(before.last, now) < gap else NEVER
    return MayRebootPolls(first_yes=first_yes or (now if is_yes else NEVER), last=now)


def is_may_reboot_polled(
    before: MayRebootPolls, now: Timestamp, *, gap: float = LONGEST_GAP
) -> bool:
    """Return whether the caller has kept asking for a long time after a yes."""
    series = count_may_reboot_poll(before, now, is_yes=True, gap=gap)
    return seconds_between(series.first_yes, now) >= POLLED_AFTER


def is_worker_polled(before: MayRebootPolls, now: Timestamp) -> bool:
    """Return whether a worker is polled, and already was at the question before.

    One question by hand in the evening must not cost the timer's reboot its reservation.
    """
    return all(
        is_may_reboot_polled(before, at, gap=LONGEST_GAP_OF_WORKER) for at in (before.last, now)
    )
