"""An inconclusive failure gets a second trial, and a failure stops only its suspects."""

from dataclasses import replace

import pytest

from tests.unit.core.checks.cluster_views import pod, view
from tests.unit.core.trial import samples as trials
from tests.unit.core.trial.flat import flat_replace
from tests.unit.features.fleet.rules.nodes import BLESSED, CLAIM, CRASHED, this_node
from tests.unit.features.fleet.rules.own_entries import TRYING, mine, others
from tests.unit.features.fleet.rules.samples import FIRMWARE, KERNEL, NEW, altered, at, board, says
from trialboot.core.baseline.cluster_items import ExtendedResource
from trialboot.core.checks.cluster_checks import find_resource_shortfalls
from trialboot.core.rollout.board import ENOUGH, BoardUpdate, NodeObjectFacts
from trialboot.core.rollout.board_entries import Entry, Soaking, Trying
from trialboot.core.status_enums import BoardAnswer, BoardReportKind, KnownGoodComparison, Phase
from trialboot.core.trial.state import Trial
from trialboot.core.trial.state_types import Hold, KnownGoodComparisonState
from trialboot.features.fleet.rules.board.board_format import parse_board, serialize_entry
from trialboot.features.fleet.rules.entries.board_entry import (
    build_entry_for_permitted_trial,
    build_own_entry,
)
from trialboot.features.fleet.rules.polls.poll_times import why_keep_fleetlock_slot
from trialboot.features.fleet.rules.trials.trial_report import build_trial_result_report
from trialboot.features.fleet.rules.trials.turn_decision import decide_permission
from trialboot.features.fleet.rules.turns.turn_reservation import is_second_trial_armed

GO, WAIT, FAILED = BoardAnswer.GO, BoardAnswer.WAIT, BoardAnswer.FAILED
NOW, NEXT_YEAR = at(600), "2027-01-01T00:00:00Z"
FIRST = replace(trials.condemned(trials.NEW), at=at(15), in_doubt=True)
PAUSED = replace(trials.RECOVERED, condemned=(FIRST,))
AGAIN = replace(trials.WAITING, forgiven=(FIRST,))
INCONCLUSIVE = replace(
    mine(BoardReportKind.WORSE, 15), why="bad", inconclusive_count=1, retries=True
)
FOUR = others(BoardReportKind.SOUND, 4)
IDLE = [replace(each, idle=True, rechecked=True) for each in others(BoardReportKind.SOUND)]


def inconclusive(
    node: str, minute: int = 100, *, count: int = 1, node_group: str = "ice"
) -> Entry:
    return replace(
        says(node, BoardReportKind.WORSE, minute, node_group=node_group),
        inconclusive_count=count,
        local=node_group == "gpu",
    )


def retrying(node: str, minute: int = 100) -> Entry:
    return replace(inconclusive(node, minute), retries=True)


def answer(
    *entries: Entry, gone: str = "", now: str = NOW, wants: BoardUpdate = NEW
) -> BoardAnswer:
    """Return the answer for the node x. Each letter of `gone` is a deleted Node."""
    read = parse_board({f"node.{each.node}": serialize_entry(each) for each in entries}, "1")
    return decide_permission(
        replace(read, nodes=NodeObjectFacts(gone=frozenset(gone))), "x", wants, now=now
    ).answer


