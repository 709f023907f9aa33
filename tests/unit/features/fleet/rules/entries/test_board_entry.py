"""What a node says is what its trial has come to: phase by phase, and without needless writes.

What it has said holds beside that: failures until somebody takes them back.
"""

from dataclasses import replace

import pytest

from tests.unit.core.trial import samples as trials
from tests.unit.core.trial.flat import flat_replace
from tests.unit.core.trial.next_boots import NEXT_BOOT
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
from tests.unit.features.fleet.rules.samples import (
    FIRMWARE,
    KERNEL,
    NEW,
    altered,
    at,
    board,
    make_entry,
    says,
)
from trialboot.core.basic_host_facts import BootId, Unknown
from trialboot.core.rollout.board import Board, BoardSettings, BoardUpdate, Gate, LastTakenTurn
from trialboot.core.rollout.board_entries import ANY_UPDATE, Entry
from trialboot.core.status_enums import BoardAnswer, BoardReportKind, Phase, short_fingerprint
from trialboot.core.trial.events import Retried, RolledBack
from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.core.trial.state import Trial
from trialboot.core.trial.state_machine.transitions import step
from trialboot.core.trial.state_types import Blame
from trialboot.features.fleet.rules.board.board_format import (
    MAX_ENTRY_BYTES,
    parse_board,
    serialize_entry,
)
from trialboot.features.fleet.rules.entries.board_entry import (
    CROWDED,
    build_entry_for_permitted_trial,
    build_own_entry,
    build_rehearsal_refusal_report,
)
from trialboot.features.fleet.rules.entries.merge_reports import merge_reports_into_entry
from trialboot.features.fleet.rules.own_node_facts import OwnNodeFacts
from trialboot.features.fleet.rules.trials.turn_decision import decide_permission
from trialboot.features.rehearsal.rules.result import (
    NewlyRefusedProgram,
    RehearsalResult,
    list_rehearsal_failures_as_changes,
)

BAD = replace(mine(BoardReportKind.WORSE), why="bad")
"""As `trials.condemned` has it."""
BLIND = trials.BLIND


def say(
    trial: Trial,
    *entries: Entry,
    last_turn: LastTakenTurn | None = CLAIM,
    minute: int = 21,
    wanted: BoardUpdate | Unknown = BLIND,
    rules: BoardSettings | None = None,
) -> Entry | None:
    this = OwnNodeFacts(node="me", trial=trial, last_turn=last_turn, wanted=wanted)
    return build_own_entry(board(*entries, rules=rules), this, now=at(minute))


# --- trying -------------------------------------------------------------------------------------


def test_entry_that_says_trying_expires_if_permission_is_unused_for_ten_minutes() -> None:
    assert say(trials.WAITING, minute=10) == TRYING
    assert say(trials.WAITING, TRYING, minute=19) == TRYING
    assert say(trials.WAITING, TRYING, minute=20) is None


def test_entry_that_says_trying_is_kept_while_running_boot_set_is_unknown() -> None:
    assert say(replace(trials.WAITING, running=None), TRYING, minute=600) == TRYING


def test_node_on_trial_reports_trying_even_if_candidate_files_changed() -> None:
    assert say(trials.TRYING, minute=600) == TRYING
    assert say(flat_replace(trials.TRYING, candidate=trials.OTHER), TRYING) == TRYING


def test_trial_is_posted_to_board_unless_gate_is_open() -> None:
    assert say(trials.TRYING, *others(BoardReportKind.SOUND), minute=60) == TRYING
    assert say(trials.TRYING, rules=BoardSettings(gate=Gate.OPEN)) is None
    assert say(trials.TRYING, TRYING, rules=BoardSettings(gate=Gate.OPEN)) == TRYING
    assert say(trials.TRYING, rules=BoardSettings(gate=Gate.CLOSED)) == TRYING


def test_entry_that_says_trying_is_removed_if_node_lacks_permission_or_candidate() -> None:
    for trial in (trials.STEADY, trials.WAITING, trials.TRYING, trials.BLESSED):
        assert say(trial, TRYING, last_turn=None) is None
    assert say(trials.STEADY, TRYING) is None
    assert say(Trial(), TRYING) is None


def test_entry_that_says_trying_is_removed_when_another_candidate_is_armed() -> None:
    assert say(flat_replace(trials.WAITING, candidate=trials.OTHER), TRYING, minute=11) is None


