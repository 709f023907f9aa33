"""A cluster of three nodes in network namespaces, with Services, DNS and masquerading.

The calling process is node 1. A router has the nodes' LAN on a bridge, is their default gateway
and runs the API server. It has no route to the pod network. Node N has the pods 10.244.N.0/24, of
which 10.244.N.2 answers DNS queries.
"""

import json
import socket
import struct
import threading
from contextlib import ExitStack, suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Literal

from tests.host.conftest import sh
from tests.host.net_processes import machine, within
from trialboot.core.checks.network.active_proof import ProofResult, judge_each_traffic_kind
from trialboot.core.sample.cluster_view import ClusterView, Service, ServiceEndpoint
from trialboot.core.verdict import CheckAnswer
from trialboot.host.host import Host
from trialboot.host.network.netns import enter_namespace, read_process_network_namespace

Routing = Literal["flannel", "routes", "cilium"]
"""A tunnel whose ends the routes name, plain routes, or a tunnel whose ends only a file names."""
OTHERS = (2, 3)
API, DNS = "10.96.0.1", "10.96.0.10"
MASQUERADE = "POSTROUTING -s 10.244.0.0/16 ! -d 10.244.0.0/16 -j MASQUERADE"
_RECORD = b"\xc0\x0c" + struct.pack("!HHIH", 12, 1, 30, 5) + b"\x03dns\x00"


@dataclass
class Cluster:
    """The namespaces, each by the pid of its process."""

    stack: ExitStack
    routing: Routing
    router: int = 0
    pod: int = 0
    nodes: dict[int, int] = field(default_factory=dict)
    dns_nodes: tuple[int, ...] = ()

    def start(self) -> None:
        """Make the cluster, with a DNS pod on each other node."""
        sh("mount -t tmpfs tmpfs /run\nmkdir /run/trialboot")
        self.router = self.stack.enter_context(machine())
        self.nodes = {number: self.stack.enter_context(machine()) for number in OTHERS}
        within(
            self.router,
            """
            ip link add lan type bridge
            ip addr add 10.0.0.1/24 dev lan
            ip link set lan up
            """,
        )
        with enter_namespace(Host(), read_process_network_namespace(Host(), self.router)):
            self.stack.enter_context(socket.create_server(("10.0.0.1", 6443), backlog=128))
        for number in (1, *OTHERS):
            self._start_node(number)
        self._add_pod()
        for pid in (self.pod, *self.nodes.values()):
            self._serve_dns(pid)
        if self.routing == "cilium":
            _write_cilium_nodes()
        self.move_dns(*OTHERS)

    def run(self, number: int, commands: str) -> None:
        """Run commands on a node."""
        if number == 1:
            sh(commands)
        else:
            within(self.nodes[number], commands)

    def move_dns(self, *nodes: int) -> None:
        """Write node 1's rules as kube-proxy does, with DNS pods on these nodes."""
        self.dns_nodes = nodes
        rules = [f"OUTPUT -d {API} -p tcp --dport 443 -j DNAT --to 10.0.0.1:6443", MASQUERADE]
        for left, number in zip(range(len(nodes), 0, -1), nodes, strict=True):
            share = f"-m statistic --mode random --probability {1 / left}" if left > 1 else ""
            rules.append(f"OUTPUT -d {DNS} -p udp {share} -j DNAT --to 10.244.{number}.2:53")
        rules.append(f"POSTROUTING -m conntrack --ctorigdst {DNS} -j MASQUERADE")
        rules += [rule.replace("OUTPUT", "PREROUTING") for rule in rules if "DNAT" in rule]
        sh("iptables -t nat -F\n" + "".join(f"iptables -t nat -A {rule}\n" for rule in rules))

    def view(self) -> ClusterView:
        """Return what the API server reports."""
        pods = tuple(
            ServiceEndpoint(address=f"10.244.{n}.2", node=f"n{n}") for n in self.dns_nodes
        )
        return ClusterView(
            is_of_this_boot=True,
            api_service=Service(
                address=API, port=443, backends=(ServiceEndpoint(address="10.0.0.1"),)
            ),
            dns_service=Service(address=DNS, port=53, backends=pods),
        )

    def _start_node(self, number: int) -> None:
        self.run(
            number,
            f"""
            ip link set lo up
            ip link add eth0 type veth peer name port{number} netns {self.router}
            ip addr add 10.0.0.1{number}/24 dev eth0
            ip link set eth0 up
            ip route add default via 10.0.0.1
            sh -c 'echo 1 > /proc/sys/net/ipv4/ip_forward'
            """,
        )
        within(self.router, f"ip link set port{number} master lan up")
        if number != 1:
            self.run(number, "\n".join(f"ip addr add 10.244.{number}.{n} dev lo" for n in (1, 2)))
        others = [other for other in (1, *OTHERS) if other != number]
        if self.routing == "routes":
            routes = (f"ip route add 10.244.{n}.0/24 via 10.0.0.1{n}" for n in others)
            self.run(number, "\n".join(routes))
        else:
            self._start_tunnel(number, others)

    def _start_tunnel(self, number: int, others: list[int]) -> None:
        link = "flannel.1" if self.routing == "flannel" else "cilium_host"
        kind = f"vxlan id 1 dev eth0 local 10.0.0.1{number} dstport 8472 nolearning"
        commands = [
            f"ip link add {link} address 0e:00:00:00:00:0{number} type {kind}",
            f"ip addr add 10.244.{number}.0/32 dev {link}",
            f"ip link set {link} up",
        ]
        for n in others:
            via = f"via 10.244.{n}.0 onlink" if self.routing == "flannel" else ""
            commands += (
                f"bridge fdb add 0e:00:00:00:00:0{n} dev {link} dst 10.0.0.1{n}",
                f"ip route add 10.244.{n}.0/24 dev {link} {via}",
                *(
                    f"ip neigh add 10.244.{n}.{host} lladdr 0e:00:00:00:00:0{n} dev {link}"
                    for host in range(3)
                ),
            )
        self.run(number, "\n".join(commands))

    def _add_pod(self) -> None:
        self.pod = self.stack.enter_context(machine())
        if self.routing == "cilium":
            link, gateway = "lxc_health", "lxc_health"
        else:
            link, gateway = "veth0000000a", "cni0"
            sh("ip link add cni0 up type bridge")
        sh(
            f"""
            ip link add {link} type veth peer name eth0 netns {self.pod}
            ip link set {link} up {"master cni0" if gateway == "cni0" else ""}
            ip addr add 10.244.1.1/24 dev {gateway}
            """
        )
        within(
            self.pod,
            """
            ip addr add 10.244.1.2/24 dev eth0
            ip link set eth0 up
            ip route add default via 10.244.1.1
            """,
        )

    def add_pod(self, link: str, address: str) -> None:
        """Add a further pod to node 1's bridge."""
        pod = self.stack.enter_context(machine())
        sh(f"ip link add {link} up master cni0 type veth peer name eth0 netns {pod}")
        commands = f"ip addr add {address}/24 dev eth0\nip link set eth0 up"
        within(pod, f"{commands}\nip route add default via 10.244.1.1")

    def _serve_dns(self, pid: int) -> None:
        number = next((n for n, other in self.nodes.items() if other == pid), 1)
        with enter_namespace(Host(), read_process_network_namespace(Host(), pid)):
            server = self.stack.enter_context(socket.socket(type=socket.SOCK_DGRAM))
        server.bind((f"10.244.{number}.2", 53))
        threading.Thread(target=_answer_queries, args=(server,), daemon=True).start()


