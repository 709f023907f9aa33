"""Decides where a node knocks, and turns what has followed into pings.

Silence counts against the node only with four guards:

1. The Service admits all clients, and has a ready endpoint that this node may use.
2. The node can connect to the pods behind the port directly.
3. No real client gets an answer from that port meanwhile.
4. If a pod is on another node, an answer from such a pod has passed through this node before.
   With direct server return, the other node answers the client itself.
"""

import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from ipaddress import IPv4Interface, ip_address, ip_interface
from itertools import islice
from typing import Final

from trialboot.core.basic_host_facts import Unknown, empty_if_unknown
from trialboot.core.checks.network.addresses_to_ping import (
    find_ipv4_default_route,
    is_pingable_address,
)
from trialboot.core.checks.network.knocks import FLOWS, Knock, KnockRequest, KnockResult
from trialboot.core.checks.network.pings import Ping, PingGroup, targets_in_ping_baseline
from trialboot.core.sample.cluster_view import ClusterView
from trialboot.core.sample.exposed_services import ExposedEndpoint
from trialboot.core.sample.network_facts import Network
from trialboot.core.settings.probe_targets import ProbeAddress, ProbeMethod

_MOST_ON_ONE_PATH: Final = 3
_WEB_PORTS: Final = (80, 443)
"""Of a pod in the host's network only these count: it is no fault to close an exporter's port."""
_RELAYED: Final = " through another node"
_ETHERNET_MAC: Final = re.compile(r"[\da-f]{2}(:[\da-f]{2}){5}")