BOARDS = {
    "the same node goes again": ([retrying("x")], GO),
    "the others wait for it": ([retrying("a")], WAIT),
    "it cannot: a pause": ([inconclusive("a", 541)], WAIT),
    "it cannot: one other": ([inconclusive("a", 540)], GO),
    "never two at once": ([inconclusive("a"), says("b", BoardReportKind.TRYING)], WAIT),
    "nor beside the same node": ([retrying("x"), says("b", BoardReportKind.TRYING)], WAIT),
    "two on one node": ([inconclusive("a", count=2)], FAILED),
    "two on this node": ([inconclusive("x", count=2)], FAILED),
    "two on two nodes": ([inconclusive("a"), retrying("x", 101)], FAILED),
    "two in another pool": (
        [inconclusive("a", count=2, node_group="gpu"), inconclusive("b", node_group="gpu")],
        GO,
    ),
    "two that concern any pool": ([inconclusive("a", count=2, node_group="mlx")], FAILED),
    "and one in this pool": (
        [inconclusive("a", count=2, node_group="gpu"), retrying("x")],
        FAILED,
    ),
    "an inconclusive failure narrows a wide rollout": (
        [*FOUR, inconclusive("a"), says("b", BoardReportKind.TRYING)],
        WAIT,
    ),
    "a later success answers it": ([retrying("a"), says("b", BoardReportKind.SOUND, 101)], GO),
    "not one in another pool": (
        [retrying("a"), says("b", BoardReportKind.SOUND, 101, node_group="gpu")],
        WAIT,
    ),
    "one accident hits a batch": (
        [*FOUR, inconclusive("a"), inconclusive("b", 159), retrying("x", 300)],
        GO,
    ),
    "two accidents": ([*FOUR, inconclusive("a"), inconclusive("b", 160)], FAILED),
    "sixteen do not outweigh one": ([*others(BoardReportKind.SOUND), retrying("a")], WAIT),
    "nor do four": ([*FOUR, retrying("a")], WAIT),
    "nor sixteen without load": ([*IDLE, retrying("a")], WAIT),
    "without load there is no batch": ([*IDLE, inconclusive("a"), inconclusive("b", 101)], FAILED),
    "the last success counts": ([*FOUR, retrying("a"), says("b", BoardReportKind.SOUND, 101)], GO),
    "a clock that was ahead makes no long pause": ([inconclusive("a", 700)], GO),
    "two about a DaemonSet of this pool": (
        [replace(inconclusive("a", count=2), local=True)],
        FAILED,
    ),
    "a second trial is running": (
        [
            *FOUR,
            inconclusive("a"),
            replace(says("b", BoardReportKind.TRYING, 300), inconclusive_count=1),
        ],
        WAIT,
    ),
    "but not two": ([*others(BoardReportKind.SOUND), retrying("a"), retrying("b")], WAIT),
}


@pytest.mark.parametrize(("entries", "expected"), BOARDS.values(), ids=BOARDS)
def test_answer_after_inconclusive_failures(entries: list[Entry], expected: BoardAnswer) -> None:
    assert answer(*entries) is expected


@pytest.mark.parametrize(
    "turn",
    [says("a", BoardReportKind.TRYING), altered(says("a", BoardReportKind.SOUND), soaking=True)],
)
def test_silent_turn_passes_on_only_with_its_node_and_only_once(turn: Entry) -> None:
    assert answer(turn, now=NEXT_YEAR) is WAIT
    assert answer(turn, gone="a") is GO
    assert answer(turn, replace(turn, node="b"), gone="ab") is FAILED
    assert (
        answer(turn, replace(turn, node="b"), gone="ab", wants=replace(NEW, node_group="gpu"))
        is FAILED
    )
    assert answer(turn.as_kind(Trying, inconclusive_count=1), gone="a") is FAILED
    assert answer(turn.as_kind(Soaking, inconclusive_at=at(0)), gone="a") is FAILED


def test_second_trial_passes_on_if_its_node_is_gone_or_never_rebooted() -> None:
    assert answer(retrying("a"), gone="a") is answer(retrying("a"), now=NEXT_YEAR) is GO


@pytest.mark.parametrize(
    ("failed", "gone", "expected"),
    [
        ((FIRMWARE, "kernel 1"), "", GO),
        ((KERNEL,), "a", FAILED),
        ((FIRMWARE,), "", FAILED),
        ((FIRMWARE,), "a", GO),
    ],
)
def test_failure_does_not_hold_back_later_kernels_for_ever(
    failed: tuple[str, ...], gone: str, expected: BoardAnswer
) -> None:
    wants = replace(NEW, parts=(FIRMWARE, KERNEL))
    assert answer(says("a", BoardReportKind.WORSE, 0, *failed), gone=gone, wants=wants) is expected


