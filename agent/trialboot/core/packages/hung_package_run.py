"""Decides when a package run has lasted so long that a person must look at it."""

from typing import Final

from trialboot.core.packages.transaction import Journal, Transaction, find_open_transaction

HUNG_AFTER: Final = 6 * 3600.0
"""Seconds, as in the alert TrialbootTrouble."""


def find_hung_package_run(journal: Journal, uptime: float) -> Transaction | None:
    """Return the open run, if it began long ago by the uptime, which no clock's jump changes.

    An upgrade that waits for its turn has called no hook yet, so it is not in the journal. A run
    of an earlier boot began at another uptime, but the daemon ends that one as it starts.
    """
    run = find_open_transaction(journal)
    return run if run and uptime - run.opened_at >= HUNG_AFTER else None
