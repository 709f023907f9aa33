"""How many withdrawn failures a trial remembers, and which."""

from tests.unit.core.trial.samples import AT, STEADY
from tests.unit.core.trial.updates import rolled_back, update
from trialboot.core.trial.state import list_withdrawn_failures
from trialboot.core.trial.state_machine.failure_list import MAX_WITHDRAWN, withdraw_failure


def test_only_the_newest_withdrawn_failures_are_kept() -> None:
    trial = STEADY
    updates = [update(f"kernel {number}") for number in range(MAX_WITHDRAWN + 2)]
    for wanted in updates:
        trial = withdraw_failure(rolled_back(wanted, trial=trial), AT, wanted.boot_set.fingerprint)
    kept = [each.fingerprint for each in list_withdrawn_failures(trial)]
    assert kept == [each.boot_set.fingerprint for each in updates[2:]]