@dataclass(frozen=True, slots=True, kw_only=True)
class Entrance:
    """A port at which clients enter this node, and the pods behind it."""

    group: PingGroup
    name: str
    addresses: tuple[str, ...] = ()
    """Those of a load balancer; empty for the node's own."""
    port: int
    backends: tuple[ExposedEndpoint, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class PlannedKnock:
    """A knock, and what its result stands for."""

    entrance: Entrance
    knock: Knock
    path: str
    """See `Ping.path`."""

    @property
    def control(self) -> tuple[ProbeAddress, ...]:
        """The direct connections to its pods, which have to work if its silence is to count."""
        return tuple(
            ProbeAddress(means=ProbeMethod.CONNECT, address=one.address, port=one.port)
            for one in self.entrance.backends[:FLOWS]
        )


def list_entrances(view: ClusterView) -> Iterator[Entrance]:
    """Yield where clients ought to get an answer from this node now."""
    for service in (one for one in empty_if_unknown(view.exposed) if one.endpoints):
        entrance = Entrance(
            group=PingGroup.LOAD_BALANCERS if service.addresses else PingGroup.NODE_PORTS,
            name=service.name,
            addresses=service.addresses,
            port=service.port if service.addresses else service.node_port,
            backends=service.endpoints,
        )
        yield entrance
        if service.addresses and not view.is_excluded:
            yield replace(entrance, group=PingGroup.ANNOUNCEMENTS, port=0, backends=())
    for pod in (one for one in view.pods if one.is_ready and one.address):
        yield from (
            Entrance(
                group=PingGroup.WEB_PORTS if pod.in_host_network else PingGroup.HOST_PORTS,
                name=f"port {port}",
                port=port,
                backends=(ExposedEndpoint(address=pod.address, port=own, is_here=True),),
            )
            for port, own in pod.host_ports
            if port in _WEB_PORTS or not pod.in_host_network
        )


def plan_knocks(
    entrances: Iterable[Entrance], network: Network, before: tuple[str, ...]
) -> tuple[KnockRequest, tuple[PlannedKnock, ...]] | Unknown:
    """Return the order for the service, and what each of its knocks stands for."""
    route, subnets = find_ipv4_default_route(network), _list_ethernet_subnets(network)
    on_uplink = [one for one in subnets if route and one.link == route.link]
    if not (route and on_uplink):
        return Unknown("no Ethernet link of this node leads to an IPv4 gateway")
    uplink = next((x for x in on_uplink if x.contains(route.gateway)), on_uplink[0])
    paths: dict[tuple[PingGroup, str], list[PlannedKnock]] = {}
    for entrance in entrances:
        known = targets_in_ping_baseline(before, entrance.group, "IPv4")
        if planned := _plan_knock(entrance, subnets, uplink, known):
            paths.setdefault((entrance.group, planned.path), []).append(planned)
    plan = tuple(
        planned
        for some in paths.values()
        for planned in islice(sorted(some, key=lambda x: not x.knock.is_owed), _MOST_ON_ONE_PATH)
    )
    knocks = tuple(dict.fromkeys(one.knock for one in plan))
    return KnockRequest(gateway=route.gateway, uplink=route.link, knocks=knocks), plan


@dataclass(frozen=True, slots=True, kw_only=True)
class _Subnet:
    """One of the node's own IPv4 addresses on an Ethernet link."""

    link: str
    mac: str
    own: IPv4Interface

    def contains(self, address: str) -> bool:
        """Return whether an address is a neighbour's. IPVS and kube-vip add single addresses."""
        return self.own.network.num_addresses > 1 and ip_address(address) in self.own.network


def _list_ethernet_subnets(network: Network) -> list[_Subnet]:
    links = (one for one in empty_if_unknown(network.links) if one.up)
    macs = {one.name: one.mac for one in links if _ETHERNET_MAC.fullmatch(one.mac)}
    return [
        _Subnet(link=one.link, mac=macs[one.link], own=own)
        for one in empty_if_unknown(network.addresses)
        if one.link in macs and one.scope == 0 and not one.deprecated
        if isinstance(own := ip_interface(one.address), IPv4Interface)
    ]


def _plan_knock(
    entrance: Entrance, subnets: Sequence[_Subnet], uplink: _Subnet, known: Collection[str]
) -> PlannedKnock | None:
    own = [str(one.own.ip) for one in subnets]
    addresses = [
        one
        for one in entrance.addresses or (str(uplink.own.ip),)
        if ":" not in one and is_pingable_address(one)
    ]
    if not addresses:
        return None
    address = min(addresses, key=lambda one: one not in own)  # k3s lists those of all nodes
    subnet = next((one for one in (uplink, *subnets) if one.contains(address)), uplink)
    knock = Knock(link=subnet.link, mac=subnet.mac, address=address, port=entrance.port)
    if entrance.group is PingGroup.ANNOUNCEMENTS:
        planned = PlannedKnock(
            entrance=replace(entrance, name=address),
            knock=replace(knock, is_owed=address in known),
            path=address,
        )
        return planned if subnet.contains(address) and address not in own else None
    # With Cilium only the way to a pod of this node leads through the host's firewall.
    is_relayed = _may_be_relayed(entrance)
    is_owed = entrance.name + _RELAYED * is_relayed in known
    is_mixed = is_relayed and any(one.is_here for one in entrance.backends)
    return PlannedKnock(
        entrance=entrance,
        knock=replace(knock, is_owed=is_owed, flows=FLOWS if is_mixed and not is_owed else 1),
        path=subnet.link + _RELAYED * is_relayed,
    )


def _may_be_relayed(entrance: Entrance) -> bool:
    return not all(one.is_here for one in entrance.backends)


def list_controls(
    plan: Iterable[PlannedKnock], results: Mapping[Knock, KnockResult]
) -> list[ProbeAddress]:
    """Return the connections that decide whether the silent knocks count."""
    silent = (x for x in plan if x.knock.is_owed and results[x.knock] == KnockResult())
    return list(dict.fromkeys(way for planned in silent for way in planned.control))


def collect_knock_results(
    plan: Iterable[PlannedKnock],
    results: Mapping[Knock, KnockResult],
    connected: Collection[ProbeAddress],
) -> Iterator[Ping]:
    """Yield a ping for each knock that says something about this node."""
    for planned in plan:
        entrance, knock, result = planned.entrance, planned.knock, results[planned.knock]
        ping = Ping(
            group=entrance.group, family="IPv4", path=planned.path, names=(), answered=True
        )
        is_arp = entrance.group is PingGroup.ANNOUNCEMENTS
        if result.is_answered:
            yield replace(ping, names=tuple(_name_answer(entrance, result)))
        elif is_arp and result.is_excused:
            yield ping  # it has moved, so this node no longer owes it
        elif is_arp and not knock.is_owed:
            continue
        elif not result.is_excused and (not knock.is_owed or {*planned.control} <= {*connected}):
            place = (
                f"{entrance.name} at {knock.address}:{knock.port}" if knock.port else knock.address
            )
            name = entrance.name + _RELAYED * _may_be_relayed(entrance)
            yield replace(ping, names=(name,), answered=False, why=f"{place} on {knock.link}")


def _name_answer(entrance: Entrance, result: KnockResult) -> list[str]:
    """Return on which paths a port has answered: from a pod of this node, or of another."""
    here = {one.address for one in entrance.backends if one.is_here}
    is_relayed = _may_be_relayed(entrance) and not (here and here.issuperset(result.backends))
    is_direct = not (is_relayed and here.isdisjoint(result.backends))
    wanted = {entrance.name: is_direct, entrance.name + _RELAYED: is_relayed}
    return [name for name, is_wanted in wanted.items() if is_wanted]
