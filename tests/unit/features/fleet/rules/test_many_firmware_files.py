"""What the board makes of an update with more firmware files than an entry has room for."""

from dataclasses import replace

import pytest

from tests.unit.core.trial.samples import AT, WORSE, seen
from tests.unit.core.trial.updates import KERNEL, NIC, after, logged, passes, rolled_back, update
from tests.unit.features.fleet.rules.samples import at, board, says
from trialboot.core.rollout.board import BoardSettings, LastTakenTurn, NodeObjectFacts
from trialboot.core.rollout.board_entries import Proven, Trying
from trialboot.core.status_enums import BoardAnswer, BoardReportKind
from trialboot.core.update.update_on_board import BoardUpdate
from trialboot.features.fleet.rules.board.board_format import (
    MAX_ENTRY_BYTES,
    parse_board,
    serialize_entry,
)
from trialboot.features.fleet.rules.entries.board_entry import build_own_entry
from trialboot.features.fleet.rules.own_node_facts import OwnNodeFacts
from trialboot.features.fleet.rules.trials.failed_firmware import list_firmware_failures
from trialboot.features.fleet.rules.trials.recall import find_recall_of_known_good
from trialboot.features.fleet.rules.trials.trial_report import build_failure_report
from trialboot.features.fleet.rules.trials.turn_decision import decide_permission

GPUS = tuple(f"firmware amdgpu/chip{number}.bin 1" for number in range(227))
NAMED = logged("ice.pkg is bad")


def merged(digest, *files, node_group="gpu"):
    parts = (f"firmware x{len(files)} {digest}",)
    return BoardUpdate(parts=parts, node_group=node_group, unmerged=files, loads_firmware=True)


ALL, REST = merged("a", NIC, *GPUS), merged("b", *GPUS)
OTHER, PLAIN = (
    merged("c", NIC, *GPUS[:20], node_group="other"),
    BoardUpdate(parts=(NIC,), node_group="plain"),
)


def on_board(entry):
    text = serialize_entry(entry)
    assert len(text.encode()) <= MAX_ENTRY_BYTES
    return parse_board({f"node.{entry.node}": text}, "1").entries[0]


def fail(verdict, tried=ALL):
    trial = rolled_back(update(*tried.unmerged), verdict)
    turn = Trying(node="a", at=AT, update=tried)
    return trial, on_board(build_failure_report(trial, trial.condemned[0], turn))


def answer(found, candidate, node="b"):
    return decide_permission(found, node, candidate, now=at(600)).answer


def held(found):
    return [each.parts for each in list_firmware_failures(found, "b", at(600))]


@pytest.mark.parametrize("verdict", [NAMED, WORSE])
def test_suspect_file_stops_each_node_that_has_it(verdict):
    found = board(fail(verdict)[1])
    older_release = BoardUpdate(parts=ALL.parts, node_group=ALL.node_group)
    assert {answer(found, each) for each in (ALL, OTHER, PLAIN, older_release)} == {
        BoardAnswer.FAILED
    }
    assert answer(found, ALL, node="a") is BoardAnswer.FAILED


def test_only_the_named_file_is_held_back_and_the_others_arrive():
    trial, report = fail(NAMED)
    assert held(board(report)) == [(NIC,)]
    assert answer(board(report), REST) is BoardAnswer.GO
    this = OwnNodeFacts(node="a", trial=trial, last_turn=None)
    assert build_own_entry(board(report), this, now=at(600)) == report


def test_all_files_stay_suspect_if_only_some_have_room():
    assert held(board(fail(WORSE)[1])) == [(NIC, *ALL.parts)]


def test_folder_is_named_whole_or_not_at_all():
    long = [f"firmware long/{'n' * 300}{number} 1" for number in range(4)]
    short = [f"firmware short/{number} 1" for number in range(5)]
    tried = merged("d", *long, *short, *GPUS)
    assert fail(WORSE, tried)[1].update.parts == (*short, *tried.parts)


def test_failure_of_one_file_stops_a_node_that_has_it_among_many():
    assert answer(board(says("a", BoardReportKind.WORSE, 0, NIC)), ALL) is BoardAnswer.FAILED


def test_named_file_is_free_for_good_once_the_failed_node_tries_it_again():
    trial, report = fail(WORSE)
    newer = merged("e", NIC, *(part.replace(" 1", " 2") for part in GPUS))
    wanted = update(*newer.unmerged)
    this = OwnNodeFacts(node="a", trial=after(trial, seen(wanted)), last_turn=None, wanted=newer)
    narrowed = on_board(build_own_entry(board(report), this, now=at(600)))
    assert answer(board(narrowed), newer) is BoardAnswer.GO
    later = OwnNodeFacts(node="a", trial=passes(wanted, trial), last_turn=None)
    assert build_own_entry(board(narrowed), later, now=at(600)).update.parts == ALL.parts


def test_deleted_nodes_failure_ends_only_with_another_version_of_the_named_file():
    found = replace(board(fail(NAMED)[1]), nodes=NodeObjectFacts(gone=frozenset("a")))
    assert answer(found, OTHER) is BoardAnswer.FAILED


def test_kernel_is_not_blamed_for_the_same_files_that_fail_alone():
    with_kernel = says("c", BoardReportKind.WORSE, 0, *ALL.parts, KERNEL)
    kernel = BoardUpdate(parts=(KERNEL,), node_group="ice")
    assert answer(board(with_kernel), kernel) is BoardAnswer.FAILED
    assert answer(board(with_kernel, fail(NAMED)[1]), kernel) is BoardAnswer.GO


def test_success_with_a_merged_part_clears_its_files_for_that_node_group():
    passed = Proven(node="c", at=at(0), update=OTHER)
    found = board(fail(NAMED)[1], passed)
    (failure,) = list_firmware_failures(found, "b", at(600))
    assert failure.works_with == (("other", *OTHER.parts),)
    assert answer(found, OTHER) is BoardAnswer.GO


def test_recall_finds_a_file_among_many():
    rules = BoardSettings(recall=("firmware ice-2.pkg",))
    assert [answer(board(rules=rules), x) for x in (ALL, REST)] == [
        BoardAnswer.FAILED,
        BoardAnswer.GO,
    ]
    trial = passes(update(*ALL.unmerged))
    claim = LastTakenTurn(fingerprint=trial.known_good.fingerprint, update=ALL, at=AT)
    assert find_recall_of_known_good(rules, trial, claim).part == rules.recall[0]
