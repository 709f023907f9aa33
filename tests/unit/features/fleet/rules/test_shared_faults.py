"""What a node writes on the board while it compares its boots, and what the others make of it."""

import pytest

from tests.unit.core.trial import faults
from tests.unit.core.trial.faults import (
    BLAMED,
    BROKEN_ON_BOTH,
    CUT_OFF,
    CUT_OFF_ON_BOTH,
    GOOD,
    NO_CARD,
    ON_TRIAL,
    SOUND,
    Step,
    play,
)
from tests.unit.features.fleet.rules.samples import NEW, altered, at, board, says
from trialboot.core.rollout.board import Board, LastTakenTurn, Permission
from trialboot.core.rollout.board_entries import Entry
from trialboot.core.status_enums import BoardAnswer, BoardReportKind
from trialboot.core.trial.events import Retried
from trialboot.features.fleet.rules.board.board_format import parse_board, serialize_entry
from trialboot.features.fleet.rules.entries.board_entry import build_own_entry
from trialboot.features.fleet.rules.entries.merge_reports import merge_reports_into_entry
from trialboot.features.fleet.rules.own_node_facts import OwnNodeFacts
from trialboot.features.fleet.rules.polls.poll_state import PollState, has_own_entry_changed
from trialboot.features.fleet.rules.polls.poll_times import why_keep_fleetlock_slot
from trialboot.features.fleet.rules.trials.turn_decision import decide_permission

CLAIM = LastTakenTurn(fingerprint=faults.NEW.boot_set.fingerprint, update=NEW, at=at(2))
NOW = at(20)


def this(story: tuple[Step, ...], claim: LastTakenTurn | None = CLAIM) -> OwnNodeFacts:
    return OwnNodeFacts(node="n1", trial=play(*story).trial, last_turn=claim)


def written(before: Board, node: OwnNodeFacts, now: str = NOW) -> Board:
    """Return the board after a poll of n1, as another node reads it."""
    entry = build_own_entry(before, node, now=now)
    read = parse_board({"node.n1": serialize_entry(entry)} if entry else {}, "1")
    assert read.entry_for_node("n1") == entry
    return read


def after_each_step(story: tuple[Step, ...]) -> Board:
    found = board()
    for end in range(len(ON_TRIAL), len(story) + 1):
        found = written(found, this(story[:end]))
    return found


def answer(found: Board) -> Permission:
    return decide_permission(found, "n2", NEW, now=NOW)


STORIES = {
    "a fault on the node": ((*ON_TRIAL, NO_CARD), BoardAnswer.FAILED, "it failed on n1"),
    "a fault that may lie elsewhere": (
        (*ON_TRIAL, CUT_OFF, GOOD),
        BoardAnswer.WAIT,
        "cause is not known yet",
    ),
    "the known-good is sound": (BLAMED, BoardAnswer.FAILED, "it failed on n1"),
    "both are cut off": (CUT_OFF_ON_BOTH, BoardAnswer.GO, "the second trial"),
    "the cluster is back": ((*CUT_OFF_ON_BOTH, SOUND), BoardAnswer.GO, "this node tries it first"),
    "both are broken": (BROKEN_ON_BOTH, BoardAnswer.FAILED, "its trial on n1 decided nothing"),
    "a cold start cures it": (
        (*BROKEN_ON_BOTH, GOOD, SOUND),
        BoardAnswer.FAILED,
        "decided nothing",
    ),
    "retry": (
        (*BROKEN_ON_BOTH, SOUND, Retried(at="")),
        BoardAnswer.GO,
        "this node tries it first",
    ),
}


