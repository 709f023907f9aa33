"""Where each node stands in a rollout, as an administrator sees it."""

from dataclasses import replace
from typing import Any

import pytest

from tests.unit.features.fleet.rules.clusters import (
    ARMED,
    BLESSED,
    FAILURE,
    NOW,
    ON_TRIAL,
    PART,
    RECOVERED,
    SAMPLES,
    STEADY,
    WAITERS,
    Sample,
    data,
    node,
    report,
    soaking,
    upgrading,
)
from tests.unit.features.fleet.rules.samples import at
from trialboot.core.rollout.board_entries import Entry
from trialboot.core.status_enums import BoardReportKind, Phase
from trialboot.features.fleet.rules.board.board_format import parse_board
from trialboot.features.fleet.rules.overview.budget_usage import (
    count_nodes_long_without_turn,
    find_next_nodes,
    find_users_of_budget,
)
from trialboot.features.fleet.rules.overview.parse_node_objects import ParsedNodeObject, parse_node
from trialboot.features.fleet.rules.overview.rollout_overview import (
    NodeRolloutStatus,
    derive_node_statuses,
    find_unmatched_settings,
    with_node_facts,
)
from trialboot.features.fleet.rules.overview.update_progress import (
    UpdateProgress,
    summarize_updates,
)


def read(sample: Sample) -> tuple[list[NodeRolloutStatus], list[UpdateProgress]]:
    board = None if sample.board is None else parse_board(sample.board, "1")
    found = derive_node_statuses([*map(parse_node, sample.nodes)], board, NOW)
    return found, summarize_updates(found, board, NOW)


def standing(found: dict[str, Any], *entries: Entry, **settings: str) -> NodeRolloutStatus:
    every = read(Sample([found], data(*entries, **settings)))[0]
    return next(each for each in every if each.node.name == found["metadata"]["name"])


@pytest.mark.parametrize(
    ("name", "stages"),
    {
        "not_armed": "not armed, not armed",
        "steady": "steady, steady",
        "nobody_has_rebooted": "waiting, cleared, held",
        "without_a_board": "trying, cleared, cleared",
        "first_trial": "trying, waiting, waiting",
        "budget_in_use": "trying, waiting, waiting, steady, steady",
        "budget_too_small": "steady, cleared, cleared, cleared",
        "soak": "soaking, waiting, waiting",
        "silent": "not reporting, waiting, waiting",
        "stalled": "stalled, waiting, waiting",
        "bad_soak": "unhealthy, waiting, waiting",
        "blocked_drain": "rolling back, waiting, waiting",
        "gone": "gone, waiting, waiting",
        "failed": "failed, blocked, blocked",
        "stranded": "stranded, blocked, blocked",
        "worse": "worse",
        "checking": "being checked, being checked, steady",
        "checks_fail_so_far": "being checked, cleared",
        "paused": "soaking, waiting, waiting",
        "recalled": "recalled, blocked, recalled, steady",
        "without_summaries": "failed, blocked, soaking",
    }.items(),
)
def test_each_sample_rollout_gives_expected_node_stages(name: str, stages: str) -> None:
    assert ", ".join(each.stage for each in read(SAMPLES[name])[0]) == stages


@pytest.mark.parametrize(
    ("facts", "minute", "stage"),
    [
        ({}, 0, "upgrading"),
        ({"ready": False}, 59, "upgrading"),
        ({"ready": False}, 0, "not reporting"),
        ({"reason": "NetworkWorse"}, 0, "worse"),
    ],
)
def test_node_with_a_turn_to_upgrade_is_shown_by_how_it_fares(facts, minute, stage):
    turn = replace(upgrading("w1"), at=at(minute))
    assert standing(node("w1", STEADY, **facts), turn).stage == stage


@pytest.mark.parametrize(
    ("summary", "failed_at", "stage"),
    [
        (RECOVERED, 30, "failed"),
        (RECOVERED, 10, "upgrading"),
        (replace(RECOVERED, in_doubt=True), 10, "inconclusive"),
        (STEADY, 30, "upgrading"),
        (replace(ARMED, failure="its known-good has crashed"), 30, "upgrading"),
    ],
)
def test_trial_that_has_failed_in_a_turn_to_upgrade_is_shown(summary, failed_at, stage):
    """The turn in which the play has installed the kernel outlasts the rollback."""
    failure = report("w1", BoardReportKind.WORSE, failed_at)
    turn = replace(upgrading("w1"), at=at(20), earlier=(failure,))
    assert standing(node("w1", summary), turn).stage == stage


@pytest.mark.parametrize(
    ("name", "until"),
    [("soak", at(72)), *((name, "") for name in ("first_trial", "silent", "stalled", "paused"))],
)
def test_waiting_node_shows_end_time_only_for_time_based_waits(name: str, until: str) -> None:
    assert read(SAMPLES[name])[0][1].until == until


def test_node_configured_to_go_late_is_shown_with_end_of_its_delay() -> None:
    late = node("w2", replace(ARMED, late=7200, since=at(30)))
    proven = Sample([node("w1", BLESSED), late], data(report("w1", BoardReportKind.SOUND, 10)))
    assert read(proven)[0][1].until == at(130)
    assert standing(late).until == at(150)


def test_soaking_node_counts_as_recalled_at_once() -> None:
    assert standing(node("w1", BLESSED), soaking("w1", 59), recall="6.12.9").stage == "recalled"


def test_node_whose_application_fails_after_its_soak_is_unhealthy() -> None:
    found = standing(
        node("w1", BLESSED), report("w1", BoardReportKind.SOUND, 5, is_unhealthy=True, why="a/b")
    )
    assert (found.stage, found.why) == ("unhealthy", "a/b")


