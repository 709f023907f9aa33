"""The rule of the fleet, row by row: who waits for whom, and why."""

from dataclasses import replace

import pytest

from tests.unit.features.fleet.rules.samples import (
    FIRMWARE,
    KERNEL,
    NEW,
    ROOMY,
    altered,
    at,
    board,
    make_entry,
    says,
)
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.rollout.board import (
    ENOUGH,
    BoardSettings,
    BoardUpdate,
    Gate,
    NodeObjectFacts,
    Permission,
)
from trialboot.core.rollout.board_entries import ANY_UPDATE, Entry, Failed, Stalled
from trialboot.core.status_enums import BoardAnswer, BoardReportKind
from trialboot.features.fleet.rules.board.evidence_on_update import list_reports_on_parts
from trialboot.features.fleet.rules.trials.turn_decision import (
    decide_permission,
    grant_by_operator_override,
)

BOTH = BoardUpdate(parts=(FIRMWARE, KERNEL), node_group="ice")


def answer(
    *entries: Entry, rules: BoardSettings | None = None, candidate: BoardUpdate = NEW
) -> Permission:
    return decide_permission(board(*entries, rules=rules), "me", candidate, now=at(600))


def proofs(count: int, minute: int = 0, node_group: str = "ice") -> list[Entry]:
    return [
        says(f"{node_group}-{n}", BoardReportKind.SOUND, minute, node_group=node_group)
        for n in range(count)
    ]


def wait(why: str) -> Permission:
    return Permission(answer=BoardAnswer.WAIT, why=why)


def failed(why: str) -> Permission:
    return Permission(answer=BoardAnswer.FAILED, why=why)


def turn(why: str) -> Permission:
    return Permission(answer=BoardAnswer.GO, why=why, must_report_turn=True)


def test_reports_for_a_change_include_earlier_results_of_a_node() -> None:
    before = says("a", BoardReportKind.WORSE, 0, KERNEL)
    now = replace(says("a", BoardReportKind.TRYING, 5, FIRMWARE), earlier=(before,))
    assert list_reports_on_parts(
        board(now, says("b", BoardReportKind.SOUND, 1, FIRMWARE)), (KERNEL,)
    ) == (before,)


# --- the gate -----------------------------------------------------------------------------------


def test_open_rollout_gate_gives_permission_despite_failures() -> None:
    permission = answer(says("a", BoardReportKind.WORSE), rules=BoardSettings(gate=Gate.OPEN))
    assert permission == Permission(answer=BoardAnswer.GO, why="the board's gate is open")


def test_closed_rollout_gate_denies_permission_despite_successes() -> None:
    permission = answer(*proofs(ENOUGH), rules=BoardSettings(gate=Gate.CLOSED))
    assert permission == wait("the rollout is paused")


def test_nodes_wait_if_rollout_gate_has_invalid_value() -> None:
    permission = answer(rules=BoardSettings(gate=Unknown("«opened» is none")))
    assert permission == wait("the board's gate is not known: «opened» is none")


# --- one first, then as many as have proven it --------------------------------------------------


def test_node_claims_first_turn_on_empty_board() -> None:
    assert answer() == turn("this node tries it first")


def test_node_waits_while_first_node_is_on_trial() -> None:
    assert answer(says("a", BoardReportKind.TRYING, 590)) == wait("a tries it first")


def test_success_permits_next_node_only_after_soak_time() -> None:
    assert answer(says("a", BoardReportKind.SOUND, 571)) == wait(
        "a has passed its trial, and is still in its soak"
    )
    assert answer(says("a", BoardReportKind.SOUND, 570)) == turn("passed on 1: this node is next")


def test_concurrent_trials_are_limited_to_number_of_successes() -> None:
    trying = [says(f"trying-{n}", BoardReportKind.TRYING, 590) for n in range(3)]
    assert answer(*proofs(4), *trying, rules=ROOMY).is_granted
    assert answer(*proofs(3), *trying, rules=ROOMY) == wait("trying-0 tries it first")


def test_each_node_group_starts_with_a_single_node() -> None:
    elsewhere = proofs(ENOUGH + 1, node_group="mlx5")
    assert answer(*elsewhere) == turn("passed on 17: this node is next")
    assert answer(*elsewhere, says("a", BoardReportKind.TRYING, 590)) == wait("a tries it first")
    assert answer(
        *elsewhere, says("a", BoardReportKind.TRYING, 590, node_group="mlx5")
    ).must_report_turn


