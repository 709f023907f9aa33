"""Finds in a node's links and routes where its pings can go, and from which addresses."""

from collections.abc import Iterable
from dataclasses import dataclass
from ipaddress import ip_address, ip_interface, ip_network
from typing import Final

from trialboot.core.basic_host_facts import empty_if_unknown
from trialboot.core.sample.cni_profiles import classify_pod_link
from trialboot.core.sample.network_facts import INET, INET6, MAIN, Address, Network, Route

_TUNNELS: Final = frozenset({"vxlan", "geneve"})
_POD_BRIDGES: Final = frozenset({"cni0", "kube-bridge", "antrea-gw0"})
"""Links that are the gateway of a node's pods, and are known as such without a pod."""
_CNI_LINKS: Final = frozenset(
    {"cilium_host", "flannel.1", "flannel-v6.1", "vxlan.calico", "vxlan-v6.calico", "tunl0"}
)
"""Other links on which a CNI gives the node an address of the pod network."""
_CLUSTER_BITS: Final = 8
"""Only the 256 blocks around a node's own are taken for pod networks of the same cluster."""
_WIREGUARD_BLOCKS: Final = {"flannel-wg": 24, "flannel-wg-v6": 64}
"""flannel's WireGuard devices, and the usual prefix length of a node's block."""
POD_NETWORK_LINKS: Final = _POD_BRIDGES.union(_CNI_LINKS, _WIREGUARD_BLOCKS)
"""The links of a node that lead only to pods."""
_NEAR_BLOCKS: Final = 16
_MTU: Final = "mtu "


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class PeerNode:
    """Another node, and addresses in its pod network."""

    name: str
    """Its name in the cluster, or an address if only routes show it."""
    addresses: tuple[str, ...]


def is_pingable_address(address: str) -> bool:
    """Return whether a text is the unicast address of another host, and not link-local."""
    try:
        parsed = ip_address(address)
    except ValueError:
        return False
    special = parsed.is_loopback, parsed.is_link_local, parsed.is_multicast, parsed.is_unspecified
    return not any(special)


def own_node_addresses(network: Network) -> frozenset[str]:
    """Return all addresses of the node itself."""
    return frozenset(one.address.partition("/")[0] for one in empty_if_unknown(network.addresses))


def remote_tunnel_addresses(network: Network) -> tuple[str, ...]:
    """Return the addresses of other nodes that are reachable only through a tunnel.

    flannel and Calico route each node's pods via the tunnel's address on that node, which is
    inside that node's pod network. A gateway outside that network is reached without the tunnel.
    """
    return tuple(sorted({route.gateway for route in _tunnel_routes(network)}))


def remote_bridge_addresses(network: Network, known: Iterable[str]) -> tuple[str, ...]:
    """Return the address of the pods' bridge on each node that a plain route leads to.

    All nodes of a cluster put their bridge at the same place in a block of the same size, so this
    node's bridge shows where the others are. A drained node may have no bridge after a boot. Then
    the `known` addresses, which answered before, count while a route still leads to them.
    """
    routers = {route.gateway for route in _default_routes(network)}
    bridges = [ip_interface(one.address) for one in _pod_bridge_addresses(network)]
    earlier = [address for address in known if is_pingable_address(address)]
    ends: dict[str, str] = {}
    for route in sorted(_routes_via_other_hosts(network)):
        if route.gateway in routers or _route_contains_address(route, route.gateway):
            continue
        block = ip_network(route.destination)
        derived = (
            str(block[int(bridge.ip) - int(bridge.network.network_address)])
            for bridge in bridges
            if bridge.network.prefixlen == block.prefixlen > _CLUSTER_BITS
            and bridge.ip in block.supernet(_CLUSTER_BITS)
        )
        for address in (
            *derived,
            *(one for one in earlier if _route_contains_address(route, one)),
        ):
            ends.setdefault(route.gateway, address)  # a node with two blocks is still one node
    return tuple(sorted(ends.values()))


