"""Summarises routes, rules and gateways: those of the node, of its pods, and to other nodes."""

from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import replace
from functools import lru_cache
from ipaddress import ip_network
from typing import Final

from trialboot.core.baseline.network_items import (
    OWN_PODS,
    LinkGateway,
    NodeRoute,
    NodeRule,
    PodRoutes,
    PodRules,
    RemoteRoutes,
)
from trialboot.core.basic_host_facts import Unknown, empty_if_unknown
from trialboot.core.sample.cni_profiles import PodClass
from trialboot.core.sample.network_facts import (
    INET,
    INET6,
    MAIN,
    Address,
    Gateway,
    Network,
    Route,
    RoutingRule,
)

_LOCAL_ROUTES: Final = frozenset({"local", "broadcast", "anycast", "multicast"})
_LOCAL_TABLE: Final = 255
_REDIRECT, _KERNEL, _BOOT, _STATIC, _RA, _DHCP = 1, 2, 3, 4, 9, 16  # rtnetlink.h
_CONFIGURED: Final = frozenset({0, _STATIC, _DHCP})
"""Protocols of routes that come from the node's own configuration, whatever their gateway."""
_FIXED_GATEWAY: Final = _CONFIGURED | {_KERNEL, _BOOT}
"""Routes of other protocols are learned from routers, by advertisement or a routing daemon."""
_LINK_PREFIXES: Final = ("fe80:", "ff00:")
"""IPv6 link-local and multicast prefixes. Every link has them, so they are ignored."""
_HOST: Final = ("/32", "/128")
TO: Final = "to"
_FROM: Final = "from"
OUTPUT: Final = "oif "
"""The prefix of the rule attribute that names an outgoing link."""
UNREAD: Final = "attribute "
"""The prefix of an attribute that trialboot does not understand."""


# --- routes -------------------------------------------------------------------------------------


def uplink_names(network: Network) -> frozenset[str]:
    """Return the links with a default route in the main table."""
    defaults = (r for r in empty_if_unknown(network.routes) if r.destination == "default")
    return frozenset(r.link for r in defaults if r.table == MAIN)


def uplink_addresses(network: Network) -> tuple[str, ...]:
    """Return the global addresses of the links with a default route in the main table."""
    uplinks = uplink_names(network)
    found = (a for a in empty_if_unknown(network.addresses) if a.link in uplinks and a.scope == 0)
    return tuple(sorted({address.address.partition("/")[0] for address in found}))


def _is_explicit_route(route: Route) -> bool:
    """Return whether a route is more than a consequence of addresses, links or a redirect."""
    if route.table == _LOCAL_TABLE or route.protocol == _REDIRECT:
        return False
    if route.kind in _LOCAL_ROUTES and route.protocol == _KERNEL:
        return route.destination == "default"  # Cilium's route to its proxy, not an address's
    return not route.destination.startswith(_LINK_PREFIXES)


def _is_route_from_host_config(route: Route) -> bool:
    """Return whether a route comes from the node's configuration; others lead to remote pods.

    CNIs written in Go leave the protocol at «boot», and some set «kernel». If such a route has a
    gateway and is not a default route, it leads to another node and disappears with that node.
    """
    if route.protocol in _CONFIGURED or route.destination == "default":
        return True
    return route.protocol in {_KERNEL, _BOOT, _RA} and not route.gateway


def summarize_node_routes(network: Network, class_of: PodClass) -> tuple[NodeRoute, ...] | Unknown:
    """Return the node's own routes. Those to the blocks of its own pods are merged into one."""
    if isinstance(network.routes, Unknown):
        return network.routes
    if isinstance(network.addresses, Unknown):
        return Unknown(f"addresses: {network.addresses.why}")
    usual, moving = (
        _unparsed_attributes_shared_by_all(network.routes),
        kernel_routes_for_virtual_ips(network),
    )
    own = (
        # Which of several routers advertised itself last is not a property of the node.
        r if r.protocol in _FIXED_GATEWAY else replace(r, gateway="", more=())
        for r in network.routes
        if _is_explicit_route(r) and _is_route_from_host_config(r) and class_of(r.link) is None
        if r.protocol != _KERNEL or (r.link, r.destination) not in moving
    )
    to_own_pods = (
        replace(r, destination=OWN_PODS, gateway="", more=())
        for r in _routes_to_local_pod_cidrs(network)
    )
    found = {
        NodeRoute(
            family=r.family,
            destination=r.destination,
            table=r.table,
            link=r.link,
            gateway=r.gateway,
            kind=r.kind,
            more=_drop_common_attributes(usual, r),
        )
        for r in (*own, *to_own_pods)
    }
    return tuple(sorted(found))


