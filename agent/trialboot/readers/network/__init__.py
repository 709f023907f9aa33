"""Reads links, addresses, routes, rules and neighbours of this network namespace.

Layouts and numbers: include/uapi/linux/{if_link,if_addr,neighbour}.h of the kernel.
"""

import os
import socket
import struct
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from dataclasses import fields
from functools import cache, partial
from operator import attrgetter
from typing import Final, NamedTuple, TypeAlias, TypeVar

from trialboot.core.facts import Unknown
from trialboot.core.verify.facts import (
    MAIN,
    Address,
    Attachment,
    Gateway,
    Link,
    Neighbour,
    Network,
    Route,
    Rule,
    Tunnel,
)
from trialboot.host import netlink
from trialboot.host.door import Host
from trialboot.host.reading import read_attribute
from trialboot.readers.network.routes import Hop, Names, parse_next_hops, parse_route, parse_rule

_Dump: TypeAlias = tuple[bytes, ...] | Unknown
_Fact = TypeVar("_Fact", Address, Gateway, Link, Neighbour, Route, Rule, Tunnel)
_T = TypeVar("_T")
_Parse: TypeAlias = Callable[[bytes, Names], Iterable[_Fact]]


class Subject(NamedTuple):
    """One kind of facts to dump: its name for people, the request, and the size of its body."""

    name: str
    request: int
    size: int
    family: int = 0


ADDRESSES: Final = Subject("addresses", 22, 8)
ROUTES: Final = Subject("routes", 26, 12)
NEIGHBOURS: Final = Subject("neighbours", 30, 12)
RULES: Final = Subject("rules", 34, 12)
FORWARDING: Final = Subject("forwarding tables", 30, 12, family=7)  # PF_BRIDGE
NEXT_HOPS: Final = Subject("nexthop objects", 106, 8)

_IFF_UP: Final = 0x1
_DEPRECATED: Final = 0x20
"""IFA_F_DEPRECATED of if_addr.h."""
_LINK_NETNSID: Final = 37
_WITH_CARRIER: Final = (b"\0", b"\6")  # IF_OPER_UNKNOWN, IF_OPER_UP
_PERMANENT: Final = 0x80  # NUD_PERMANENT
_SILENT: Final = 0x01 | 0x20  # NUD_INCOMPLETE, NUD_FAILED
_ANSWERED: Final = 0x02 | 0x04 | 0x08 | 0x10  # NUD_REACHABLE, _STALE, _DELAY, _PROBE
_NEW_NEIGHBOUR: Final = 28
_CREATE: Final = 0x400  # NLM_F_CREATE
_USE: Final = 0x01  # NTF_USE: resolve the neighbour, and change no known entry
_DESTINATION: Final = 1  # NDA_DST
_MAC_ORIGINS: Final = {b"0": "permanent", b"1": "random", b"2": "stolen", b"3": "set"}


def read_network(
    host: Host,
    attachments: tuple[Attachment, ...] | Unknown,
    *,
    exchange: netlink.Netlink = netlink.exchange,
) -> Network:
    """Read each part of the network separately; one that cannot be read is Unknown.

    `attachments` come from `readers.ebpf`. Links are read last, so that they include all links
    that the other parts name.
    """
    read = partial(_dump, host, exchange)
    addresses, routes, rules = read(ADDRESSES), read(ROUTES), read(RULES)
    neighbours, forwarding = read(NEIGHBOURS), read(FORWARDING)
    links = _or_unknown("links", lambda: netlink.dump_links(exchange, host.sleep))
    names = links if isinstance(links, Unknown) else _or_unknown("links", lambda: _names(links))
    found = _facts("routes", routes, names, partial(parse_route, objects=_objects(host, exchange)))
    gateways = _facts("neighbours", neighbours, names, parse_asked)
    if isinstance(found, Unknown):
        gateways = found
    elif not isinstance(gateways, Unknown):  # other neighbours were asked, too
        known = _default_gateways(found)
        gateways = tuple(one for one in gateways if (one.link, one.address) in known)
    mac_origin = partial(_mac_origin, os.fsencode(host.path("/sys/class/net")))
    return Network(
        links=_facts("links", links, names, partial(parse_link, mac_origin=mac_origin)),
        addresses=_facts("addresses", addresses, names, parse_address),
        routes=found,
        rules=_facts("rules", rules, {}, parse_rule),
        neighbours=_facts("neighbours", neighbours, names, parse_neighbour),
        tunnels=_facts("forwarding tables", forwarding, names, parse_tunnel),
        gateways=gateways,
        attachments=attachments,
    )


