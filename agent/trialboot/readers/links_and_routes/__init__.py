"""Reads links, addresses, routes, rules and neighbours of this network namespace."""

import os
import socket
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from dataclasses import fields
from functools import cache, partial
from operator import attrgetter
from typing import Final, TypeAlias, TypeVar

from trialboot.core.basic_host_facts import Unknown, empty_if_unknown
from trialboot.core.sample.network_facts import (
    MAIN,
    Address,
    AttachedBpfProgram,
    Gateway,
    Link,
    Neighbour,
    Network,
    Route,
    RoutingRule,
    Tunnel,
)
from trialboot.host.file_systems.size_limited_reads import read_proc_or_sysfs_value
from trialboot.host.host import Host
from trialboot.host.network import netlink, rtnetlink
from trialboot.host.network.rtnetlink import AddressEntry, LinkEntry, NeighbourEntry
from trialboot.readers.links_and_routes.routes import (
    Hop,
    Names,
    dump_nexthop_objects,
    dump_routes,
    dump_rules,
    parse_nexthop_objects,
    parse_route,
    parse_rule,
)

_Fact = TypeVar("_Fact", Address, Gateway, Link, Neighbour, Route, RoutingRule, Tunnel)
_T = TypeVar("_T")
_Read: TypeAlias = Callable[[netlink.Netlink, Callable[[float], None]], tuple[_T, ...]]

# States of a neighbour: linux/neighbour.h
_PERMANENT: Final = 0x80  # NUD_PERMANENT
_CONFIRMED: Final = 0x02  # NUD_REACHABLE
_SILENT: Final = 0x01 | 0x20  # NUD_INCOMPLETE, NUD_FAILED
_ANSWERED: Final = 0x02 | 0x04 | 0x08 | 0x10  # NUD_REACHABLE, _STALE, _DELAY, _PROBE
_MAC_ORIGINS: Final = {b"0": "permanent", b"1": "random", b"2": "stolen", b"3": "set"}


def read_network(
    host: Host,
    attachments: tuple[AttachedBpfProgram, ...] | Unknown,
    *,
    exchange: netlink.Netlink = netlink.send_and_receive,
) -> Network:
    """Read each part of the network separately; one that cannot be read is Unknown.

    `attachments` come from `readers.ebpf`. Links are read last, so that they include all links
    that the other parts name.
    """

    def read(subject: str, dump: _Read[_T]) -> tuple[_T, ...] | Unknown:
        return _read_or_unknown(subject, lambda: dump(exchange, host.sleep))

    addresses = read("addresses", rtnetlink.read_addresses)
    routes, rules = read("routes", dump_routes), read("rules", dump_rules)
    neighbours = read("neighbours", rtnetlink.read_neighbours)
    tunnel_ends = read("forwarding tables", rtnetlink.read_tunnel_endpoints)
    links = read("links", rtnetlink.read_links)
    names = links if isinstance(links, Unknown) else {link.number: link.name for link in links}
    found = _parse_routes(host, routes, names, exchange)
    gateways = _parse_netlink_dump("neighbours", neighbours, names, _gateway_from_neighbour_entry)
    unanswered: set[str] = set()
    if isinstance(found, Unknown):
        gateways = found
    elif not isinstance(gateways, Unknown):  # other neighbours were asked, too
        known = _default_gateways(found)
        gateways = tuple(one for one in gateways if (one.link, one.address) in known)
        confirmed = {one.link for one in empty_if_unknown(neighbours) if one.state & _CONFIRMED}
        answered = {one.name for one in empty_if_unknown(links) if one.number in confirmed}
        unanswered = {link for link, _ in known} - answered
    mac_origin = partial(_read_mac_addr_assign_type, os.fsencode(host.path("/sys/class/net")))
    return Network(
        links=_parse_netlink_dump(
            "links", links, names, partial(_link_from_netlink_entry, mac_origin=mac_origin)
        ),
        addresses=_parse_netlink_dump("addresses", addresses, names, _address_from_netlink_entry),
        routes=found,
        rules=_parse_netlink_dump("rules", rules, {}, parse_rule),
        neighbours=_parse_netlink_dump("neighbours", neighbours, names, _neighbour_if_permanent),
        tunnels=_parse_netlink_dump(
            "forwarding tables", tunnel_ends, names, _tunnel_peer_if_permanent
        ),
        gateways=gateways,
        unanswered_links=tuple(sorted(unanswered)),
        attachments=attachments,
    )


def read_routes(host: Host) -> tuple[Route, ...] | Unknown:
    """Read only the routes, which needs no pyroute2."""
    exchange = netlink.send_and_receive
    routes = _read_or_unknown("routes", lambda: dump_routes(exchange, host.sleep))
    names = _read_or_unknown("links", netlink.list_link_names)
    return _parse_routes(
        host, routes, names if isinstance(names, Unknown) else dict(names), exchange
    )


def _parse_routes(
    host: Host,
    routes: tuple[bytes, ...] | Unknown,
    names: Names | Unknown,
    exchange: netlink.Netlink,
) -> tuple[Route, ...] | Unknown:
    parse = partial(parse_route, objects=_make_nexthop_lookup(host, exchange))
    return _parse_netlink_dump("routes", routes, names, parse)