def test_soak_of_cordoned_node_shows_no_end_time() -> None:
    found = standing(
        node("w1", BLESSED),
        report("w1", BoardReportKind.SOUND, 59, soaking=True, why="it is cordoned"),
    )
    assert (found.stage, found.why, found.until) == ("soaking", "it is cordoned", "")


@pytest.mark.parametrize(
    ("minute", "ready", "stage"),
    [(45, False, "not reporting"), (46, False, "trying"), (0, True, "trying")],
)
def test_node_not_ready_15_minutes_into_trial_is_shown_as_silent(
    minute: int, stage: str, *, ready: bool
) -> None:
    gone = node("w1", ARMED, "TrialAhead", ready=ready)
    assert standing(gone, report("w1", BoardReportKind.TRYING, minute)).stage == stage


def test_node_with_reserved_turn_is_shown_as_trying() -> None:
    found = standing(node("w1", ARMED), report("w1", BoardReportKind.TRYING, 59))
    assert (found.stage, found.why) == ("trying", "it has its turn")


def test_node_is_shown_as_failed_even_if_its_board_entry_still_says_trying() -> None:
    assert (
        standing(node("w1", RECOVERED), report("w1", BoardReportKind.TRYING, 55)).stage == "failed"
    )


def test_earlier_failure_is_not_attributed_to_running_trial() -> None:
    assert standing(node("w1", None, "TrialRunning"), FAILURE).parts == ()
    assert standing(node("w1", None, "TrialFailed"), FAILURE).parts == (PART,)
    assert standing(node("w1", ON_TRIAL, "TrialUnsure", "no pods")).why == "no pods"


def test_stage_ignores_board_if_node_goes_alone_or_change_is_unknown_or_unarmed() -> None:
    assert standing(node("w2", replace(ARMED, alone=True)), FAILURE).stage == "cleared"
    assert standing(node("w2", replace(ARMED, parts=()))).stage == "waiting"
    assert standing(node("w2", replace(ARMED, phase=Phase.STEADY))).stage == "held"


def test_stage_of_node_with_older_trialboot_is_taken_from_its_newest_report() -> None:
    older = node("w1")
    assert standing(older).stage == "steady"
    assert standing(older, report("w1", BoardReportKind.NEXT, 5)).stage == "cleared"
    assert standing(older, report("w1", BoardReportKind.SOUND, 5)).stage == "steady"
    assert standing(node("w1", None, "NetworkWorse")).stage == "worse"


def test_notes_and_results_of_deleted_nodes_are_not_listed_as_nodes() -> None:
    board = data(FAILURE) | {
        "note.staging": data(report("a", BoardReportKind.TRYING, 5))["node.a"]
    }
    assert [each.node.name for each in read(Sample(WAITERS, board))[0]] == ["w2", "w3"]


def test_progress_counts_each_node_once() -> None:
    for name, counts in (("soak", [0, 1, 2, 0]), ("failed", [0, 0, 2, 1])):
        (change,) = read(SAMPLES[name])[1]
        assert [*map(len, (change.proven, change.trying, change.waiting, change.failed))] == counts


def test_only_the_last_finished_change_is_listed() -> None:
    (change,) = read(SAMPLES["steady"])[1]
    assert (change.parts, change.proven) == ((PART,), {"w1", "w2"})


def test_update_that_was_replaced_before_its_second_trial_is_not_listed() -> None:
    failure = replace(report("w1", BoardReportKind.WORSE, 5), inconclusive_count=1)
    assert read(Sample([node("w1", STEADY)], data(failure)))[1] == []


def test_empty_node_object_is_parsed_with_defaults() -> None:
    assert parse_node({}) == ParsedNodeObject(name="", is_ready=False)


def test_retry_annotation_is_parsed_from_node_object() -> None:
    assert parse_node(node("w1", STEADY, retry=True)).is_retry_requested


def test_settings_that_match_nothing_are_named() -> None:
    settings = data(first="w2, canary-*", recall="6.12.9, 6.12.90, 6.1.0-56")
    found, _ = read(Sample(WAITERS, settings))
    assert [*find_unmatched_settings(found, parse_board(settings, "1"))] == [
        "first: «canary-*» matches no node",
        "recall: «kernel 6.12.90» matches no update that a node runs or waits for",
    ]


def test_rollback_after_an_inconclusive_failure_is_not_shown_as_a_failure() -> None:
    summary = replace(RECOVERED, phase=Phase.CONDEMNED, in_doubt=True)
    assert standing(node("w1", summary, "TrialFailed")).stage == "inconclusive"


@pytest.mark.parametrize(
    ("name", "users", "following", "late"),
    [
        ("budget_in_use", {"w1": "trying", "w5": "not reporting"}, ["w2", "w3"], 0),
        ("budget_too_small", {}, ["w2", "w3", "w4"], 3),
        ("failed", {}, [], 0),
    ],
)
def test_who_uses_the_budget_and_who_is_next(name, users, following, late):
    found, board = read(SAMPLES[name])[0], parse_board(SAMPLES[name].board, "1")
    board = with_node_facts(board, [each.node for each in found])
    assert find_users_of_budget(found, board, NOW) == users
    assert [each.node.name for each in find_next_nodes(found)] == following
    assert count_nodes_long_without_turn(found, board, NOW) == late


def test_soaking_node_that_is_not_ready_is_silent_before_its_soak_is_due():
    assert standing(node("w1", BLESSED, ready=False), soaking("w1", 59)).stage == "not reporting"


def test_bad_soak_needs_a_person_only_if_the_node_has_not_gone_back_in_time():
    stalled = soaking("w1", 10, "pods crash")
    reports = (stalled, replace(stalled, at="2025-12-31T23:45:00Z"))
    assert [standing(node("w1", BLESSED), each).stage for each in reports] == [
        "unhealthy",
        "stalled",
    ]
