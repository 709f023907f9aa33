"""The simulated network answers by its true state, so that a quiet verdict means something."""

from dataclasses import replace

import pytest

from tests.fleet.faults import Fault
from tests.fleet.true_node import Outage, Peer, Setup, TrueScene, send_pings, view_of
from trialboot.core.checks.network.ping_plan import build_ping_request
from trialboot.core.checks.network.pings import PingGroup

HEALTHY = TrueScene(setup=Setup(), peers=(Peer(True, True), Peer(True, False)))
SETUPS = [Setup(cni=cni, is_tunnelled=x) for cni in ("flannel", "cilium") for x in (True, False)]
OF_EVERY_NODE = {PingGroup[x] for x in ("PODS", "NODES", "FULL_SIZE", "API", "DNS", "EGRESS")}
"""The simulated node serves no client, so nobody knocks."""


def list_groups(scene, *, answered):
    pings = send_pings(scene, build_ping_request(view_of(scene), ()), ())
    return {one.group for one in pings if one.answered is answered}


@pytest.mark.parametrize("setup", SETUPS)
def test_all_pings_of_a_healthy_node_are_answered(setup):
    scene = replace(HEALTHY, setup=setup)
    assert list_groups(scene, answered=True) >= OF_EVERY_NODE
    assert list_groups(scene, answered=False) == set()


@pytest.mark.parametrize("setup", SETUPS)
@pytest.mark.parametrize(
    "change",
    [{"faults": frozenset({Fault.NO_ROUTES})}, {"peers": (Peer(False, True), Peer(False, False))}],
    ids=["no routes", "no peers"],
)
def test_dns_on_another_node_is_silent_without_a_path(setup, change):
    silent = list_groups(replace(HEALTHY, setup=setup, **change), answered=False)
    assert silent == {PingGroup.NODES, PingGroup.DNS}


def test_absent_router_silences_nothing_in_the_cluster():
    assert (
        list_groups(replace(HEALTHY, outages=frozenset({Outage.ROUTER})), answered=False) == set()
    )


def test_lost_forwarding_silences_only_what_pods_send():
    scene = replace(HEALTHY, setup=Setup(cni="cilium"), faults=frozenset({Fault.NO_FORWARDING}))
    assert list_groups(scene, answered=False) == {
        PingGroup.POD_API,
        PingGroup.EGRESS,
        PingGroup.POD_NODES,
    }
