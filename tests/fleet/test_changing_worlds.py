"""Whatever administrators change between two boots, a node that works stays in service."""

from dataclasses import replace

import pytest

from tests.fleet.agenda import HOUR
from tests.fleet.changing_worlds import (
    POWER_CUT,
    ChangingLayout,
    ChangingWorld,
    Round,
    play_changing_layout,
)
from tests.fleet.faults import Fault
from tests.fleet.true_node import Setup

LAYOUT = ChangingLayout(nodes=3, setup=Setup(), rounds=(Round(reboot="kured"),))


@pytest.mark.parametrize("cni", ["flannel", "cilium"])
@pytest.mark.parametrize("is_k3s", [False, True])
def test_boot_without_a_change_is_sound(cni, is_k3s):
    result, _ = play_changing_layout(replace(LAYOUT, setup=Setup(cni=cni, is_k3s=is_k3s)))
    assert (result.laws, [*result.figures.values()]) == ([], [3, 0, 0])


@pytest.mark.parametrize("late", [0, HOUR])
def test_blackout_cordons_no_healthy_node(late):
    rounds = (Round(reboot=POWER_CUT, api_away=late),)
    assert play_changing_layout(replace(LAYOUT, nodes=4, servers=3, rounds=rounds))[0].laws == []


def test_cordon_of_a_truly_broken_node_would_be_counted(tmp_path):
    world = ChangingWorld(LAYOUT, tmp_path)
    world.on_boot = lambda host: world.afflict(host, Fault.RUNTIME, 9 * HOUR)
    assert {law.partition(":")[0] for law in world.play().laws} >= {"broken", "cordon", "kured"}