def kernel_routes_for_virtual_ips(network: Network) -> set[tuple[str, str]]:
    """Return link and destination of the routes that the kernel makes for virtual addresses.

    kube-vip and keepalived move these between nodes. Such an address is deprecated, or is a single
    IPv6 address beside a wider one. A subnet that another address is in stays.
    """
    addresses = [one for one in empty_if_unknown(network.addresses) if one.scope == 0]
    single = {one for one in addresses if one.address.endswith("/128")}
    with_subnet = {one.link for one in addresses if ":" in one.address and one not in single}
    virtual = {a for a in addresses if a.deprecated or (a in single and a.link in with_subnet)}
    links = {one.link for one in virtual}
    staying = (one for one in addresses if one.link in links and one not in virtual)
    return _link_subnets(virtual) - _link_subnets(staying)


def _link_subnets(addresses: Iterable[Address]) -> set[tuple[str, str]]:
    return {(one.link, _network_cidr(*one.address.split("/"))) for one in addresses}


def _unparsed_attributes_shared_by_all(
    facts: Iterable[Route | RoutingRule],
) -> Mapping[int, set[str]]:
    """Return, by family, the unknown attributes that all routes or rules have in common.

    They reflect how this kernel reports routes, and say nothing about any particular route.
    """
    shared: dict[int, set[str]] = {}
    for one in facts:
        unread = {words for words in one.more if words.startswith(UNREAD)}
        shared[one.family] = shared.get(one.family, unread) & unread
    return shared


def _drop_common_attributes(
    usual: Mapping[int, set[str]], one: Route | RoutingRule
) -> tuple[str, ...]:
    return tuple(words for words in one.more if words not in usual[one.family])


def count_remote_routes(routes: tuple[Route, ...], class_of: PodClass) -> tuple[RemoteRoutes, ...]:
    """Count the routes to other nodes' pods, by family and protocol."""
    counted = Counter(
        (r.family, r.protocol)
        for r in routes
        if _is_explicit_route(r)
        # A blackhole for a block of this node's own addresses leads to no other node.
        and r.kind == "unicast"
        and not _is_route_from_host_config(r)
        and class_of(r.link) is None
    )
    return tuple(
        RemoteRoutes(family=family, protocol=protocol, count=count)
        for (family, protocol), count in sorted(counted.items())
    )


def count_local_pod_cidr_routes(network: Network) -> Counter[tuple[int, int]]:
    """Count the routes for this node's own pods that look like routes to other nodes."""
    return Counter((r.family, r.protocol) for r in _routes_to_local_pod_cidrs(network))


def is_in_local_pod_cidr(network: Network, address: str) -> bool:
    """Return whether an address belongs to this node's own pods; True if no route shows them."""
    blocks = {
        r.destination
        for r in _routes_to_local_pod_cidrs(network)
        if (":" in r.gateway) == (":" in address)
    }
    return not blocks or any(
        _network_cidr(address, block.partition("/")[2]) == block for block in blocks
    )


def _routes_to_local_pod_cidrs(network: Network) -> Iterable[Route]:
    """Yield the routes to this node's own pods that have a gateway.

    Cilium routes even its own block through the address of its device, so the gateway is an
    address of this node inside the block.
    """
    own = {a.address.partition("/")[0] for a in empty_if_unknown(network.addresses)}
    return (
        r
        for r in empty_if_unknown(network.routes)
        if r.gateway in own
        and not _is_route_from_host_config(r)
        and r.destination == _network_cidr(r.gateway, r.destination.partition("/")[2])
    )


@lru_cache(maxsize=256)
def _network_cidr(address: str, length: str) -> str:
    return str(ip_network(f"{address}/{length}", strict=False))


