"""A turn follows its table, whatever has happened while a poll was under way."""

from dataclasses import replace

import pytest

from tests.unit.core.packages.changed_packages import row, run
from trialboot.core.rollout.board_entries import UPGRADE, Soaking
from trialboot.package_rollout.failures.migrations import OlderTurnProgress, complete_older_turn
from trialboot.package_rollout.failures.package_results import (
    PackageResults,
    collect_perhaps_undone_versions,
    collect_replaced_versions,
)
from trialboot.package_rollout.turn.turn_states import TurnEvent, TurnState
from trialboot.package_rollout.turn.upgrade_turn import (
    SoakProgress,
    UpgradeTurn,
    with_last_run,
    with_orders,
    without_versions,
)

BEFORE, ASKED, RAN, LATER = (f"2027-01-08T0{hour}:00:00Z" for hour in (1, 2, 3, 4))
GRANTED = UpgradeTurn(at=ASKED, plan=("sed@2",), takers=("timer",), new=("sed@2",))
SOAKING = replace(GRANTED, state=TurnState.SOAKING)
SOAK = Soaking(node="a", at=RAN, update=UPGRADE)


@pytest.mark.parametrize("state", [TurnState.VERIFYING, TurnState.SOAKING])
@pytest.mark.parametrize("event", [TurnEvent.GIVEN_BACK, TurnEvent.UNUSED])
def test_used_turn_is_neither_given_back_nor_expires(state, event):
    turn = replace(GRANTED, state=state)
    assert turn.after(event) == turn


@pytest.mark.parametrize("turn", [None, GRANTED, SOAKING])
def test_orders_that_are_followed_twice_count_once(turn):
    orders = (
        SoakProgress(versions=GRANTED.new, report=SOAK),
        replace(GRANTED, at=LATER, plan=("vim@2",), new=("vim@2",)),
    )
    once = with_orders(turn, *orders)
    assert with_orders(once, *orders) == once


def test_soak_of_a_turn_that_has_ended_meanwhile_changes_no_later_one():
    later = replace(SOAKING, at=LATER, new=("vim@2",))
    assert with_orders(later, SoakProgress(versions=GRANTED.new, report=None), None) == later
    assert with_orders(None, SoakProgress(versions=GRANTED.new, report=SOAK), None) is None


def test_only_another_run_uses_a_turn():
    turn = replace(GRANTED, last_run=RAN)
    assert with_last_run(turn, RAN) == turn
    assert with_last_run(turn, BEFORE).state is TurnState.VERIFYING


def test_version_that_was_downgraded_leaves_the_soak():
    both = ("sed@2", "systemd@2")
    replaced = collect_replaced_versions((run(row("systemd", "2", "1"), row("sed", "2", "2")),))
    turn = replace(SOAKING, plan=both, new=both, soak=SOAK)
    assert without_versions(turn, replaced) == replace(SOAKING, soak=SOAK)
    assert without_versions(turn, both) is None
    assert without_versions(GRANTED, both) == GRANTED, "that run came before the turn"


@pytest.mark.parametrize(
    ("state", "boot", "undone"),
    [
        (TurnState.GRANTED, "next", {"systemd@2"}),
        (TurnState.VERIFYING, "next", {"systemd@2"}),
        (TurnState.GRANTED, "first", set()),
        (TurnState.SOAKING, "next", set()),
    ],
)
def test_turn_that_a_reboot_has_cut_short_proves_only_what_its_runs_bring(state, boot, undone):
    turn = replace(GRANTED, state=state, boot="first", new=("sed@2", "systemd@2", "unknown"))
    results = PackageResults(recent=("sed@2",))
    assert collect_perhaps_undone_versions(turn, results, (), boot) == undone
    assert collect_perhaps_undone_versions(turn, results, (run(),), boot) == set(), "not settled"


def test_end_of_a_soak_leaves_a_turn_that_still_needs_its_verdicts():
    verifying, end = (
        replace(GRANTED, state=TurnState.VERIFYING),
        SoakProgress(versions=GRANTED.new, report=None),
    )
    assert with_orders(verifying, end, None) == replace(verifying, new=())
    assert with_orders(SOAKING, end, None) is None


@pytest.mark.parametrize(
    ("new", "progress", "state"),
    [
        ((), {"last_run": BEFORE, "passed_turn": BEFORE, "last_retry": BEFORE}, TurnState.GRANTED),
        ((), {"last_run": RAN, "passed_turn": BEFORE}, TurnState.VERIFYING),
        (("sed@2",), {"last_run": RAN, "passed_turn": ASKED}, TurnState.SOAKING),
        ((), {"last_run": RAN, "passed_turn": ASKED}, None),
        (("sed@2",), {"last_run": RAN, "passed_turn": ASKED, "last_retry": LATER}, None),
    ],
)
def test_turn_of_an_older_release_gets_its_state(new, progress, state):
    older = OlderTurnProgress(**progress)
    turn = complete_older_turn(replace(GRANTED, new=new), older)
    assert (turn and turn.state) is state
    if turn:
        assert (turn.last_run, complete_older_turn(turn, older)) == (older.last_run, turn)


def test_copy_that_an_older_release_left_of_a_deleted_turn_is_no_turn():
    left, older = replace(GRANTED, takers=()), OlderTurnProgress(passed_turn=GRANTED.last_run)
    assert complete_older_turn(left, older, is_from_copy=True) is None
    assert complete_older_turn(left, older) == left
