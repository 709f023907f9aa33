"""The default pings on a real kernel: which faults fail a boot, and which changes do not."""

import time
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import replace
from typing import TypeAlias, get_args

import pytest

from tests.host.cluster_network import API, DNS, MASQUERADE, OTHERS, Cluster, Routing, broken
from tests.host.conftest import Inside, sh
from tests.host.net_processes import within
from tests.host.proofs import prove
from trialboot.config import Config, ProveConfig
from trialboot.core.checks.network.active_proof import (
    ProofResult,
    check_active_proof,
    update_reachability_baseline,
)
from trialboot.core.checks.network.ping_plan import build_ping_request
from trialboot.core.checks.network.pings import Ping, baseline_lines_for_pings
from trialboot.core.verdict import CheckAnswer
from trialboot.host import records
from trialboot.host.host import Host
from trialboot.records.cluster_view_records import REACHED
from trialboot.records.ping_records import PING_ORDER

pytestmark = pytest.mark.host

Change: TypeAlias = Callable[[Cluster], object]
SECONDS = 1.0
FROM_HEALTH_ENDPOINT = (
    "reach: API Service from pods over IPv4: lxc_health",
    "reach: other nodes from pods over IPv4: lxc_health to DNS pods, lxc_health to other nodes",
)


def send_pings(
    cluster: Cluster, ignore: tuple[str, ...] = (), last_round: tuple[Ping, ...] = ()
) -> ProofResult:
    order = replace(build_ping_request(cluster.view(), ignore), last_round=last_round)
    records.save(Host(), PING_ORDER, order)
    return prove(Config(prove=ProveConfig(seconds=SECONDS)))


def nothing(_: Cluster) -> None:
    """Leave the cluster as it is."""


def compare(
    inside: Inside, routing: Routing, change: Change, prepare: Change = nothing
) -> tuple[tuple[str, ...], ProofResult, float]:
    """Return what a sound boot stores, the pings after a change, and how long these took."""

    def run() -> tuple[tuple[str, ...], ProofResult, float]:
        with ExitStack() as stack:
            cluster = Cluster(stack, routing)
            cluster.start()
            sh("mount -t tmpfs tmpfs /var/lib")
            prepare(cluster)
            before = update_reachability_baseline(send_pings(cluster), ())
            records.save(Host(), REACHED, before)
            change(cluster)
            began = time.monotonic()
            return before, send_pings(cluster), time.monotonic() - began

    result: tuple[tuple[str, ...], ProofResult, float] = inside(run)
    return result


@pytest.mark.parametrize(
    ("routing", "nodes", "sizes", "senders"),
    [
        ("flannel", "10.244.2.0, 10.244.3.0, ", 1450, ("cni0", "flannel.1")),
        ("routes", "10.244.2.1, 10.244.3.1, ", 1500, ("cni0",)),
        ("cilium", "", 1450, ("cilium_host", "lxc_health")),
    ],
)
def test_healthy_node_learns_all_ping_targets(
    inside: Inside, routing: Routing, nodes: str, sizes: int, senders: tuple[str, ...]
) -> None:
    before, now, _ = compare(inside, routing, nothing)
    large = ", ".join(f"{name} at {sizes}" for name in f"{nodes}n2, n3".split(", "))
    egress = ", ".join(f"from {link} to the gateway" for link in senders)
    assert [line for _, line in baseline_lines_for_pings(before)] == [
        "reach: own pods over IPv4: sleep",
        f"reach: other nodes over IPv4: {nodes}DNS pods, n2, n3",
        f"reach: full MTU over IPv4: {large}",
        "reach: API Service over IPv4: connects",
        "reach: cluster DNS over IPv4: from a pod on another node, from any pod",
        f"reach: pod egress over IPv4: {egress}",
        *(FROM_HEALTH_ENDPOINT if routing == "cilium" else ()),
    ]
    check = check_active_proof(now, before)
    assert (check.answer, check.notes) == (CheckAnswer.PASS, ())


def lose_services(_: Cluster) -> None:
    sh("iptables -t nat -F OUTPUT\niptables -t nat -F PREROUTING")


def refuse_api_service(_: Cluster) -> None:
    sh(f"iptables -t nat -D OUTPUT 1\nip addr add {API} dev lo")


def drop_dns(_: Cluster) -> None:
    sh("iptables -t mangle -A POSTROUTING -p udp --dport 53 -j DROP")


def lose_masquerading(_: Cluster) -> None:
    sh(f"iptables -t nat -D {MASQUERADE}")


