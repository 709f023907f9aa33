"""The ways into node 1 of `cluster_network`: rules as kube-proxy and portmap write them.

A thread answers ARP for the LoadBalancer addresses, as MetalLB's speaker does. One of them is on a
second link. Node 3 is the client.
"""

import socket
import threading
from contextlib import suppress
from dataclasses import dataclass, field, replace

from tests.host.cluster_network import Cluster
from tests.host.conftest import sh
from tests.host.net_processes import within
from trialboot.core.sample.cluster_view import ClusterView, NodePod
from trialboot.core.sample.exposed_services import (
    ExposedEndpoint,
    ExposedService,
    keep_usable_endpoints,
)
from trialboot.host.host import Host
from trialboot.host.network.netns import enter_namespace, read_process_network_namespace

OWN, VIP, SECOND_VIP = "10.0.0.11", "10.0.0.200", "192.168.9.200"
HERE = ExposedEndpoint(address="10.244.1.2", port=8080, node="n1", is_here=True)
THERE = ExposedEndpoint(address="10.244.2.2", port=8080, node="n2")
SERVICES = (
    ExposedService(name="default/shop", addresses=(VIP,), port=80),
    ExposedService(name="default/intranet", addresses=(SECOND_VIP,), port=80),
    ExposedService(name="default/blog", port=80, node_port=30080),
)
PODS = (
    NodePod(
        uid="1",
        name="default/ingress",
        workload="daemonset default/ingress",
        is_ready=True,
        address=HERE.address,
        host_ports=((8443, 8080),),
    ),
    NodePod(
        uid="2",
        name="default/proxy",
        is_ready=True,
        in_host_network=True,
        address=OWN,
        host_ports=((80, 80), (9100, 9100)),
    ),
)
_ARP = 0x0806


@dataclass
class Entrances:
    cluster: Cluster
    services: tuple[ExposedService, ...] = SERVICES
    backends: tuple[ExposedEndpoint, ...] = (HERE,)
    is_excluded: bool = False
    announcers: dict[str, int] = field(default_factory=lambda: {VIP: 1, SECOND_VIP: 1})
    """The node that announces each address."""
    servers: dict[str, socket.socket] = field(default_factory=dict)

    def start(self) -> None:
        cluster = self.cluster
        sh(
            f"""
            ip link add eth1 type veth peer name second netns {cluster.router}
            ip addr add 192.168.9.11/24 dev eth1
            ip link set eth1 up
            sysctl -q net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.eth1.rp_filter=0
            """
        )
        within(cluster.router, "ip link set second up")
        for pid, one in ((cluster.pod, HERE), (cluster.nodes[2], THERE)):
            with enter_namespace(Host(), read_process_network_namespace(Host(), pid)):
                self._listen(one.address, one.port)
        self._listen(OWN, 80)
        self._start_speaker(1, "eth0")
        self._start_speaker(1, "eth1")
        with enter_namespace(Host(), read_process_network_namespace(Host(), cluster.nodes[2])):
            self._start_speaker(2, "eth0")
        self.move_pods(*self.backends)
        sh(f"iptables -t nat -A PREROUTING -p tcp --dport 8443 -j DNAT --to {HERE.address}:8080")

    def move_pods(self, *backends: ExposedEndpoint) -> None:
        """Let all Services lead to these pods, each in turn."""
        self.backends = backends
        rules = ["-F SERVICE"]
        for left, one in zip(range(len(backends), 0, -1), backends, strict=True):
            share = f"-m statistic --mode nth --every {left} --packet 0" if left > 1 else ""
            rules.append(f"-A SERVICE -p tcp {share} -j DNAT --to {one.address}:{one.port}")
        first = [
            *(f"-A PREROUTING -d {one} -j SERVICE" for one in (VIP, SECOND_VIP)),
            f"-A PREROUTING -d {OWN} -p tcp --dport 30080 -j SERVICE",
            f"-A POSTROUTING -d {THERE.address} -m conntrack --ctstate DNAT -j MASQUERADE",
        ]
        adding = "; ".join(f"iptables -t nat {rule}" for rule in first)
        sh(f"if iptables -t nat -N SERVICE; then {adding}; fi")
        sh("\n".join(f"iptables -t nat {rule}" for rule in rules))

    def view(self) -> ClusterView:
        exposed = (replace(one, endpoints=self.backends) for one in self.services)
        return replace(
            self.cluster.view(),
            pods=PODS,
            is_excluded=self.is_excluded,
            exposed=tuple(map(keep_usable_endpoints, exposed)),
        )

    def keep_client_busy(self, address: str, port: int) -> None:
        """Let node 3 connect five times a second."""
        has_ended = threading.Event()
        self.cluster.stack.callback(has_ended.set)

        def connect() -> None:
            while not has_ended.wait(0.2):
                with suppress(OSError):
                    socket.create_connection((address, port), timeout=1).close()

        client = read_process_network_namespace(Host(), self.cluster.nodes[3])
        with enter_namespace(Host(), client):
            threading.Thread(target=connect, daemon=True).start()

    def _listen(self, address: str, port: int) -> None:
        server = socket.create_server((address, port), backlog=1024)
        self.servers[address] = self.cluster.stack.enter_context(server)

    def _start_speaker(self, node: int, link: str) -> None:
        sock = self.cluster.stack.enter_context(socket.socket(socket.AF_PACKET, socket.SOCK_RAW))
        sock.bind((link, _ARP))
        threading.Thread(target=self._announce, args=(node, sock), daemon=True).start()

    def _announce(self, node: int, sock: socket.socket) -> None:
        mac = sock.getsockname()[4]
        with suppress(OSError):  # the socket is closed
            while frame := sock.recv(64):
                asker, wanted = frame[22:32], frame[38:42]
                if frame[21] == 1 and self.announcers.get(socket.inet_ntoa(wanted)) == node:
                    sock.send(frame[6:12] + mac + frame[12:21] + b"\2" + mac + wanted + asker)
