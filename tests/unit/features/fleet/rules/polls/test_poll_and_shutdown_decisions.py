"""What the fleet's workers decide at a poll and at a shutdown."""

from dataclasses import replace

from tests.unit.core.trial import samples as trials
from tests.unit.features.fleet.rules.answers import GO
from tests.unit.features.fleet.rules.nodes import BLESSED, CLAIM, WAITING, this_node, waiting_node
from tests.unit.features.fleet.rules.own_entries import TRYING
from tests.unit.features.fleet.rules.samples import NEW, at, board, says
from trialboot.core.rollout.board import BoardMembership, Permission
from trialboot.core.status_enums import BoardAnswer, BoardReportKind
from trialboot.features.fleet.rules.polls.poll_and_shutdown_decisions import (
    collect_own_node_facts,
    decide_poll,
    decide_shutdown,
    decide_shutdown_without_board,
    must_read_pods_for_soak,
    must_request_reboot,
)
from trialboot.features.fleet.rules.polls.poll_times import (
    LocalFleetState,
    do_others_wait_for_own_report,
)
from trialboot.features.fleet.rules.turns.turn_reservation import RESERVED, TurnReservation

HELD = TurnReservation(
    fingerprint=CLAIM.fingerprint, boot=WAITING.boot, at=at(5), is_held=True, follows=("",)
)
KNOWN = LocalFleetState(
    trial=WAITING, wanted=NEW, membership=BoardMembership(seen=True), asked=GO, last=None, share=0
)


def poll(found, this, held=None, *, renews=False):
    return decide_poll(found, this, held, renews=renews, boot=WAITING.boot, clock=at(5), now=at(5))


def test_reservation_is_taken_only_with_permission_and_ends_with_a_failure():
    assert poll(board(), waiting_node(), renews=True).reservation == HELD
    assert (
        poll(board(says("a", BoardReportKind.TRYING)), waiting_node(), renews=True).reservation
        is None
    )
    known = replace(KNOWN, reservation=HELD)
    this = collect_own_node_facts("me", known, at(5), wanted=NEW, is_control_plane=False)
    assert poll(board(), this, HELD).reservation == HELD
    assert not poll(board(says("a", BoardReportKind.WORSE)), this, HELD).reservation.is_held


def test_soaking_node_observes_its_work_and_others_wait_for_it():
    result = poll(board(), this_node(BLESSED))
    assert (result.asked.update, do_others_wait_for_own_report(result.poll_state)) == (NEW, True)
    assert must_read_pods_for_soak(board(), this_node(BLESSED), at(5))
    assert not must_read_pods_for_soak(board(), waiting_node(), at(5))


def test_missed_candidate_needs_a_request():
    for missed in (False, True):
        assert must_request_reboot(waiting_node(), None, was_missed=missed) is missed


def test_shutdown_writes_its_trial_only_with_permission():
    assert decide_shutdown(board(), waiting_node(), CLAIM)[1] == TRYING
    assert (
        decide_shutdown(board(says("a", BoardReportKind.TRYING)), waiting_node(), CLAIM)[1] is None
    )


def test_unanswered_shutdown_relies_on_a_reservation_or_is_counted():
    def decide(known):
        return decide_shutdown_without_board(known, trials.NEW, "away", at(6), is_unreached=True)

    away = Permission(answer=BoardAnswer.AWAY, why="away")
    assert decide(replace(KNOWN, reservation=HELD)) == (RESERVED, HELD)
    assert decide(KNOWN) == (away, replace(HELD, at=at(6), is_held=False, unanswered=1))
    assert decide(replace(KNOWN, asked=None)) == (away, None)
