"""Who goes first: the nodes that the operator names, and workers before the control plane."""

from dataclasses import replace

import pytest

from tests.unit.features.fleet.rules.nodes import waiting_node
from tests.unit.features.fleet.rules.samples import NEW, ROOMY, at, board, says
from trialboot.core.rollout.board import BoardSettings
from trialboot.core.rollout.board_entries import Entry
from trialboot.core.status_enums import BoardReportKind
from trialboot.features.fleet.rules.board.board_format import parse_board, serialize_entry
from trialboot.features.fleet.rules.polls.entry_and_permission import (
    build_state_for_next_poll,
    decide_entry_and_permission,
)
from trialboot.features.fleet.rules.trials.turn_decision import decide_permission

WORKER = waiting_node("worker", is_control_plane=False)
MASTER = waiting_node("master", is_control_plane=True)
OFFER = replace(says("worker", BoardReportKind.NEXT), is_offer=True)
NAMED = BoardSettings(first=("canary-*", "master"))


def test_control_plane_waits_for_worker_with_same_change() -> None:
    assert decide_entry_and_permission(board(), MASTER, now=at(0)).permission.is_granted
    assert decide_entry_and_permission(board(), MASTER, now=at(0)).entry is None
    assert decide_entry_and_permission(board(), WORKER, now=at(0)).entry == OFFER
    read = parse_board({"node.worker": serialize_entry(OFFER)}, "1")
    assert decide_entry_and_permission(read, MASTER, now=at(1)).permission.why.startswith(
        "worker waits with it too"
    )


@pytest.mark.parametrize(
    "entries",
    [
        pytest.param((says("worker", BoardReportKind.NEXT, node_group="mlx"),), id="another kind"),
        pytest.param(
            (replace(says("m2", BoardReportKind.NEXT), control_plane=True),), id="control plane"
        ),
        pytest.param((replace(OFFER, at="2025-12-01T00:00:00Z"),), id="expired"),
        pytest.param((OFFER, says("w2", BoardReportKind.SOUND)), id="proven"),
    ],
)
def test_control_plane_gets_permission_if_no_similar_worker_offers_to_go_first(
    entries: tuple[Entry, ...],
) -> None:
    found = board(*entries, rules=ROOMY)
    assert decide_entry_and_permission(found, MASTER, now=at(60)).permission.is_granted


def test_offer_to_go_first_is_made_once_and_blocks_no_other_worker() -> None:
    assert decide_entry_and_permission(board(OFFER), WORKER, now=at(9)).entry == OFFER
    other = replace(WORKER, node="w2")
    assert decide_entry_and_permission(board(OFFER), other, now=at(9)).entry is None
    assert decide_entry_and_permission(
        board(OFFER), replace(other, needs_reboot_request=True), now=at(9)
    ).requests_reboot


@pytest.mark.parametrize(
    "said", [BoardReportKind.TRYING, BoardReportKind.WORSE, BoardReportKind.SOUND]
)
def test_offer_to_go_first_is_withdrawn_once_another_node_has_tried(said: BoardReportKind) -> None:
    assert (
        decide_entry_and_permission(board(OFFER, says("w2", said)), WORKER, now=at(60)).entry
        is None
    )


def test_worker_does_not_yield_to_a_reboot_request_of_the_control_plane() -> None:
    request = decide_entry_and_permission(
        board(), replace(MASTER, needs_reboot_request=True), now=at(0)
    ).entry
    assert request is not None
    read = parse_board({"node.master": serialize_entry(request)}, "1")
    assert decide_entry_and_permission(
        read, replace(WORKER, needs_reboot_request=True), now=at(1)
    ).requests_reboot


def test_configured_first_nodes_go_first_even_if_control_plane() -> None:
    assert (
        "names canary-*, master"
        in decide_permission(board(rules=NAMED), "worker", NEW, now=at(0)).why
    )
    assert decide_permission(board(rules=NAMED), "canary-7", NEW, now=at(0)).is_granted
    assert decide_entry_and_permission(
        board(OFFER, rules=NAMED), MASTER, now=at(0)
    ).permission.is_granted
    proven = board(says("canary-7", BoardReportKind.SOUND), rules=NAMED)
    assert decide_permission(proven, "worker", NEW, now=at(30)).is_granted


@pytest.mark.parametrize("role", [True, False, None])
def test_control_plane_role_is_stored_for_use_at_shutdown(role: bool | None) -> None:
    this = replace(WORKER, is_control_plane=role)
    result = decide_entry_and_permission(board(), this, now=at(0))
    assert (
        build_state_for_next_poll(
            board(), this, result, boot=this.trial.boot, now=at(0)
        ).is_control_plane
        is role
    )
