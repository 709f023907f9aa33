"""Targets are tried from pods made of real namespaces: a node, its pods, and another machine."""

import os
import socket
import subprocess
import sys
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest

from tests.host.conftest import Inside, sh
from tests.host.net_processes import machine, within
from tests.host.proofs import prove, read_pods
from trialboot.config import Config, ProveConfig
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.checks.network.active_proof import (
    ProofResult,
    check_active_proof,
    update_reachability_baseline,
)
from trialboot.core.errors import HostError
from trialboot.core.verdict import CheckAnswer
from trialboot.host.host import Host
from trialboot.host.network.netns import (
    Namespace,
    own_network_namespace_inode,
    read_process_network_namespace,
)
from trialboot.host.network.netns import enter_namespace as inside_namespace
from trialboot.readers.links_and_routes import read_network
from trialboot.records.ping_records import PING_NETWORK, PROOF
from trialboot.verification.proof import hand_network_over

pytestmark = pytest.mark.host

AGENT = Path(__file__).parents[2] / "agent"
OTHER = "tcp://10.9.0.2:7000"
CLOSED = "tcp://10.9.0.2:7001"
PING = "ping://10.9.0.2"
TARGETS = ("gateway", "service", OTHER, PING)


@dataclass
class Node:
    """This namespace as a node: pods behind veths, and another machine behind an uplink."""

    stack: ExitStack
    other: int = 0
    pods: dict[str, int] = field(default_factory=dict)

    def connect(self) -> None:
        sh("mkdir -p /run/trialboot; mount -t tmpfs tmpfs /run/trialboot")
        self.other = self.stack.enter_context(machine())
        sh(
            f"""
            ip link add up0 type veth peer name eth0 netns {self.other}
            ip addr add 10.9.0.1/24 dev up0
            ip link set up0 up
            echo 1 > /proc/sys/net/ipv4/ip_forward
            """
        )
        within(
            self.other,
            """
            ip addr add 10.9.0.2/24 dev eth0
            ip link set eth0 up
            ip link set lo up
            ip route add 10.1.0.0/16 via 10.9.0.1
            """,
        )
        with inside_namespace(Host(), read_process_network_namespace(Host(), self.other)):
            self.stack.enter_context(socket.create_server(("10.9.0.2", 7000)))

    def add_pod(
        self, link: str, number: int = 0, environment: dict[str, str] | None = None
    ) -> int:
        pid = self.stack.enter_context(machine(environment))
        sh(
            f"""
            ip link add {link} type veth peer name eth0 netns {pid}
            ip addr add 10.1.{number}.1/24 dev {link}
            ip link set {link} up
            """
        )
        within(
            pid,
            f"""
            ip addr add 10.1.{number}.2/24 dev eth0
            ip link set eth0 up
            ip route add default via 10.1.{number}.1
            """,
        )
        self.pods[link] = pid
        return pid


OnNode = Callable[[Callable[[Node], Any]], Any]


@pytest.fixture
def on_node(inside: Inside) -> OnNode:
    """Run a function that is given a node, in the node's own network."""

    def run(look: Callable[[Node], Any]) -> Any:
        with ExitStack() as stack:
            made = Node(stack)
            made.connect()
            return look(made)

    return lambda look: inside(lambda: run(look))


SERVICE = {
    "PATH": "/usr/bin:/bin",
    "SECRET": "s3cret",
    "KUBERNETES_SERVICE_HOST": "10.9.0.2",
    "KUBERNETES_SERVICE_PORT": "7000",
}


def tried(*targets: str, seconds: float = 0.4) -> ProofResult:
    asked = ProveConfig(enabled=True, pings=False, targets=targets, seconds=seconds)
    return prove(Config(prove=asked))


def answers(proof: ProofResult) -> dict[str, str]:
    return {reach.target: reach.why for reach in proof.reaches}


