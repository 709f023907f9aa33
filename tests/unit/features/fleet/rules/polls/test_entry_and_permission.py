"""What a look at the board means for a node, and what it remembers until the next one."""

from dataclasses import replace

import pytest

from tests.unit.core.trial import samples as trials
from tests.unit.core.trial.flat import flat_replace
from tests.unit.features.fleet.rules.answers import GO, NO
from tests.unit.features.fleet.rules.nodes import RECALLED
from tests.unit.features.fleet.rules.own_entries import (
    BLESSED,
    BROKEN,
    CLAIM,
    SOUND,
    TRYING,
    others,
    soaking,
)
from tests.unit.features.fleet.rules.samples import FIRMWARE, KERNEL, NEW, at, board, says
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.rollout.armed_update import find_fleet_refusal
from trialboot.core.rollout.board import Board, BoardSettings, Gate, LastBoardAnswer, Permission
from trialboot.core.rollout.board_entries import Entry
from trialboot.core.status_enums import BoardAnswer, BoardReportKind
from trialboot.core.trial.state import Trial
from trialboot.features.fleet.rules.board.evidence_on_update import NEXT_LASTS
from trialboot.features.fleet.rules.own_node_facts import OwnNodeFacts
from trialboot.features.fleet.rules.polls.entry_and_permission import (
    PollDecision,
    build_state_for_next_poll,
    decide_entry_and_permission,
    without_stale_running_boot_set,
)
from trialboot.features.fleet.rules.polls.poll_state import PollState, has_own_entry_changed

WAITING = OwnNodeFacts(node="me", trial=trials.WAITING, last_turn=None, wanted=NEW, since=at(0))
TOLD = OwnNodeFacts(node="me", trial=BLESSED, last_turn=CLAIM)
CALLING = replace(WAITING, needs_reboot_request=True)
ALONE = flat_replace(trials.WAITING, alone=trials.NEW.boot_set.fingerprint)
NEXT = says("me", BoardReportKind.NEXT, 60)
LAPSED = int(NEXT_LASTS / 60)


def look(
    member: OwnNodeFacts, *entries: Entry, minute: int = 60, rules: BoardSettings | None = None
) -> PollDecision:
    return decide_entry_and_permission(board(*entries, rules=rules), member, now=at(minute))


def late(minutes: int) -> str:
    """Give a time of the days after."""
    days, rest = divmod(minutes, 24 * 60)
    return at(rest).replace("-01T", f"-{days + 1:02}T")


# --- the answer ---------------------------------------------------------------------------------


def test_poll_grants_or_denies_permission_based_on_board_entries() -> None:
    assert look(WAITING).permission.is_granted
    taken = look(WAITING, says("worker-1", BoardReportKind.TRYING, 590))
    assert (taken.permission.answer, taken.permission.why) == (
        BoardAnswer.WAIT,
        "worker-1 tries it first",
    )
    assert (
        look(WAITING, says("worker-1", BoardReportKind.WORSE)).permission.answer
        is BoardAnswer.FAILED
    )
    assert look(replace(WAITING, late=7200.0)).permission.answer is BoardAnswer.WAIT


def test_own_failure_no_longer_blocks_after_retry() -> None:
    failed = says("me", BoardReportKind.WORSE, 10)
    assert look(replace(WAITING, last_turn=CLAIM), failed).permission.answer is BoardAnswer.FAILED
    forgiven = replace(WAITING, trial=replace(trials.WAITING, forgiven_at=at(30)), last_turn=CLAIM)
    found = look(forgiven, failed)
    assert (found.entry, found.permission.is_granted) == (None, True)


def test_unidentified_change_gets_no_permission_and_no_board_entry() -> None:
    finding = look(replace(CALLING, wanted=Unknown("not read")))
    assert finding == PollDecision(
        entry=None, permission=Permission(answer=BoardAnswer.WAIT, why="not read")
    )


