"""Since when a cordon is desired: one cordon lasts through reasons and reboots."""

from dataclasses import replace

import pytest

from trialboot.core.trial.desired_node_state import (
    TRIAL_BEGINS,
    DesiredNodeState,
    cordon_start_time,
    merge_with_previous_desired_state,
)
from trialboot.core.trial.state_machine.node_object_updates import NODE_STATES

CORDON = DesiredNodeState(
    cordoned=True, reason="TrialFailed", message="m", condition="False", boot="a", at="10:00"
)
FREE = replace(CORDON, cordoned=False, reason="BootProven", at="11:00")


def test_node_state_at_trial_start_is_cordoned() -> None:
    assert NODE_STATES[TRIAL_BEGINS][0]


@pytest.mark.parametrize("before", [None, FREE], ids=["the first wish", "free before"])
def test_cordon_start_time_is_taken_from_first_cordoned_desired_state(
    before: DesiredNodeState | None,
) -> None:
    assert merge_with_previous_desired_state(before, CORDON).since == "10:00"


def test_cordon_start_time_survives_reason_changes_and_reboots() -> None:
    first = merge_with_previous_desired_state(None, CORDON)
    second = merge_with_previous_desired_state(
        first, replace(CORDON, reason="KnownGoodDamaged", at="10:05")
    )
    third = merge_with_previous_desired_state(
        second, replace(CORDON, reason="Stranded", boot="b", at="10:10")
    )
    assert (second.since, third.since) == ("10:00", "10:00")


def test_repeating_desired_state_is_idempotent() -> None:
    first = merge_with_previous_desired_state(FREE, CORDON)
    assert merge_with_previous_desired_state(first, CORDON) == first


def test_new_trial_resets_cordon_start_time() -> None:
    stranded = merge_with_previous_desired_state(None, replace(CORDON, reason="Stranded"))
    trial = replace(CORDON, reason=TRIAL_BEGINS, at="12:00")
    assert merge_with_previous_desired_state(stranded, trial).since == "12:00"


def test_uncordoned_desired_state_has_no_cordon_start_time() -> None:
    assert merge_with_previous_desired_state(CORDON, FREE) == FREE


def test_missing_cordon_start_defaults_to_state_creation_time() -> None:
    assert cordon_start_time(CORDON) == "10:00"
    assert merge_with_previous_desired_state(CORDON, replace(CORDON, at="10:05")).since == "10:00"
