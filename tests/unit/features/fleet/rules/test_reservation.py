"""A node that gets no answer at shutdown reserves its turn, and reboots in vain come to an end."""

from dataclasses import replace

from tests.unit.core.trial import samples as trials
from tests.unit.features.fleet.rules.nodes import BLESSED, CLAIM, WAITING, waiting_node
from tests.unit.features.fleet.rules.samples import NEW, at, board, says
from trialboot.core.facts import BootId
from trialboot.core.gate.armed import IN_VAIN
from trialboot.core.gate.board import Gate, Rules
from trialboot.core.trial.values import Moment
from trialboot.core.words import Phase, Said
from trialboot.features.fleet.rules.decision import ask
from trialboot.features.fleet.rules.poll import find
from trialboot.features.fleet.rules.reservation import (
    current,
    held_since,
    is_flag_useless,
    is_overdue,
    released,
    renewed,
    why_in_vain,
    without_answer,
)

HELD = renewed(None, WAITING, trials.NEW, at(10))
SECOND, THIRD = (replace(WAITING, boot=BootId(name)) for name in ("second", "third"))
RESERVED = waiting_node(reserved=at(10))


def test_reservation_lasts_an_hour_in_its_boot() -> None:
    found = [held_since(current(HELD, WAITING), at(minute)) for minute in (9, 10, 69, 70)]
    assert found == ["", at(10), at(10), ""]
    assert not held_since(current(HELD, SECOND), at(11))
    assert not held_since(released(HELD), at(11))


def test_reservation_is_for_one_candidate_until_retry() -> None:
    others = (replace(WAITING, candidate=trials.OTHER), replace(WAITING, forgiven_at=at(11)))
    assert [current(HELD, trial) for trial in (BLESSED, *others)] == [None, None, None]


def test_others_wait_for_a_reserved_turn_until_it_ends() -> None:
    entry = find(board(), replace(RESERVED, claim=CLAIM), now=at(10)).entry
    assert entry is not None
    assert [each.said for each in entry.all] == [Said.TRYING]
    assert ask(board(entry), "other", NEW, now=at(50)).why == "me tries it first"
    assert find(board(entry), waiting_node(), now=at(71)).entry is None


def test_only_a_failure_or_the_operator_ends_a_reserved_turn() -> None:
    boards = (
        board(says("a", Said.TRYING)),
        board(says("a", Said.WORSE)),
        board(rules=Rules(gate=Gate.CLOSED)),
    )
    given = [find(each, RESERVED, now=at(20)).permission.is_given for each in boards]
    assert given == [True, False, False]


def test_no_third_reboot_is_requested_after_two_that_had_their_turn() -> None:
    once = current(HELD, SECOND)
    assert not why_in_vain(once)
    again = renewed(once, SECOND, trials.NEW, at(30))
    assert why_in_vain(current(again, THIRD)) == IN_VAIN
    assert not why_in_vain(current(released(again), THIRD))
    result = find(board(), waiting_node(in_vain=IN_VAIN, must_call=True), now=at(40))
    assert (result.permission.why, result.calls) == (IN_VAIN, False)


def test_flag_is_not_raised_for_shutdowns_that_get_no_answer() -> None:
    once = without_answer(None, WAITING, trials.NEW, at(10))
    twice = without_answer(once, SECOND, trials.NEW, at(20))
    for control_plane, expected in ((True, [False, True, True]), (False, [False, False, True])):
        found = [
            is_flag_useless(each, control_plane=control_plane) for each in (None, once, twice)
        ]
        assert found == expected


def test_candidate_is_overdue_if_it_was_armed_before_this_boot() -> None:
    armed = replace(WAITING, story=(Moment(at=at(0), boot=WAITING.boot, text="armed"),))
    assert [is_overdue(armed, at(10), uptime) for uptime in (599, 600)] == [True, False]
    assert not is_overdue(replace(armed, phase=Phase.TRIAL), at(10), 5)