def test_poll_without_waiting_change_only_updates_own_entry() -> None:
    blessed = replace(WAITING, trial=BLESSED, last_turn=CLAIM, needs_reboot_request=True)
    finding = look(blessed, TRYING, minute=20)
    assert (finding.entry, finding.permission.why) == (soaking(20), "no change waits here")
    assert not finding.requests_reboot


def test_node_with_corrupt_record_leaves_its_entry_unchanged() -> None:
    lost = replace(WAITING, trial=Trial(report_only="half a record"), last_turn=CLAIM)
    assert look(lost, TRYING).entry == TRYING
    assert look(lost).entry is None


# --- calling for the reboot ---------------------------------------------------------------------


def test_node_that_needs_reboot_requests_it_and_announces_that_on_board() -> None:
    finding = look(CALLING)
    assert (finding.entry, finding.requests_reboot) == (NEXT, True)
    again = look(CALLING, NEXT, minute=90)
    assert (again.entry, again.requests_reboot) == (NEXT, True)


def test_reboot_request_of_other_node_blocks_own_request_but_not_permission() -> None:
    finding = look(CALLING, says("worker-1", BoardReportKind.NEXT, 50))
    assert finding.permission.is_granted
    assert (finding.entry, finding.requests_reboot) == (None, False)


def test_node_without_permission_does_not_request_reboot() -> None:
    finding = look(CALLING, says("worker-1", BoardReportKind.TRYING), NEXT)
    assert (finding.entry, finding.requests_reboot) == (NEXT, False)


def test_reboot_under_an_open_gate_is_requested_without_board_entry() -> None:
    finding = look(CALLING, rules=BoardSettings(gate=Gate.OPEN))
    assert (finding.entry, finding.requests_reboot) == (None, True)


def test_expired_reboot_request_is_withdrawn_before_being_renewed() -> None:
    now = late(60 + LAPSED)
    lapsed = decide_entry_and_permission(board(NEXT), CALLING, now=now)
    assert (lapsed.entry, lapsed.requests_reboot) == (None, False)
    assert decide_entry_and_permission(board(), CALLING, now=now).requests_reboot


def test_reboot_request_entry_is_updated_to_match_armed_candidate() -> None:
    before = says("me", BoardReportKind.NEXT, 50, FIRMWARE)
    finding = look(CALLING, before)
    assert finding.entry == says("me", BoardReportKind.NEXT, 50, KERNEL)


def test_failure_is_listed_before_reboot_request_in_entry() -> None:
    failed = flat_replace(trials.WAITING, candidate=trials.OTHER, condemned=trials.BACK.condemned)
    claim = replace(CLAIM, update=replace(NEW, parts=(FIRMWARE,)))
    finding = look(replace(CALLING, trial=failed, last_turn=claim))
    assert finding.entry is not None
    assert ([each.kind for each in finding.entry.all_reports], finding.requests_reboot) == (
        [BoardReportKind.WORSE, BoardReportKind.NEXT],
        True,
    )


def test_no_reboot_is_requested_if_node_already_has_trial_permission() -> None:
    finding = look(replace(CALLING, last_turn=CLAIM), TRYING, minute=11)
    assert (finding.entry, finding.requests_reboot) == (TRYING, False)


# --- between two looks --------------------------------------------------------------------------

STATES = {
    "blessed": replace(WAITING, trial=BLESSED, last_turn=CLAIM),
    "worse within the soak": replace(WAITING, trial=BROKEN, last_turn=CLAIM),
    "condemned": replace(WAITING, trial=trials.BACK, last_turn=CLAIM),
    "on trial": replace(WAITING, trial=trials.TRYING, last_turn=CLAIM),
    "waiting": WAITING,
    "calling": CALLING,
    "without a fleet so far": replace(WAITING, trial=trials.STEADY),
}
BOARDS: dict[str, tuple[Entry, ...]] = {
    "empty": (),
    "its own": (TRYING,),
    "proven": tuple(others(BoardReportKind.SOUND)),
    "condemned by all": tuple(others(BoardReportKind.WORSE)),
}


