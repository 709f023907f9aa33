"""A success of an older release counts for no firmware file, which it may not have loaded."""

from dataclasses import replace

import pytest

from tests.unit.features.fleet.rules.samples import FIRMWARE, KERNEL, at, board
from trialboot.core.rollout.board import BoardSettings, Budget, NodeObjectFacts
from trialboot.core.rollout.board_entries import Proven, Trying
from trialboot.core.update.update_on_board import BoardUpdate
from trialboot.features.fleet.rules.board.board_format import parse_board, serialize_entry
from trialboot.features.fleet.rules.trials.turn_decision import decide_permission

OLDER = BoardUpdate(parts=(FIRMWARE, KERNEL), node_group="ice")
LOADS = replace(OLDER, loads_firmware=True)


def successes(tried, count=16, minute=0, name="w"):
    made = (Proven(node=f"{name}{n}", at=at(minute), update=tried) for n in range(count))
    return parse_board({f"node.{x.node}": serialize_entry(x) for x in made}, "1").entries


def count_allowed_turns(found, wanted):
    granted = 0
    for node in map(str, range(5)):
        if decide_permission(found, node, wanted, now=at(600)).is_granted:
            granted += 1
            found = found.with_entry(node, Trying(node=node, at=at(600), update=wanted))
    return granted


def test_one_node_loads_the_file_first():
    rules = BoardSettings(budget=Budget(5))
    found = board(*successes(OLDER), rules=rules)
    assert count_allowed_turns(found, LOADS) == 1
    assert count_allowed_turns(found, BoardUpdate(parts=(KERNEL,), node_group="ice")) == 5
    assert count_allowed_turns(board(*successes(LOADS), rules=rules), LOADS) == 5


def test_nodes_do_not_wait_for_a_first_node_that_has_the_file_already():
    assert (
        count_allowed_turns(board(*successes(OLDER), rules=BoardSettings(first=("w*",))), LOADS)
        == 1
    )


@pytest.mark.parametrize(("loaded_at", "goes"), [((), True), ((500,), False), ((1,), True)])
def test_majority_of_servers_waits_from_the_first_real_load(loaded_at, goes):
    loaded = (x for minute in loaded_at for x in successes(LOADS, 1, minute, "s"))
    found = board(*successes(OLDER, 2), *loaded, rules=BoardSettings(servers_wait=7200))
    found = replace(found, nodes=NodeObjectFacts(servers=frozenset({"w0", "s0", "me"}), count=4))
    permission = decide_permission(found, "me", LOADS, now=at(600), control_plane=True)
    assert permission.is_granted is goes
