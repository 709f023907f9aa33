"""Nodes that a reboot has broken count against the budget, and keep healthy ones up."""

from dataclasses import replace

import pytest

from tests.unit.core.trial.flat import flat_replace
from tests.unit.core.trial.samples import HERE, LATER, SOUND, STEADY, UNSURE, WAITING, WORSE
from tests.unit.features.fleet.rules.samples import NEW, at, board, says
from trialboot.core.rollout.board import (
    BoardMembership,
    BoardSettings,
    Budget,
    Gate,
    LastBoardAnswer,
    NodeObjectFacts,
    Permission,
)
from trialboot.core.rollout.board_entries import (
    QUORUM,
    REBOOT,
    Broken,
    ControlPlaneTurn,
    Failed,
    Rebooting,
)
from trialboot.core.status_enums import BoardAnswer, BoardReportKind
from trialboot.features.fleet.rules.board.board_format import parse_board, serialize_entry
from trialboot.features.fleet.rules.entries.board_entry import build_own_entry
from trialboot.features.fleet.rules.overview.parse_node_objects import (
    ParsedNodeObject,
    parse_node_table,
)
from trialboot.features.fleet.rules.overview.rollout_overview import derive_node_statuses
from trialboot.features.fleet.rules.overview.update_progress import summarize_updates
from trialboot.features.fleet.rules.own_node_facts import OwnNodeFacts
from trialboot.features.fleet.rules.polls.entry_and_permission import (
    build_entry_for_plain_reboot,
    decide_entry_and_permission,
    must_list_nodes,
)
from trialboot.features.fleet.rules.polls.poll_and_shutdown_decisions import decide_poll
from trialboot.features.fleet.rules.polls.poll_state import PollState
from trialboot.features.fleet.rules.polls.poll_times import (
    SOON,
    LocalFleetState,
    do_others_wait_for_own_report,
    seconds_until_next_poll,
)
from trialboot.features.fleet.rules.trials.turn_decision import decide_permission
from trialboot.features.fleet.rules.turns.broken_nodes import build_boot_reports
from trialboot.features.fleet.rules.turns.free_turn import ask_for_turn

TWO = BoardSettings(budget=Budget(2))
HEALTHY, FAULTY = (
    replace(STEADY, judged=SOUND),
    replace(STEADY, judged=WORSE, broken="no runc", cordon=True),
)


def broken(node):
    return Broken(node=node, at=at(0), update=REBOOT, why="no runc")


def rebooting(node, minute=0):
    return Rebooting(node=node, at=at(minute), update=REBOOT, boot="b")


def stranded(node, **more):
    return Failed(node=node, at=at(0), update=NEW, shared=True, inconclusive_count=1, **more)


def cluster(*entries, rules=TWO, down="", gone="", count=10):
    nodes = NodeObjectFacts(down=frozenset(down), gone=frozenset(gone), count=count)
    return replace(board(*entries, rules=rules), nodes=nodes)


def this(trial=HEALTHY, **more):
    return OwnNodeFacts(node="x", trial=trial, last_turn=None, **more)


TURN = ControlPlaneTurn(node="b", at=at(0), update=QUORUM)


@pytest.mark.parametrize(
    ("found", "waits"),
    [
        (cluster(), False),
        (cluster(broken("a")), False),
        (cluster(broken("a"), broken("b")), True),
        (cluster(broken("a"), broken("b"), rules=BoardSettings()), True),
        (cluster(broken("a"), broken("b"), rules=BoardSettings(), count=30), False),
        (cluster(broken("a"), broken("b"), rules=replace(TWO, gate=Gate.OPEN)), False),
        (cluster(broken("a"), broken("b"), gone="b"), False),
        (cluster(broken("a"), broken("note.b")), False),
        (cluster(broken("a"), broken("b"), broken("x")), False),
        (cluster(broken("a"), rules=BoardSettings(budget=Budget(0))), True),
        (cluster(stranded("a"), stranded("b")), True),
        (cluster(stranded("a"), stranded("b", is_in_service=True)), False),
        (cluster(broken("a"), rebooting("b", 19)), True),
        (cluster(broken("a"), rebooting("b", 19), gone="b"), False),
        (cluster(broken("a"), TURN), True),
        (cluster(broken("a"), says("b", BoardReportKind.TRYING, 19)), True),
        (cluster(rebooting("a"), rebooting("b"), says("c", BoardReportKind.TRYING)), False),
        (cluster(rebooting("a"), rebooting("b"), down="ab"), True),
        (cluster(rebooting("a", 10), rebooting("b", 10), down="ab"), False),
        (cluster(says("a", BoardReportKind.TRYING), TURN, down="ab"), True),
    ],
)
def test_reboot_needs_room_in_the_budget_once_a_node_is_broken(found, waits):
    assert bool(ask_for_turn(found, "x", at(20)).budget) is waits