# --- sound --------------------------------------------------------------------------------------


def test_blessed_candidate_is_reported_as_soaking_and_sound_entry_is_kept() -> None:
    assert say(BLESSED, TRYING) == soaking(21)
    assert say(BLESSED, SOUND, minute=700) == SOUND
    assert say(replace(BLESSED, judged=None), SOUND, minute=700) == SOUND


def test_node_soaks_however_many_have_proven_the_change() -> None:
    proofs = others(BoardReportKind.SOUND)
    assert say(BLESSED, *proofs, minute=60) == soaking(60)
    assert say(BLESSED, *proofs, SOUND, minute=60) == SOUND
    assert say(BLESSED, *proofs[1:], minute=60) == soaking(60)
    assert say(BLESSED, minute=60, rules=BoardSettings(gate=Gate.OPEN)) == soaking(60)


def test_worse_verdict_during_soak_is_reported_until_sound_again() -> None:
    broke = replace(mine(BoardReportKind.WORSE, 49), why="because worse", is_unhealthy=True)
    assert say(BROKEN, SOUND, minute=49) == broke
    assert say(BROKEN, broke, minute=700) == broke
    assert say(replace(BROKEN, judged=None), broke, minute=700) == broke
    assert say(BLESSED, broke, minute=700) == soaking(700)


def test_worse_verdict_after_soak_is_not_blamed_on_candidate() -> None:
    assert say(BROKEN, SOUND, minute=50) == SOUND


def test_verdict_on_another_boot_set_leaves_sound_entry_unchanged() -> None:
    assert say(replace(BROKEN, running=trials.OTHER), SOUND, minute=30) == SOUND
    assert say(replace(BROKEN, running=None), SOUND, minute=30) == SOUND


def test_entry_for_earlier_candidate_is_replaced_by_new_result() -> None:
    before = mine(BoardReportKind.WORSE, 0, "kernel 1")
    assert say(replace(BLESSED, judged=None), before) == soaking(21)


def test_node_without_entry_still_reports_worse_verdict_during_soak() -> None:
    told = say(BROKEN, *others(BoardReportKind.SOUND), minute=39)
    assert told == replace(mine(BoardReportKind.WORSE, 39), why="because worse", is_unhealthy=True)


# --- worse --------------------------------------------------------------------------------------


@pytest.mark.parametrize("trial", [trials.BACK, trials.LEAVING, trials.RECOVERED, trials.STRANDED])
def test_failed_candidate_is_reported_as_worse(trial: Trial) -> None:
    expected = replace(BAD, is_unhealthy=trial.phase is Phase.CONDEMNED)
    assert say(trial, TRYING) == say(trial, BAD, minute=700) == expected


def test_failure_is_not_written_if_node_group_has_enough_failures() -> None:
    bad = others(BoardReportKind.WORSE)
    assert say(trials.RECOVERED, *bad) is None
    assert say(trials.RECOVERED, *bad, rules=BoardSettings(failures=20)) == BAD
    assert say(trials.RECOVERED, *bad, BAD) == BAD
    assert (
        say(trials.RECOVERED, *bad[1:], says("x", BoardReportKind.WORSE, node_group="mlx5")) == BAD
    )
    assert say(trials.RECOVERED, *bad[1:], says("x", BoardReportKind.WORSE, 0, FIRMWARE)) == BAD
    assert say(trials.RECOVERED, *bad[1:], mine(BoardReportKind.WORSE, 0, FIRMWARE, KERNEL)) == BAD


def test_failure_of_permitted_trial_is_reported_even_if_candidate_files_changed() -> None:
    failed = replace(trials.condemned(trials.OTHER), at=at(11), release="2")
    trial = flat_replace(trials.BACK, candidate=trials.OTHER, condemned=(failed,))
    booted = short_fingerprint(trials.OTHER.boot_set.fingerprint)
    assert say(trial, TRYING) == replace(BAD, at=at(11), boot_set=booted, is_unhealthy=True)
    earlier = flat_replace(trial, condemned=(replace(failed, at=at(9)),), phase=Phase.STEADY)
    assert say(earlier, TRYING) is None
    proven = replace(BLESSED, condemned=(failed,))
    assert say(proven, SOUND) == SOUND


