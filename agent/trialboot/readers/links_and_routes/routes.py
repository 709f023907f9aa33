"""Dumps and parses routes, policy rules and nexthop objects, without pyroute2 (ADR 4).

Layouts and numbers: include/uapi/linux/{rtnetlink,fib_rules,nexthop,lwtunnel}.h of the kernel.
"""

import struct
from collections.abc import Callable, Iterable, Mapping
from typing import Final, TypeAlias

from trialboot.core.sample.network_facts import Route, RoutingRule
from trialboot.host.network import netlink

Names: TypeAlias = Mapping[int, str]
"""Link names by ifindex. If an index is missing, the link went away meanwhile."""
Hop: TypeAlias = tuple[int, netlink.Attributes]
"""The ifindex of a hop, and its attributes as a route has them."""

_GET_ROUTE, _GET_RULE, _GET_NEXT_HOP = 26, 34, 106
_CLONED: Final = 0x200  # RTM_F_CLONED: a cached answer, not a route
_TABLE_LOCAL: Final = 255
_PROTOCOL_KERNEL: Final = 2
_HOP: Final = 8  # bytes of a struct rtnexthop
_NO_CACHE_INFO: Final = bytes(12)  # the beginning of struct rta_cacheinfo, which only IPv6 has
_NO_LINK: Final = 0  # routes such as a blackhole have no link

# Attributes of a route, of a rule and of a nexthop object.
RTA_DST, RTA_SRC, RTA_IIF, RTA_OIF, RTA_GATEWAY, RTA_PRIORITY, RTA_PREFSRC = 1, 2, 3, 4, 5, 6, 7
RTA_METRICS, RTA_MULTIPATH, RTA_CACHEINFO, RTA_TABLE, RTA_VIA, RTA_PREF = 8, 9, 12, 15, 18, 20
RTA_ENCAP_TYPE, RTA_ENCAP, RTA_EXPIRES, RTA_UID, RTA_NH_ID = 21, 22, 23, 25, 30
RTAX_MTU = 2
FRA_DST, FRA_SRC, FRA_IIFNAME, FRA_GOTO, FRA_PRIORITY, FRA_FWMARK = 1, 2, 3, 4, 6, 10
FRA_TABLE, FRA_FWMASK, FRA_OIFNAME, FRA_PROTOCOL = 15, 16, 17, 21
NHA_ID, NHA_GROUP, NHA_OIF, NHA_GATEWAY, NHA_ENCAP_TYPE, NHA_ENCAP = 1, 2, 5, 6, 7, 8

_ROUTE_KINDS: Final = {
    1: "unicast", 2: "local", 3: "broadcast", 4: "anycast", 5: "multicast",
    6: "blackhole", 7: "unreachable", 8: "prohibit", 9: "throw",
}  # fmt: skip
_RULE_ACTIONS: Final = {
    1: "lookup", 2: "goto", 3: "nop", 6: "blackhole", 7: "unreachable", 8: "prohibit",
}  # fmt: skip
_ROUTE_ATTRIBUTES: Final = frozenset(
    {RTA_DST, RTA_OIF, RTA_GATEWAY, RTA_MULTIPATH, RTA_TABLE, RTA_VIA, RTA_ENCAP}
)
"""Attributes of a route that have a field of their own, or belong to another one."""
_VOLATILE: Final = frozenset(
    {RTA_IIF, RTA_PRIORITY, RTA_PREFSRC, RTA_CACHEINFO, RTA_PREF, RTA_EXPIRES, RTA_UID, RTA_NH_ID}
)
"""Attributes that a healthy reboot may change: the order of routes, the node's own address, ages
and counters, the number of a nexthop object."""
_ENCAPSULATIONS: Final = {
    1: "mpls", 2: "ip", 3: "ila", 4: "ip6", 5: "seg6", 6: "bpf", 7: "seg6local", 8: "rpl",
    9: "ioam6", 10: "xfrm",
}  # fmt: skip
_WITHOUT_IDS: Final = frozenset({1, 2, 4, 5, 8})
"""Encapsulations whose settings have no ids or counters of this boot in them."""
_RULE_ATTRIBUTES: Final = frozenset({
    FRA_DST, FRA_SRC, FRA_IIFNAME, FRA_GOTO, FRA_PRIORITY, FRA_FWMARK, FRA_TABLE, FRA_FWMASK,
    FRA_PROTOCOL,
})  # fmt: skip
"""Attributes of a rule that have a field of their own, its order, and its creator."""
_RULE_EXTRAS: Final = {
    12: ("tun_id", ">Q"), 13: ("suppress_ifgroup", "=I"), 14: ("suppress_prefixlength", "=I"),
    19: ("l3mdev", "=B"), 20: ("uidrange", "=II"), 22: ("ipproto", "=B"), 23: ("sport", "=HH"),
    24: ("dport", "=HH"), 28: ("sport_mask", "=H"), 29: ("dport_mask", "=H"),
}  # fmt: skip
"""Attributes of a rule by name, and the layout of their numbers."""
_UNSET: Final = frozenset(
    {"suppress_prefixlength 4294967295", "sport_mask 65535", "dport_mask 65535"}
)
"""Defaults that the kernel reports for unset attributes, and that older kernels omit."""
_INVERTED: Final = 0x2  # FIB_RULE_INVERT