def parse_link(
    body: bytes, names: Names, mac_origin: Callable[[bytes], str] = lambda _name: ""
) -> tuple[Link]:
    """Parse one RTM_NEWLINK message; `mac_origin` returns the origin of the MAC by a link's name.

    Raises `OSError` if the message is cut short, like all these functions.
    """
    _, flags = netlink.unpack("=4xiI", body)
    attributes = netlink.parse_attributes(body, 16)
    name = attributes.get(3, b"").partition(b"\0")[0]
    details = netlink.parse_attributes(attributes.get(18, b""))  # IFLA_LINKINFO
    link = Link(
        name=netlink.text(name),
        kind=netlink.text(details.get(1, b"")),
        mac=attributes.get(1, b"").hex(":"),
        mtu=netlink.number_in(attributes, 4),
        up=bool(flags & _IFF_UP),
        carrier=attributes.get(16) in _WITH_CARRIER,
        master=names.get(netlink.number_in(attributes, 10), ""),
        permanent_mac=attributes.get(54, b"").hex(":"),
        bus=netlink.text(attributes.get(56, b"")),
        mac_origin=mac_origin(name),
        elsewhere=_LINK_NETNSID in attributes,
    )
    return (link,)


def parse_address(body: bytes, names: Names) -> tuple[Address, ...]:
    """Parse one RTM_NEWADDR message; empty if its link went away."""
    family, length, flags, scope, index = netlink.unpack("=BBBBI", body)
    if family not in netlink.FAMILIES or index not in names:
        return ()
    attributes = netlink.parse_attributes(body, 8)
    # On a point-to-point link IFA_ADDRESS is the peer's address, and IFA_LOCAL ours. On other
    # links IPv6 has no IFA_LOCAL.
    own = netlink.address_in(family, attributes.get(2) or attributes.get(1, b""))
    old = bool(flags & _DEPRECATED)
    return (Address(link=names[index], address=f"{own}/{length}", scope=scope, deprecated=old),)


def parse_neighbour(body: bytes, names: Names) -> tuple[Neighbour, ...]:
    """Parse one RTM_NEWNEIGH message; empty unless the neighbour is permanent."""
    family, index, state = netlink.unpack("=B3xiH2x", body)
    if family not in netlink.FAMILIES or not state & _PERMANENT or index not in names:
        return ()
    attributes = netlink.parse_attributes(body, 12)
    address = netlink.address_in(family, attributes.get(1, b""))
    mac = attributes.get(2, b"").hex(":")
    return (Neighbour(link=names[index], address=address, mac=mac),)


def parse_tunnel(body: bytes, names: Names) -> tuple[Tunnel, ...]:
    """Parse one RTM_NEWNEIGH message of a forwarding table; empty unless it is a tunnel's."""
    index, state = netlink.unpack("=4xiH2x", body)
    address = netlink.parse_attributes(body, 12).get(1, b"")  # the other end; bridges have none
    if not address or not state & _PERMANENT or index not in names:
        return ()
    family = next((family for family, size in netlink.FAMILIES.items() if size == len(address)), 0)
    return (Tunnel(link=names[index], address=netlink.address_in(family, address)),)


def parse_asked(body: bytes, names: Names) -> tuple[Gateway, ...]:
    """Parse one RTM_NEWNEIGH message; empty unless the neighbour was asked for its MAC."""
    family, index, state = netlink.unpack("=B3xiH2x", body)
    if family not in netlink.FAMILIES or not state & (_ANSWERED | _SILENT) or index not in names:
        return ()
    address = netlink.address_in(family, netlink.parse_attributes(body, 12).get(1, b""))
    return (Gateway(link=names[index], address=address, answers=bool(state & _ANSWERED)),)


