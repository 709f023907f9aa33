"""What the board shows of a node's failure, and when other nodes may try that update again."""

from dataclasses import replace

import pytest

from tests.unit.core.trial.samples import AT, IN_DOUBT, WORSE, seen
from tests.unit.core.trial.updates import KERNEL, NIC, after, logged, passes, rolled_back, update
from tests.unit.features.fleet.rules.samples import at, board
from trialboot.core.record_codec import to_json_value
from trialboot.core.rollout.board import NodeObjectFacts
from trialboot.core.rollout.board_entries import Trying
from trialboot.core.status_enums import BoardAnswer
from trialboot.core.trial.events import Retried
from trialboot.core.update.firmware_parts import group_by_content
from trialboot.core.update.update_on_board import BoardUpdate
from trialboot.features.fleet.rules.board.board_format import parse_board, serialize_entry
from trialboot.features.fleet.rules.entries.board_entry import build_own_entry
from trialboot.features.fleet.rules.own_node_facts import OwnNodeFacts
from trialboot.features.fleet.rules.trials.failed_firmware import list_firmware_failures
from trialboot.features.fleet.rules.trials.trial_report import build_failure_report
from trialboot.features.fleet.rules.trials.turn_decision import decide_permission
from trialboot.features.fleet.rules.turns.turn_reservation import is_second_trial_armed

NEW, BOTH, MERGED = update(KERNEL), update(KERNEL, NIC), "firmware x20 ab"
ALONE = BoardUpdate(parts=(KERNEL,), node_group="ice", cni=("cni cilium 1",))


def report(trial, *parts, number=0):
    failed = trial.condemned[number]
    candidate = replace(ALONE, parts=parts or failed.blame.parts)
    return build_failure_report(trial, failed, Trying(node="a", at=AT, update=candidate))


def entry_after(before, trial):
    this = OwnNodeFacts(node="a", trial=trial, last_turn=None, wanted=ALONE)
    return build_own_entry(board(before), this, now=at(600))


def answer(found, node, candidate=ALONE):
    return decide_permission(found, node, candidate, now=at(600)).answer


@pytest.mark.parametrize(
    ("verdict", "parts"),
    [
        (WORSE, (NIC, MERGED, KERNEL)),
        (logged("ice.pkg is bad"), (NIC, MERGED)),
        (replace(WORSE, refused_programs="1"), (KERNEL,)),
        (replace(IN_DOUBT, refused_programs="1"), (MERGED, KERNEL)),
    ],
)
def test_report_names_the_suspects(verdict, parts):
    assert report(rolled_back(BOTH, verdict), MERGED, KERNEL).update.parts == parts


def test_only_nodes_where_it_has_failed_try_the_kernel_without_the_firmware():
    trial = after(rolled_back(BOTH), seen(NEW))
    whole = report(trial)
    assert entry_after(whole, trial) == whole
    found = board(whole, replace(whole, node="b"))
    assert [answer(found, node) for node in "abc"] == [
        BoardAnswer.GO,
        BoardAnswer.GO,
        BoardAnswer.FAILED,
    ]
    assert entry_after(whole, passes(NEW, trial)).update.parts == (NIC,)
    assert entry_after(whole, rolled_back(NEW, trial=trial)).update.parts == (KERNEL,)
    assert report(rolled_back(NEW, trial=trial), NIC) is None


def test_accept_and_another_cni_withdraw_one_report():
    trial = rolled_back(NEW, trial=rolled_back(update("kernel 1"), logged("oops")))
    earlier = report(trial)
    entry = replace(report(trial, number=1), earlier=(earlier,))
    for event in (Retried(at=AT, only=NEW.boot_set.fingerprint), seen(update("x", cni=2))):
        assert entry_after(entry, after(trial, event)) == earlier


def test_failure_of_a_deleted_node_ends_with_the_cni_of_the_asking_one():
    found = board(*parse_board({"node.a": serialize_entry(report(rolled_back(NEW)))}, "1").entries)
    gone = replace(found, nodes=NodeObjectFacts(gone=frozenset("a")))
    upgraded = replace(ALONE, cni=("cni cilium 2",))
    assert answer(gone, "b") is answer(found, "b", upgraded) is BoardAnswer.FAILED
    assert answer(gone, "b", upgraded) is BoardAnswer.GO
    assert to_json_value(upgraded)["cni"] == []


def test_failure_without_known_suspects_is_reported_whole():
    trial = rolled_back(replace(BOTH, update=None))
    assert report(trial, NIC, KERNEL).update.parts == (NIC, KERNEL)


@pytest.mark.parametrize(
    ("wanted", "asks"),
    [
        (NEW, True),
        (update(KERNEL, NIC, cni=2), True),
        (update("kernel 3"), False),
        (update(), False),
    ],
)
def test_node_asks_for_the_reboot_that_no_package_asks_for(wanted, asks):
    assert is_second_trial_armed(after(rolled_back(BOTH), seen(wanted))) is asks


@pytest.mark.parametrize(("count", "is_listed"), [(0, False), (1, True), (13, False)])
def test_other_nodes_learn_the_content_of_a_compressed_file_if_there_is_room(count, is_listed):
    names, tried = [f"firmware name-{number} 1" for number in range(count)], update(NIC)
    packed = replace(tried.update, plain_names=tuple((NIC, name) for name in names))
    text = serialize_entry(report(rolled_back(replace(tried, update=packed))))
    (failure,) = list_firmware_failures(parse_board({"node.a": text}, "1"), "b", at(600))
    assert failure.contents == (tuple(group_by_content(names)) if is_listed else ())
