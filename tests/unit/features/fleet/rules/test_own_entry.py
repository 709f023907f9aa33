"""What a node says is what its trial has come to: phase by phase, and without needless writes.

What it has said holds beside that: failures until somebody takes them back.
"""

from dataclasses import replace

import pytest

from tests.unit.core.trial import samples as trials
from tests.unit.core.trial.outlooks import OUTLOOK
from tests.unit.features.fleet.rules.own_entries import (
    BLESSED,
    BROKEN,
    CLAIM,
    SOUND,
    TRYING,
    mine,
    others,
    soaking,
)
from tests.unit.features.fleet.rules.samples import FIRMWARE, KERNEL, NEW, at, board, says
from trialboot.core.facts import BootId, Unknown
from trialboot.core.gate.board import ANY, Board, Candidate, Claim, Entry, Gate, Rules
from trialboot.core.trial.events import Retried, RolledBack
from trialboot.core.trial.machine import step
from trialboot.core.trial.outlook import Outlook
from trialboot.core.trial.values import Trial
from trialboot.core.words import Answer, Phase, Said, shown
from trialboot.features.fleet.rules.decision import ask
from trialboot.features.fleet.rules.messages import MAX_BYTES, entry_text, parse_board
from trialboot.features.fleet.rules.own_entry import (
    CROWDED,
    ThisNode,
    joined,
    own_entry,
    refusal_of,
    trying,
)
from trialboot.features.rehearsal.rules.result import LostProgram, Rehearsal, rows_of

BAD = replace(mine(Said.WORSE), why="bad")
"""As `trials.condemned` has it."""
BLIND = trials.BLIND


def say(
    trial: Trial,
    *entries: Entry,
    claim: Claim | None = CLAIM,
    minute: int = 21,
    wanted: Candidate | Unknown = BLIND,
    rules: Rules | None = None,
) -> Entry | None:
    this = ThisNode(node="me", trial=trial, claim=claim, wanted=wanted)
    return own_entry(board(*entries, rules=rules), this, now=at(minute))


# --- trying -------------------------------------------------------------------------------------


def test_a_node_with_permission_is_trying_until_its_reboot_was_called_off() -> None:
    assert say(trials.WAITING, minute=10) == TRYING
    assert say(trials.WAITING, TRYING, minute=19) == TRYING
    assert say(trials.WAITING, TRYING, minute=20) is None


def test_a_node_is_trying_while_it_is_not_known_what_it_runs() -> None:
    assert say(replace(trials.WAITING, running=None), TRYING, minute=600) == TRYING


def test_a_node_on_trial_is_trying_even_if_its_files_have_changed_since_the_permission() -> None:
    assert say(trials.TRYING, minute=600) == TRYING
    assert say(replace(trials.TRYING, candidate=trials.OTHER), TRYING) == TRYING


def test_who_may_go_without_an_entry_writes_none() -> None:
    assert say(trials.TRYING, *others(Said.SOUND), minute=60) is None
    assert say(trials.TRYING, rules=Rules(gate=Gate.OPEN)) is None
    assert say(trials.TRYING, TRYING, rules=Rules(gate=Gate.OPEN)) == TRYING
    assert say(trials.TRYING, rules=Rules(gate=Gate.CLOSED)) == TRYING


def test_without_a_permission_there_is_nothing_to_say() -> None:
    for trial in (trials.STEADY, trials.WAITING, trials.TRYING, trials.BLESSED):
        assert say(trial, TRYING, claim=None) is None
    assert say(trials.STEADY, TRYING) is None
    assert say(Trial(), TRYING) is None


def test_a_permission_is_for_the_candidate_that_was_armed_then() -> None:
    assert say(replace(trials.WAITING, candidate=trials.OTHER), TRYING, minute=11) is None


# --- sound --------------------------------------------------------------------------------------


def test_a_blessed_candidate_is_sound_from_then_on() -> None:
    assert say(BLESSED, TRYING) == soaking(21)
    assert say(BLESSED, SOUND, minute=700) == SOUND
    assert say(replace(BLESSED, judged=None), SOUND, minute=700) == SOUND


def test_a_proof_is_not_written_where_enough_nodes_alike_have_proven_it() -> None:
    proofs = others(Said.SOUND)
    assert say(BLESSED, *proofs, minute=60) is None
    assert say(BLESSED, *proofs, SOUND, minute=60) == SOUND
    assert say(BLESSED, *proofs[1:], minute=60) == soaking(60)
    assert say(BLESSED, minute=60, rules=Rules(gate=Gate.OPEN)) == soaking(60)


