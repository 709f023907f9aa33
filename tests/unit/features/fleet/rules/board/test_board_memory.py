"""A board that is restored, replaced or damaged frees nothing, and each wait for that ends."""

from dataclasses import replace

import pytest

from tests.unit.core.trial.samples import HERE, WAITING
from tests.unit.features.fleet.rules.package_polls import (
    ASKS,
    NOW,
    TWO,
    failed,
    fleet,
    poll,
    this,
    upgrading,
    wait,
)
from tests.unit.features.fleet.rules.samples import NEW, at
from trialboot.core.moment import Moment
from trialboot.core.rollout.board import BoardMembership, Gate, LastTakenTurn
from trialboot.core.rollout.board_entries import Failed, Proven
from trialboot.core.status_enums import BoardAnswer
from trialboot.features.fleet.rules.board.board_format import parse_board
from trialboot.features.fleet.rules.board.board_memory import (
    BOARD_AWAITED,
    LOST_FAILURE_STANDS,
    REPORTS_AWAITED,
    BoardMemory,
    await_missing_board,
    remember_board,
    remember_own_write,
    with_remembered_reports,
)
from trialboot.features.fleet.rules.polls.poll_and_shutdown_decisions import (
    decide_poll,
    decide_shutdown,
    with_board_memory,
)
from trialboot.features.fleet.rules.polls.poll_state import PollState
from trialboot.features.fleet.rules.polls.poll_times import (
    SOON,
    LocalFleetState,
    seconds_until_next_poll,
)
from trialboot.features.fleet.rules.trials.turn_decision import decide_permission
from trialboot.package_rollout.failures.package_results import PackageFacts

KERNEL_FAILED = Failed(node="c", at=at(5), update=NEW, why="it panics", boot_set="abc")
OWN = Proven(node="x", at=at(0), update=replace(NEW, parts=("kernel 1",)))
(DAMAGED,) = parse_board({"node.c": "{"}, "").entries
RESTORES = pytest.mark.parametrize(
    "change",
    [{"version": "99"}, {"version": "1000000099"}, {"uid": "another"}],
    ids=["version goes back", "version is bumped", "made anew"],
)


def board(*entries, version="100", uid="one", **more):
    return replace(fleet(*entries, **more), version=version, uid=uid)


def moment(seconds, date=NOW):
    return Moment(at=date, boot=HERE, uptime=seconds)


class Reader:
    """The node `x`, which reads one board after the other."""

    def __init__(self, first, *, is_armed=True):
        self.memory, self._is_armed = BoardMemory(), is_armed
        self.read(first)

    def read(self, on, seconds=0.0, date=NOW):
        now = moment(seconds, date)
        self.memory = remember_board(self.memory, on, "x", is_armed=self._is_armed, now=now)
        return with_remembered_reports(on, self.memory, "x")


def ask_for_trial(on):
    return decide_permission(on, "x", NEW, now=NOW)


@RESTORES
def test_nothing_begins_after_a_restore_until_the_others_could_report(change):
    node, restored = Reader(board()), board(**change)
    for seconds in (0, REPORTS_AWAITED - 1):
        on = node.read(restored, seconds, date=at(seconds))  # the date runs far ahead
        assert "restored or replaced" in wait(on, ASKS).why
        assert "20 minutes" in ask_for_trial(on).refusal
    assert node.read(restored, REPORTS_AWAITED) == restored


@pytest.mark.parametrize("gate", [Gate.OPEN, Gate.CLOSED])
def test_operators_gate_stays_after_a_restore(gate):
    restored = board(version="99", rules=replace(TWO, gate=gate))
    assert Reader(board()).read(restored) == restored


@RESTORES
def test_lost_failures_stand_for_a_day(change):
    node, restored = Reader(board(failed("a"), KERNEL_FAILED)), board(**change)
    for seconds in (0, LOST_FAILURE_STANDS - 1):
        on = node.read(restored, seconds)
        assert wait(on, ASKS).why == (
            "systemd@2 has failed on a: no routes (lost from the board, and remembered for a day)"
        )
    assert ask_for_trial(on).answer is BoardAnswer.FAILED
    assert node.read(restored, LOST_FAILURE_STANDS) == restored


def test_older_form_of_a_failure_frees_nothing():
    node = Reader(board(failed("a")))
    node.read(board(failed("a", 1), version="99"))
    assert wait(node.read(board(failed("a", 1), version="99"), REPORTS_AWAITED), ASKS).is_stopped


@pytest.mark.parametrize("version", ["100", "101"])
def test_failure_that_leaves_an_unharmed_board_is_withdrawn(version):
    assert Reader(board(failed("a"))).read(board(version=version)) == board(version=version)


