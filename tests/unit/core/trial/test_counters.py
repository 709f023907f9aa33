"""Which end of a trial is counted as what: a candidate is blessed only once it is kept."""

from dataclasses import replace

import pytest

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
from trialboot.core.trial.counters import counter_of
from trialboot.core.trial.machine import step
from trialboot.core.trial.values import Decision


def performed(decision: Decision) -> Decision:
    return replace(decision, todo=())


def test_a_candidate_that_is_kept_is_blessed() -> None:
    assert counter_of(ON_TRIAL, performed(BLESSING)) == "blessed"


def test_a_candidate_that_is_kept_later_is_blessed_then() -> None:
    assert counter_of(ON_TRIAL, BLESSING) == ""
    assert counter_of(BLESSING, BLESSING) == ""
    assert counter_of(BLESSING, performed(BLESSING)) == "blessed"


@pytest.mark.parametrize("before", [ON_TRIAL, BLESSING], ids=["at once", "later"])
def test_a_candidate_that_cannot_be_kept_is_not_blessed(before: Decision) -> None:
    after = performed(step(BLESSING.trial, UNKEPT, ARMED))
    assert (after.trial.known_good, after.trial.pinned) == (GOOD.boot_set, True)
    assert counter_of(before, after) == ""


def test_the_first_known_good_ends_no_trial() -> None:
    first = step(FRESH, judged(SOUND), ARMED)
    assert counter_of(Decision(trial=FRESH), first) == ""
    assert counter_of(first, performed(first)) == ""


def test_a_failed_trial_and_its_end_are_counted() -> None:
    failed = step(TRYING, judged(WORSE), ARMED)
    assert counter_of(ON_TRIAL, failed) == "condemned"
    assert counter_of(failed, failed) == ""
    back = step(failed.trial, booted(GOOD), ARMED)
    for verdict, counter in ((SOUND, "recovered"), (WORSE, "stranded")):
        assert counter_of(back, step(back.trial, judged(verdict, LATER), ARMED)) == counter


def test_a_decision_without_a_candidate_counts_nothing() -> None:
    before = Decision(trial=replace(TRYING, candidate=None))
    assert counter_of(before, before) == ""
