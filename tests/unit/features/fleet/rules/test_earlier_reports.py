"""What becomes of a node's reports once it has gone on to other changes."""

from dataclasses import replace

import pytest

from tests.unit.core.trial import samples as trials
from tests.unit.core.trial.flat import flat_replace
from tests.unit.features.fleet.rules.nodes import (
    BLESSED,
    CLAIM,
    NOT_SURE,
    RECOVERED,
    WAITING,
    this_node,
)
from tests.unit.features.fleet.rules.own_entries import SOUND, TRYING, mine, others, soaking
from tests.unit.features.fleet.rules.samples import FIRMWARE, KERNEL, NEW, altered, at, board, says
from trialboot.core.rollout.board import BoardSettings
from trialboot.core.status_enums import BoardReportKind, Phase
from trialboot.features.fleet.rules.entries.board_entry import build_own_entry
from trialboot.features.fleet.rules.entries.merge_reports import merge_reports_into_entry
from trialboot.features.fleet.rules.polls.entry_and_permission import (
    build_state_for_next_poll,
    decide_entry_and_permission,
    without_stale_running_boot_set,
)
from trialboot.features.fleet.rules.polls.poll_state import PollState

NOW = at(600)
BOTH = replace(NEW, parts=(FIRMWARE, KERNEL))
FAILURE = replace(mine(BoardReportKind.WORSE, 30), why="bad")
FIRMWARE_ONLY = replace(NEW, parts=(FIRMWARE,))


def entry_after(own, trial=trials.STEADY, *more, last_turn=None, **facts):
    return build_own_entry(
        board(own, *more), this_node(trial, last_turn=last_turn, **facts), now=NOW
    )


@pytest.mark.parametrize(
    ("trial", "expected"),
    [
        (replace(trials.STEADY, forgiven_at=at(29)), FAILURE),
        (replace(trials.STEADY, forgiven_at=at(30)), None),
        (NOT_SURE, FAILURE),
        (BLESSED, None),
        (WAITING, None),
        (RECOVERED, FAILURE),
    ],
)
def test_failure_stays_until_it_is_forgiven_or_its_boot_set_is_armed_or_sound(trial, expected):
    assert entry_after(FAILURE, trial) == expected


def test_failure_keeps_its_first_time_and_reason():
    first = replace(FAILURE, why="in other words")
    assert entry_after(first, RECOVERED, last_turn=CLAIM) == entry_after(first, RECOVERED) == first


@pytest.mark.parametrize(
    ("said", "left"),
    [
        (BoardReportKind.WORSE, FIRMWARE_ONLY),
        (BoardReportKind.REFUSED, FIRMWARE_ONLY),
        (BoardReportKind.SOUND, BOTH),
    ],
)
def test_only_failures_make_way_for_the_armed_candidate(said, left):
    report = says("me", said, 0, *BOTH.parts)
    assert entry_after(report, WAITING, wanted=NEW) == replace(report, update=left)


def test_exception_to_a_failure_stays_after_its_trial():
    narrowed = replace(FAILURE, unless=(FIRMWARE,))
    assert entry_after(narrowed, RECOVERED) == narrowed


def test_idle_success_owes_no_recheck_once_the_node_has_moved_on():
    idle = replace(SOUND, idle=True)
    assert entry_after(idle) == replace(idle, rechecked=True)


@pytest.mark.parametrize(("part", "inconclusive_count"), [(KERNEL, 0), (FIRMWARE, 1)])
def test_stalled_soak_that_was_left_becomes_a_failure_of_either_kind(part, inconclusive_count):
    stalled = altered(mine(BoardReportKind.SOUND, 20, part), soaking=True, boot="b", why="no pods")
    assert entry_after(stalled) == replace(
        says("me", BoardReportKind.WORSE, 20, part),
        why="no pods",
        inconclusive_count=inconclusive_count,
    )


def test_entry_keeps_its_four_newest_successes():
    successes = [
        says("me", BoardReportKind.SOUND, minute, f"kernel {minute}") for minute in (5, 4, 3, 2, 1)
    ]
    assert merge_reports_into_entry(*reversed(successes)).all_reports == tuple(successes[:4])


def test_report_stays_on_the_board_after_sixteen_proofs():
    assert entry_after(SOUND, BLESSED, *others(BoardReportKind.SOUND), last_turn=CLAIM) == SOUND


def test_trial_is_reported_despite_sixteen_proofs_without_load():
    idle = board(*(replace(each, idle=True) for each in others(BoardReportKind.SOUND)))
    assert build_own_entry(idle, this_node(trials.TRYING), now=NOW) == TRYING


def test_reservation_for_the_next_change_does_not_hide_a_failure():
    trial = flat_replace(RECOVERED, phase=Phase.ARMED, candidate=trials.OTHER)
    this = this_node(trial, wanted=FIRMWARE_ONLY, reserved=NOW)
    assert build_own_entry(board(), this, now=NOW).earlier == (replace(FAILURE, at=at(0)),)


def test_later_failure_is_not_blamed_on_a_change_that_was_kept():
    later = replace(trials.condemned(trials.THIRD), at=at(500))
    trial = flat_replace(
        BLESSED, known_good=trials.OTHER.boot_set, previous=trials.NEW.boot_set, condemned=(later,)
    )
    assert entry_after(SOUND, trial, last_turn=CLAIM) == SOUND


def test_success_is_reported_without_a_previous_known_good():
    assert entry_after(TRYING, flat_replace(BLESSED, previous=None), last_turn=CLAIM) == soaking(
        600
    )


def test_other_boot_set_with_the_same_change_soaks_anew():
    assert entry_after(
        replace(SOUND, boot_set="0123456789ab"), BLESSED, last_turn=CLAIM
    ) == soaking(600)


@pytest.mark.parametrize(
    "trial",
    [NOT_SURE, replace(NOT_SURE, forgiven_at=at(25)), replace(BLESSED, judged=trials.IN_DOUBT)],
)
def test_failure_in_a_soak_yields_only_to_a_sound_verdict_or_a_later_retry(trial):
    assert entry_after(FAILURE, trial, last_turn=CLAIM) == FAILURE


def test_retry_leaves_a_healthy_soak_alone():
    assert entry_after(
        soaking(20), replace(BLESSED, forgiven_at=at(25)), last_turn=CLAIM
    ) == soaking(20)


def test_next_poll_remembers_a_written_soak_as_it_is():
    found, this = board(soaking(20), rules=BoardSettings(soak=7200)), this_node(BLESSED)
    result = decide_entry_and_permission(found, this, now=at(60))
    assert build_state_for_next_poll(
        found, this, result, boot=BLESSED.boot, now=at(60)
    ) == PollState(boot=BLESSED.boot, entry=soaking(20), soak=7200)


def test_verdict_of_the_last_boot_is_not_used():
    assert without_stale_running_boot_set(BLESSED, "next") == replace(
        BLESSED, running=None, judged=None
    )
