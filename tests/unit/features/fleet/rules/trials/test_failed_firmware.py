"""What the board makes of firmware, microcode and hardware, also beside released nodes."""

import json
from dataclasses import replace

import pytest

from tests.unit.core.trial.flat import flat_trial
from tests.unit.core.trial.samples import target
from tests.unit.core.update.snapshots import BEFORE
from tests.unit.features.fleet.rules.samples import (
    FIRMWARE,
    KERNEL,
    ROOMY,
    altered,
    at,
    board,
    says,
)
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.rollout.board import BoardSettings, BoardUpdate, NodeObjectFacts
from trialboot.core.status_enums import BoardAnswer, BoardReportKind, Phase
from trialboot.core.trial.held_back_firmware import expand_recalls_to_firmware_failures
from trialboot.core.trial.state import Trial
from trialboot.core.update.modules_and_devices import ModulesForDevice
from trialboot.features.fleet.rules.board.board_format import parse_board, serialize_entry
from trialboot.features.fleet.rules.board.update_identity import (
    compute_hardware_id,
    identify_changed_parts,
)
from trialboot.features.fleet.rules.entries.board_entry import build_own_entry
from trialboot.features.fleet.rules.own_node_facts import OwnNodeFacts
from trialboot.features.fleet.rules.polls.entry_and_permission import must_list_nodes
from trialboot.features.fleet.rules.trials.failed_firmware import list_firmware_failures
from trialboot.features.fleet.rules.trials.turn_decision import decide_permission

CPU = "microcode 06-55-07 0x2"
ALONE, BOTH = (
    says("a", BoardReportKind.WORSE, 0, FIRMWARE),
    says("b", BoardReportKind.WORSE, 0, FIRMWARE, KERNEL),
)


def answer(found, *parts, node_group="ice", **more):
    return decide_permission(
        found, "me", BoardUpdate(parts=parts, node_group=node_group), now=at(600), **more
    ).answer


def proofs(count, *parts, node_group="ice"):
    tried = BoardUpdate(parts=parts or (KERNEL,), node_group=node_group, loads_firmware=True)
    return [
        altered(says(f"{node_group}{n}", BoardReportKind.SOUND, n), update=tried)
        for n in range(count)
    ]


@pytest.mark.parametrize(
    ("report", "found"),
    [
        (ALONE, [(True, "")]),
        (says("a", BoardReportKind.WORSE, 0, "initrd 1 ab", CPU), [(True, "")]),
        (BOTH, [(False, "2")]),
        (altered(ALONE, inconclusive_count=1), [(False, "")]),
        (says("a", BoardReportKind.TRYING, 0, CPU), [(False, "")]),
        (says("a", BoardReportKind.TRYING, 599, CPU), []),
        (altered(ALONE, shared=True), []),
        (altered(ALONE, node="me"), []),
        (altered(ALONE, update=BoardUpdate(parts=(), node_group="")), []),
        (altered(BOTH, kind=BoardReportKind.REFUSED), []),
        (says("a", BoardReportKind.WORSE), []),
    ],
)
def test_failures_and_silences_with_firmware_are_listed(report, found):
    failures = list_firmware_failures(board(report), "me", at(600))
    assert [(each.is_proven, each.release) for each in failures] == found


@pytest.mark.parametrize(
    ("report", "count", "limit", "is_cleared"),
    [(ALONE, 16, 1, False), (ALONE, 15, 2, False), (ALONE, 16, 2, True), (BOTH, 1, 1, False)],
)
def test_successes_clear_firmware_for_their_own_kind(report, count, limit, is_cleared):
    entries = (
        *proofs(count, FIRMWARE),
        *proofs(1, FIRMWARE, node_group="b"),
        *proofs(1, CPU, node_group="c"),
    )
    idle = altered(*proofs(1, FIRMWARE, node_group="d"), idle=True)
    unloaded = says("e", BoardReportKind.SOUND, 0, FIRMWARE, node_group="e")
    found = board(report, idle, unloaded, *entries, rules=BoardSettings(failures=limit))
    (failure,) = list_firmware_failures(found, "me", at(600))
    assert failure.works_on == ("b", "ice")[: 1 + is_cleared]


