"""Tells the routes of «ip route add … via» from a CNI's routes to other nodes' pods.

Both have a gateway and the protocol «boot». If unsure, a route leads to another node, so that a
node which leaves the cluster raises no alarm.

A route is the operator's if the host has no CNI, if its destination is not shaped like this node's
pod subnet, or if that subnet is not known and the route uses the default gateway.
"""

from collections.abc import Collection
from dataclasses import replace
from ipaddress import ip_network
from typing import Final

from trialboot.core.basic_host_facts import empty_if_unknown
from trialboot.core.sample.network_facts import MAIN, Network, Route

_KERNEL, _BOOT, _STATIC = 2, 3, 4  # rtnetlink.h
_CALICO: Final = frozenset({12, 80})
"""The protocols of the blackholes that Calico makes for a node's blocks of addresses."""
_POD_DEVICES: Final = frozenset({"cni0", "kube-bridge", "cilium_host"})
_HOST_LINK_KINDS: Final = frozenset({"", "bond", "team", "vlan", "bridge", "veth"})


def find_static_destinations(network: Network, *, has_cni: bool) -> frozenset[str]:
    """Return the destinations of the routes with the protocol «boot» that no CNI has made."""
    routes = empty_if_unknown(network.routes)
    candidates = list(filter(_is_ambiguous, routes))
    if not has_cni:
        return frozenset(route.destination for route in candidates)
    links = {x.name for x in empty_if_unknown(network.links) if x.kind in _HOST_LINK_KINDS}
    links -= _POD_DEVICES
    blocks = {_shape(route) for route in routes if _is_block_of_own_pods(route)}
    families = {family for family, *_ in blocks}
    routers = {route.gateway for route in routes if route.destination == "default"}
    return frozenset(
        route.destination
        for route in candidates
        if route.table == MAIN and route.link in links
        if (_shape(route) not in blocks if route.family in families else route.gateway in routers)
    )


def with_static_protocol(network: Network, destinations: Collection[str]) -> Network:
    """Return the network as if the routes to these destinations had the protocol «static»."""
    if not destinations or not isinstance(network.routes, tuple):
        return network
    routes = (
        replace(r, protocol=_STATIC) if _is_ambiguous(r) and r.destination in destinations else r
        for r in network.routes
    )
    return replace(network, routes=tuple(routes))


def _is_ambiguous(route: Route) -> bool:
    return route.protocol == _BOOT and bool(route.gateway) and route.destination != "default"


def _is_block_of_own_pods(route: Route) -> bool:
    is_subnet = not route.destination.endswith(("default", "/32", "/128", "fe80::/64"))
    if not is_subnet or route.table != MAIN:
        return False
    if route.kind == "blackhole":
        return route.protocol in _CALICO
    return route.link in _POD_DEVICES and route.protocol == _KERNEL


def _shape(route: Route) -> tuple[int, int, int]:
    """Return what the pod subnets of all nodes share: family, first byte and prefix length."""
    subnet = ip_network(route.destination, strict=False)
    return route.family, subnet.network_address.packed[0], subnet.prefixlen
