"""Knocks and a pod's own pings on a real kernel: which faults they see, and which changes not."""

import select
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import replace
from typing import TypeAlias

import pytest

from tests.host.cluster_network import Cluster, broken
from tests.host.conftest import Inside, sh
from tests.host.entrances import HERE, OWN, SECOND_VIP, THERE, VIP, Entrances
from tests.host.net_processes import within
from tests.host.proofs import prove
from trialboot.config import Config, ProveConfig
from trialboot.core.checks.network.active_proof import (
    ProofResult,
    check_active_proof,
    update_reachability_baseline,
)
from trialboot.core.checks.network.ping_plan import build_ping_request
from trialboot.core.checks.network.pings import baseline_lines_for_pings
from trialboot.host.host import Host
from trialboot.records.cluster_view_records import REACHED
from trialboot.records.ping_records import PING_ORDER

pytestmark = pytest.mark.host

Change: TypeAlias = Callable[[Entrances], object]


def verify(node: Entrances, ignore: tuple[str, ...] = ()) -> ProofResult:
    PING_ORDER.save(Host(), build_ping_request(node.view(), ignore))
    return prove(Config(prove=ProveConfig(seconds=1.0)))


def compare(inside: Inside, *steps: Change) -> tuple[tuple[str, ...], ProofResult]:
    """Learn after each step but the last. Return the baseline, and the pings after the last."""

    def run() -> tuple[tuple[str, ...], ProofResult]:
        with ExitStack() as stack:
            node = Entrances(Cluster(stack, "flannel"))
            node.cluster.start()
            sh("mount -t tmpfs tmpfs /var/lib")
            node.start()
            before: tuple[str, ...] = ()
            for step in steps[:-1]:
                step(node)
                before = update_reachability_baseline(verify(node), before)
                REACHED.save(Host(), before)
            steps[-1](node)
            return before, verify(node)

    result: tuple[tuple[str, ...], ProofResult] = inside(run)
    return result


def run(commands: str) -> Change:
    return lambda _: sh(commands)


def move_pods(*backends) -> Change:
    return lambda node: node.move_pods(*backends)


def both(first: Change, second: Change) -> Change:
    return lambda node: (first(node), second(node))


NOTHING = run("true")
DROP_NODE_PORTS = run("iptables -t raw -A PREROUTING -p tcp --dport 30000:32767 -j DROP")
REFUSE_GATEWAY = run("iptables -t raw -A PREROUTING -s 10.0.0.1 -p tcp --dport 30080 -j DROP")


def test_healthy_node_learns_each_entrance_and_no_application_notices(inside: Inside) -> None:
    def look_for_connections(node: Entrances) -> None:
        assert select.select([*node.servers.values()], [], [], 0)[0] == []

    before, now = compare(inside, NOTHING, look_for_connections)
    pod = "daemonset default/ingress"
    assert [line for _, line in baseline_lines_for_pings(before)][-6:] == [
        f"reach: other nodes from pods over IPv4: {pod} to DNS pods, {pod} to other nodes",
        "reach: LoadBalancers over IPv4: default/intranet, default/shop",
        f"reach: announced addresses over IPv4: {VIP}, {SECOND_VIP}",
        "reach: NodePorts over IPv4: default/blog",
        "reach: hostPorts over IPv4: port 8443",
        "reach: web ports over IPv4: port 80",
    ]
    assert (broken(before, now), check_active_proof(now, before).notes) == (set(), ())


FAULTS = {
    "portmap's rules are flushed": (
        run("iptables -t nat -D PREROUTING -p tcp --dport 8443 -j DNAT --to 10.244.1.2:8080"),
        {"hostPorts"},
    ),
    "the public zone is closed": (
        run("iptables -t raw -A PREROUTING -i eth0 -p tcp --syn -j DROP"),
        {"LoadBalancers", "NodePorts", "hostPorts", "web ports"},
    ),
    "the host's firewall is on": (
        run("iptables -A INPUT -i eth0 -p tcp --syn -j DROP"),
        {"web ports"},
    ),
    "the reverse path is strict": (run("sysctl net.ipv4.conf.all.rp_filter=1"), {"LoadBalancers"}),
    "a link does not forward": (run("sysctl net.ipv4.conf.eth1.forwarding=0"), {"LoadBalancers"}),
    "the speaker skips a link": (lambda x: x.announcers.pop(SECOND_VIP), {"announced addresses"}),
    "NodePorts are dropped": (DROP_NODE_PORTS, {"NodePorts"}),
    "they are, on a drained node": (both(DROP_NODE_PORTS, move_pods(THERE)), {"NodePorts"}),
    "the Services have no rules": (
        run("iptables -t nat -F SERVICE"),
        {"LoadBalancers", "NodePorts"},
    ),
    "pods reach no other node": (
        run("iptables -A FORWARD -i cni0 -o flannel.1 -j DROP"),
        {"other nodes from pods"},
    ),
}