def test_node_that_cannot_list_nodes_counts_a_reboot_after_an_hour():
    found = cluster(rebooting("a"), rebooting("b"), count=None)
    assert [bool(ask_for_turn(found, "x", at(minute)).budget) for minute in (59, 60)] == [
        False,
        True,
    ]


FULL = cluster(broken("a"), broken("b"))
WHY = "healthy nodes do not reboot while the budget is in use by a (broken), b (broken): 2 of 2"


@pytest.mark.parametrize("rules", [TWO, BoardSettings()])
def test_trial_waits_too_unless_the_node_is_broken_itself(rules):
    found = replace(FULL, rules=rules)
    assert decide_permission(found, "x", NEW, now=at(20)).why == WHY
    assert decide_permission(found.with_entry("x", broken("x")), "x", NEW, now=at(20)).is_granted


RECALLED = flat_replace(HEALTHY, wants_reboot="recalled")


@pytest.mark.parametrize(
    ("node", "why"),
    [
        (this(), WHY),
        (this(WAITING, wanted=NEW), WHY),
        (this(RECALLED), WHY),
        (this(FAULTY), ""),
        (this(replace(RECALLED, judged=WORSE)), ""),
        (this(WAITING, wanted=NEW, reserved=at(19)), ""),
        (
            this(flat_replace(WAITING, alone=WAITING.candidate.boot_set.fingerprint), wanted=NEW),
            "",
        ),
    ],
)
def test_poll_holds_only_the_voluntary_reboots_of_healthy_nodes(node, why):
    assert decide_entry_and_permission(FULL, node, now=at(20)).reboot_waits == why


def test_broken_nodes_hold_a_trial_and_a_rollback_with_the_same_words():
    trial = decide_entry_and_permission(FULL, this(WAITING, wanted=NEW), now=at(20))
    rollback = decide_entry_and_permission(FULL, this(RECALLED), now=at(20))
    assert (trial.permission.refusal, rollback.return_turn.refusal) == (WHY, WHY)


def test_nodes_are_listed_only_if_one_may_be_broken():
    boards = (cluster(rebooting("a", 19)), cluster(rebooting("a")), cluster(broken("a")))
    assert [must_list_nodes(one, this(), at(20)) for one in boards] == [False, True, True]


def test_report_of_a_reboot_lasts_until_the_next_boots_verdict():
    entry = build_entry_for_plain_reboot(cluster(), "x", HEALTHY, at(0))
    found, next_boot = cluster(entry), replace(STEADY, boot=LATER)

    def reported(trial, minute):
        return build_own_entry(found, this(trial), now=at(minute))

    assert isinstance(entry, Rebooting)
    assert (reported(HEALTHY, 9), reported(HEALTHY, 10)) == (entry, None)
    assert reported(next_boot, 600) == entry
    assert [reported(replace(next_boot, judged=x), 5) for x in (SOUND, UNSURE)] == [None, None]
    assert reported(replace(FAULTY, boot=LATER), 5) == replace(broken("x"), at=at(5))


def test_report_of_a_broken_node_keeps_its_time_across_reboots_and_ends_with_the_fault():
    found = cluster(broken("x"))
    leaving = build_entry_for_plain_reboot(found, "x", FAULTY, at(9))
    assert broken("x") in leaving.all_reports
    back = this(replace(FAULTY, boot=LATER))
    assert build_own_entry(cluster(leaving), back, now=at(12)) == broken("x")
    assert build_own_entry(found, this(FAULTY), now=at(9)) == broken("x")
    assert build_own_entry(found, this(), now=at(9)) is None