@pytest.mark.parametrize(
    ("trial", "retries"),
    [
        (PAUSED, True),
        (AGAIN, True),
        (flat_replace(PAUSED, phase=Phase.STRANDED), False),
        (replace(PAUSED, hold=Hold(at=at(16), why="")), False),
        (flat_replace(AGAIN, candidate=trials.OTHER), False),
    ],
)
def test_node_reports_whether_it_will_try_again(trial: Trial, *, retries: bool) -> None:
    for before in (TRYING, INCONCLUSIVE):
        assert build_own_entry(board(before), this_node(trial), now=at(17)) == replace(
            INCONCLUSIVE, retries=retries
        )


def test_node_that_still_has_the_shared_fault_leaves_the_second_trial_to_others() -> None:
    shared = replace(
        FIRST, comparison=KnownGoodComparisonState(result=KnownGoodComparison.ELSEWHERE)
    )
    trial = replace(PAUSED, condemned=(shared,), judged=trials.WORSE)
    assert build_own_entry(board(INCONCLUSIVE), this_node(trial), now=at(17)) == replace(
        INCONCLUSIVE, retries=False, shared=True, is_in_service=True
    )


def test_second_trial_does_not_carry_a_fault_that_the_known_good_shared() -> None:
    shared = replace(FIRST, comparison=KnownGoodComparisonState(result=KnownGoodComparison.NODE))
    again, claim = replace(AGAIN, forgiven=(shared,)), replace(CLAIM, at=at(90))
    told = board(replace(INCONCLUSIVE, shared=True, is_in_service=True))
    trying = build_entry_for_permitted_trial(told, this_node(again), claim)
    assert trying == replace(TRYING, at=at(90))
    blessed = flat_replace(trials.STEADY, known_good=trials.NEW.boot_set, running=trials.NEW)
    blessed = replace(blessed, judged=trials.SOUND)
    result = build_trial_result_report(
        told, told.entries, blessed, claim, at(99), seen=None, second_trial=True
    )
    assert not result.inconclusive_at


def test_second_trial_carries_the_first_inconclusive_failure_and_its_failure_lasts() -> None:
    claim = replace(CLAIM, at=at(90))
    trying = replace(TRYING, at=at(90), inconclusive_count=1, inconclusive_at=at(15))
    assert build_entry_for_permitted_trial(board(INCONCLUSIVE), this_node(AGAIN), claim) == trying
    assert (
        build_own_entry(board(trying), this_node(AGAIN, last_turn=claim), now=NOW) == INCONCLUSIVE
    )
    second = replace(
        FIRST,
        at=at(95),
        in_doubt=False,
        comparison=KnownGoodComparisonState(result=KnownGoodComparison.OVER),
    )
    failed = this_node(replace(PAUSED, forgiven=(FIRST,), condemned=(second,)), last_turn=claim)
    assert build_own_entry(board(trying), failed, now=NOW) == altered(
        INCONCLUSIVE,
        at=at(95),
        inconclusive_count=2,
        retries=False,
        shared=True,
        is_in_service=True,
    )


def test_node_keeps_its_fleetlock_slot_for_the_second_trial() -> None:
    assert [*map(is_second_trial_armed, (trials.WAITING, PAUSED, AGAIN))] == [False, False, True]
    assert (
        why_keep_fleetlock_slot(AGAIN, CLAIM, now=NOW, uptime=9000)
        == f"{FIRST.release} failed here: bad"
    )


def test_inconclusive_failure_is_local_if_a_daemonset_or_a_resource_caused_it() -> None:
    ((_, no_gpu),) = find_resource_shortfalls(
        [ExtendedResource(name="x.io/gpu", amount=8)], view()
    )
    unready = f"{pod('driver').workload} is not ready"
    for reasons, local in (((no_gpu,), True), ((unready,), True), (("no route", unready), False)):
        this = this_node(replace(PAUSED, condemned=(replace(FIRST, reasons=reasons),)))
        assert build_own_entry(board(), this, now=NOW) == replace(INCONCLUSIVE, local=local)


