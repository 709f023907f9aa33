"""Since when a cordon is desired: one cordon lasts through reasons and reboots."""

from dataclasses import replace

import pytest

from trialboot.core.trial.node import TRIAL_BEGINS, DesiredState, began, following
from trialboot.core.trial.values import NODE_STATES

CORDON = DesiredState(
    cordoned=True, reason="TrialFailed", message="m", condition="False", boot="a", at="10:00"
)
FREE = replace(CORDON, cordoned=False, reason="BootProven", at="11:00")


def test_a_trial_begins_with_a_cordon() -> None:
    assert NODE_STATES[TRIAL_BEGINS][0]


@pytest.mark.parametrize("before", [None, FREE], ids=["the first wish", "free before"])
def test_a_cordon_begins_with_its_first_wish(before: DesiredState | None) -> None:
    assert following(before, CORDON).since == "10:00"


def test_it_goes_on_with_other_reasons_and_in_other_boots() -> None:
    first = following(None, CORDON)
    second = following(first, replace(CORDON, reason="KnownGoodDamaged", at="10:05"))
    third = following(second, replace(CORDON, reason="Stranded", boot="b", at="10:10"))
    assert (second.since, third.since) == ("10:00", "10:00")


def test_a_desired_state_that_is_told_twice_is_the_same() -> None:
    first = following(FREE, CORDON)
    assert following(first, CORDON) == first


def test_the_next_trial_begins_another_one() -> None:
    stranded = following(None, replace(CORDON, reason="Stranded"))
    trial = replace(CORDON, reason=TRIAL_BEGINS, at="12:00")
    assert following(stranded, trial).since == "12:00"


def test_a_free_node_has_no_cordon_that_began() -> None:
    assert following(CORDON, FREE) == FREE


def test_a_desired_state_of_an_older_release_began_when_it_was_made() -> None:
    assert began(CORDON) == "10:00"
    assert following(CORDON, replace(CORDON, at="10:05")).since == "10:00"
