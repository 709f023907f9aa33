"""A recall stops a change, and nodes that have accepted it go back in turn."""

from dataclasses import replace

import pytest

from tests.unit.core.trial import samples as trials
from tests.unit.core.trial.flat import flat_replace
from tests.unit.core.trial.next_boots import NEXT_BOOT, describe_reboot_obstacles
from tests.unit.features.fleet.rules.nodes import BLESSED, CLAIM, RECALLED, this_node
from tests.unit.features.fleet.rules.samples import KERNEL, NEW, altered, at, board, says
from trialboot.core.rollout.armed_update import find_fleet_refusal
from trialboot.core.rollout.board import (
    ENOUGH,
    BoardMembership,
    BoardSettings,
    Gate,
    LastBoardAnswer,
    Recall,
)
from trialboot.core.rollout.board_entries import Entry
from trialboot.core.status_enums import BoardAnswer, BoardReportKind
from trialboot.core.trial.state import Trial
from trialboot.features.fleet.rules.polls.entry_and_permission import (
    PollDecision,
    decide_entry_and_permission,
)
from trialboot.features.fleet.rules.polls.poll_times import (
    SOON,
    LocalFleetState,
    seconds_until_next_poll,
)
from trialboot.features.fleet.rules.trials.recall import (
    find_recall_of_known_good,
    why_recall_impossible,
)
from trialboot.features.fleet.rules.trials.turn_decision import decide_permission
from trialboot.features.fleet.rules.turns.etcd_quorum import new_control_plane_turn

RUNNING = f"kernel {trials.NEW.boot_set.release}"
BACK = flat_replace(RECALLED, wants_reboot="", running=trials.GOOD)


def poll(node: str, *entries: Entry, trial: Trial = RECALLED, now: str = at(60)) -> PollDecision:
    return decide_entry_and_permission(board(*entries), this_node(trial, node=node), now=now)


def may_go(result: PollDecision) -> bool:
    assert result.return_turn is not None
    return result.return_turn.is_granted


def going(node: str) -> Entry:
    entry = poll(node).entry
    assert entry is not None
    return entry


def returned(count: int) -> list[Entry]:
    return [
        altered(going(f"back-{number}"), kind=BoardReportKind.SOUND) for number in range(count)
    ]


def asked_of(result: PollDecision) -> LastBoardAnswer:
    return LastBoardAnswer(at=at(60), permission=result.permission, return_turn=result.return_turn)


def test_recalled_change_is_not_tried_even_with_an_open_gate() -> None:
    answer = decide_permission(
        board(rules=BoardSettings(gate=Gate.OPEN, recall=(KERNEL,))), "me", NEW, now=at(0)
    )
    assert (answer.answer, answer.why) == (
        BoardAnswer.FAILED,
        "the operator has recalled kernel 2",
    )
    fixed = replace(NEW, parts=("kernel 21 build",))
    assert decide_permission(
        board(rules=BoardSettings(recall=(KERNEL,))), "me", fixed, now=at(0)
    ).is_granted


def test_recall_matches_known_good_by_kernel_release_or_by_changed_part() -> None:
    by_kernel, by_part = BoardSettings(recall=(RUNNING,)), BoardSettings(recall=(KERNEL,))
    assert find_recall_of_known_good(by_kernel, BLESSED, None) == Recall(
        fingerprint=CLAIM.fingerprint, part=RUNNING
    )
    assert find_recall_of_known_good(by_part, BLESSED, CLAIM) == Recall(
        fingerprint=CLAIM.fingerprint, part=KERNEL
    )
    assert find_recall_of_known_good(by_part, RECALLED, CLAIM) is None
    assert find_recall_of_known_good(by_kernel, Trial(), None) is None


def test_recall_is_refused_if_previous_known_good_has_same_kernel() -> None:
    recall = Recall(fingerprint=CLAIM.fingerprint, part=RUNNING)
    assert not why_recall_impossible(BLESSED, recall)
    same = replace(trials.GOOD.boot_set, release=trials.NEW.boot_set.release)
    assert "same kernel" in why_recall_impossible(flat_replace(BLESSED, previous=same), recall)