def test_node_at_rest_looks_whether_those_who_clear_firmware_are_alive():
    this, other = (
        OwnNodeFacts(node="me", trial=Trial(), last_turn=None),
        proofs(1, FIRMWARE, node_group="b"),
    )
    assert must_list_nodes(board(ALONE, *other), this, at(600))
    assert not must_list_nodes(board(ALONE), this, at(600))
    assert not must_list_nodes(board(BOTH, *other), this, at(600))


def test_recalled_microcode_is_left_behind():
    rules = parse_board({"recall": "microcode 06-55-07, 6.12.9"}, "1").rules
    failures = list_firmware_failures(board(rules=rules), "me", at(600))
    assert [
        each.parts for each in expand_recalls_to_firmware_failures(failures, (FIRMWARE, CPU))
    ] == [(CPU,)]


def test_kernel_is_not_blamed_for_firmware_that_fails_alone():
    assert answer(board(ALONE, BOTH), KERNEL) is BoardAnswer.GO
    assert answer(board(BOTH), KERNEL) is BoardAnswer.FAILED
    assert answer(board(altered(ALONE, inconclusive_count=1), BOTH), KERNEL) is BoardAnswer.FAILED
    assert (
        answer(board(altered(ALONE, unless=(KERNEL,)), BOTH), FIRMWARE, KERNEL)
        is BoardAnswer.FAILED
    )
    larger = says("a", BoardReportKind.WORSE, 0, FIRMWARE, CPU)
    assert answer(board(larger, BOTH), KERNEL) is BoardAnswer.FAILED
    initrd = says("a", BoardReportKind.WORSE, 0, "initrd 1 ab", CPU)
    assert answer(board(initrd), "initrd 1 ab") is BoardAnswer.FAILED


def test_firmware_that_failed_with_a_kernel_is_tried_alone_after_the_next_kernels_soak():
    later = says("me", BoardReportKind.SOUND, 9, "kernel 3")
    assert answer(board(BOTH, later), FIRMWARE) is BoardAnswer.GO
    assert answer(board(BOTH, altered(later, soaking=True)), FIRMWARE) is BoardAnswer.WAIT
    assert answer(board(altered(later, soaking=True)), "kernel 4") is BoardAnswer.GO
    assert answer(board(altered(later, soaking=True, why="cordoned")), FIRMWARE) is BoardAnswer.GO
    assert answer(board(BOTH, later), FIRMWARE, KERNEL) is BoardAnswer.FAILED
    assert answer(board(ALONE, later), FIRMWARE) is BoardAnswer.FAILED
    assert (
        answer(board(altered(BOTH, kind=BoardReportKind.REFUSED), later), FIRMWARE)
        is BoardAnswer.FAILED
    )
    for other in (
        altered(later, at=at(0)),
        altered(later, kind=BoardReportKind.NEXT),
        says("c", BoardReportKind.SOUND, 9),
    ):
        assert answer(board(BOTH, other), FIRMWARE) is BoardAnswer.FAILED


def test_own_failure_keeps_its_firmware_while_that_waits_for_its_trial():
    trial = flat_trial(phase=Phase.ARMED, candidate=target("new"))
    this = OwnNodeFacts(node="b", trial=trial, last_turn=None, wanted=ALONE.update)
    later = says("c", BoardReportKind.SOUND, 9, "kernel 3")
    assert build_own_entry(board(BOTH, later), this, now=at(600)) == BOTH
    assert build_own_entry(board(BOTH), this, now=at(600)).update.parts == (KERNEL,)


