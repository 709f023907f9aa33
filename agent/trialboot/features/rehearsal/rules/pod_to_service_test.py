"""Describes the path from a pod to a Service on another node, as rehearsed in one guest.

The pod's node rewrites the destination (DNAT) and the source (MASQUERADE), and sends the packets
over an overlay of the same kind as the real node's.
"""

from collections.abc import Collection, Mapping
from typing import Final, NamedTuple

from trialboot.features.rehearsal.rules.virtual_machine import NetworkTestStep

POD: Final = "/pod"
"""The program in the guest that sets up the path and sends the packets."""
SERVICE: Final = "10.3.0.1"
SERVICE_PORT: Final = 80
SERVER_PORT: Final = 8080
_POD_ADDRESS: Final = "10.1.0.2"
"""Only this source is masqueraded. If the overlay's own packets are, too, the kernel gives some
of them a wrong UDP checksum, and TCP stalls."""
_WIRE_MTU: Final = 1600
"""Leaves room for the overlay's headers, as a cluster does: no packet is fragmented."""
_NODES: Final = ("192.0.2.1", "192.0.2.2")
_OVERLAYS: Final[Mapping[str, str]] = {
    "vxlan": "id 7 dstport 8472 local {} remote {}",
    "geneve": "id 7 remote {1}",
    "ipip": "local {} remote {}",
}
"""Kinds of overlays, the usual one first, with their options."""
_NFT: Final = """\
table ip trialboot {{
  chain to {{ type nat hook prerouting priority -100;
    ip daddr {service} tcp dport {port} dnat to {server}; }}
  chain from {{ type nat hook postrouting priority 100;
    ip saddr {pod} masquerade fully-random; }}
}}"""


class PodPathConfig(NamedTuple):
    """The two choices that depend on the node."""

    overlay: str
    """`vxlan`, `geneve`, `ipip`; or `none`: the nodes have routes to one another."""
    tool: str
    """The tool that creates the rules: `iptables-nft`, `iptables-legacy` or `nft`."""

    @property
    def node_addresses(self) -> tuple[str, str]:
        """The addresses of the two nodes by which their pods reach one another."""
        return ("10.2.0.1", "10.2.0.2") if self.overlay in _OVERLAYS else _NODES


def choose_pod_traffic_path(
    kinds: Collection[str], texts: Mapping[str, str]
) -> PodPathConfig | None:
    """Return the path for a node with these kinds of links; None if no saved rule does DNAT."""
    overlay = next((kind for kind in _OVERLAYS if kind in kinds), "none")
    for tool, words in _DNAT_MARKERS.items():
        if words in texts.get(tool, ""):
            return PodPathConfig(overlay, tool)
    return None


def build_pod_traffic_step(way: PodPathConfig) -> NetworkTestStep:
    """Return the step that sends packets along this path."""
    over = f" over {way.overlay}" if way.overlay in _OVERLAYS else ""
    return NetworkTestStep(
        name=f"packets of a pod to a Service{over}, by {way.tool}", command=(POD, *way)
    )


_DNAT_MARKERS: Final[Mapping[str, str]] = {
    "iptables-nft": "-j DNAT", "iptables-legacy": "-j DNAT", "nft": " dnat to ",
}  # fmt: skip


def build_pod_network_setup_commands() -> list[str]:
    """Return the commands of `ip` in the pod's namespace."""
    return [
        f"addr add {_POD_ADDRESS}/24 dev eth0",
        "link set eth0 up",
        "route add default via 10.1.0.1",
    ]


def build_node_network_setup_commands(way: PodPathConfig, number: int) -> list[str]:
    """Return the commands of `ip` in the namespace of a node: 0 has the pod, 1 the server."""
    node, other = _NODES[number], _NODES[1 - number]
    lines = ["link set lo up", f"addr add {node}/24 dev wire", f"link set wire mtu {_WIRE_MTU} up"]
    if number == 0:
        lines += ["addr add 10.1.0.1/24 dev pod", "link set pod up"]
    if way.overlay in _OVERLAYS:
        options = _OVERLAYS[way.overlay].format(node, other)
        lines += [
            f"link add overlay type {way.overlay} {options}",
            f"addr add {way.node_addresses[number]}/24 dev overlay",
            "link set overlay up",
        ]
    return lines


def build_service_nat_commands(way: PodPathConfig) -> tuple[tuple[str, ...], ...]:
    """Return the commands that create the Service on the pod's node."""
    server = f"{way.node_addresses[1]}:{SERVER_PORT}"
    if way.tool == "nft":
        rules = _NFT.format(pod=_POD_ADDRESS, service=SERVICE, port=SERVICE_PORT, server=server)
        return (("nft", rules),)
    add = (way.tool, "-t", "nat", "-A")
    return (
        (*add, "PREROUTING", "-d", SERVICE, "-p", "tcp", "--dport", str(SERVICE_PORT),
         "-j", "DNAT", "--to-destination", server),
        (*add, "POSTROUTING", "-s", _POD_ADDRESS, "-j", "MASQUERADE", "--random-fully"),
    )  # fmt: skip