def drop_pod_traffic(cluster: Cluster) -> None:
    match = "-s 10.244.0.0/16" if cluster.routing == "routes" else "-p udp --dport 8472"
    sh(f"iptables -t raw -A PREROUTING -i eth0 {match} -j DROP")


def shrink_mtu(cluster: Cluster, nodes: tuple[int, ...] = (1,)) -> None:
    tunnel = {"flannel": "flannel.1", "cilium": "cilium_host"}.get(cluster.routing)
    for number in nodes:
        cluster.run(number, "ip link set eth0 mtu 1280")
        if tunnel:
            cluster.run(number, f"ip link set {tunnel} mtu 1230")


def drop_large_frames(cluster: Cluster) -> None:
    within(cluster.router, "ip link set port1 mtu 1280")


FAULTS = [
    (lose_services, {"API Service", "cluster DNS"}),
    (refuse_api_service, {"API Service"}),
    (drop_dns, {"cluster DNS"}),
    (lose_masquerading, {"pod egress"}),
    (drop_pod_traffic, {"other nodes", "cluster DNS"}),
    (shrink_mtu, {"full MTU"}),
    (drop_large_frames, {"full MTU"}),
]


@pytest.mark.parametrize("routing", get_args(Routing))
@pytest.mark.parametrize(("fault", "subjects"), FAULTS, ids=[f.__name__ for f, _ in FAULTS])
def test_network_fault_fails_only_the_affected_pings(
    inside: Inside, routing: Routing, fault: Change, subjects: set[str]
) -> None:
    before, now, _ = compare(inside, routing, fault)
    if (routing, fault) == ("cilium", lose_masquerading):  # the server has no route to pods
        subjects = {*subjects, "API Service from pods"}
    assert broken(before, now) == subjects


def test_services_that_only_pods_have_lost_fail(inside: Inside) -> None:
    before, now, _ = compare(inside, "cilium", lambda _: sh("iptables -t nat -F PREROUTING"))
    assert broken(before, now) == {"API Service from pods"}


def admit_only_pods_to_dns(_: Cluster) -> None:
    sh("iptables -A OUTPUT -p udp --dport 53 -j DROP")


def drain(_: Cluster) -> None:
    sh("ip link del veth0000000a")


@pytest.mark.parametrize(
    ("prepare", "change", "subjects"),
    [
        (nothing, admit_only_pods_to_dns, set()),
        (admit_only_pods_to_dns, drain, set()),
        (admit_only_pods_to_dns, drop_dns, {"cluster DNS"}),
    ],
)
def test_dns_is_asked_from_a_pod(
    inside: Inside, prepare: Change, change: Change, subjects: set[str]
) -> None:
    before, now, _ = compare(inside, "flannel", change, prepare)
    assert broken(before, now) == subjects


@pytest.mark.parametrize("change", [nothing, admit_only_pods_to_dns, drop_pod_traffic])
def test_pods_that_ask_at_once_change_no_result(inside: Inside, change: Change) -> None:
    def run() -> tuple[ProofResult, ProofResult]:
        with ExitStack() as stack:
            cluster = Cluster(stack, "flannel")
            cluster.start()
            sh("mount -t tmpfs tmpfs /var/lib")
            first = send_pings(cluster)
            records.save(Host(), REACHED, update_reachability_baseline(first, ()))
            change(cluster)
            silence = tuple(replace(ping, answered=False) for ping in first.pings)
            return send_pings(cluster), send_pings(cluster, last_round=silence)

    in_turn, at_once = inside(run)
    assert at_once == in_turn


def route_like_wireguard(cluster: Cluster) -> None:
    """Give the VXLAN device the name and the single route of flannel's WireGuard device."""
    sh("ip link set flannel.1 down\nip link set flannel.1 name flannel-wg up")
    sh("ip route add 10.244.0.0/16 dev flannel-wg")
    for n in OTHERS:
        sh(f"ip neigh replace 10.244.{n}.0 lladdr 0e:00:00:00:00:0{n} dev flannel-wg")
        sh(f"bridge fdb replace 0e:00:00:00:00:0{n} dev flannel-wg dst 10.0.0.1{n}")
    cluster.move_dns(1)


def test_dead_tunnel_with_a_single_route_fails_on_the_node_of_the_dns(inside: Inside) -> None:
    before, now, _ = compare(inside, "flannel", drop_pod_traffic, route_like_wireguard)
    assert broken(before, now) == {"other nodes"}