# --- another candidate after a failure ----------------------------------------------------------

REARMED = flat_replace(trials.RECOVERED, phase=Phase.ARMED, candidate=trials.OTHER)
BOTH = replace(CLAIM, update=BoardUpdate(parts=(FIRMWARE, KERNEL), node_group="ice"))


def test_failure_entry_omits_parts_shared_with_next_candidate() -> None:
    fixed = BoardUpdate(parts=(FIRMWARE, "kernel 3"), node_group="ice")
    assert say(REARMED, last_turn=BOTH, wanted=fixed) == BAD
    assert say(REARMED, last_turn=BOTH) == replace(BAD, update=BOTH.update)
    held = flat_replace(REARMED, phase=Phase.RECOVERED)
    assert say(held, last_turn=BOTH, wanted=fixed) == replace(BAD, update=BOTH.update)


def test_failure_entry_is_kept_if_new_candidate_has_same_parts() -> None:
    assert say(REARMED, BAD, wanted=NEW) == BAD


def test_failure_does_not_block_others_from_trying_same_change_plus_possible_fix() -> None:
    told = say(REARMED, BAD, wanted=BOTH.update)
    assert told == replace(BAD, unless=(FIRMWARE,))
    assert decide_permission(board(told), "other", BOTH.update, now=at(30)).must_report_turn
    assert decide_permission(board(told), "other", NEW, now=at(30)).answer is BoardAnswer.FAILED
    more = replace(NEW, parts=("argument quiet", KERNEL))
    assert decide_permission(board(told), "other", more, now=at(30)).answer is BoardAnswer.FAILED


# --- next ---------------------------------------------------------------------------------------


def test_reboot_request_entry_is_kept_for_two_days_while_candidate_waits() -> None:
    called = says("me", BoardReportKind.NEXT, 21)
    assert say(trials.WAITING, called, last_turn=None) == called
    assert say(trials.WAITING, called, last_turn=None, minute=10) == called
    assert say(trials.STEADY, called, last_turn=None) is None
    waiting = OwnNodeFacts(node="me", trial=trials.WAITING, last_turn=None)
    assert build_own_entry(board(called), waiting, now="2026-01-03T00:21:00Z") is None


def test_own_malformed_entry_is_rewritten_or_removed() -> None:
    unread = make_entry(node="me", kind=BoardReportKind.TRYING, at="", update=ANY_UPDATE)
    assert say(trials.TRYING, unread) == TRYING
    assert say(trials.STEADY, unread) is None


# --- what a rehearsal refused -------------------------------------------------------------------


PROGRAM = NewlyRefusedProgram(name="sock.o", program="cil_sock", why="EINVAL: no", shipped=True)
SHOWN = RehearsalResult(
    fingerprint=trials.NEW.boot_set.fingerprint, release="", programs="", at="", refused=(PROGRAM,)
)
REFUSING = replace(
    NEXT_BOOT,
    changes=list_rehearsal_failures_as_changes(SHOWN),
    parts=NEW.parts,
    node_group=NEW.node_group,
)
REFUSED = replace(trials.STEADY, refused=trials.REFUSED)


def test_failed_rehearsal_is_reported_as_refused_with_reason() -> None:
    why = "in a rehearsal its kernel refused the CNI's program cil_sock of sock.o (EINVAL: no)"
    told = replace(mine(BoardReportKind.REFUSED), node="", why=why)
    assert build_rehearsal_refusal_report(REFUSED, REFUSING) == told


