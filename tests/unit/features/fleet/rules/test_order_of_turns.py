"""A retry or a failure comes before or after a turn by sequence, whatever their dates are."""

from dataclasses import replace

import pytest

from tests.unit.core.trial import samples as trials
from tests.unit.features.fleet.rules.nodes import BLESSED, CLAIM, WAITING, this_node
from tests.unit.features.fleet.rules.samples import NEW, at, board, says
from trialboot.core.rollout.armed_update import is_awaiting_permission
from trialboot.core.rollout.board import BoardMembership
from trialboot.core.rollout.board_entries import Failed, Soaking, Trying
from trialboot.core.status_enums import BoardReportKind
from trialboot.core.trial.order_of_events import has_come_after, list_past_events
from trialboot.features.fleet.rules.entries.board_entry import build_own_entry
from trialboot.features.fleet.rules.turns.turn_reservation import (
    renew_reservation,
    reservation_for_this_boot,
)

PAST, FUTURE = "2025-01-01T00:00:00Z", "2027-01-01T00:00:00Z"


def take_turn(trial):
    return replace(CLAIM, follows=list_past_events(trial))


def report(trial, turn, *own, minute=11):
    return build_own_entry(board(*own), this_node(trial, last_turn=turn), now=at(minute))


def test_turn_of_an_older_release_goes_by_the_dates():
    assert [has_come_after(CLAIM, date) for date in ("", PAST, FUTURE)] == [False, False, True]


def test_retry_that_is_lost_with_its_record_is_no_new_one():
    assert not has_come_after(take_turn(replace(WAITING, forgiven_at=PAST)), "")


@pytest.mark.parametrize(("trial", "kind"), [(WAITING, Trying), (BLESSED, Soaking)])
def test_earlier_retry_with_a_later_date_hides_no_trial_and_no_soak(trial, kind):
    trial = replace(trial, forgiven_at=FUTURE)
    assert isinstance(report(trial, take_turn(trial)), kind)


def test_earlier_retry_with_a_later_date_frees_no_failure():
    trial = replace(trials.STEADY, forgiven_at=FUTURE)
    failure = replace(says("me", BoardReportKind.WORSE, 30), boot_set="other")
    assert report(trial, take_turn(trial), failure) == failure
    assert report(trial, take_turn(trials.STEADY), failure) is None


def test_later_retry_with_an_earlier_date_ends_a_turn_and_a_reservation():
    retried = replace(WAITING, forgiven_at=PAST)
    held = renew_reservation(None, WAITING, trials.NEW, at(10))
    assert report(retried, take_turn(WAITING)) is None
    assert reservation_for_this_boot(held, retried) is None


def test_failure_with_an_earlier_date_counts_for_the_turn_although_its_initrd_has_changed():
    failed = replace(trials.condemned(trials.OTHER), at=PAST, release=NEW.parts[0].split()[1])
    trial = replace(trials.RECOVERED, condemned=(failed,))
    assert isinstance(report(trial, take_turn(WAITING)), Failed)
    assert report(trial, take_turn(trial)) is None


@pytest.mark.parametrize("date", [PAST, FUTURE])
def test_first_trial_spends_its_own_turn_and_not_that_of_the_second(date):
    again = replace(
        WAITING, forgiven=(replace(trials.condemned(trials.NEW), at=date, in_doubt=True),)
    )
    for turn, is_spent in ((take_turn(WAITING), True), (take_turn(again), False)):
        membership = BoardMembership(seen=True, last_turn=turn)
        assert is_awaiting_permission(again, None, membership, asks=True) is is_spent
        assert isinstance(report(again, turn), Failed if is_spent else Trying)


def test_unused_turn_that_a_wrong_clock_has_dated_in_the_future_holds_nobody():
    assert report(WAITING, replace(take_turn(WAITING), at=FUTURE)) is None
