"""Which end of a trial is counted as what: a candidate is blessed only once it is kept."""

from dataclasses import replace

import pytest

from tests.unit.core.trial.flat import flat_replace
from tests.unit.core.trial.samples import (
    ARMED,
    BLESSING,
    FRESH,
    GOOD,
    LATER,
    ON_TRIAL,
    SOUND,
    TRYING,
    UNKEPT,
    WORSE,
    booted,
    judged,
)
from trialboot.core.trial.queries.metric_counters import counter_to_increment
from trialboot.core.trial.state import Decision
from trialboot.core.trial.state_machine.transitions import step


def performed(decision: Decision) -> Decision:
    return replace(decision, todo=())


def test_candidate_stored_in_boot_store_is_counted_as_blessed() -> None:
    assert counter_to_increment(ON_TRIAL, performed(BLESSING)) == "blessed"


def test_blessing_is_counted_only_once_candidate_is_stored() -> None:
    assert counter_to_increment(ON_TRIAL, BLESSING) == ""
    assert counter_to_increment(BLESSING, BLESSING) == ""
    assert counter_to_increment(BLESSING, performed(BLESSING)) == "blessed"


@pytest.mark.parametrize("before", [ON_TRIAL, BLESSING], ids=["at once", "later"])
def test_candidate_that_cannot_be_stored_is_not_counted_as_blessed(before: Decision) -> None:
    after = performed(step(BLESSING.trial, UNKEPT, ARMED))
    assert (after.trial.known_good, after.trial.pinned) == (GOOD.boot_set, True)
    assert counter_to_increment(before, after) == ""


def test_blessing_first_known_good_increments_no_counter() -> None:
    first = step(FRESH, judged(SOUND), ARMED)
    assert counter_to_increment(Decision(trial=FRESH), first) == ""
    assert counter_to_increment(first, performed(first)) == ""


def test_failed_trial_and_recovery_or_stranding_are_counted() -> None:
    failed = step(TRYING, judged(WORSE), ARMED)
    assert counter_to_increment(ON_TRIAL, failed) == "condemned"
    assert counter_to_increment(failed, failed) == ""
    back = step(failed.trial, booted(GOOD), ARMED)
    for verdict, counter in ((SOUND, "recovered"), (WORSE, "stranded")):
        assert (
            counter_to_increment(back, step(back.trial, judged(verdict, LATER), ARMED)) == counter
        )


def test_decision_without_candidate_increments_no_counter() -> None:
    before = Decision(trial=flat_replace(TRYING, candidate=None))
    assert counter_to_increment(before, before) == ""
