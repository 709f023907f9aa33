"""Each move of the table leads to a record that opens in the state which the table names."""

import pytest

from tests.unit.features.fleet.rules.samples import at
from trialboot.core.record_codec import parse_record, to_json_value
from trialboot.package_rollout.failures.failure_states import (
    FAILURE_MOVES,
    WITHDRAWING,
    FailureEvent,
    FailureState,
)
from trialboot.package_rollout.failures.package_results import PackageFailure

FOUND = PackageFailure(
    at=at(1), why="w", suspects=("a@2", "b@2"), put_back=("a@2",), losses=("route",)
)
STATES = [state for state in FailureState if state is not FailureState.NONE]


@pytest.mark.parametrize("state", STATES)
def test_state_survives_the_disk(state):
    assert parse_record(PackageFailure, to_json_value(FOUND.with_state(state))).state is state


@pytest.mark.parametrize("state", STATES)
@pytest.mark.parametrize("event", sorted(WITHDRAWING, key=str))
def test_retry_and_a_shared_loss_withdraw_any_failure(state, event):
    assert FOUND.with_state(state).after(event) is None


def test_only_a_repair_narrows_the_suspects():
    narrowed = [x for x in STATES if FOUND.with_state(x).suspects != FOUND.suspects]
    assert narrowed == [FailureState.REPAIRED]


def test_table_has_each_state_and_each_event():
    assert {*FAILURE_MOVES} == {*FailureState}
    assert WITHDRAWING.union(*FAILURE_MOVES.values()) == {*FailureEvent}