@pytest.mark.parametrize("fault", FAULTS)
def test_fault_fails_only_the_groups_that_it_affects(inside: Inside, fault: str) -> None:
    change, subjects = FAULTS[fault]
    steps = (move_pods(HERE, THERE), move_pods(HERE), change)
    assert broken(*compare(inside, *steps)) == subjects


def stop_backend(node: Entrances) -> None:
    node.servers[HERE.address].close()


def return_directly(_: Entrances) -> None:
    """Let the other node answer the client itself, as far as this node can see."""
    sh(f"iptables -t mangle -A FORWARD -d {THERE.address} -p tcp -j DROP")


def allow_only_dns(_: Entrances) -> None:
    sh("iptables -A FORWARD -i cni0 -o flannel.1 -p icmp -j DROP")


def lose_dns_pods(node: Entrances) -> None:
    node.cluster.dns_nodes = ()


HEALTHY = {
    "the pods have moved": (move_pods(HERE, THERE), move_pods(THERE)),
    "no endpoint is left": (NOTHING, move_pods()),
    "the backend is dead": (NOTHING, stop_backend),
    "an address has moved": (NOTHING, lambda x: x.announcers.update({VIP: 2})),
    "the node is out of the load balancers": (
        NOTHING,
        both(lambda x: x.announcers.clear(), lambda x: setattr(x, "is_excluded", True)),
    ),
    "only the clients are admitted": (
        NOTHING,
        both(REFUSE_GATEWAY, lambda x: x.keep_client_busy(OWN, 30080)),
    ),
    "the gateway was never admitted": (REFUSE_GATEWAY, NOTHING),
    "a drain meets direct server return": (
        both(return_directly, move_pods(HERE, THERE)),
        move_pods(THERE),
    ),
    "a pod may only ask the DNS, which is away": (allow_only_dns, lose_dns_pods),
    "the other nodes are down": (
        lose_dns_pods,
        lambda x: within(x.cluster.router, "ip link set port2 down\nip link set port3 down"),
    ),
}


@pytest.mark.parametrize("change", HEALTHY)
def test_healthy_change_fails_no_knock(inside: Inside, change: str) -> None:
    assert broken(*compare(inside, *HEALTHY[change])) <= {"other nodes"}


def test_failure_names_the_service_and_the_link(inside: Inside) -> None:
    before, now = compare(inside, NOTHING, DROP_NODE_PORTS)
    (reason,) = check_active_proof(now, before).reasons
    assert reason == (
        f"clients get no answer from a NodePort over IPv4 (default/blog at {OWN}:30080 on eth0); "
        "that worked on the last sound boot"
    )


def test_pod_that_a_policy_blocks_leaves_the_pings_to_the_next(inside: Inside) -> None:
    def run() -> list[tuple[str, bool]]:
        with ExitStack() as stack:
            node = Entrances(Cluster(stack, "flannel"))
            node.cluster.start()
            node.cluster.add_pod("veth0000000b", "10.244.1.3")
            sh("iptables -A FORWARD -s 10.244.1.2 -j DROP")
            order = build_ping_request(replace(node.cluster.view(), dns_service=None), ())
            pods = (("10.244.1.2", "blocked"), ("10.244.1.3", "free"))
            PING_ORDER.save(Host(), replace(order, lasting_pods=pods))
            pings = prove(Config(prove=ProveConfig(seconds=1.0))).pings
            return [(x.names[0], x.answered) for x in pings if x.names[0].endswith("other nodes")]

    assert inside(run) == [("blocked to other nodes", False), ("free to other nodes", True)]


@pytest.mark.parametrize(
    ("change", "why"),
    [
        ("ip route del default", "no Ethernet link of this node leads to an IPv4 gateway"),
        ("ip route replace default via 10.0.0.9", "the MAC of the gateway 10.0.0.9 is not known"),
    ],
)
def test_node_that_cannot_knock_says_why(inside: Inside, change: str, why: str) -> None:
    before, now = compare(inside, NOTHING, run(change))
    assert (now.why_no_knocks, broken(before, now) - {"API Service"}) == (why, set())