@pytest.mark.parametrize(("story", "expected", "why"), STORIES.values(), ids=STORIES)
def test_next_node_gets_same_answer_even_if_first_node_reports_late(
    story: tuple[Step, ...], expected: BoardAnswer, why: str
) -> None:
    trying = after_each_step(ON_TRIAL)
    late, later_claim = written(trying, this(story)), written(trying, this(story, None))
    for found in (after_each_step(story), late, later_claim):
        assert answer(found).answer is expected
        assert all(each.kind is not BoardReportKind.SOUND for each in found.reports_by("n1"))
    assert why in answer(after_each_step(story)).why
    assert why in answer(late).why


def test_external_fault_is_never_posted_as_failure_and_its_entry_is_removed() -> None:
    story = (*CUT_OFF_ON_BOTH, SOUND)
    boards = [after_each_step(story[:end]) for end in range(len(ON_TRIAL), len(story) + 1)]
    assert {each.kind for found in boards for each in found.reports_by("n1")} == {
        BoardReportKind.TRYING
    }
    assert not boards[-1].entries


@pytest.mark.parametrize("story", [CUT_OFF_ON_BOTH, BROKEN_ON_BOTH, (*CUT_OFF_ON_BOTH, SOUND)])
def test_verdict_of_known_good_after_rollback_is_published_promptly_and_once(
    story: tuple[Step, ...],
) -> None:
    for polled, is_news in ((story[:-1], True), (story, False)):
        last = PollState(
            boot=this(story).trial.boot, entry=after_each_step(polled).entry_for_node("n1")
        )
        assert has_own_entry_changed(last, this(story), now=NOW) is is_news


def test_two_nodes_with_persistent_external_fault_block_the_fleet() -> None:
    first, second = (
        altered(says(name, BoardReportKind.TRYING), shared=True) for name in ("a", "b")
    )
    assert answer(board(first)).answer is BoardAnswer.GO
    assert answer(board(first, second)) == Permission(
        answer=BoardAnswer.FAILED,
        why="its trial on a decided nothing, and on 1 more",
    )


def test_entry_lists_failure_before_shared_fault_for_backward_compatibility() -> None:
    failed = says("a", BoardReportKind.WORSE, 0, "kernel 1")
    entry = merge_reports_into_entry(
        altered(says("a", BoardReportKind.TRYING, 5), shared=True), failed
    )
    assert entry
    assert entry.all_reports[0] == failed


@pytest.mark.parametrize("value", ['"yes"', "1", "null"])
def test_other_nodes_still_wait_for_a_trial_if_its_shared_fault_flag_is_invalid(
    value: str,
) -> None:
    found = parse_board({"node.a": f'{{"is":"trying","shared":{value}}}'}, "1")
    assert answer(found).answer is BoardAnswer.WAIT


def report_in(found: Board) -> tuple[BoardReportKind, str]:
    entry: Entry | None = found.entry_for_node("n1")
    assert entry
    return entry.kind, entry.why


def test_external_fault_during_soak_is_reported_as_trying_until_resolved() -> None:
    story = (*ON_TRIAL, SOUND, CUT_OFF)
    broken = after_each_step(story)
    assert report_in(broken) == (BoardReportKind.TRYING, "cut off")
    assert written(broken, this(story), at(600)) == broken
    assert report_in(written(broken, this((*story, SOUND)))) == (BoardReportKind.SOUND, "")
    assert report_in(written(broken, this((*story, NO_CARD)), at(600))) == (
        BoardReportKind.WORSE,
        "no card",
    )


@pytest.mark.parametrize(
    ("story", "why"),
    [
        (BLAMED, "6.1-new failed here"),
        ((*BROKEN_ON_BOTH, SOUND), "6.1-new did not pass here"),
        (CUT_OFF_ON_BOTH, "6.1-new did not pass here"),
        ((*CUT_OFF_ON_BOTH, SOUND), ""),
    ],
)
def test_fleetlock_slot_is_released_once_external_fault_is_resolved(
    story: tuple[Step, ...], why: str
) -> None:
    found = why_keep_fleetlock_slot(play(*story).trial, CLAIM, now=NOW, uptime=3600)
    assert found.partition(":")[0] == why