def test_observing_node_reports_nothing():
    assert build_own_entry(cluster(), this(flat_replace(FAULTY, pinned=False)), now=at(0)) is None


def test_report_of_a_reboot_keeps_the_nodes_other_reports():
    failure = says("x", BoardReportKind.WORSE)
    entry = build_entry_for_plain_reboot(cluster(failure), "x", HEALTHY, at(1))
    assert [type(one) for one in entry.all_reports] == [Failed, Rebooting]


@pytest.mark.parametrize("entry", [broken("a"), rebooting("a"), stranded("a", is_in_service=True)])
def test_reports_pass_through_the_boards_text(entry):
    assert parse_board({"node.a": serialize_entry(entry)}, "").entries == (entry,)
    assert do_others_wait_for_own_report(PollState(boot=LATER, entry=entry)) is not isinstance(
        entry, Failed
    )


def pause_until_poll(trial, polled_in, reboot_waits=""):
    permission = Permission(answer=BoardAnswer.GO, why="")
    known = LocalFleetState(
        trial=trial,
        wanted=None,
        membership=BoardMembership(seen=True, polled_at=at(0)),
        asked=LastBoardAnswer(at=at(0), permission=permission, reboot_waits=reboot_waits),
        last=PollState(boot=polled_in),
        share=0.9,
    )
    return seconds_until_next_poll(known, now=at(0))


def test_node_polls_after_its_first_verdict_and_while_it_is_held():
    assert pause_until_poll(HEALTHY, "an earlier boot") == pause_until_poll(FAULTY, HERE) == 0
    assert pause_until_poll(HEALTHY, HERE, WHY) == SOON
    assert pause_until_poll(STEADY, "an earlier boot") == pause_until_poll(HEALTHY, HERE) > SOON


def test_plugin_shows_broken_nodes_and_those_that_are_not_back():
    found = cluster(broken("a"), rebooting("b"), rebooting("c"), rebooting("d", 19))
    nodes = [
        ParsedNodeObject(name=name, is_ready=name in "ac", reason="Booted") for name in "abcd"
    ]
    statuses = derive_node_statuses(nodes, found, at(20))
    assert [(one.stage, one.why) for one in statuses] == [
        ("broken", "no runc"),
        ("not reporting", "it is not back from a reboot"),
        ("steady", ""),
        ("steady", ""),
    ]
    assert summarize_updates(statuses, found, at(20)) == []


def test_cordoned_node_is_ready_but_not_in_service():
    table = {
        "columnDefinitions": [{"name": "Name"}, {"name": "Status"}],
        "rows": [{"cells": ["a", "Ready"]}, {"cells": ["b", "Ready,SchedulingDisabled"]}],
    }
    assert parse_node_table(table) == {"a": True, "b": True}
    assert parse_node_table(table, in_service=True) == {"a": True, "b": False}


@pytest.mark.parametrize(
    ("more", "answer"),
    [
        ({"is_in_service": True, "retries": True}, BoardAnswer.GO),
        ({"is_in_service": True}, BoardAnswer.FAILED),
        ({"shared": False, "retries": True}, BoardAnswer.FAILED),
    ],
)
def test_kernel_gets_its_second_trial_on_nodes_that_a_package_had_stranded(more, answer):
    first, second = replace(stranded("x"), **more), replace(stranded("a"), at=at(70), **more)
    assert decide_permission(cluster(first, second), "x", NEW, now=at(600)).answer is answer


def test_broken_node_that_is_set_not_to_cordon_itself_takes_no_place_in_the_budget():
    found, serving = cluster(broken("x")), replace(FAULTY, cordon=False)
    assert [*build_boot_reports(found, "x", FAULTY, at(9))] == [broken("x")]
    assert [*build_boot_reports(found, "x", serving, at(9))] == []


@pytest.mark.parametrize("node", [this(), this(WAITING, wanted=NEW), this(RECALLED)])
def test_poll_result_includes_the_hold_for_broken_nodes(node):
    found = decide_poll(FULL, node, None, renews=False, boot=HERE, clock=at(20), now=at(20))
    assert found.asked.reboot_waits == WHY