def test_node_that_crashed_on_probation_keeps_its_fleetlock_slot() -> None:
    found = [why_keep_fleetlock_slot(t, CLAIM, now=NOW, uptime=9000) for t in (BLESSED, CRASHED)]
    assert found == ["", f"{FIRST.release} has crashed once on probation"]


@pytest.mark.parametrize(
    "trial",
    [
        replace(PAUSED, refused=trials.REFUSED),
        flat_replace(PAUSED, phase=Phase.STEADY),
        flat_replace(PAUSED, phase=Phase.ARMED, candidate=trials.with_other_firmware(trials.NEW)),
    ],
)
def test_node_that_has_moved_on_leaves_the_second_trial_to_others(trial: Trial) -> None:
    assert build_own_entry(board(INCONCLUSIVE), this_node(trial), now=NOW) == replace(
        INCONCLUSIVE, retries=False
    )


def test_inconclusive_failure_outlasts_the_claim_and_the_record_of_its_trial() -> None:
    assert (
        build_own_entry(board(INCONCLUSIVE), this_node(AGAIN, last_turn=None), now=NOW)
        == INCONCLUSIVE
    )
    assert build_own_entry(
        board(INCONCLUSIVE), this_node(trials.STEADY, last_turn=None), now=NOW
    ) == replace(INCONCLUSIVE, retries=False)


def test_second_permission_holds_the_turn_until_its_reboot() -> None:
    this = this_node(AGAIN, last_turn=replace(CLAIM, at=at(599)))
    assert build_own_entry(board(INCONCLUSIVE), this, now=NOW) == replace(
        mine(BoardReportKind.TRYING, 599), inconclusive_count=1, inconclusive_at=at(15)
    )


def test_first_inconclusive_failure_about_an_outage_ends_the_turn() -> None:
    trial = replace(
        PAUSED,
        condemned=(
            replace(
                FIRST, comparison=KnownGoodComparisonState(result=KnownGoodComparison.ELSEWHERE)
            ),
        ),
    )
    assert build_own_entry(board(TRYING), this_node(trial), now=NOW) == altered(
        INCONCLUSIVE, shared=True, is_in_service=True
    )


def test_proof_is_reported_however_many_inconclusive_failures_there_are() -> None:
    full = board(*(inconclusive(str(number)) for number in range(ENOUGH)))
    assert build_own_entry(full, this_node(trials.RECOVERED), now=NOW) == replace(
        mine(BoardReportKind.WORSE), why="bad"
    )


def test_slot_stays_after_an_inconclusive_failure_even_if_the_outage_is_over() -> None:
    over = replace(FIRST, comparison=KnownGoodComparisonState(result=KnownGoodComparison.OVER))
    trial = replace(PAUSED, condemned=(over,), judged=trials.SOUND)
    assert (
        why_keep_fleetlock_slot(trial, CLAIM, now=NOW, uptime=86400)
        == f"{over.release} did not pass here: bad"
    )


@pytest.mark.parametrize("own", [retrying("x", 200), retrying("x", 599).as_kind(Trying)])
@pytest.mark.parametrize(("idle", "expected"), [(False, GO), (True, FAILED)])
def test_two_inconclusive_failures_get_their_second_trials_if_any_node_group_has_had_load(
    own, idle, expected
):
    success = replace(says("b", BoardReportKind.SOUND, node_group="mlx"), idle=idle)
    assert answer(success, retrying("a"), own) is expected


@pytest.mark.parametrize(
    ("node_group", "idle", "expected"),
    [("mlx", False, GO), ("mlx", True, FAILED), ("ice", False, FAILED)],
)
def test_passed_second_trial_stops_no_other_node_group_once_the_change_has_had_load(
    node_group, idle, expected
):
    second = replace(
        says("a", BoardReportKind.SOUND, 200, node_group=node_group),
        idle=True,
        rechecked=True,
        inconclusive_at=at(10),
    )
    assert (
        answer(
            replace(says("b", BoardReportKind.SOUND, node_group="gpu"), idle=idle),
            second,
            inconclusive("c"),
        )
        is expected
    )
