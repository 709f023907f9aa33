"""Nodes whose pods the real CNI plugins made, judged as a verdict does after a reboot.

Connections from a pod prove that a healthy node is one, and that a fault is one.
"""

import os
from typing import NamedTuple

import pytest

from tests.host.conftest import run_inside
from tests.host.pod_node import Boot, Pod, boot
from trialboot.core.baseline.baseline import Baseline, BaselineCni, learn_baseline
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.checks.compare_with_baseline import build_network_checks
from trialboot.core.checks.network.baseline_comparison import build_comparison_context
from trialboot.core.verdict import CheckAnswer

pytestmark = [
    pytest.mark.host,
    pytest.mark.skipif(os.getuid() != 0, reason="needs root"),
]

CNI = BaselineCni(plugins=("flannel", "portmap", "bandwidth"), digest="d1")
WEB, QUEUE, CACHE = Pod(name="web"), Pod(name="queue"), Pod(name="cache")
SHOP = Pod(name="shop", node_port=8080, limited=True)


def learned_from(healthy: Boot) -> Baseline:
    assert healthy.unreached == frozenset()
    learned = learn_baseline(healthy.network, at="", boot="b0", kernel="6.1", cni=CNI)
    assert not isinstance(learned, Unknown), learned
    return learned


def objections(baseline: Baseline, now: Boot) -> dict[str, tuple[str, ...]]:
    """Return the reasons of each check that does not pass."""
    checks = build_network_checks(build_comparison_context(baseline, now.network, cni=CNI))
    return {check.name: check.reasons for check in checks if check.answer is not CheckAnswer.PASS}


# --- healthy reboots -----------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("before", "after", "block"),
    [
        pytest.param((WEB, QUEUE, CACHE), (CACHE, WEB), 1, id="fewer pods in another order"),
        pytest.param((WEB, QUEUE), (QUEUE, WEB, CACHE), 7, id="another subnet of pods"),
        pytest.param((SHOP, WEB), (WEB, QUEUE), 1, id="no port and no limit any more"),
        pytest.param((WEB, QUEUE), (QUEUE, SHOP), 1, id="a port and a limit are new"),
        pytest.param((SHOP, WEB, QUEUE), (CACHE, SHOP), 7, id="all at once"),
    ],
)
def test_network_checks_pass_after_healthy_reboot_with_different_pods(
    before: tuple[Pod, ...], after: tuple[Pod, ...], block: int
) -> None:
    baseline = learned_from(run_inside(lambda: boot(before)))
    now = run_inside(lambda: boot(after, block))

    assert now.unreached == frozenset()
    assert objections(baseline, now) == {}


# --- faults --------------------------------------------------------------------------------------


class Fault(NamedTuple):
    """What breaks a node, whom its pods then do not reach, and the check that says so."""

    commands: str
    unreached: set[str]
    check: str
    sentence: str


OTHER_NODES = {"node2", "node3"}
OUTSIDE = {"gateway", *OTHER_NODES}
ALL = {"pod", *OUTSIDE}
OFF_THE_BRIDGE = (
    "2 of 2 pod interfaces veth* are down, or on no bridge that is up; none was before"
)
FAULTS = {
    "the vxlan device is deleted": Fault(
        "ip link del flannel.1",
        OTHER_NODES,
        "links",
        "link flannel.1 (vxlan) is gone or has no carrier",
    ),
    "the routes to both other nodes are gone": Fault(
        "ip route flush dev flannel.1",
        OTHER_NODES,
        "routes",
        "no IPv4 route of protocol 3 is left, 2 before",
    ),
    "the pods are off their bridge": Fault(
        "for port in /sys/class/net/cni0/brif/*; do ip link set ${port##*/} nomaster; done",
        ALL,
        "links",
        OFF_THE_BRIDGE,
    ),
    "the host's ends of the pods are down": Fault(
        "for port in /sys/class/net/cni0/brif/*; do ip link set ${port##*/} down; done",
        ALL,
        "links",
        OFF_THE_BRIDGE,
    ),
    "the bridge is down": Fault("ip link set cni0 down", ALL, "links", OFF_THE_BRIDGE),
    "the bridge has no address": Fault(
        "ip addr flush dev cni0",
        OUTSIDE,
        "routes",
        "route 10.244.1.0/24 dev cni0 table 254 is gone",
    ),
    "nothing is forwarded": Fault(
        "echo 0 >/proc/sys/net/ipv4/ip_forward",
        OUTSIDE,
        "sysctls",
        "sysctl net.ipv4.ip_forward is 0, was 1",
    ),
    "all permanent neighbours are gone": Fault(
        "ip neigh flush dev flannel.1 nud permanent",
        OTHER_NODES,
        "neighbours",
        "no permanent neighbour of flannel.1 is left, 2 before",
    ),
    "the forwarding table of the vxlan device is empty": Fault(
        "bridge fdb show dev flannel.1 | while read m _; do bridge fdb del $m dev flannel.1; done",
        OTHER_NODES,
        "neighbours",
        "no entry of the forwarding table of flannel.1 is left, 2 before",
    ),
    "the gateway is silent": Fault(
        "ip -n gateway addr flush dev lan1",
        {"gateway"},
        "gateway",
        "gateway 10.0.0.1 does not answer on eth0, it did before",
    ),
    "eth0 has no carrier": Fault(
        "ip -n gateway link set lan0 down",
        OUTSIDE,
        "links",
        "link eth0 (macvlan) is gone or has no carrier",
    ),
}


@pytest.fixture(scope="module")
def baseline() -> Baseline:
    return learned_from(run_inside(lambda: boot((WEB, QUEUE, CACHE))))


@pytest.mark.parametrize("name", FAULTS)
def test_network_fault_fails_matching_check_with_reason(baseline: Baseline, name: str) -> None:
    fault = FAULTS[name]
    now = run_inside(lambda: boot((CACHE, WEB), fault=fault.commands))

    assert now.unreached == fault.unreached
    assert fault.sentence in objections(baseline, now).get(fault.check, ())