@pytest.mark.parametrize("entries", BOARDS.values(), ids=BOARDS)
@pytest.mark.parametrize("member", STATES.values(), ids=STATES)
def test_node_has_nothing_new_to_publish_after_a_poll(
    member: OwnNodeFacts, entries: tuple[Entry, ...]
) -> None:
    seen: Board = board(*entries, rules=BoardSettings(soak=60.0))
    finding = decide_entry_and_permission(seen, member, now=at(12))
    last = build_state_for_next_poll(seen, member, finding, boot=trials.HERE, now=at(12))
    assert (last.boot, last.requests_reboot) == (trials.HERE, finding.requests_reboot)
    nameless = replace(member, node="")  # between two looks nobody asks for the node's name
    for minute in (12, 13, 100):
        assert not has_own_entry_changed(last, nameless, now=at(minute))


def test_trial_result_needs_publishing_but_running_trial_does_not() -> None:
    before = PollState(boot=trials.HERE)
    for last in (None, before, replace(before, entry=TRYING)):
        for trial in (BLESSED, BROKEN, trials.BACK):
            assert has_own_entry_changed(last, replace(TOLD, trial=trial), now=at(12))
        assert not has_own_entry_changed(last, replace(TOLD, trial=trials.TRYING), now=at(12))
    assert not has_own_entry_changed(before, replace(TOLD, last_turn=None), now=at(12))
    back = replace(TOLD, trial=trials.BACK)
    assert has_own_entry_changed(replace(before, entry=SOUND), back, now=at(30))


def test_running_boot_set_is_unknown_if_record_is_from_another_boot() -> None:
    assert without_stale_running_boot_set(trials.WAITING, trials.HERE) == trials.WAITING
    assert without_stale_running_boot_set(trials.WAITING, trials.LATER).running is None


# --- the law of the reboot ----------------------------------------------------------------------

NOT_YET = "the board has not been asked yet whether it may be tried"


@pytest.mark.parametrize(
    ("trial", "asked", "seen", "why"),
    [
        (trials.WAITING, GO, True, ""),
        (trials.WAITING, NO, True, "worker-1 tries it first"),
        (trials.WAITING, None, True, NOT_YET),
        (flat_replace(trials.WAITING, candidate=trials.OTHER), GO, True, NOT_YET),
        (trials.WAITING, NO, False, ""),
        (trials.WAITING, None, False, ""),
        (ALONE, NO, True, ""),
        (ALONE, None, True, ""),
        (trials.STEADY, NO, True, ""),
        (flat_replace(trials.WAITING, candidate=None), NO, True, ""),
    ],
)
def test_armed_candidate_needs_explicit_permission_once_board_was_seen(
    trial: Trial, asked: LastBoardAnswer | None, *, seen: bool, why: str
) -> None:
    assert find_fleet_refusal(trial, asked, seen=seen) == why


@pytest.mark.parametrize(
    "this",
    [
        pytest.param(CALLING, id="it has asked for its reboot"),
        pytest.param(replace(WAITING, is_control_plane=False), id="it goes before the servers"),
        pytest.param(
            OwnNodeFacts(node="me", trial=RECALLED, last_turn=None), id="it is to roll back"
        ),
    ],
)
def test_node_that_cannot_be_drained_gives_up_its_place_but_may_still_reboot(this) -> None:
    before = look(this)
    assert before.entry
    after = look(replace(this, is_undrainable=True), before.entry)
    assert after == replace(before, entry=None)


@pytest.mark.parametrize(
    "this", [CALLING, OwnNodeFacts(node="me", trial=RECALLED, last_turn=None)]
)
def test_server_that_cannot_be_drained_leaves_the_turn_to_the_others(this) -> None:
    server = replace(this, is_control_plane=True)
    assert look(server).entry
    assert look(replace(server, is_undrainable=True)).entry is None