def test_a_network_that_breaks_in_the_soak_is_worse_until_it_is_sound_again() -> None:
    broke = replace(mine(Said.WORSE, 49), why="because worse")
    assert say(BROKEN, SOUND, minute=49) == broke
    assert say(BROKEN, broke, minute=700) == broke
    assert say(replace(BROKEN, judged=None), broke, minute=700) == broke
    assert say(BLESSED, broke, minute=700) == soaking(700)


def test_a_network_that_breaks_later_is_not_the_candidates_fault() -> None:
    assert say(BROKEN, SOUND, minute=50) == SOUND


def test_a_verdict_on_another_boot_set_is_not_about_the_candidate() -> None:
    assert say(replace(BROKEN, running=trials.OTHER), SOUND, minute=30) == SOUND
    assert say(replace(BROKEN, running=None), SOUND, minute=30) == SOUND


def test_what_a_node_said_of_an_earlier_candidate_is_replaced() -> None:
    before = mine(Said.WORSE, 0, "kernel 1")
    assert say(replace(BLESSED, judged=None), before) == soaking(21)


def test_who_went_without_an_entry_tells_that_its_network_broke() -> None:
    told = say(BROKEN, *others(Said.SOUND), minute=39)
    assert told == replace(mine(Said.WORSE, 39), why="because worse")


# --- worse --------------------------------------------------------------------------------------


@pytest.mark.parametrize("trial", [trials.BACK, trials.LEAVING, trials.RECOVERED, trials.STRANDED])
def test_a_condemned_candidate_is_worse(trial: Trial) -> None:
    assert say(trial, TRYING) == BAD
    assert say(trial, BAD, minute=700) == BAD


def test_a_failure_is_not_written_where_enough_nodes_alike_have_failed() -> None:
    bad = others(Said.WORSE)
    assert say(trials.BACK, *bad) is None
    assert say(trials.BACK, *bad, BAD) == BAD
    assert say(trials.BACK, *bad[1:], says("x", Said.WORSE, like="mlx5")) == BAD
    assert say(trials.BACK, *bad[1:], says("x", Said.WORSE, 0, FIRMWARE)) == BAD
    assert say(trials.BACK, *bad[1:], mine(Said.WORSE, 0, FIRMWARE, KERNEL)) == BAD


def test_what_booted_with_other_files_than_were_asked_for_fails_in_their_place() -> None:
    failed = replace(trials.condemned(trials.OTHER), at=at(10))
    trial = replace(trials.BACK, candidate=trials.OTHER, condemned=(failed,))
    booted = shown(trials.OTHER.boot_set.fingerprint)
    assert say(trial, TRYING) == replace(BAD, at=at(10), boot_set=booted)
    earlier = replace(trial, condemned=(replace(failed, at=at(9)),), phase=Phase.STEADY)
    assert say(earlier, TRYING) is None
    proven = replace(BLESSED, condemned=(failed,))
    assert say(proven, SOUND) == SOUND


# --- another candidate after a failure ----------------------------------------------------------

REARMED = replace(trials.RECOVERED, phase=Phase.ARMED, candidate=trials.OTHER)
BOTH = replace(CLAIM, candidate=Candidate(parts=(FIRMWARE, KERNEL), like="ice"))


def test_a_failure_is_not_held_against_what_the_next_candidate_brings_too() -> None:
    fixed = Candidate(parts=(FIRMWARE, "kernel 3"), like="ice")
    assert say(REARMED, claim=BOTH, wanted=fixed) == BAD
    assert say(REARMED, claim=BOTH) == replace(BAD, candidate=BOTH.candidate)
    held = replace(REARMED, phase=Phase.RECOVERED)
    assert say(held, claim=BOTH, wanted=fixed) == replace(BAD, candidate=BOTH.candidate)


def test_the_same_change_in_other_files_stays_a_failure() -> None:
    assert say(REARMED, BAD, wanted=NEW) == BAD


def test_what_failed_does_not_speak_against_who_brings_more_as_that_node_does() -> None:
    told = say(REARMED, BAD, wanted=BOTH.candidate)
    assert told == replace(BAD, unless=(FIRMWARE,))
    assert ask(board(told), "other", BOTH.candidate, now=at(30)).claims
    assert ask(board(told), "other", NEW, now=at(30)).answer is Answer.FAILED
    more = replace(NEW, parts=("argument quiet", KERNEL))
    assert ask(board(told), "other", more, now=at(30)).answer is Answer.FAILED


# --- next ---------------------------------------------------------------------------------------