def test_all_targets_are_reached_from_healthy_pod(on_node: OnNode) -> None:
    def look(made: Node) -> tuple[ProofResult, Any, str]:
        made.add_pod("lxc1a2b", environment=SERVICE)
        proof = tried(*TARGETS, CLOSED)
        PING_NETWORK.remove(Host())
        files = [path.read_text() for path in Path("/run/trialboot").iterdir()]
        return proof, read_pods(), "".join(files)

    proof, pods, stored = on_node(look)
    assert answers(proof) == dict.fromkeys(
        ("gateway", "service (10.9.0.2:7000)", OTHER, PING, CLOSED), ""
    )
    assert proof.pods == ("lxc*",)
    (pod,) = pods
    assert (pod.link, pod.gateway) == ("lxc1a2b", "10.1.0.1")
    assert pod.addresses == ("10.1.0.2",)
    assert stored == "", "what was asked and answered is deleted"
    assert "s3cret" not in repr(proof)


def pinged(seconds: float = 0.4) -> dict[str, bool]:
    """Have the node ping what it knows, and tell who answered."""
    proof = prove(Config(prove=ProveConfig(seconds=seconds)))
    assert proof.reaches == ()
    return {f"{ping.family} {' '.join(ping.names)}": ping.answered for ping in proof.pings}


def test_node_pings_its_pods_over_ipv4_and_ipv6(on_node: OnNode) -> None:
    def look(made: Node) -> Any:
        pid = made.add_pod("lxc1a2b")
        made.add_pod("lxc2c3d", 1)
        sh("ip addr add fd00::1/64 dev lxc1a2b nodad")
        within(pid, "ip addr add fd00::2/64 dev eth0 nodad")
        whole = prove(Config(prove=ProveConfig(seconds=2)))
        # Nothing that netlink shows has changed, and no packet comes through.
        for pod in made.pods.values():
            within(pod, "sh -c 'echo 1 > /proc/sys/net/ipv4/icmp_echo_ignore_all'")
        return whole, prove(Config(prove=ProveConfig(seconds=1)))

    before, now = on_node(look)
    assert (before.pods, before.reaches) == (("lxc*", "lxc*"), ())
    assert [(p.family, p.names, p.answered) for p in before.pings] == [
        ("IPv4", ("sleep",), True),
        ("IPv6", ("sleep",), True),
        ("IPv4", ("sleep",), True),
    ]
    assert [ping.answered for ping in now.pings] == [False, True, False]
    check = check_active_proof(now, update_reachability_baseline(before, ()))
    assert check.answer is CheckAnswer.FAIL
    (reason,) = check.reasons
    assert reason.startswith("no pod of this node answers a ping over IPv4 (2 asked: sleep); ")


def test_remote_vxlan_endpoints_are_pinged_through_tunnel(on_node: OnNode) -> None:
    def look(made: Node) -> dict[str, bool]:
        tunnel = "ip link add flannel.1 type vxlan id 1 dstport 8472 nolearning local"
        sh(
            f"""
            {tunnel} 10.9.0.1 dev up0
            ip link set flannel.1 address 02:00:00:00:00:01
            ip addr add 10.244.0.0/32 dev flannel.1
            ip link set flannel.1 up
            """
        )
        for number in (1, 2):
            sh(
                f"""
                ip route add 10.244.{number}.0/24 via 10.244.{number}.0 dev flannel.1 onlink
                ip neigh add 10.244.{number}.0 dev flannel.1 lladdr 02:00:00:00:01:0{number}
                bridge fdb add 02:00:00:00:01:0{number} dev flannel.1 dst 10.9.0.2
                """
            )
        within(
            made.other,
            f"""
            {tunnel} 10.9.0.2 dev eth0
            ip link set flannel.1 address 02:00:00:00:01:01
            ip addr add 10.244.1.0/32 dev flannel.1
            ip link set flannel.1 up
            ip route add 10.244.0.0/24 via 10.244.0.0 dev flannel.1 onlink
            ip neigh add 10.244.0.0 dev flannel.1 lladdr 02:00:00:00:00:01
            bridge fdb add 02:00:00:00:00:01 dev flannel.1 dst 10.9.0.1
            """,
        )
        return pinged(1)

    assert on_node(look) == {
        "IPv4 10.244.1.0": True,
        "IPv4 10.244.2.0": False,
        "IPv4 10.244.1.0 at 1450": True,
    }


