"""Whatever administrators change between two boots, a node that works stays in service."""

from dataclasses import replace

import pytest

from tests.fleet.agenda import HOUR
from tests.fleet.changing_worlds import (
    AT_ONCE,
    CHANGES,
    KURED,
    OF_ALL_HOSTS,
    POWER_CUT,
    ChangingLayout,
    ChangingWorld,
    Round,
    draw_changing_layout,
    play_changing_layout,
)
from tests.fleet.faults import Fault
from tests.fleet.true_node import Outage, Setup

LAYOUT = ChangingLayout(nodes=3, setup=Setup(), rounds=(Round(reboot=KURED),))
EVERYTHING = Setup(
    links=frozenset({"tunnel", "bridge", "macvlan", "storage"}),
    has_routing_rule=True,
    mounts=frozenset({"/data", "/shared"}),
    daemonsets=frozenset({"agent", "exporter", "kube-router", "device-plugin"}),
)
ONLY_APPLICATIONS = Setup(is_k3s=True, daemonsets=frozenset(), has_volumes=True, always_pulls=True)


def play(setup, one):
    return play_changing_layout(replace(LAYOUT, nodes=2, setup=setup, rounds=(one,)))[0]


@pytest.mark.parametrize("change", CHANGES)
def test_change_cordons_no_node(change):
    assert CHANGES[change](EVERYTHING) != EVERYTHING
    reboot = AT_ONCE if change in OF_ALL_HOSTS else KURED
    result = play(EVERYTHING, Round(reboot=reboot, changes=(change,)))
    assert (result.laws, result.figures["boots"]) == ([], 2)


@pytest.mark.parametrize("outage", Outage)
@pytest.mark.parametrize("setup", [EVERYTHING, ONLY_APPLICATIONS], ids=["everything", "k3s"])
def test_outage_cordons_no_node(setup, outage):
    assert play(setup, Round(reboot=POWER_CUT, outage=outage)).laws == []


def test_k3s_agent_without_its_server_is_not_broken():
    assert play(ONLY_APPLICATIONS, Round(reboot=AT_ONCE, api_away=HOUR)).laws == []


@pytest.mark.parametrize("seed", [1, 1100025, 1104052, 1400208, 1410086])
def test_drawn_world_keeps_all_laws(seed):
    assert play_changing_layout(draw_changing_layout(seed))[0].laws == []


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