def summarize_gateways(gateways: tuple[Gateway, ...]) -> tuple[LinkGateway, ...]:
    """Group gateways by family and link: one that answers is enough."""
    found: dict[tuple[int, str], list[Gateway]] = {}
    for gateway in gateways:
        family = INET6 if ":" in gateway.address else INET
        found.setdefault((family, gateway.link), []).append(gateway)
    return tuple(
        LinkGateway(
            family=family,
            link=link,
            answers=any(gateway.answers for gateway in group),
            addresses=tuple(gateway.address for gateway in group),
        )
        for (family, link), group in sorted(found.items())
    )


# --- rules --------------------------------------------------------------------------------------


def summarize_node_rules(network: Network, class_of: PodClass) -> tuple[NodeRule, ...] | Unknown:
    """Return the node's own rules: their addresses are networks, or the node's.

    A single other address belongs to a pod, or to a former one whose CNI left the rule behind.
    """
    if isinstance(network.rules, Unknown):
        return network.rules
    if isinstance(network.addresses, Unknown):
        return Unknown(f"addresses: {network.addresses.why}")
    usual = _unparsed_attributes_shared_by_all(network.rules)
    own = {address.address.partition("/")[0] for address in network.addresses}
    found = {
        NodeRule(
            family=r.family,
            source=r.source,
            destination=r.destination,
            mark=r.mark,
            input_link=r.input_link,
            table=r.table,
            action=r.action,
            more=_drop_common_attributes(usual, r),
        )
        for r in network.rules
        if own.issuperset(_single_host_addresses((r.source, r.destination)))
        and not any(map(class_of, links_in_rule(r)))
    }
    return tuple(sorted(found))


def links_in_rule(rule: RoutingRule | NodeRule) -> tuple[str, ...]:
    """Return the incoming and outgoing links that a rule names."""
    leaving = (words.removeprefix(OUTPUT) for words in rule.more if words.startswith(OUTPUT))
    return (rule.input_link, *leaving)


def _single_host_addresses(prefixes: Iterable[str]) -> set[str]:
    """Return the single addresses among these networks."""
    return {prefix.partition("/")[0] for prefix in prefixes if prefix.endswith(_HOST)}


# --- pods ---------------------------------------------------------------------------------------


def count_pods_with_own_route(
    routes: tuple[Route, ...], class_of: PodClass
) -> tuple[PodRoutes, ...]:
    """Count the pod interfaces that have a route of their own."""
    return tuple(
        PodRoutes(pods=pods, family=family, carried=count)
        for (pods, family), count in _count_routed_pod_interfaces(
            filter(_is_explicit_route, routes), class_of
        )
    )


def count_pods_with_own_rule(
    network: Network, class_of: PodClass
) -> tuple[PodRules, ...] | Unknown:
    """Count the pod interfaces whose address, known from their route, is named by a rule.

    AWS VPC CNI, and Cilium on ENIs, have a rule for each pod: `to 10.0.0.7/32 lookup main`. After
    a boot the pods have different addresses, so these rules are judged by the share of pods that
    have theirs. Only pods on a secondary interface also have a `from` rule, so `from` rules are
    judged only if the CNI creates no `to` rules.

    A rule leads to a pod only if it looks up the table that has the pod's route.
    """
    if isinstance(network.routes, Unknown):
        return network.routes
    if isinstance(network.rules, Unknown):
        return network.rules
    sources = _single_host_addresses(rule.source for rule in network.rules)
    led = {
        (host, rule.table)
        for rule in network.rules
        for host in _single_host_addresses([rule.destination])
    }
    hosts = [(route.destination.partition("/")[0], route) for route in network.routes]
    leaving = [route for host, route in hosts if host in sources]
    led_to = [route for host, route in hosts if (host, route.table) in led]
    found = {}
    for way, matching in ((_FROM, leaving), (TO, led_to)):  # the second replaces the first
        for (pods, family), count in _count_routed_pod_interfaces(matching, class_of):
            found[pods, family] = PodRules(pods=pods, family=family, carried=count, way=way)
    return tuple(sorted(found.values()))


def _count_routed_pod_interfaces(
    routes: Iterable[Route], class_of: PodClass
) -> list[tuple[tuple[str, int], int]]:
    """Count the pod interfaces that these routes lead to, by class of pods and address family."""
    interfaces = {(route.link, route.family) for route in routes}
    counted = Counter((pods, family) for link, family in interfaces if (pods := class_of(link)))
    return sorted(counted.items())