def test_proof_fails_when_only_pod_traffic_to_other_node_is_dropped(
    on_node: OnNode,
) -> None:
    def look(made: Node) -> tuple[ProofResult, ProofResult]:
        made.add_pod("lxc1a2b", environment=SERVICE)
        before = tried("gateway", OTHER, PING)
        within(made.other, "ip route replace blackhole 10.1.0.0/16")
        sh("ping -c 1 -W 2 10.9.0.2 >/dev/null" if _has_ping() else "true")
        return before, tried("gateway", OTHER, PING)

    before, now = on_node(look)
    check = check_active_proof(now, update_reachability_baseline(before, ()))
    assert (check.answer, check.conclusive) == (CheckAnswer.FAIL, False)
    assert check.reasons == tuple(
        f"{target} is not reached from 1 pod (lxc*): no answer; it was on the last sound boot"
        for target in (OTHER, PING)
    )


def _has_ping() -> bool:
    return Path("/usr/bin/ping").exists() or Path("/bin/ping").exists()


def test_unreachable_targets_are_reported_with_reason(on_node: OnNode) -> None:
    def look(made: Node) -> ProofResult:
        made.add_pod("lxc1a2b")
        sh("ip link set up0 down")
        return tried("service", OTHER, PING, "tcp://[fd00::1]:1")

    told = answers(on_node(look))
    assert told["service"] == "no process of a pod has its address in its environment"
    assert told[OTHER] in {"Network is unreachable", "No route to host"}
    assert told[PING] == "no answer"
    assert told["tcp://[fd00::1]:1"] in {
        "Network is unreachable",
        "Cannot assign requested address",
    }


def test_target_counts_as_reached_if_any_address_answers(on_node: OnNode) -> None:
    def look(made: Node) -> ProofResult:
        made.add_pod("lxc1a2b")
        return tried(f"ping://10.9.0.77 {OTHER}", "ping://10.9.0.77 ping://10.9.0.78")

    both, neither = on_node(look).reaches
    assert (both.reached, neither.reached, neither.why) == (True, False, "no answer")


def test_gateway_answering_only_arp_counts_as_reached(on_node: OnNode) -> None:
    def look(made: Node) -> dict[str, str]:
        made.add_pod("cali1a2b")
        sh("echo 1 > /proc/sys/net/ipv4/icmp_echo_ignore_all")
        return answers(tried("gateway", "ping://10.1.0.1"))

    assert on_node(look) == {"gateway": "", "ping://10.1.0.1": "no answer"}


def test_unresponsive_gateway_is_reported_as_no_answer(on_node: OnNode) -> None:
    def look(made: Node) -> dict[str, str]:
        made.add_pod("lxc1a2b")
        sh("ip addr flush dev lxc1a2b")
        return answers(tried("gateway"))

    assert on_node(look)["gateway"] == "no answer"


def test_ipv6_only_gateway_is_reached(on_node: OnNode) -> None:
    def look(made: Node) -> dict[str, str]:
        pid = made.add_pod("lxc1a2b")
        sh("ip addr add fe80::1/64 dev lxc1a2b nodad")
        within(
            pid,
            """
            ip -4 route flush default
            ip addr add fd00::2/64 dev eth0 nodad
            ip addr add fe80::2/64 dev eth0 nodad
            ip -6 route add default via fe80::1 dev eth0
            """,
        )
        return answers(tried("gateway"))

    assert on_node(look) == {"gateway": ""}


def test_proof_tries_at_most_three_pods_with_cilium_health_endpoint_first(on_node: OnNode) -> None:
    def look(made: Node) -> ProofResult:
        for number, link in enumerate(("lxc3a", "lxc1a", "lxc_health", "lxc2a")):
            made.add_pod(link, number)
        # All but the last of the three are cut off: one that reaches it is enough.
        for link in ("lxc_health", "lxc1a"):
            sh(f"ip link set {link} down")
        return tried(OTHER)

    proof = on_node(look)
    assert proof.pods == ("lxc_health", "lxc*", "lxc*")
    assert answers(proof) == {OTHER: ""}


