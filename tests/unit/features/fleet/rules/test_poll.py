"""What a look at the board means for a node, and what it remembers until the next one."""

from dataclasses import replace

import pytest

from tests.unit.core.trial import samples as trials
from tests.unit.features.fleet.rules.answers import GO, NO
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
from trialboot.core.facts import Unknown
from trialboot.core.gate.armed import why_no_permission
from trialboot.core.gate.board import Asked, Board, Entry, Permission, Rules
from trialboot.core.trial.values import Trial
from trialboot.core.words import Answer, Said
from trialboot.features.fleet.rules.decision import NEXT_LASTS
from trialboot.features.fleet.rules.own_entry import ThisNode
from trialboot.features.fleet.rules.poll import (
    Looked,
    LookResult,
    find,
    has_news,
    known_in,
    remember,
)

WAITING = ThisNode(node="me", trial=trials.WAITING, claim=None, wanted=NEW, since=at(0))
TOLD = ThisNode(node="me", trial=BLESSED, claim=CLAIM)
CALLING = replace(WAITING, must_call=True)
ALONE = replace(trials.WAITING, alone=trials.NEW.boot_set.fingerprint)
NEXT = says("me", Said.NEXT, 60)
LAPSED = int(NEXT_LASTS / 60)


def look(
    member: ThisNode, *entries: Entry, minute: int = 60, rules: Rules | None = None
) -> LookResult:
    return find(board(*entries, rules=rules), member, now=at(minute))


def late(minutes: int) -> str:
    """Give a time of the days after."""
    days, rest = divmod(minutes, 24 * 60)
    return at(rest).replace("-01T", f"-{days + 1:02}T")


# --- the answer ---------------------------------------------------------------------------------


def test_who_waits_is_told_whether_a_reboot_would_try_it() -> None:
    assert look(WAITING).permission.is_given
    taken = look(WAITING, says("worker-1", Said.TRYING))
    assert (taken.permission.answer, taken.permission.why) == (
        Answer.WAIT,
        "worker-1 tries it first",
    )
    assert look(WAITING, says("worker-1", Said.WORSE)).permission.answer is Answer.FAILED
    assert look(replace(WAITING, late=7200.0)).permission.answer is Answer.WAIT


def test_what_the_operator_has_just_taken_back_speaks_against_nothing() -> None:
    failed = says("me", Said.WORSE, 10)
    assert look(replace(WAITING, claim=CLAIM), failed).permission.answer is Answer.FAILED
    forgiven = replace(WAITING, trial=replace(trials.WAITING, forgiven_at=at(30)), claim=CLAIM)
    found = look(forgiven, failed)
    assert (found.entry, found.permission.is_given) == (None, True)


def test_what_is_not_known_is_not_asked_for() -> None:
    finding = look(replace(CALLING, wanted=Unknown("not read")))
    assert finding == LookResult(
        entry=None, permission=Permission(answer=Answer.WAIT, why="not read")
    )


def test_where_nothing_waits_the_entry_alone_is_settled() -> None:
    blessed = replace(WAITING, trial=BLESSED, claim=CLAIM, must_call=True)
    finding = look(blessed, TRYING, minute=20)
    assert (finding.entry, finding.permission.why) == (soaking(20), "no change waits here")
    assert not finding.calls


def test_who_has_lost_its_record_takes_nothing_back() -> None:
    lost = replace(WAITING, trial=Trial(report_only="half a record"), claim=CLAIM)
    assert look(lost, TRYING).entry == TRYING
    assert look(lost).entry is None


# --- calling for the reboot ---------------------------------------------------------------------


def test_after_an_idle_reboot_a_node_says_that_it_is_next_and_calls() -> None:
    finding = look(CALLING)
    assert (finding.entry, finding.calls) == (NEXT, True)
    again = look(CALLING, NEXT, minute=90)
    assert (again.entry, again.calls) == (NEXT, True)


def test_only_as_many_call_as_may_go_at_once_but_a_reboot_is_not_held_back() -> None:
    finding = look(CALLING, says("worker-1", Said.NEXT, 50))
    assert finding.permission.is_given
    assert (finding.entry, finding.calls) == (None, False)


def test_who_has_no_permission_does_not_call() -> None:
    finding = look(CALLING, says("worker-1", Said.TRYING), NEXT)
    assert (finding.entry, finding.calls) == (NEXT, False)


def test_once_it_is_proven_all_call_without_an_entry() -> None:
    finding = look(CALLING, *others(Said.SOUND))
    assert (finding.entry, finding.calls) == (None, True)


