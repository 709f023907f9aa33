"""Which reports of other nodes widen a rollout, and which hold a turn."""

from dataclasses import replace

import pytest

from tests.unit.features.fleet.rules.nodes import BLESSED, waiting_node
from tests.unit.features.fleet.rules.own_entries import others
from tests.unit.features.fleet.rules.samples import (
    FIRMWARE,
    KERNEL,
    NEW,
    ROOMY,
    altered,
    at,
    board,
    says,
)
from trialboot.core.rollout.board import BoardSettings
from trialboot.core.rollout.board_entries import Trying
from trialboot.core.status_enums import BoardAnswer, BoardReportKind
from trialboot.features.fleet.rules.polls.entry_and_permission import decide_entry_and_permission
from trialboot.features.fleet.rules.trials.turn_decision import decide_permission
from trialboot.features.fleet.rules.turns.etcd_quorum import new_control_plane_turn

GO, WAIT, FAILED = BoardAnswer.GO, BoardAnswer.WAIT, BoardAnswer.FAILED
NOW = at(600)
BOTH = replace(NEW, parts=(FIRMWARE, KERNEL))
PROVEN = others(BoardReportKind.SOUND)
IDLE = replace(says("a", BoardReportKind.SOUND, 10), idle=True)
FOREIGN = says("f", BoardReportKind.SOUND, node_group="gpu")
SERVER_NEXT = replace(says("s", BoardReportKind.NEXT), control_plane=True)
OFFER = replace(says("w", BoardReportKind.NEXT), is_offer=True)
STALLED = altered(
    says("s", BoardReportKind.SOUND), soaking=True, boot="b", why="pods do not start"
)
SERVER, CALLS, TOLERANT = (
    {"control_plane": True},
    {"requests_reboot": True},
    {"rules": BoardSettings(failures=2)},
)


def trying(count):
    return [says(f"t{number}", BoardReportKind.TRYING, 590) for number in range(count)]


def twice(report):
    """Return the entry of a node that has tried the kernel with and without firmware."""
    return replace(report, earlier=(replace(report, update=BOTH),))


CASES = {
    "sixteen proofs let all go that fit the budget": (
        [*PROVEN, *trying(20)],
        {"rules": ROOMY},
        GO,
    ),
    "eight nodes with two proofs each do not": (
        [*map(twice, PROVEN[:8]), *trying(8)],
        {"rules": ROOMY},
        WAIT,
    ),
    "a node holds one turn": (
        [*PROVEN[:2], twice(says("t", BoardReportKind.TRYING, 590))],
        {},
        GO,
    ),
    "a node stalls once": ([*PROVEN, twice(STALLED)], TOLERANT, GO),
    "only proofs under load tolerate a failure": (
        [*(replace(each, idle=True) for each in PROVEN), says("b", BoardReportKind.WORSE)],
        TOLERANT,
        FAILED,
    ),
    "a relapse in another pool yields to proof": (
        [*PROVEN, replace(STALLED, update=FOREIGN.update, relapsed=True)],
        {},
        GO,
    ),
    "a soak that stalls in another pool holds until it fails": (
        [*PROVEN, replace(STALLED, update=FOREIGN.update)],
        {},
        WAIT,
    ),
    "another pool widens what this one has proven": ([PROVEN[0], FOREIGN, *trying(1)], {}, GO),
    "another pool does not overrule a rehearsal": (
        [FOREIGN, says("r", BoardReportKind.REFUSED)],
        {},
        FAILED,
    ),
    "a server yields to a server's request": ([SERVER_NEXT], SERVER | CALLS, WAIT),
    "a worker waits for a server's trial": ([SERVER_NEXT.as_kind(Trying)], {}, WAIT),
    "a second trial yields to no request": (
        [
            says("a", BoardReportKind.NEXT),
            replace(says("x", BoardReportKind.WORSE), inconclusive_count=1, retries=True),
        ],
        CALLS,
        GO,
    ),
    "a failure says more than a busy server": (
        [says("a", BoardReportKind.WORSE), new_control_plane_turn("s", BLESSED, NOW)],
        SERVER,
        FAILED,
    ),
    "a worker with part of the change is not first": ([OFFER], SERVER | {"wants": BOTH}, GO),
    "a worker with more of it is": ([replace(OFFER, update=BOTH)], SERVER, WAIT),
    "also after a proof in another pool": ([OFFER, FOREIGN], SERVER, WAIT),
    "a proof under load, beside one without": (
        [IDLE, says("b", BoardReportKind.SOUND, 50)],
        {},
        GO,
    ),
    "firmware that failed with a kernel stays blocked": (
        [says("a", BoardReportKind.WORSE, 0, *BOTH.parts)],
        {"wants": replace(NEW, parts=(FIRMWARE,))},
        FAILED,
    ),
    "half of an exception is none": (
        [replace(says("a", BoardReportKind.WORSE), unless=(FIRMWARE, "argument x"))],
        {"wants": BOTH},
        FAILED,
    ),
}


def answer(entries, wants=NEW, rules=None, **how):
    return decide_permission(board(*entries, rules=rules), "x", wants, now=NOW, **how).answer


@pytest.mark.parametrize(("entries", "how", "expected"), CASES.values(), ids=CASES)
def test_answer(entries, how, expected):
    assert answer(entries, **how) is expected


def test_late_node_counts_its_delay_from_when_it_was_armed():
    answers = [
        decide_entry_and_permission(
            board(), waiting_node(late=3600, since=at(minute)), now=NOW
        ).permission.answer
        for minute in (540, 541)
    ]
    assert answers == [GO, WAIT]


def test_worker_offers_to_go_first_despite_another_pool_and_withdraws_when_blocked():
    worker, old = (
        waiting_node("w", is_control_plane=False),
        says("w", BoardReportKind.WORSE, 0, "kernel 1"),
    )
    entry = decide_entry_and_permission(board(FOREIGN, old), worker, now=NOW).entry
    assert entry.all_reports == (old, replace(OFFER, at=NOW))
    assert decide_entry_and_permission(board(entry, *trying(1)), worker, now=NOW).entry == old


def test_request_for_a_reboot_stays_while_another_node_tries():
    entry = replace(
        says("me", BoardReportKind.WORSE, 0, "kernel 1"),
        earlier=(says("me", BoardReportKind.NEXT, 590),),
    )
    assert (
        decide_entry_and_permission(board(entry, *trying(1)), waiting_node(), now=NOW).entry
        == entry
    )