def test_deleted_node_does_not_hold_back_mended_firmware():
    parts = ("firmware ice 3", KERNEL)
    gone = NodeObjectFacts(gone=frozenset("ab"))
    assert answer(board(BOTH), *parts) is BoardAnswer.FAILED
    assert answer(replace(board(BOTH), nodes=gone), *parts) is BoardAnswer.GO
    assert answer(replace(board(BOTH), nodes=gone), FIRMWARE, KERNEL) is BoardAnswer.FAILED
    assert answer(replace(board(ALONE), nodes=gone), FIRMWARE) is BoardAnswer.FAILED


@pytest.mark.parametrize(
    ("said", "expected"),
    [(BoardReportKind.TRYING, BoardAnswer.WAIT), (BoardReportKind.WORSE, BoardAnswer.FAILED)],
)
def test_microcode_does_not_ride_on_a_proven_kernel(said, expected):
    assert answer(board(*proofs(16), says("a", said, 599, CPU)), KERNEL, CPU) is expected


def test_released_nodes_read_their_own_kind_in_a_new_entry():
    entry = says("a", BoardReportKind.WORSE, node_group="ice.xeon")
    text = serialize_entry(entry)
    assert json.loads(text)["like"] == "ice"
    assert parse_board({"node.a": text}, "1").entries == (entry,)


@pytest.mark.parametrize(
    ("own", "failed", "counts"),
    [("ice.xeon", "ice", True), ("ice", "ice.xeon", True), ("ice.xeon", "ice.epyc", False)],
)
def test_failure_without_known_hardware_counts_for_any(own, failed, counts):
    found = board(*proofs(3, node_group=own), says("a", BoardReportKind.WORSE, node_group=failed))
    assert answer(found, KERNEL, node_group=own) is (
        BoardAnswer.FAILED if counts else BoardAnswer.GO
    )


@pytest.mark.parametrize("node_group", ["ice", "ice.epyc"])
def test_other_or_unknown_hardware_vouches_for_no_second_node(node_group):
    found = board(
        *proofs(16, node_group=node_group),
        says("a", BoardReportKind.TRYING, 599, node_group="ice.xeon"),
    )
    assert answer(found, KERNEL, node_group="ice.xeon") is BoardAnswer.WAIT


def test_worker_with_other_hardware_still_goes_before_the_control_plane():
    worker = altered(says("w", BoardReportKind.NEXT, 599, node_group="ice.epyc"), is_offer=True)
    asks = {"node_group": "ice.xeon", "control_plane": True}
    assert answer(board(worker), KERNEL, **asks) is BoardAnswer.WAIT
    assert (
        answer(board(worker, *proofs(1, node_group="ice.epyc"), rules=ROOMY), KERNEL, **asks)
        is BoardAnswer.GO
    )


def test_kind_has_processor_disk_controller_and_gpu_but_no_other_card():
    def kind(*cards, processor="xeon"):
        form = "pci:v00001000d0000000{}sv00000000sd00000000bc{}i00"
        return compute_hardware_id(
            processor, [ModulesForDevice(alias=form.format(*c), modules=()) for c in cards]
        )

    cards = [(1, "01sc04"), (2, "01sc04"), (3, "03sc02"), (4, "01sc08")]
    assert len({kind(), kind(processor="epyc"), *map(kind, cards)}) == 6
    assert kind((4, "01sc08")) == kind((5, "01sc08"), (6, "0Csc03"))
    assert compute_hardware_id(Unknown("a"), Unknown("b")) == kind(processor="")


def test_microcode_alone_shares_its_initrd_with_released_nodes():
    rebuilt = replace(BEFORE, boot_set=replace(BEFORE.boot_set, initrd="rebuilt"))
    newer = replace(rebuilt, microcode=(("a", "2"),), microcode_revision="06-55-07 0x2")
    (initrd,) = identify_changed_parts(BEFORE, rebuilt, ())
    assert identify_changed_parts(BEFORE, newer, ()) == (initrd, CPU)