def test_a_node_that_nobody_reboots_lets_others_call_first() -> None:
    now = late(60 + LAPSED)
    lapsed = find(board(NEXT), CALLING, now=now)
    assert (lapsed.entry, lapsed.calls) == (None, False)
    assert find(board(), CALLING, now=now).calls


def test_a_call_is_for_what_is_armed_by_now() -> None:
    before = says("me", Said.NEXT, 50, FIRMWARE)
    finding = look(CALLING, before)
    assert finding.entry == says("me", Said.NEXT, 50, KERNEL)


def test_bad_news_stand_before_a_call() -> None:
    failed = replace(trials.WAITING, candidate=trials.OTHER, condemned=trials.BACK.condemned)
    claim = replace(CLAIM, candidate=replace(NEW, parts=(FIRMWARE,)))
    finding = look(replace(CALLING, trial=failed, claim=claim))
    assert finding.entry is not None
    assert ([each.said for each in finding.entry.all], finding.calls) == (
        [Said.WORSE, Said.NEXT],
        True,
    )


def test_who_is_about_to_go_does_not_call() -> None:
    finding = look(replace(CALLING, claim=CLAIM), TRYING, minute=11)
    assert (finding.entry, finding.calls) == (TRYING, False)


# --- between two looks --------------------------------------------------------------------------

STATES = {
    "blessed": replace(WAITING, trial=BLESSED, claim=CLAIM),
    "worse within the soak": replace(WAITING, trial=BROKEN, claim=CLAIM),
    "condemned": replace(WAITING, trial=trials.BACK, claim=CLAIM),
    "on trial": replace(WAITING, trial=trials.TRYING, claim=CLAIM),
    "waiting": WAITING,
    "calling": CALLING,
    "without a fleet so far": replace(WAITING, trial=trials.STEADY),
}
BOARDS: dict[str, tuple[Entry, ...]] = {
    "empty": (),
    "its own": (TRYING,),
    "proven": tuple(others(Said.SOUND)),
    "condemned by all": tuple(others(Said.WORSE)),
}


@pytest.mark.parametrize("entries", BOARDS.values(), ids=BOARDS)
@pytest.mark.parametrize("member", STATES.values(), ids=STATES)
def test_after_a_look_there_is_no_news(member: ThisNode, entries: tuple[Entry, ...]) -> None:
    seen: Board = board(*entries, rules=Rules(soak=60.0))
    finding = find(seen, member, now=at(12))
    last = remember(seen, member, finding, boot=trials.HERE, now=at(12))
    assert (last.boot, last.calls) == (trials.HERE, finding.calls)
    nameless = replace(member, node="")  # between two looks nobody asks for the node's name
    for minute in (12, 13, 100):
        assert not has_news(last, nameless, now=at(minute))


def test_a_result_is_news_and_that_it_is_tried_is_not() -> None:
    before = Looked(boot=trials.HERE)
    for last in (None, before, replace(before, entry=TRYING)):
        for trial in (BLESSED, BROKEN, trials.BACK):
            assert has_news(last, replace(TOLD, trial=trial), now=at(12))
        assert not has_news(last, replace(TOLD, trial=trials.TRYING), now=at(12))
    assert not has_news(before, replace(TOLD, claim=None), now=at(12))
    back = replace(TOLD, trial=trials.BACK)
    assert has_news(replace(before, entry=SOUND), back, now=at(30))


def test_before_the_trial_knows_this_boot_it_is_not_known_what_runs() -> None:
    assert known_in(trials.WAITING, trials.HERE) == trials.WAITING
    assert known_in(trials.WAITING, trials.LATER).running is None


# --- the law of the reboot ----------------------------------------------------------------------

NOT_YET = "the fleet has not been asked yet whether it may be tried"


@pytest.mark.parametrize(
    ("trial", "asked", "seen", "why"),
    [
        (trials.WAITING, GO, True, ""),
        (trials.WAITING, NO, True, "worker-1 tries it first"),
        (trials.WAITING, None, True, NOT_YET),
        (replace(trials.WAITING, candidate=trials.OTHER), GO, True, NOT_YET),
        (trials.WAITING, NO, False, ""),
        (trials.WAITING, None, False, ""),
        (ALONE, NO, True, ""),
        (ALONE, None, True, ""),
        (trials.STEADY, NO, True, ""),
        (replace(trials.WAITING, candidate=None), NO, True, ""),
    ],
)
def test_no_answer_is_a_no_once_a_board_was_seen(
    trial: Trial, asked: Asked | None, *, seen: bool, why: str
) -> None:
    assert why_no_permission(trial, asked, seen=seen) == why