def test_who_called_for_its_reboot_stays_next_for_two_days_while_its_candidate_waits() -> None:
    called = says("me", Said.NEXT, 21)
    assert say(trials.WAITING, called, claim=None) == called
    assert say(trials.WAITING, called, claim=None, minute=10) == called
    assert say(trials.STEADY, called, claim=None) is None
    waiting = ThisNode(node="me", trial=trials.WAITING, claim=None)
    assert own_entry(board(called), waiting, now="2026-01-03T00:21:00Z") is None


def test_an_entry_of_its_own_that_cannot_be_read_is_written_anew_or_removed() -> None:
    unread = Entry(node="me", said=Said.TRYING, at="", candidate=ANY)
    assert say(trials.TRYING, unread) == TRYING
    assert say(trials.STEADY, unread) is None


# --- what a rehearsal refused -------------------------------------------------------------------


PROGRAM = LostProgram(name="sock.o", program="cil_sock", why="EINVAL: no", shipped=True)
SHOWN = Rehearsal(
    fingerprint=trials.NEW.boot_set.fingerprint, release="", programs="", at="", refused=(PROGRAM,)
)
REFUSING = replace(OUTLOOK, changes=rows_of(SHOWN), parts=NEW.parts, like=NEW.like)
REFUSED = replace(trials.STEADY, refused=trials.REFUSED)


def test_a_refusal_is_told_with_its_reason() -> None:
    why = "in a rehearsal its kernel refused the CNI's program cil_sock of sock.o (EINVAL: no)"
    told = replace(mine(Said.REFUSED), node="", why=why)
    assert refusal_of(REFUSED, REFUSING) == told


@pytest.mark.parametrize(
    ("trial", "outlook"),
    [
        (trials.STEADY, REFUSING),  # the operator has allowed it
        (REFUSED, None),
        (REFUSED, replace(REFUSING, wanted=BLIND)),
        (REFUSED, replace(REFUSING, changes=BLIND)),
        (REFUSED, replace(REFUSING, changes=())),  # refused for another reason
        (REFUSED, replace(REFUSING, parts=())),
        (REFUSED, replace(REFUSING, wanted=trials.OTHER)),
    ],
)
def test_nothing_else_is_told_as_refused(trial: Trial, outlook: Outlook | None) -> None:
    assert refusal_of(trial, outlook) is None


# --- what still holds beside it -----------------------------------------------------------------

NEWER = Candidate(parts=("kernel 3",), like="ice")
SECOND = Claim(fingerprint=trials.OTHER.boot_set.fingerprint, candidate=NEWER, at=at(60))
TRYING_NEWER = replace(says("me", Said.TRYING, 60, "kernel 3"), boot_set=shown(SECOND.fingerprint))
FAILED = replace(trials.RECOVERED, phase=trials.WAITING.phase, candidate=trials.OTHER)
"""The first candidate has failed, and another one is armed."""


def me(trial: Trial, claim: Claim | None) -> ThisNode:
    return ThisNode(node="me", trial=trial, claim=claim)


def goes(trial: Trial, *said: Entry, size: int = 0) -> Entry:
    """Give what a node says that has permission for the second candidate."""
    this = replace(me(trial, CLAIM), wanted=SECOND.candidate)
    entry = trying(replace(board(*said), size=size), this, SECOND)
    assert entry is not None
    return entry


def later(trial: Trial, said: Entry, minute: int = 90) -> tuple[Entry, ...]:
    """Give what the node says at its next look."""
    entry = own_entry(board(said), me(trial, SECOND), now=at(minute))
    return entry.all if entry else ()


@pytest.mark.parametrize("told", [BAD, TRYING], ids=["was told", "was not told yet"])
def test_what_failed_stands_beside_what_is_tried_next(told: Entry) -> None:
    entry = goes(FAILED, told)
    assert entry.all == (TRYING_NEWER, BAD)
    seen = board(entry)
    assert ask(seen, "other", NEW, now=at(61)).answer is Answer.FAILED
    assert ask(seen, "other", NEWER, now=at(61)).why == "me tries it first"


def test_what_failed_stands_after_the_host_was_installed_anew() -> None:
    assert own_entry(board(BAD), me(Trial(), None), now=at(90)) == BAD
    forgiven = step(Trial(), Retried(at=at(91)), trials.ARMED).trial
    assert own_entry(board(BAD), me(forgiven, None), now=at(92)) is None


@pytest.mark.parametrize("said", [Said.WORSE, Said.REFUSED])
def test_a_retry_takes_back_all_that_was_said_until_then(said: Said) -> None:
    entry = goes(FAILED, replace(mine(said, 20), why="bad"))
    trial = step(FAILED, Retried(at=at(70)), trials.ARMED).trial
    assert later(trial, entry) == ()