def dump_routes(exchange: netlink.Netlink, sleep: Callable[[float], None]) -> tuple[bytes, ...]:
    """Return the RTM_NEWROUTE messages of all tables. Like all below, it raises `OSError`."""
    return netlink.request_dump(exchange, _GET_ROUTE, bytes(12), sleep)


def dump_rules(exchange: netlink.Netlink, sleep: Callable[[float], None]) -> tuple[bytes, ...]:
    """Return all RTM_NEWRULE messages."""
    return netlink.request_dump(exchange, _GET_RULE, bytes(12), sleep)


def dump_nexthop_objects(
    exchange: netlink.Netlink, sleep: Callable[[float], None]
) -> tuple[bytes, ...]:
    """Return all RTM_NEWNEXTHOP messages."""
    return netlink.request_dump(exchange, _GET_NEXT_HOP, bytes(8), sleep)


def parse_route(
    body: bytes, names: Names, objects: Callable[[int], Iterable[Hop]] = lambda _number: ()
) -> tuple[Route, ...]:
    """Parse one RTM_NEWROUTE message into a route for each hop.

    Cached answers, routes that the kernel derives from addresses, and hops over links that went
    away are left out. `objects` returns the hops of a nexthop object: the kernel may show no more
    than its number (net.ipv4.nexthop_compat_mode=0).
    """
    family, length, source, tos, table, protocol, kind, flags = netlink.unpack_leading_integers(
        "=BBBBBBxBI", body
    )
    if family not in netlink.FAMILIES or flags & _CLONED:
        return ()
    attributes = netlink.parse_attributes(body, 12)
    table = netlink.decode_u32_attribute(
        attributes, RTA_TABLE, table
    )  # the header holds 255 tables only
    if table == _TABLE_LOCAL and protocol == _PROTOCOL_KERNEL:
        return ()
    destination = _format_cidr(family, attributes.get(RTA_DST, b""), length) or "default"
    origin = _format_cidr(family, attributes.pop(RTA_SRC, b""), source)
    shared = (*([f"tos {tos:#x}"] if tos else []), *([f"from {origin}"] if origin else []))
    (lifetime,) = netlink.unpack_leading_integers(
        "=8xi", attributes.get(RTA_CACHEINFO, _NO_CACHE_INFO)
    )
    return tuple(
        Route(
            family=family,
            destination=destination,
            table=table,
            link=names.get(index, ""),
            gateway=_hop_gateway_address(family, hop),
            protocol=protocol,
            kind=_ROUTE_KINDS.get(kind) or f"type {kind}",
            more=shared + _format_other_route_attributes({**attributes, **hop}),
            expires=bool(lifetime),
        )
        for index, hop in _next_hops_of_route(attributes, objects)
        if index in names or index == _NO_LINK
    )


def _format_other_route_attributes(attributes: netlink.Attributes) -> tuple[str, ...]:
    """Return a route's attributes that have no field, in the syntax of ip-route(8)."""
    words = []
    for kind in sorted(attributes.keys() - _ROUTE_ATTRIBUTES - _VOLATILE):
        value = attributes[kind]
        if kind == RTA_METRICS:  # all but the MTU only tune performance
            mtu = netlink.decode_u32_attribute(netlink.parse_attributes(value), RTAX_MTU)
            words += [f"mtu {mtu}"] if mtu else []
        elif kind == RTA_ENCAP_TYPE:
            (number,) = netlink.unpack_leading_integers("=H", value)
            settings = attributes.get(RTA_ENCAP, b"").hex() if number in _WITHOUT_IDS else ""
            words.append(f"encap {_ENCAPSULATIONS.get(number, number)} {settings}".rstrip())
        else:
            words.append(f"attribute {kind} {value.hex()}")
    return tuple(words)