def ask_gateways(network: Network, *, exchange: netlink.Netlink = netlink.exchange) -> None:
    """Ask default gateways for their MAC, as the first packet through them would.

    On an idle node nothing may have resolved the gateway, or not since it became reachable: the
    kernel keeps a failed entry until the next attempt. The next sample has the answers.
    """
    if isinstance(network.routes, Unknown) or isinstance(network.gateways, Unknown):
        return
    known = {(gateway.link, gateway.address) for gateway in network.gateways if gateway.answers}
    for link, address in sorted(_default_gateways(network.routes) - known):
        family = socket.AF_INET6 if ":" in address else socket.AF_INET
        raw = socket.inet_pton(family, address)
        with suppress(OSError):  # the link went away, or we are not root: it is not asked
            head = struct.pack("=B3xiHBB", family, socket.if_nametoindex(link), 0, _USE, 0)
            question = head + struct.pack("=HH", 4 + len(raw), _DESTINATION) + raw
            netlink.ask(exchange, _NEW_NEIGHBOUR, question, flags=_CREATE)


def _default_gateways(routes: Iterable[Route]) -> set[tuple[str, str]]:
    """Return link and address of each gateway of a default route in the main table."""
    defaults = (one for one in routes if one.destination == "default" and one.table == MAIN)
    return {(route.link, route.gateway) for route in defaults if route.gateway}


def _dump(host: Host, exchange: netlink.Netlink, subject: Subject) -> _Dump:
    body = bytes([subject.family]).ljust(subject.size, b"\0")
    return _or_unknown(
        subject.name, lambda: netlink.dump(exchange, subject.request, body, host.sleep)
    )


def _names(links: tuple[bytes, ...]) -> Names:
    return {number: netlink.text(name) for number, name in map(netlink.link_name, links)}


def _facts(
    subject: str, messages: _Dump, names: Names | Unknown, parse: _Parse[_Fact]
) -> tuple[_Fact, ...] | Unknown:
    """Parse a dump into facts, sorted because the kernel's order means nothing."""
    if isinstance(messages, Unknown):
        return messages
    if isinstance(names, Unknown):
        return names
    return _or_unknown(
        subject, lambda: _sorted([one for m in messages for one in parse(m, names)])
    )


def _sorted(facts: list[_Fact]) -> tuple[_Fact, ...]:
    """Sort facts by their fields, as `sorted` does, but read the fields of each fact only once."""
    if facts:
        facts.sort(key=attrgetter(*(field.name for field in fields(facts[0]))))
    return tuple(facts)


def _or_unknown(subject: str, read: Callable[[], _T]) -> _T | Unknown:
    try:
        return read()
    except InterruptedError as error:
        return Unknown(f"netlink {subject}, {netlink.TRIES} tries: {error.strerror}")
    except OSError as error:
        return Unknown(f"netlink {subject}: {error.strerror or error}")


def _mac_origin(links: bytes, name: bytes) -> str:
    """Return where the MAC of a link comes from: netlink does not show it, but /sys does.

    Empty if the link went away, or if /sys shows another network namespace.
    """
    try:
        origin = read_attribute(b"%s/%s/addr_assign_type" % (links, name))
    except OSError:
        return ""
    return _MAC_ORIGINS.get(origin.strip(), "")


def _objects(host: Host, exchange: netlink.Netlink) -> Callable[[int], Iterable[Hop]]:
    """Return a function that returns the hops of a nexthop object by its number.

    The objects are read when the first one is asked for. One that is gone has no hops.
    """

    @cache
    def known() -> Mapping[int, list[Hop]]:
        body = b"\0" * NEXT_HOPS.size
        return parse_next_hops(netlink.dump(exchange, NEXT_HOPS.request, body, host.sleep))

    return lambda number: known().get(number, [])