@pytest.mark.parametrize("restored", [(), (failed("a"),)], ids=["lost", "in the backup"])
def test_retry_counts_at_once_when_the_failure_is_back_on_the_board(restored):
    node = Reader(board(failed("a")))
    node.read(board(*restored, version="90"))
    again = board(failed("a"), version="91")
    assert node.read(again, REPORTS_AWAITED) == again
    assert node.read(board(version="92"), REPORTS_AWAITED) == board(version="92")


def test_second_restore_keeps_what_the_first_has_lost():
    node = Reader(board(failed("a")))
    node.read(board(version="90"))
    assert wait(node.read(board(failed("a", 1), version="80")), ASKS).is_stopped


@pytest.mark.parametrize("is_armed", [True, False])
def test_armed_node_that_loses_its_entry_takes_the_board_for_replaced(is_armed):
    on = Reader(board(OWN, failed("a")), is_armed=is_armed).read(board(version="101"))
    assert bool(wait(on, ASKS)) is is_armed


def test_node_that_removes_its_entry_takes_the_board_for_unharmed():
    node, after = Reader(board(upgrading("x"))), board(version="101")
    node.memory = remember_own_write(node.memory, after, "x")
    assert node.read(after) == after


def test_damaged_entry_of_a_deleted_node_frees_no_kernel():
    on = Reader(board(KERNEL_FAILED)).read(board(DAMAGED, gone=frozenset("c")))
    assert (ask_for_trial(on).answer, on.rules.gate) == (BoardAnswer.FAILED, Gate.ASKS)


@pytest.mark.parametrize(
    "left", [(), (replace(DAMAGED, node="x"),), (replace(KERNEL_FAILED, node="x", why=""),)]
)
def test_node_writes_an_earlier_failure_again_that_only_the_board_had(left):
    own = replace(KERNEL_FAILED, node="x")
    node = Reader(board(own))
    entry = poll(node.read(board(*left, version="99")), PackageFacts()).entry
    assert replace(entry, why="") == replace(own, why="")
    assert not remember_own_write(node.memory, board(entry), "x").lost


def test_lost_failure_of_its_own_does_not_undo_a_retry():
    on = Reader(board(replace(KERNEL_FAILED, node="x"))).read(board(version="99"))
    retried = replace(this(PackageFacts()).trial, forgiven_at=at(10))
    assert poll(on, PackageFacts(), retried).entry is None


@pytest.mark.parametrize(("version", "stays"), [("99", False), ("101", True)])
def test_withdrawn_failure_that_a_restore_brings_back_goes_after_a_reboot_too(version, stays):
    node = this(PackageFacts(), memory=Reader(board()).memory, last_poll_boot="before")
    on, node = with_board_memory(board(failed("x"), version=version), node, moment(0))
    found = decide_poll(on, node, None, renews=False, boot=HERE, clock=NOW, now=NOW)
    assert (found.entry is not None) is stays


def test_shutdown_notices_a_restore_and_writes_nothing_for_it():
    memory = Reader(board(replace(KERNEL_FAILED, node="x", update=OWN.update))).memory
    node = this(PackageFacts(), WAITING, memory=memory)
    turn = LastTakenTurn(fingerprint=WAITING.candidate.boot_set.fingerprint, update=NEW, at=NOW)
    assert decide_shutdown(board(OWN), node, turn)[0].is_granted
    permission, entry = decide_shutdown(board(version="99"), node, turn)
    assert ("restored" in permission.refusal, entry) == (True, None)


def test_missing_board_is_awaited_from_the_first_miss_and_anew_after_its_return():
    node = Reader(board())
    for start in (0, 2 * BOARD_AWAITED):
        waits = []
        for seconds in (0, BOARD_AWAITED - 1, BOARD_AWAITED):
            node.memory, why = await_missing_board(node.memory, moment(start + seconds))
            waits.append("30 minutes" in why)
        assert waits == [True, True, False]
        assert node.read(board()) == board()


@pytest.mark.parametrize("had_board", [True, False])
def test_only_a_node_that_has_had_a_board_keeps_looking_for_it(had_board):
    memory = BoardMemory(missing_since=moment(0) if had_board else None)
    known = LocalFleetState(
        trial=this(PackageFacts()).trial,
        wanted=None,
        membership=BoardMembership(polled_at=NOW),
        asked=None,
        last=PollState(boot=HERE, board=memory),
        share=0.9,
    )
    pause = seconds_until_next_poll(known, now=NOW)
    assert pause == SOON if had_board else pause >= 12 * 3600