def test_a_network_that_broke_in_the_soak_stays_a_failure_of_that_candidate() -> None:
    broke = replace(mine(Said.WORSE, 30), why="because worse")
    trial = replace(BROKEN, phase=trials.WAITING.phase, candidate=trials.OTHER)
    entry = goes(trial, broke)
    assert entry.all == (TRYING_NEWER, broke)
    back = replace(FAILED, condemned=(trials.condemned(trials.OTHER),), running=trials.NEW)
    assert broke in later(replace(back, judged=None), entry)
    assert broke not in later(replace(back, judged=trials.SOUND), entry)


def test_an_earlier_proof_that_the_operator_rolls_back_is_a_failure() -> None:
    other = replace(TRYING_NEWER, said=Said.WORSE, earlier=(SOUND,))
    wish = RolledBack(at=at(90), boot=BootId(BLESSED.boot), why="dns is slow")
    trial = step(replace(BLESSED, condemned=(trials.condemned(trials.OTHER),)), wish, trials.ARMED)
    words = "rolled back by the operator: dns is slow"
    assert replace(mine(Said.WORSE, 90), why=words) in later(trial.trial, other)


def test_a_new_result_replaces_what_was_said_of_the_same_change() -> None:
    """The operator had it tried again with another initrd."""
    again = replace(SECOND, candidate=NEW)
    entry = trying(board(BAD), replace(me(FAILED, CLAIM), wanted=NEW), again)
    assert entry is not None
    assert [each.said for each in entry.all] == [Said.TRYING, Said.WORSE]
    good = replace(BLESSED, known_good=trials.OTHER.boot_set, running=trials.OTHER)
    said = own_entry(board(entry), me(good, again), now=at(90))
    assert said is not None
    assert [each.said for each in said.all] == [Said.SOUND]


def test_a_rehearsal_takes_the_place_of_no_failure() -> None:
    refused = replace(says("", Said.REFUSED, 80), why="its kernel refused a program")
    said = own_entry(board(BAD), replace(me(FAILED, SECOND), refused=refused), now=at(90))
    assert said is not None
    assert [each.said for each in said.all] == [Said.WORSE, Said.REFUSED]


def test_a_second_failure_is_told_with_its_own_reason() -> None:
    again = replace(FAILED.condemned[0], at=at(50), why="it hangs")
    trial = replace(trials.RECOVERED, condemned=(again,), forgiven_at=at(30))
    said = own_entry(board(BAD), me(trial, CLAIM), now=at(60))
    assert said == replace(BAD, at=at(50), why="it hangs")


# --- proofs -------------------------------------------------------------------------------------


def test_a_proof_that_has_lasted_stands_beside_what_is_tried_next() -> None:
    trial = replace(BLESSED, phase=trials.WAITING.phase, candidate=trials.OTHER)
    assert goes(trial, SOUND).all == (TRYING_NEWER, SOUND)
    fresh = mine(Said.SOUND, 31)
    assert goes(trial, fresh).all == (TRYING_NEWER,)
    assert goes(trial, SOUND, size=CROWDED + 1).all == (TRYING_NEWER,)
    assert goes(FAILED, BAD, size=CROWDED + 1).all == (TRYING_NEWER, BAD)


def test_one_node_counts_once_however_often_it_says_it() -> None:
    both = says("a", Said.SOUND, 1, FIRMWARE, KERNEL)
    seen = board(replace(both, earlier=(says("a", Said.SOUND, 0),)), says("b", Said.TRYING))
    assert ask(seen, "me", NEW, now=at(90)).why == "b tries it first"
    bad = replace(says("a", Said.WORSE), earlier=(says("a", Said.WORSE, 0, FIRMWARE, KERNEL),))
    assert ask(board(bad), "me", NEW, now=at(90)).why == "it failed on a"


# --- room ---------------------------------------------------------------------------------------


def test_an_entry_holds_the_newest_failures_first_and_proofs_last() -> None:
    long = "x" * 150
    failures = [says("me", Said.WORSE, n, f"kernel {n} {long}") for n in range(30)]
    proofs = [says("me", Said.SOUND, 100 + n, f"kernel {n}") for n in range(5)]
    entry = joined(TRYING, *proofs, *failures)
    assert entry is not None
    assert len(entry_text(entry).encode()) <= MAX_BYTES
    kept = [each for each in entry.all if each.said is Said.WORSE]
    assert kept == failures[::-1][: len(kept)]
    assert 10 < len(kept) < 20
    assert entry.said is Said.TRYING


def test_what_was_written_is_read_again() -> None:
    entry = goes(FAILED, replace(BAD, unless=(FIRMWARE,)))
    read: Board = parse_board({"node.me": entry_text(entry)}, "1")
    assert (read.entries, read.unread) == ((entry,), ())