def test_pod_of_nested_node_is_ignored_despite_matching_ifindex(on_node: OnNode) -> None:
    def look(made: Node) -> tuple[bool, ...]:
        with machine() as nested, machine(SERVICE) as inner:
            pair = "type veth peer index 61 name eth0 netns"
            own = made.stack.enter_context(machine())
            sh(f"ip link add index 60 name lxc1a2b {pair} {own}")
            within(nested, f"ip link add index 60 name lxc9f {pair} {inner}")
            pods = read_pods()
            assert isinstance(pods, tuple)
            return tuple(pod.namespace.pid == own for pod in pods)

    assert on_node(look) == (True,)


def test_proof_skips_namespaces_of_non_pod_interfaces(on_node: OnNode) -> None:
    def look(made: Node) -> tuple[Any, ProofResult]:
        made.add_pod("docker7")
        return read_pods(), tried("gateway")

    pods, proof = on_node(look)
    assert pods == ()
    assert proof.pods == ()


def test_entering_namespace_of_exited_pod_fails_without_side_effects(inside: Inside) -> None:
    def look() -> tuple[bool, list[str]]:
        before = own_network_namespace_inode(Host())
        with machine() as pid:
            space = read_process_network_namespace(Host(), pid)
        told = [_refusal(gone) for gone in (space, Namespace(os.getpid(), space.inode))]
        return own_network_namespace_inode(Host()) == before, told

    assert inside(look) == (True, ["FileNotFoundError", "ProcessLookupError"])


def _refusal(space: Namespace) -> str:
    try:
        with inside_namespace(Host(), space):
            return "entered"
    except OSError as error:
        return type(error).__name__


def test_unprivileged_process_can_list_but_not_enter_pods(on_node: OnNode) -> None:
    def look(made: Node) -> tuple[Any, Any, str]:
        made.add_pod("lxc1a2b")
        before = read_pods()
        assert isinstance(before, tuple)
        os.setresuid(-1, 65534, -1)
        return before, read_pods(), _refusal(before[0].namespace)

    before, after, refusal = on_node(look)
    assert (after, refusal) == (before, "PermissionError")


def test_proof_raises_host_error_if_it_may_not_enter_pod_namespace(on_node: OnNode) -> None:
    """A target that was reached before would count as lost."""

    def look(made: Node) -> str:
        made.add_pod("lxc1a2b")
        assert answers(tried(OTHER)) == {OTHER: ""}
        Path("/run/trialboot").chmod(0o777)
        os.setresuid(-1, 65534, -1)
        try:
            return str(tried(OTHER))
        except HostError as error:
            return str(error)

    assert on_node(look) == "lxc*: Permission denied"


def test_pod_addresses_exclude_other_interfaces_in_pod(on_node: OnNode) -> None:
    """Container engines and further networks give a pod addresses that lead nowhere from here."""

    def look(made: Node) -> Any:
        pid = made.add_pod("lxc1a2b", 3)
        within(
            pid,
            """
            ip link add docker0 type bridge
            ip addr add 10.0.0.1/24 dev docker0
            ip link set docker0 up
            ip link set lo up
            ip addr add fd00::9/64 dev docker0 nodad
            ip addr add fd03::2/64 dev eth0 nodad
            """,
        )
        shown = read_pods()
        within(pid, "ip link set eth0 down")
        return shown, read_pods()

    shown, down = on_node(look)
    assert [pod.addresses for pod in (*shown, *down)] == [("10.1.3.2", "fd03::2"), ("10.1.3.2",)]


def test_service_finds_the_pods_without_importing_pyroute2(on_node: OnNode) -> None:
    code = (
        "import sys; from trialboot.host.host import Host;"
        "from trialboot.verification.proof import run_proof_and_store_result as run;"
        "run(Host()); sys.exit('pyroute2' in sys.modules)"
    )

    def look(made: Node) -> tuple[int, ProofResult | Unknown | None]:
        made.add_pod("lxc1a2b")
        hand_network_over(Host(), read_network(Host(), ()))
        done = subprocess.run([sys.executable, "-c", code], cwd=AGENT, check=False)
        return done.returncode, PROOF.load(Host())

    status, proof = on_node(look)
    assert isinstance(proof, ProofResult)
    assert (status, proof.pods, [ping.answered for ping in proof.pings]) == (0, ("lxc*",), [True])
