"""Finds places in the journal of package runs, whose order no step of the clock can change.

A place is the number of runs before it. A record names a run by its time, which is compared only
for equality.
"""

from itertools import takewhile

from trialboot.core.packages.transaction import Journal, PackageRunState, Transaction
from trialboot.core.timestamp import Timestamp


def find_place_after_run(journal: Journal, name: Timestamp) -> int:
    """Return where the runs after this one begin. One that the journal lacks precedes them all."""
    return max((place for place, run in enumerate(journal, 1) if run.time == name), default=0)


def find_start_of_period(journal: Journal, since: Timestamp) -> int:
    """Return the place of the first run that is dated at or after a time.

    Only its date can place what is no run: a past verdict on a screen, or a container's start.
    """
    start = next((n for n, run in enumerate(journal) if run.time >= since), len(journal))
    return include_unfinished_runs(journal, start)


def find_end_of_period(journal: Journal, until: Timestamp) -> int:
    """Return the place after the last run that is dated at or before a time."""
    return max((place for place, run in enumerate(journal, 1) if run.time <= until), default=0)


def include_unfinished_runs(journal: Journal, start: int) -> int:
    """Return a start, moved back to the interrupted runs that the run there has finished.

    `dpkg --configure -a` changes no version, but it is what puts those of such a run to work.
    """
    earlier = reversed(journal[:start]) if journal[start:] else ()
    return start - sum(1 for _ in takewhile(was_cut_short, earlier))


def was_cut_short(run: Transaction) -> bool:
    """Return whether a run's versions begin their work only with the run that finishes it."""
    return run.state is PackageRunState.INTERRUPTED