def _link_from_netlink_entry(
    entry: LinkEntry, names: Names, mac_origin: Callable[[bytes], str]
) -> Iterable[Link]:
    yield Link(
        name=entry.name,
        kind=entry.kind,
        mac=entry.mac,
        mtu=entry.mtu,
        up=entry.up,
        carrier=entry.carrier,
        master=names.get(entry.master, ""),
        permanent_mac=entry.permanent_mac,
        bus=entry.bus,
        mac_origin=mac_origin(entry.raw_name),
        elsewhere=entry.peer_namespace is not None,
        other_end=() if entry.peer_namespace is None else (entry.peer_namespace, entry.peer),
    )


def _address_from_netlink_entry(entry: AddressEntry, names: Names) -> Iterable[Address]:
    """Yield the address, unless its link went away."""
    if entry.link in names:
        link, deprecated = names[entry.link], entry.deprecated
        yield Address(link=link, address=entry.address, scope=entry.scope, deprecated=deprecated)


def _neighbour_if_permanent(entry: NeighbourEntry, names: Names) -> Iterable[Neighbour]:
    """Yield the neighbour if it is permanent."""
    if entry.state & _PERMANENT and entry.link in names:
        yield Neighbour(link=names[entry.link], address=entry.address, mac=entry.mac)


def _tunnel_peer_if_permanent(entry: NeighbourEntry, names: Names) -> Iterable[Tunnel]:
    """Yield the other end of a tunnel if it is permanent."""
    if entry.state & _PERMANENT and entry.link in names:
        yield Tunnel(link=names[entry.link], address=entry.address)


def _gateway_from_neighbour_entry(entry: NeighbourEntry, names: Names) -> Iterable[Gateway]:
    """Yield the neighbour if it was asked for its MAC."""
    if entry.state & (_ANSWERED | _SILENT) and entry.link in names:
        answers = bool(entry.state & _ANSWERED)
        yield Gateway(link=names[entry.link], address=entry.address, answers=answers)


def trigger_gateway_mac_resolution(
    network: Network, *, exchange: netlink.Netlink = netlink.send_and_receive
) -> None:
    """Ask default gateways for their MAC, as the first packet through them would.

    On an idle node nothing may have resolved the gateway, or not since it became reachable: the
    kernel keeps a failed entry until the next attempt. The next sample has the answers.
    A remembered address is asked for again if nobody else answers on its link.
    """
    if isinstance(network.routes, Unknown) or isinstance(network.gateways, Unknown):
        return
    known = {
        (gateway.link, gateway.address)
        for gateway in network.gateways
        if gateway.answers and gateway.link not in network.unanswered_links
    }
    for link, address in sorted(_default_gateways(network.routes) - known):
        with suppress(OSError):  # the link went away, or we are not root: it is not asked
            rtnetlink.trigger_neighbour_mac_lookup(exchange, socket.if_nametoindex(link), address)


def _default_gateways(routes: Iterable[Route]) -> set[tuple[str, str]]:
    """Return link and address of each gateway of a default route in the main table."""
    defaults = (one for one in routes if one.destination == "default" and one.table == MAIN)
    return {(route.link, route.gateway) for route in defaults if route.gateway}


def _parse_netlink_dump(
    subject: str,
    entries: tuple[_T, ...] | Unknown,
    names: Names | Unknown,
    convert: Callable[[_T, Names], Iterable[_Fact]],
) -> tuple[_Fact, ...] | Unknown:
    """Convert a dump into facts, sorted because the kernel's order means nothing."""
    if isinstance(entries, Unknown):
        return entries
    if isinstance(names, Unknown):
        return names
    return _read_or_unknown(
        subject, lambda: _sort_by_fields([fact for one in entries for fact in convert(one, names)])
    )


def _sort_by_fields(facts: list[_Fact]) -> tuple[_Fact, ...]:
    """Sort facts by their fields, as `sorted` does, but read the fields of each fact only once."""
    if facts:
        facts.sort(key=attrgetter(*(field.name for field in fields(facts[0]))))
    return tuple(facts)


def _read_or_unknown(subject: str, read: Callable[[], _T]) -> _T | Unknown:
    try:
        return read()
    except InterruptedError as error:
        return Unknown(f"netlink {subject}, {netlink.TRIES} tries: {error.strerror}")
    except OSError as error:
        return Unknown(f"netlink {subject}: {error.strerror or error}")


def _read_mac_addr_assign_type(links: bytes, name: bytes) -> str:
    """Return where the MAC of a link comes from: netlink does not show it, but /sys does.

    Empty if the link went away, or if /sys shows another network namespace.
    """
    try:
        origin = read_proc_or_sysfs_value(b"%s/%s/addr_assign_type" % (links, name))
    except OSError:
        return ""
    return _MAC_ORIGINS.get(origin.strip(), "")


def _make_nexthop_lookup(host: Host, exchange: netlink.Netlink) -> Callable[[int], Iterable[Hop]]:
    """Return a function that returns the hops of a nexthop object by its number.

    The objects are read when the first one is asked for. One that is gone has no hops.
    """

    @cache
    def read_next_hops() -> Mapping[int, list[Hop]]:
        return parse_nexthop_objects(dump_nexthop_objects(exchange, host.sleep))

    return lambda number: read_next_hops().get(number, [])