def _answer_queries(server: socket.socket) -> None:
    """Answer the query for the name of the DNS Service with a record, all others with NXDOMAIN."""
    with suppress(OSError):  # the socket is closed
        while True:
            query, client = server.recvfrom(512)
            is_known = query[12:] == b"\x0210\x010\x0296\x0210\x07in-addr\x04arpa\0\0\x0c\0\1"
            counts = struct.pack("!HHHHH", 0x8180 if is_known else 0x8183, 1, is_known, 0, 0)
            server.sendto(query[:2] + counts + query[12:] + _RECORD * is_known, client)


def _write_cilium_nodes() -> None:
    nodes = [
        {
            "Name": f"n{number}",
            "IPAddresses": [
                {"Type": "InternalIP", "IP": f"10.0.0.1{number}"},
                {"Type": "CiliumInternalIP", "IP": f"10.244.{number}.0"},
            ],
            "IPv4HealthIP": f"10.244.{number}.1",
        }
        for number in (1, *OTHERS)
    ]
    path = Path("/run/cilium/state/nodes.json")
    path.parent.mkdir(parents=True)
    path.write_text(json.dumps(nodes), encoding="utf-8")


def broken(before: tuple[str, ...], now: ProofResult) -> set[str]:
    """Return the short names of the groups of pings that fail."""
    failed = (
        k
        for k, answer in judge_each_traffic_kind(now, before).items()
        if answer is CheckAnswer.FAIL
    )
    return {kind.removeprefix("reach: ").removesuffix(" over IPv4") for kind in failed}