@pytest.mark.parametrize(
    ("trial", "next_boot"),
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
def test_refusal_is_reported_only_for_failed_rehearsal_of_wanted_boot_set(
    trial: Trial, next_boot: NextBoot | None
) -> None:
    assert build_rehearsal_refusal_report(trial, next_boot) is None


# --- what still holds beside it -----------------------------------------------------------------

NEWER = BoardUpdate(parts=("kernel 3",), node_group="ice")
SECOND = LastTakenTurn(fingerprint=trials.OTHER.boot_set.fingerprint, update=NEWER, at=at(60))
TRYING_NEWER = replace(
    says("me", BoardReportKind.TRYING, 60, "kernel 3"),
    boot_set=short_fingerprint(SECOND.fingerprint),
)
FAILED = flat_replace(trials.RECOVERED, phase=trials.WAITING.phase, candidate=trials.OTHER)
"""The first candidate has failed, and another one is armed."""


def me(trial: Trial, last_turn: LastTakenTurn | None) -> OwnNodeFacts:
    return OwnNodeFacts(node="me", trial=trial, last_turn=last_turn)


def goes(trial: Trial, *said: Entry, size: int = 0) -> Entry:
    """Give what a node says that has permission for the second candidate."""
    this = replace(me(trial, CLAIM), wanted=SECOND.update)
    entry = build_entry_for_permitted_trial(replace(board(*said), size=size), this, SECOND)
    assert entry is not None
    return entry


def later(trial: Trial, said: Entry, minute: int = 90) -> tuple[Entry, ...]:
    """Give what the node says at its next look."""
    entry = build_own_entry(board(said), me(trial, SECOND), now=at(minute))
    return entry.all_reports if entry else ()


@pytest.mark.parametrize("told", [BAD, TRYING], ids=["was told", "was not told yet"])
def test_earlier_failure_stays_in_entry_during_next_trial(told: Entry) -> None:
    entry = goes(FAILED, told)
    assert entry.all_reports == (TRYING_NEWER, BAD)
    seen = board(entry)
    assert decide_permission(seen, "other", NEW, now=at(61)).answer is BoardAnswer.FAILED
    assert decide_permission(seen, "other", NEWER, now=at(61)).why == "me tries it first"


def test_failure_entry_survives_host_reinstall_until_retry() -> None:
    assert build_own_entry(board(BAD), me(Trial(), None), now=at(90)) == BAD
    forgiven = step(Trial(), Retried(at=at(91)), trials.ARMED).trial
    assert build_own_entry(board(BAD), me(forgiven, None), now=at(92)) is None


@pytest.mark.parametrize("said", [BoardReportKind.WORSE, BoardReportKind.REFUSED])
def test_retry_removes_all_earlier_entries_of_the_node(said: BoardReportKind) -> None:
    entry = goes(FAILED, replace(mine(said, 20), why="bad"))
    trial = step(FAILED, Retried(at=at(70)), trials.ARMED).trial
    assert later(trial, entry) == ()


def test_soak_failure_is_kept_until_failed_boot_set_is_sound_again() -> None:
    broke = replace(mine(BoardReportKind.WORSE, 30), why="because worse")
    trial = flat_replace(BROKEN, phase=trials.WAITING.phase, candidate=trials.OTHER)
    entry = goes(trial, broke)
    assert entry.all_reports == (TRYING_NEWER, broke)
    back = replace(FAILED, condemned=(trials.condemned(trials.OTHER),), running=trials.NEW)
    assert broke in later(replace(back, judged=None), entry)
    assert broke not in later(replace(back, judged=trials.SOUND), entry)


def test_operator_rollback_turns_earlier_success_into_failure() -> None:
    other = altered(TRYING_NEWER, kind=BoardReportKind.WORSE, earlier=(SOUND,))
    wish = RolledBack(at=at(90), boot=BootId(BLESSED.boot), why="dns is slow")
    trial = step(replace(BLESSED, condemned=(trials.condemned(trials.OTHER),)), wish, trials.ARMED)
    words = "rolled back by the operator: dns is slow"
    assert replace(mine(BoardReportKind.WORSE, 90), why=words, is_unhealthy=True) in later(
        trial.trial, other
    )


def test_new_result_replaces_earlier_entry_for_same_change() -> None:
    """The operator had it tried again with another initrd."""
    again = replace(SECOND, update=NEW)
    entry = build_entry_for_permitted_trial(
        board(BAD), replace(me(FAILED, CLAIM), wanted=NEW), again
    )
    assert entry is not None
    assert [each.kind for each in entry.all_reports] == [
        BoardReportKind.TRYING,
        BoardReportKind.WORSE,
    ]
    good = flat_replace(BLESSED, known_good=trials.OTHER.boot_set, running=trials.OTHER)
    said = build_own_entry(board(entry), me(good, again), now=at(90))
    assert said is not None
    assert [each.kind for each in said.all_reports] == [BoardReportKind.SOUND]


def test_rehearsal_refusal_does_not_replace_failure_entry() -> None:
    refused = replace(says("", BoardReportKind.REFUSED, 80), why="its kernel refused a program")
    said = build_own_entry(board(BAD), replace(me(FAILED, SECOND), refused=refused), now=at(90))
    assert said is not None
    assert [each.kind for each in said.all_reports] == [
        BoardReportKind.WORSE,
        BoardReportKind.REFUSED,
    ]


def test_second_failure_is_reported_with_its_own_reason() -> None:
    again = replace(FAILED.condemned[0], at=at(50), why="it hangs")
    trial = replace(trials.RECOVERED, condemned=(again,), forgiven_at=at(30))
    said = build_own_entry(board(BAD), me(trial, CLAIM), now=at(60))
    assert said == replace(BAD, at=at(50), why="it hangs")


# --- proofs -------------------------------------------------------------------------------------


def test_confirmed_success_stays_in_entry_during_next_trial_unless_board_is_large() -> None:
    trial = flat_replace(BLESSED, phase=trials.WAITING.phase, candidate=trials.OTHER)
    assert goes(trial, SOUND).all_reports == (TRYING_NEWER, SOUND)
    fresh = mine(BoardReportKind.SOUND, 31)
    assert goes(trial, fresh).all_reports == (TRYING_NEWER,)
    assert goes(trial, SOUND, size=CROWDED + 1).all_reports == (TRYING_NEWER,)
    assert goes(FAILED, BAD, size=CROWDED + 1).all_reports == (TRYING_NEWER, BAD)


def test_node_with_several_matching_reports_is_counted_once() -> None:
    both = says("a", BoardReportKind.SOUND, 1, FIRMWARE, KERNEL)
    seen = board(
        replace(both, earlier=(says("a", BoardReportKind.SOUND, 0),)),
        says("b", BoardReportKind.TRYING, 80),
    )
    assert decide_permission(seen, "me", NEW, now=at(90)).why == "b tries it first"
    bad = replace(
        says("a", BoardReportKind.WORSE),
        earlier=(says("a", BoardReportKind.WORSE, 0, FIRMWARE, KERNEL),),
    )
    assert decide_permission(board(bad), "me", NEW, now=at(90)).why == "it failed on a"


# --- room ---------------------------------------------------------------------------------------


def test_oversized_entry_is_trimmed_in_favour_of_newest_failures() -> None:
    long = "x" * 150
    failures = [says("me", BoardReportKind.WORSE, n, f"kernel {n} {long}") for n in range(30)]
    proofs = [says("me", BoardReportKind.SOUND, 100 + n, f"kernel {n}") for n in range(5)]
    entry = merge_reports_into_entry(TRYING, *proofs, *failures)
    assert entry is not None
    assert len(serialize_entry(entry).encode()) <= MAX_ENTRY_BYTES
    kept = [each for each in entry.all_reports if each.kind is BoardReportKind.WORSE]
    assert kept == failures[::-1][: len(kept)]
    assert 10 < len(kept) < 20
    assert entry.kind is BoardReportKind.TRYING


def test_entry_with_earlier_reports_survives_round_trip() -> None:
    entry = goes(FAILED, replace(BAD, unless=(FIRMWARE,)))
    read: Board = parse_board({"node.me": serialize_entry(entry)}, "1")
    assert (read.entries, read.unread) == ((entry,), ())


@pytest.mark.parametrize(
    ("part", "release", "blame", "is_reported"),
    [
        (KERNEL, "1", None, False),
        (FIRMWARE, "1", None, False),
        (FIRMWARE, "6.1-good", None, True),
        (FIRMWARE, "6.1-good", Blame(parts=(FIRMWARE,)), True),
        (FIRMWARE, "6.1-good", Blame(parts=("microcode cpu 0x1",)), False),
        ("firmware x20 ab", "6.1-good", Blame(parts=(FIRMWARE,)), True),
    ],
)
def test_failure_of_another_update_is_not_held_against_the_permitted_one(
    part, release, blame, is_reported
) -> None:
    failed = replace(trials.condemned(trials.OTHER), at=at(11), release=release, blame=blame)
    trial = flat_replace(trials.BACK, candidate=trials.OTHER, condemned=(failed,))
    last_turn = replace(CLAIM, update=replace(CLAIM.update, parts=(part,)))
    entry = build_own_entry(
        board(), OwnNodeFacts(node="me", trial=trial, last_turn=last_turn), now=at(60)
    )
    assert (entry is not None) is is_reported