def test_second_recalled_node_waits_until_first_is_rolled_back_and_sound() -> None:
    first = going("a")
    assert [each.kind for each in first.all_reports] == [BoardReportKind.NEXT]
    assert may_go(poll("a", first))
    assert not may_go(poll("b", first))
    assert poll("a", first, trial=replace(BACK, judged=None)).entry == first
    back = poll("a", first, trial=BACK).entry
    assert back is not None
    assert may_go(poll("b", back))
    assert poll("a", back, trial=BACK, now="2026-01-09T00:00:00Z").entry is None


def test_recalled_nodes_take_turns_even_with_different_previous_kernels() -> None:
    other = flat_replace(RECALLED, known_good=trials.OTHER.boot_set)
    assert not may_go(poll("b", going("a"), trial=other))
    assert not may_go(poll("b", going("a"), *returned(2), trial=other))


def test_concurrent_rollbacks_are_limited_to_number_of_completed_ones() -> None:
    assert may_go(poll("c", going("a"), *returned(2)))
    assert not may_go(poll("c", going("a"), going("b"), *returned(2)))
    last = poll("c", *returned(ENOUGH))
    assert (may_go(last), last.entry) == (True, None)
    hurry = board(going("a"), rules=BoardSettings(gate=Gate.OPEN))
    assert may_go(decide_entry_and_permission(hurry, this_node(RECALLED), now=at(60)))


def test_recalled_node_loses_its_turn_if_it_is_not_rebooted_in_time() -> None:
    later = "2026-01-03T00:00:00Z"
    own = poll("a", going("a"), now=later)
    assert (may_go(own), own.entry) == (False, None)
    assert may_go(poll("b", going("a"), now=later))


def test_may_reboot_command_refuses_until_recalled_node_has_its_turn() -> None:
    why = find_fleet_refusal(RECALLED, asked_of(poll("b", going("a"))), seen=True)
    reasons = describe_reboot_obstacles(
        RECALLED, NEXT_BOOT, package_run="", unfinished=False, stale=False, no_permission=why
    )
    assert "a is to be rebooted first" in reasons
    assert "not been asked" in find_fleet_refusal(RECALLED, None, seen=True)
    assert not find_fleet_refusal(RECALLED, asked_of(poll("b")), seen=True)
    assert not find_fleet_refusal(RECALLED, None, seen=False)


def test_recalled_node_polls_immediately_and_then_frequently() -> None:
    membership = BoardMembership(seen=True, polled_at=at(60))
    known = LocalFleetState(
        trial=RECALLED, wanted=None, membership=membership, asked=None, last=None, share=0.5
    )
    assert seconds_until_next_poll(known, now=at(60)) == 0
    assert seconds_until_next_poll(replace(known, asked=asked_of(poll("b"))), now=at(60)) == SOON
    assert seconds_until_next_poll(replace(known, trial=trials.RECOVERED), now=at(60)) == 0


@pytest.mark.parametrize(
    "trial",
    [
        RECALLED,
        replace(BACK, judged=trials.WORSE),
        replace(BACK, judged=trials.UNSURE),
        replace(BACK, running=None),
    ],
)
def test_turn_to_go_back_lasts_until_the_node_is_back_and_sound(trial: Trial) -> None:
    assert poll("a", going("a"), trial=trial, now=at(90)).entry == going("a")


def test_return_is_dated_once_and_counts_for_a_week() -> None:
    back = altered(going("a"), kind=BoardReportKind.SOUND, at=at(90))
    assert poll("a", going("a"), trial=BACK, now=at(90)).entry == back
    assert poll("a", back, trial=BACK, now="2026-01-08T00:00:00Z").entry == back
    assert poll("a", back, trial=BACK, now="2026-01-09T00:00:00Z").entry is None


@pytest.mark.parametrize(
    "own", [says("a", BoardReportKind.NEXT), altered(going("a"), kind=BoardReportKind.SOUND)]
)
def test_neither_a_request_nor_an_earlier_return_is_a_turn_to_go_back(own: Entry) -> None:
    assert not may_go(poll("a", own, going("b")))


@pytest.mark.parametrize(
    "other", [says("b", BoardReportKind.NEXT), new_control_plane_turn("b", BLESSED, at(50))]
)
def test_worker_goes_back_whatever_other_reboots_are_due(other: Entry) -> None:
    assert may_go(poll("a", other))


def test_node_without_previous_known_good_says_why_it_stays() -> None:
    recall = Recall(fingerprint=CLAIM.fingerprint, part=RUNNING)
    assert (
        why_recall_impossible(flat_replace(BLESSED, previous=None), recall)
        == "no boot set from before it is kept"
    )
