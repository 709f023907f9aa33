"""Which yes reserves a turn, and how long an unused one holds other nodes back."""

from dataclasses import replace

import pytest

from tests.unit.features.fleet.rules.nodes import BLESSED, this_node, waiting_node
from tests.unit.features.fleet.rules.samples import at, board
from trialboot.core.rollout.board import NodeObjectFacts
from trialboot.features.fleet.rules.polls.reboot_reservations import (
    must_reserve_turn,
    without_unused_reservation,
)


def test_worker_reserves_its_trial_but_no_other_reboot() -> None:
    assert must_reserve_turn(board(), waiting_node(), is_armed=True, now=at(1))
    assert not must_reserve_turn(board(), this_node(BLESSED), is_armed=True, now=at(1))


@pytest.mark.parametrize("is_armed", [False, True])
def test_server_without_a_change_reserves_only_if_armed(is_armed: bool) -> None:
    server = this_node(BLESSED, is_control_plane=True)
    assert must_reserve_turn(board(), server, is_armed=is_armed, now=at(1)) is is_armed


@pytest.mark.parametrize(
    ("minute", "fact", "is_kept"),
    [
        (2, "", True),
        (3, "", False),
        (59, "cordoned", True),
        (59, "missed", True),
        (59, "server", True),
    ],
)
def test_unused_reservation_ends_soon_where_the_shutdown_can_ask_again(
    minute: int, fact: str, is_kept: bool
) -> None:
    found = replace(board(), nodes=NodeObjectFacts(is_draining=fact == "cordoned"))
    this = replace(waiting_node(), reserved=at(0), is_control_plane=fact == "server")
    after = without_unused_reservation(
        found, this, was_missed=fact == "missed", clock=at(minute), now=at(minute)
    )
    assert after == (this if is_kept else replace(this, reserved=""))