def test_success_is_counted_only_if_it_covers_all_parts_of_candidate() -> None:
    firmware = [says(f"{n}", BoardReportKind.SOUND, 0, FIRMWARE) for n in range(ENOUGH)]
    kernel = says("other", BoardReportKind.TRYING, 590, node_group="mlx5")
    assert answer(*firmware, candidate=BOTH) == turn("this node tries it first")
    assert answer(*firmware, kernel, candidate=BOTH) == wait("other tries it first")
    assert answer(says("a", BoardReportKind.SOUND, 0, FIRMWARE, KERNEL)).why == (
        "passed on 1: this node is next"
    )


def test_first_node_of_node_group_gets_turn_even_if_its_change_has_extra_part() -> None:
    busy = [says(f"busy-{n}", BoardReportKind.TRYING, 590, node_group="mlx5") for n in range(3)]
    assert answer(
        *proofs(4, node_group="mlx5"), *busy, rules=ROOMY, candidate=BOTH
    ).must_report_turn


def test_entries_for_unrelated_changes_are_ignored() -> None:
    other = (
        says("a", BoardReportKind.TRYING, 0, "kernel 3"),
        says("b", BoardReportKind.WORSE, 0, "kernel 3"),
    )
    assert answer(*other) == turn("this node tries it first")


def test_node_is_not_blocked_by_its_own_trial_or_success_entry() -> None:
    assert answer(says("me", BoardReportKind.TRYING, 590)).must_report_turn
    assert answer(says("me", BoardReportKind.SOUND, 599)).must_report_turn
    assert answer(*proofs(ENOUGH - 1), says("me", BoardReportKind.SOUND)).must_report_turn


# --- failures -----------------------------------------------------------------------------------


def test_failure_blocks_candidates_that_share_any_part() -> None:
    bad = replace(says("a", BoardReportKind.WORSE, 0, KERNEL, "argument quiet"), why="no route")
    assert answer(bad) == failed("it failed on a: no route")
    more = [says(node, BoardReportKind.WORSE) for node in "bc"]
    assert answer(bad, *more) == failed("it failed on a: no route, and on 2 more")
    assert answer(bad, more[0]) == failed("it failed on a: no route, and on 1 more")


def test_failure_in_other_node_group_blocks_until_own_node_group_has_a_success() -> None:
    bad = says("a", BoardReportKind.WORSE, node_group="mlx5")
    assert answer(*proofs(9, node_group="e1000"), bad) == failed("it failed on a")
    assert answer(*proofs(1), bad).must_report_turn


@pytest.mark.parametrize("node_group", ["ice", "mlx5"])
def test_failed_soak_holds_all_node_groups_until_its_node_is_back_or_deleted(node_group) -> None:
    bad = says("a", BoardReportKind.WORSE, node_group=node_group).as_kind(
        Failed, why="db is down", inconclusive_count=1, blamed=("db",), is_unhealthy=True
    )
    assert answer(*proofs(2), bad) == wait("a has got it, and is unhealthy: db is down")
    assert answer(*proofs(2), replace(bad, is_unhealthy=False)).is_granted
    gone = replace(board(*proofs(2), bad), nodes=NodeObjectFacts(gone=frozenset("a")))
    assert decide_permission(gone, "me", NEW, now=at(600)).is_granted


@pytest.mark.parametrize("relapsed", [False, True])
def test_agent_that_fails_a_soak_holds_all_node_groups_unless_it_had_passed(relapsed) -> None:
    soaking = says("a", BoardReportKind.SOUND, node_group="mlx5")
    bad = soaking.as_kind(Stalled, boot="b", why="the agent is gone", relapsed=relapsed)
    assert answer(*proofs(2), bad).is_granted is relapsed


def test_nodes_that_await_their_rollbacks_do_not_hold_each_other() -> None:
    bad = says("a", BoardReportKind.WORSE).as_kind(
        Failed, inconclusive_count=1, blamed=("db",), is_unhealthy=True
    )
    assert answer(*proofs(2), bad, replace(bad, node="me")).is_granted


def test_widely_proven_change_is_stopped_only_at_failure_limit() -> None:
    rules, bad = (
        BoardSettings(failures=3),
        [says(f"bad-{n}", BoardReportKind.WORSE) for n in range(3)],
    )
    assert answer(*proofs(ENOUGH), *bad[:2], rules=rules).is_granted
    assert answer(*proofs(ENOUGH), *bad, rules=rules).answer is BoardAnswer.FAILED
    assert answer(*proofs(ENOUGH - 1), bad[0], rules=rules).answer is BoardAnswer.FAILED