def parse_rule(body: bytes, _names: Names) -> tuple[RoutingRule, ...]:
    """Parse one RTM_NEWRULE message; empty for a rule of multicast routing."""
    family, to_length, from_length, tos, table, action, flags = netlink.unpack_leading_integers(
        "=BBBBBxxBI", body
    )
    if family not in netlink.FAMILIES:
        return ()
    attributes = netlink.parse_attributes(body, 12)
    mark, mask = (
        netlink.decode_u32_attribute(attributes, kind) for kind in (FRA_FWMARK, FRA_FWMASK)
    )
    name = _RULE_ACTIONS.get(action, f"action {action}")
    inverted = ("not",) if flags & _INVERTED else ()
    served = (f"tos {tos:#x}",) if tos else ()
    rule = RoutingRule(
        family=family,
        priority=netlink.decode_u32_attribute(attributes, FRA_PRIORITY),  # missing if it is 0
        source=_format_cidr(family, attributes.get(FRA_SRC, b""), from_length),
        destination=_format_cidr(family, attributes.get(FRA_DST, b""), to_length),
        mark=f"{mark:#x}/{mask:#x}" if mark or mask else "",
        input_link=netlink.decode_c_string(attributes.get(FRA_IIFNAME, b"")),
        table=netlink.decode_u32_attribute(attributes, FRA_TABLE, table),
        action=f"{name} {netlink.decode_u32_attribute(attributes, FRA_GOTO)}"
        if name == "goto"
        else name,
        more=inverted + served + _format_other_rule_attributes(attributes),
    )
    return (rule,)


def _format_other_rule_attributes(attributes: netlink.Attributes) -> tuple[str, ...]:
    """Return a rule's attributes that have no field, in the syntax of ip-rule(8)."""
    words = []
    for kind in sorted(attributes.keys() - _RULE_ATTRIBUTES):
        value = attributes[kind]
        if kind == FRA_OIFNAME:
            words.append(f"oif {netlink.decode_c_string(value)}")
        elif kind in _RULE_EXTRAS:
            name, layout = _RULE_EXTRAS[kind]
            words.append(
                f"{name} {'-'.join(map(str, netlink.unpack_leading_integers(layout, value)))}"
            )
        else:
            words.append(f"attribute {kind} {value.hex()}")
    return tuple(word for word in words if word not in _UNSET)


def _next_hops_of_route(
    attributes: netlink.Attributes, objects: Callable[[int], Iterable[Hop]]
) -> Iterable[Hop]:
    """Return the hops of a route: one, several, or those of a nexthop object."""
    if RTA_MULTIPATH in attributes:
        return _parse_multipath_hops(attributes[RTA_MULTIPATH])
    if RTA_NH_ID in attributes and RTA_OIF not in attributes:
        return objects(netlink.decode_u32_attribute(attributes, RTA_NH_ID))
    return [(netlink.decode_u32_attribute(attributes, RTA_OIF), attributes)]


def _parse_multipath_hops(chain: bytes) -> list[Hop]:
    """Split RTA_MULTIPATH: struct rtnexthop (length, flags, hops, ifindex), then attributes."""
    hops = []
    while chain:
        length, index = netlink.unpack_leading_integers("=HxxI", chain)
        if not _HOP <= length <= len(chain):
            raise netlink.make_truncated_reply_error()
        hops.append((index, netlink.parse_attributes(chain[:length], _HOP)))
        chain = chain[(length + 3) & ~3 :]
    return hops


def parse_nexthop_objects(bodies: Iterable[bytes]) -> Mapping[int, list[Hop]]:
    """Parse RTM_NEWNEXTHOP messages into the hops of each object, those of groups included."""
    hops: dict[int, list[Hop]] = {}
    groups: dict[int, bytes] = {}
    for body in bodies:
        (family,) = netlink.unpack_leading_integers("=B", body)
        attributes = netlink.parse_attributes(body, 8)
        number = netlink.decode_u32_attribute(attributes, NHA_ID)
        if NHA_GROUP in attributes:
            groups[number] = attributes[NHA_GROUP]
            continue
        in_routes = {NHA_ENCAP_TYPE: RTA_ENCAP_TYPE, NHA_ENCAP: RTA_ENCAP}
        hop = {new: attributes[old] for old, new in in_routes.items() if old in attributes}
        if NHA_GATEWAY in attributes:  # it may be of the other family
            hop[RTA_VIA] = struct.pack("=H", family) + attributes[NHA_GATEWAY]
        hops[number] = [(netlink.decode_u32_attribute(attributes, NHA_OIF), hop)]
    for number, members in groups.items():  # struct nexthop_grp: id, weight
        ids = [
            netlink.unpack_leading_integers("=I", members[at : at + 8])[0]
            for at in range(0, len(members), 8)
        ]
        hops[number] = [hop for one in ids for hop in hops.get(one, [])]
    return hops


def _hop_gateway_address(family: int, hop: netlink.Attributes) -> str:
    if RTA_GATEWAY in hop:
        return netlink.decode_ip_address(family, hop[RTA_GATEWAY])
    if RTA_VIA not in hop:  # a gateway of the other family
        return ""
    (other,) = netlink.unpack_leading_integers("=H", hop[RTA_VIA])
    return netlink.decode_ip_address(other, hop[RTA_VIA][2:])


def _format_cidr(family: int, address: bytes, length: int) -> str:
    return f"{netlink.decode_ip_address(family, address)}/{length}" if length else ""
