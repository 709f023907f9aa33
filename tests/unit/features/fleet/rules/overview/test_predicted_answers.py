"""The end of a wait is found by bisection, and is the one that trying each time would find."""

from dataclasses import replace
from itertools import product

import pytest

from tests.unit.features.fleet.rules.clusters import (
    ARMED,
    BLESSED,
    NOW,
    data,
    node,
    report,
    soaking,
)
from tests.unit.features.fleet.rules.samples import at
from trialboot.core.rollout.board import Permission
from trialboot.core.status_enums import BoardAnswer, BoardReportKind
from trialboot.features.fleet.rules.board.board_format import parse_board
from trialboot.features.fleet.rules.board.wait_reasons import BoardWaitReason
from trialboot.features.fleet.rules.overview.parse_node_objects import parse_node
from trialboot.features.fleet.rules.overview.predicted_answers import find_first_yes
from trialboot.features.fleet.rules.overview.rollout_overview import derive_node_statuses

YES = Permission(answer=BoardAnswer.GO, why="")


def test_yes_is_found_between_two_causes_of_waiting():
    soak, silent = BoardWaitReason.SOAK.answer("a"), BoardWaitReason.NOT_BACK.answer("b")
    for before, granted, after, start in product(range(5), repeat=4):
        answers = [*[soak] * before, *[YES] * granted, *[silent] * after]
        by_time = {at(minute): answer for minute, answer in enumerate(answers)}
        first = next((x for x in [*by_time][start:] if by_time[x].is_granted), "")
        assert find_first_yes([*by_time], by_time.__getitem__, start) == first


@pytest.mark.parametrize("reason", [BoardWaitReason.SOAK, BoardWaitReason.BROKEN])
def test_queue_whose_names_change_takes_few_answers(reason):
    asked = set()

    def answer(time):
        asked.add(time)
        return YES if time >= at(700) else reason.answer(f"node of {time}")

    assert find_first_yes([at(minute) for minute in range(1000)], answer) == at(700)
    assert len(asked) <= 12


def derive(waiting, *entries, **settings):
    nodes = [*waiting, *(node(x.node, BLESSED) for x in entries if not x.node.startswith("w"))]
    board = parse_board(data(*entries, **settings), "1")
    found = derive_node_statuses([*map(parse_node, nodes)], board, NOW)
    return [each for each in found if each.node.name.startswith("w")]


@pytest.mark.parametrize(
    ("since", "until"),
    [
        (at(0), at(80)),  # its delay is over, and the soak is not
        (at(15), at(80)),  # its delay ends within the soak
        (at(30), at(90)),  # its delay ends after the soak
        (at(55), at(110)),  # the success is old enough before its delay ends
        ("", at(110)),
    ],
)
def test_late_nodes_each_have_their_own_end(since, until):
    late = replace(ARMED, late=3600)
    waiting = [node("w1", replace(late, since=at(25))), node("w2", replace(late, since=since))]
    assert [each.until for each in derive(waiting, soaking("a", 50))] == [at(85), until]


def test_own_request_for_a_reboot_does_not_change_an_answer():
    request = report("w1", BoardReportKind.NEXT, 55)
    first, second = derive([node("w1", ARMED), node("w2", ARMED)], soaking("a", 50), request)
    assert (first.why, first.until) == (second.why, at(80))


def test_soak_behind_a_newer_report_ends_too():
    entry = report("a", BoardReportKind.SOUND, 0, "kernel 1", earlier=(soaking("a", 50),))
    assert [each.until for each in derive([node("w1", ARMED)], entry)] == [at(80)]