def test_unanswered_pings_wait_for_their_timeouts_in_parallel(inside: Inside) -> None:
    before, now, seconds = compare(inside, "flannel", lambda _: sh("iptables -A INPUT -j DROP"))
    known = "no answer); that worked on the last sound boot"
    assert check_active_proof(now, before).reasons[-2:] == (
        f"the API server's Service does not connect over IPv4 ({API} port 443: {known}",
        f"the cluster's DNS does not answer over IPv4 ({DNS} port 53: {known}",
    )
    assert seconds < len(now.pings) * SECONDS, "one after the other they would take twice as long"


def drain_and_reboot(cluster: Cluster) -> None:
    """Leave node 1 without pods and without their bridge."""
    sh("ip link del veth0000000a\nip link del cni0")
    cluster.move_dns()


def test_unreachable_peers_are_detected_on_drained_node_without_bridge(inside: Inside) -> None:
    def fault(cluster: Cluster) -> None:
        drain_and_reboot(cluster)
        drop_pod_traffic(cluster)

    before, now, _ = compare(inside, "routes", fault)
    assert broken(before, now) == {"other nodes"}


def ignore_pings_at_the_gateway(cluster: Cluster) -> None:
    within(cluster.router, "sh -c 'echo 1 > /proc/sys/net/ipv4/icmp_echo_ignore_all'")


def test_egress_is_probed_via_api_server_if_gateway_ignores_pings(inside: Inside) -> None:
    before, now, _ = compare(inside, "routes", lose_masquerading, ignore_pings_at_the_gateway)
    assert "ping egress IPv4 from cni0 to the API server" in before
    assert broken(before, now) == {"pod egress"}


def lose_one_node(cluster: Cluster) -> None:
    cluster.run(2, "ip link set eth0 down")
    cluster.move_dns(3)


def lower_mtu_everywhere(cluster: Cluster) -> None:
    shrink_mtu(cluster, (1, *OTHERS))


def move_dns_here(cluster: Cluster) -> None:
    cluster.move_dns(1)


@pytest.mark.parametrize("routing", ["flannel", "routes"])
@pytest.mark.parametrize(
    "change",
    [
        lose_one_node,
        lower_mtu_everywhere,
        move_dns_here,
        drain_and_reboot,
        ignore_pings_at_the_gateway,
    ],
)
def test_harmless_cluster_change_does_not_fail_ping_check(
    inside: Inside, routing: Routing, change: Change
) -> None:
    before, now, _ = compare(inside, routing, change)
    assert check_active_proof(now, before).answer is CheckAnswer.PASS


def test_ping_check_passes_if_network_policy_blocks_remote_dns_pods(inside: Inside) -> None:
    def add_policy(cluster: Cluster) -> None:
        for number in OTHERS:
            cluster.run(number, f"iptables -A INPUT -d 10.244.{number}.2 -j DROP")
        cluster.move_dns(1)

    before, now, _ = compare(inside, "flannel", lambda c: c.move_dns(*OTHERS), add_policy)
    assert "ping dns IPv4 from any pod" in before
    check = check_active_proof(now, before)
    assert check.answer is CheckAnswer.PASS
    assert check.notes[0].startswith("the cluster's DNS does not answer")


def add_ipv6(cluster: Cluster) -> None:
    """Give the LAN and the pod networks IPv6 addresses too."""
    within(cluster.router, "ip addr add fd00::1/64 dev lan nodad")
    for number in (1, *OTHERS):
        others = (n for n in (1, *OTHERS) if n != number)
        commands = (
            f"ip addr add fd00::1{number}/64 dev eth0 nodad",
            f"ip addr add fd01:0:0:{number}::1/64 dev {'cni0' if number == 1 else 'lo'} nodad",
            "ip route add default via fd00::1",
            *(f"ip route add fd01:0:0:{n}::/64 via fd00::1{n}" for n in others),
        )
        cluster.run(number, "\n".join(commands))
    sh("ip6tables -t nat -A POSTROUTING -s fd01::/56 ! -d fd01::/56 -j MASQUERADE")
    for _ in range(2):  # neighbour discovery waits for the link-local addresses
        send_pings(cluster)


def test_ipv6_fault_fails_only_ipv6_pings(inside: Inside) -> None:
    def fault(_: Cluster) -> None:
        sh("ip6tables -t nat -F\nip6tables -A INPUT -m length --length 1400:65535 -j DROP")

    before, now, _ = compare(inside, "routes", fault, add_ipv6)
    assert "ping full-size IPv6 fd01:0:0:2::1 at 1500" in before
    assert broken(before, now) == {"full MTU over IPv6", "pod egress over IPv6"}