def test_failed_rehearsal_blocks_until_own_node_group_has_a_success() -> None:
    refused = replace(says("a", BoardReportKind.REFUSED), why="one program")
    assert answer(refused) == failed("a rehearsal on a refused it: one program")
    assert answer(*proofs(1), refused).must_report_turn


def test_node_does_not_retry_its_own_failed_change() -> None:
    bad = replace(says("me", BoardReportKind.WORSE), why="no route")
    assert answer(bad) == failed("it failed on this node: no route; «trialboot retry» forgives it")
    assert answer(bad, candidate=BOTH).must_report_turn


# --- entries that do not say all ----------------------------------------------------------------


def test_entry_with_unknown_candidate_matches_every_change() -> None:
    unread = make_entry(node="a", kind=BoardReportKind.TRYING, at="", update=ANY_UPDATE)
    assert answer(unread) == wait("a may be trying it: its entry does not say what it tries")
    assert answer(*proofs(2), unread).must_report_turn
    assert (
        answer(altered(unread, kind=BoardReportKind.WORSE), *proofs(2)).answer
        is BoardAnswer.FAILED
    )


def test_handwritten_note_without_node_group_can_block_but_not_fully_prove_a_change() -> None:
    assert answer(*proofs(3), says("note.x", BoardReportKind.WORSE, node_group="")) == failed(
        "it failed on note.x"
    )
    good = [says(f"note.{n}", BoardReportKind.SOUND, node_group="") for n in range(ENOUGH)]
    assert answer(*good).must_report_turn


# --- who follows others -------------------------------------------------------------------------


def late(*entries: Entry, since: str = "") -> Permission:
    return decide_permission(
        board(*entries, rules=ROOMY), "me", NEW, now=at(600), late=3600.0, since=since
    )


def test_node_configured_to_go_late_waits_until_a_success_is_old_enough() -> None:
    follows = wait("this node follows others (fleet.late_seconds), and no success is old enough")
    assert late() == follows
    assert late(*proofs(ENOUGH, 541)) == follows
    assert late(*proofs(1, 540, node_group="mlx5")).must_report_turn
    assert late(*proofs(ENOUGH, 540)) == turn("passed on 16: this node is next")


def test_node_configured_to_go_late_stops_waiting_for_others_after_its_delay() -> None:
    assert late(since=at(541)).answer is BoardAnswer.WAIT
    assert late(since=at(540)) == turn("this node tries it first")
    assert decide_permission(board(), "me", NEW, now=at(600), since=at(601)).must_report_turn, (
        "its clock was set back"
    )


# --- who calls for a reboot ---------------------------------------------------------------------


@pytest.mark.parametrize(("hours", "waits"), [(47, True), (48, False)])
def test_reboot_request_blocks_other_reboot_requests_for_48_hours_but_not_trials(
    hours: int, *, waits: bool
) -> None:
    called = board(replace(says("a", BoardReportKind.NEXT), at="2026-01-01T00:00:00Z"))
    now = f"2026-01-{1 + hours // 24:02}T{hours % 24:02}:00:00Z"
    assert decide_permission(called, "me", NEW, now=now).must_report_turn
    asked = decide_permission(called, "me", NEW, now=now, requests_reboot=True)
    assert asked == (
        wait("a is to be rebooted first") if waits else turn("this node tries it first")
    )


# --- the operator's word against a no -----------------------------------------------------------


@pytest.mark.parametrize("answer", [BoardAnswer.WAIT, BoardAnswer.FAILED, BoardAnswer.AWAY])
def test_operator_override_converts_denial_into_permission(answer: BoardAnswer) -> None:
    told = "by the operator's decision, although worker-1 tries it first"
    assert grant_by_operator_override(
        Permission(answer=answer, why="worker-1 tries it first")
    ) == turn(told)


@pytest.mark.parametrize("answer", [BoardAnswer.GO, BoardAnswer.OFF])
def test_operator_override_leaves_granted_permission_unchanged(answer: BoardAnswer) -> None:
    permission = Permission(answer=answer, why="w")
    assert grant_by_operator_override(permission) is permission


def test_success_without_timestamp_never_permits_next_node() -> None:
    assert answer(replace(says("a", BoardReportKind.SOUND), at="")).answer is BoardAnswer.WAIT