def possible_wireguard_addresses(network: Network, known: Iterable[str]) -> tuple[str, ...]:
    """Return where flannel's WireGuard tunnel may end: in nearby blocks, and where it did before.

    One route covers all nodes, and each has the first address of its block. WireGuard sends
    nothing to a block without a peer. The list of peers is not read: it has the private key.
    """
    earlier = [address for address in known if is_pingable_address(address)]
    bridges = [ip_interface(one.address).network for one in _pod_bridge_addresses(network)]
    ends: set[str] = set()
    for one in _global_addresses(network):
        if one.link not in _WIREGUARD_BLOCKS:
            continue
        own = ip_interface(one.address).ip
        bits = next((x.prefixlen for x in bridges if own in x), _WIREGUARD_BLOCKS[one.link])
        size = 1 << own.max_prefixlen - bits
        for route in _main_table_routes(network):
            if route.link != one.link or route.destination == "default":
                continue
            pods = ip_network(route.destination)
            place = int(own) - int(pods.network_address)
            near = (place + n * size for n in range(-_NEAR_BLOCKS, _NEAR_BLOCKS + 1))
            ends.update(str(pods[n]) for n in near if 0 <= n < pods.num_addresses)
            ends.update(address for address in earlier if _route_contains_address(route, address))
    return tuple(sorted(ends - own_node_addresses(network)))


def own_addresses_in_pod_network(network: Network) -> tuple[Address, ...]:
    """Return the addresses that the node itself has in the pod network, without prefix length."""
    links = _CNI_LINKS.union(route.link for route in _tunnel_routes(network))
    others = (one for one in _global_addresses(network) if one.link in links)
    return tuple(
        Address(link=one.link, address=one.address.partition("/")[0], scope=one.scope)
        for one in (*_pod_bridge_addresses(network), *others)
    )


def default_gateways(network: Network) -> tuple[str, ...]:
    """Return the default gateways of the main table that are not link-local."""
    return tuple(
        sorted({r.gateway for r in _default_routes(network) if is_pingable_address(r.gateway)})
    )


def find_ipv4_default_route(network: Network) -> Route | None:
    """Return the main table's first default route over an IPv4 gateway that is not link-local."""
    routes = (one for one in _default_routes(network) if ":" not in one.gateway)
    return min((one for one in routes if is_pingable_address(one.gateway)), default=None)


def route_mtu_for_address(network: Network, address: str) -> int:
    """Return the MTU of the main table's route to an address; 0 if there is no such route."""
    family = INET6 if ":" in address else INET
    routes = [route for route in _main_table_routes(network) if route.family == family]
    matching = [
        r for r in routes if r.destination == "default" or _route_contains_address(r, address)
    ]
    if not matching:
        return 0
    route = max(matching, key=lambda r: int(r.destination.partition("/")[2] or 0))
    own = (int(words.split()[-1]) for words in route.more if words.startswith(_MTU))
    of_link = (link.mtu for link in empty_if_unknown(network.links) if link.name == route.link)
    return min((*own, *of_link), default=0)


def _main_table_routes(network: Network) -> list[Route]:
    return [r for r in empty_if_unknown(network.routes) if r.table == MAIN and r.kind == "unicast"]


def _default_routes(network: Network) -> list[Route]:
    return [route for route in _main_table_routes(network) if route.destination == "default"]


def _routes_via_other_hosts(network: Network) -> list[Route]:
    """Return the routes to networks behind another host; none if the own addresses are unknown."""
    own = own_node_addresses(network)
    return [
        route
        for route in empty_if_unknown(network.routes)
        if own and route.gateway not in {"", *own} and route.destination != "default"
    ]


def _tunnel_routes(network: Network) -> list[Route]:
    tunnels = {link.name for link in empty_if_unknown(network.links) if link.kind in _TUNNELS}
    routes = _routes_via_other_hosts(network)
    return [
        route
        for route in routes
        if route.link in tunnels and _route_contains_address(route, route.gateway)
    ]


def _route_contains_address(route: Route, address: str) -> bool:
    return ip_address(address) in ip_network(route.destination)


def _global_addresses(network: Network) -> list[Address]:
    return [one for one in empty_if_unknown(network.addresses) if one.scope == 0]


def _pod_bridge_addresses(network: Network) -> list[Address]:
    bridges = {
        link.master for link in empty_if_unknown(network.links) if classify_pod_link(link.name)
    }
    uplinks = {route.link for route in _default_routes(network)}  # pods may be bridged to the LAN
    links = (bridges | _POD_BRIDGES) - uplinks
    return [one for one in _global_addresses(network) if one.link in links]
