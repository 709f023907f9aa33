"""Reads links, addresses and neighbours with pyroute2, which only this module imports.

pyroute2 builds the requests and decodes the answers. They travel over the socket of `netlink`, not
over `IPRoute`: in 0.6.4 that does not notice an interrupted dump, and it keeps a whole dump in
decoded form. ADR 4 has the figures. All functions raise `OSError`.
"""

import socket
import struct
import warnings
from collections.abc import Callable, Iterable
from functools import cache, lru_cache
from typing import Any, Final, NamedTuple, TypeAlias, TypeVar

from trialboot.host.network import netlink
from trialboot.host.network.netlink import Netlink

_Message: TypeAlias = Any
"""A message of pyroute2, which has no type annotations."""
_Sleep: TypeAlias = Callable[[float], None]
_T = TypeVar("_T")

# linux/rtnetlink.h
_GET_LINK, _GET_ADDRESS, _NEW_NEIGHBOUR, _GET_NEIGHBOUR = 18, 22, 28, 30
_SKIP_STATS: Final = 0x08  # RTEXT_FILTER_SKIP_STATS: counters are two thirds of a link's message
_CREATE: Final = 0x400  # NLM_F_CREATE
_USE: Final = 0x01  # NTF_USE: resolve the neighbour, and change no known entry
_IFF_UP: Final = 0x01
_DEPRECATED: Final = 0x20  # IFA_F_DEPRECATED
_HEADER: Final = struct.Struct("=I12x")  # struct nlmsghdr, with only its length
_XDP_IDS: Final = {5: "IFLA_XDP_DRV_PROG_ID", 6: "IFLA_XDP_SKB_PROG_ID", 7: "IFLA_XDP_HW_PROG_ID"}
_LINK_HEADER: Final = 16  # bytes of struct ifinfomsg
_LINK_ATTRIBUTES: Final = {
    1: ("IFLA_ADDRESS", "hex"),
    3: ("IFLA_IFNAME", "asciiz"),
    4: ("IFLA_MTU", "uint32"),
    5: ("IFLA_LINK", "uint32"),
    10: ("IFLA_MASTER", "uint32"),
    16: ("IFLA_OPERSTATE", "state"),
    18: ("IFLA_LINKINFO", "ifinfo"),
    29: ("IFLA_EXT_MASK", "uint32"),
    37: ("IFLA_LINK_NETNSID", "int32"),
    43: ("IFLA_XDP", "XdpIds"),
    54: ("IFLA_PERM_ADDRESS", "hex"),
    56: ("IFLA_PARENT_DEV_NAME", "asciiz"),
}
"""The attributes of a link that are used, each with pyroute2's type for it (linux/if_link.h)."""


class LinkEntry(NamedTuple):
    """One link, as the kernel reports it."""

    number: int
    raw_name: bytes
    """The name may have any bytes."""
    kind: str
    mac: str
    permanent_mac: str
    mtu: int
    up: bool
    carrier: bool
    master: int
    bus: str
    peer: int
    """The ifindex of its other end, or of the link below it; 0 if there is none."""
    peer_namespace: int | None
    """The id that the namespace of `peer` has in ours; None if it is ours."""
    xdp: tuple[int, ...]
    """The ids of its XDP programs."""

    @property
    def name(self) -> str:
        """The name as text."""
        return netlink.decode_c_string(self.raw_name)


class AddressEntry(NamedTuple):
    """One IP address, with the length of its prefix."""

    link: int
    address: str
    scope: int
    deprecated: bool


class NeighbourEntry(NamedTuple):
    """One entry of a neighbour table or of a forwarding table."""

    link: int
    address: str
    mac: str
    state: int
    """NUD_* of linux/neighbour.h."""


def read_links(exchange: Netlink, sleep: _Sleep) -> tuple[LinkEntry, ...]:
    """Return the links of this network namespace."""
    request = _encode_request_body(
        _import_message_classes().link, [("IFLA_EXT_MASK", _SKIP_STATS)]
    )
    return tuple(map(parse_link, netlink.request_dump(exchange, _GET_LINK, request, sleep)))


def read_addresses(exchange: Netlink, sleep: _Sleep) -> tuple[AddressEntry, ...]:
    """Return the IPv4 and IPv6 addresses of all links."""
    bodies = netlink.request_dump(
        exchange, _GET_ADDRESS, _encode_request_body(_import_message_classes().address), sleep
    )
    return tuple(filter(None, map(parse_address, bodies)))


def read_neighbours(exchange: Netlink, sleep: _Sleep) -> tuple[NeighbourEntry, ...]:
    """Return the IPv4 and IPv6 neighbours, in any state."""
    bodies = netlink.request_dump(
        exchange, _GET_NEIGHBOUR, _encode_request_body(_import_message_classes().neighbour), sleep
    )
    return tuple(filter(None, map(parse_neighbour, bodies)))


def read_tunnel_endpoints(exchange: Netlink, sleep: _Sleep) -> tuple[NeighbourEntry, ...]:
    """Return the entries of forwarding tables that name the other end of a tunnel."""
    request = _encode_request_body(_import_message_classes().neighbour, family=socket.AF_BRIDGE)
    bodies = netlink.request_dump(exchange, _GET_NEIGHBOUR, request, sleep)
    return tuple(filter(None, map(parse_tunnel_endpoint, bodies)))


def trigger_neighbour_mac_lookup(exchange: Netlink, link: int, address: str) -> None:
    """Make the kernel ask a neighbour for its MAC, as the first packet to it would."""
    family = socket.AF_INET6 if ":" in address else socket.AF_INET
    attributes = [("NDA_DST", address)]
    request = _encode_request_body(
        _import_message_classes().neighbour, attributes, family=family, ifindex=link, flags=_USE
    )
    netlink.request_with_ack(exchange, _NEW_NEIGHBOUR, request, flags=_CREATE)


def parse_link(body: bytes) -> LinkEntry:
    """Parse one RTM_NEWLINK message.

    Unused attributes are dropped first: pyroute2 builds an object for each, and most of a link's
    are unused. The rest seldom changes, so the later samples of a trial find it in the cache.
    """
    used = (
        struct.pack("=HH", 4 + len(value), kind) + value + bytes(-len(value) % 4)
        for kind, value in netlink.parse_attributes(body, _LINK_HEADER).items()
        if kind in _LINK_ATTRIBUTES
    )
    return _decode_link(body[:_LINK_HEADER] + b"".join(used))


@lru_cache(maxsize=8192)
def _decode_link(body: bytes) -> LinkEntry:
    link = _decode_message(_import_message_classes().link, body)
    programs = _get_nested_attribute(link, "IFLA_XDP")
    has_namespace = link.get_attr("IFLA_LINK_NETNSID") is not None
    return LinkEntry(
        number=link["index"],
        raw_name=_get_string_attribute(link, "IFLA_IFNAME"),
        kind=netlink.decode_c_string(
            _get_string_attribute(_get_nested_attribute(link, "IFLA_LINKINFO"), "IFLA_INFO_KIND")
        ),
        mac=_get_attribute(link, "IFLA_ADDRESS", ""),
        permanent_mac=_get_attribute(link, "IFLA_PERM_ADDRESS", ""),
        mtu=_get_attribute(link, "IFLA_MTU", 0),
        up=bool(link["flags"] & _IFF_UP),
        carrier=link.get_attr("IFLA_OPERSTATE") in {"UNKNOWN", "UP"},
        master=_get_attribute(link, "IFLA_MASTER", 0),
        bus=netlink.decode_c_string(_get_string_attribute(link, "IFLA_PARENT_DEV_NAME")),
        peer=_get_attribute(link, "IFLA_LINK", 0),
        peer_namespace=_get_attribute(link, "IFLA_LINK_NETNSID", 0) if has_namespace else None,
        xdp=tuple(filter(None, (_get_attribute(programs, name, 0) for name in _XDP_IDS.values()))),
    )


def parse_address(body: bytes) -> AddressEntry | None:
    """Parse one RTM_NEWADDR message; None if it is not an IP address."""
    found = _decode_message(_import_message_classes().address, body)
    if found["family"] not in netlink.FAMILIES:
        return None
    # On a point-to-point link IFA_ADDRESS is the peer's address, and IFA_LOCAL ours. On other
    # links IPv6 has no IFA_LOCAL.
    own = _get_attribute(found, "IFA_LOCAL", "") or _require_attribute(found, "IFA_ADDRESS")
    return AddressEntry(
        link=found["index"],
        address=f"{own}/{found['prefixlen']}",
        scope=found["scope"],
        deprecated=bool(found["flags"] & _DEPRECATED),
    )


def parse_neighbour(body: bytes) -> NeighbourEntry | None:
    """Parse one RTM_NEWNEIGH message; None if it is not an IP neighbour."""
    found = _decode_message(_import_message_classes().neighbour, body)
    return _decode_neighbour(found) if found["family"] in netlink.FAMILIES else None


def parse_tunnel_endpoint(body: bytes) -> NeighbourEntry | None:
    """Parse one RTM_NEWNEIGH message of a forwarding table; None if it has no IP address."""
    found = _decode_message(_import_message_classes().neighbour, body)
    return _decode_neighbour(found) if _get_attribute(found, "NDA_DST", "") else None


def _decode_neighbour(found: _Message) -> NeighbourEntry:
    return NeighbourEntry(
        link=found["ifindex"],
        address=_require_attribute(found, "NDA_DST"),
        mac=_get_attribute(found, "NDA_LLADDR", ""),
        state=found["state"],
    )


def _encode_request_body(
    kind: _Message, attributes: Iterable[tuple[str, object]] = (), **fields: int
) -> bytes:
    """Return the body of a request."""
    request = kind()
    request.update(fields, attrs=list(attributes))
    request.encode()
    return bytes(request.data[_HEADER.size :])


def _decode_message(kind: _Message, body: bytes) -> _Message:
    message = kind(_HEADER.pack(_HEADER.size + len(body)) + body)
    try:
        message.decode()
    except Exception as error:  # pyroute2's errors have no common base class
        raise netlink.make_truncated_reply_error() from error
    return message


def _get_attribute(message: _Message, name: str, default: _T) -> _T:
    """Return an attribute. pyroute2 returns bytes for one that it cannot decode."""
    value = default if message is None else message.get_attr(name, default)
    if not isinstance(value, type(default)):
        raise netlink.make_truncated_reply_error()
    return value


def _require_attribute(message: _Message, name: str) -> str:
    if value := _get_attribute(message, name, ""):
        return value
    raise netlink.make_truncated_reply_error()


def _get_string_attribute(message: _Message, name: str) -> bytes:
    """Return a string attribute. pyroute2 returns text if it is UTF-8, and bytes otherwise."""
    value: str | bytes = b"" if message is None else message.get_attr(name, b"")
    return value.encode() if isinstance(value, str) else value


def _get_nested_attribute(message: _Message, name: str) -> _Message:
    """Return a nested attribute; None if it is missing."""
    value = message.get_attr(name)
    if isinstance(value, bytes):
        raise netlink.make_truncated_reply_error()
    return value


class _Classes(NamedTuple):
    link: _Message
    address: _Message
    neighbour: _Message


@cache
def _import_message_classes() -> _Classes:
    """Import pyroute2, and return its message classes, amended so that all versions agree.

    Hardware addresses are read as hex: pyroute2 would cut those of tunnels and InfiniBand to six
    bytes, or show them as IP addresses. Version 0.6.4 knows neither a link's bus nor its XDP ids.
    """
    with warnings.catch_warnings():
        # The pyroute2 of Ubuntu 22.04 uses deprecated Python features.
        warnings.simplefilter("ignore", DeprecationWarning)
        # The import is slow, and several workers load this module without calling it.
        from pyroute2.netlink import nla, nlmsg  # noqa: PLC0415
        from pyroute2.netlink.rtnl.ifaddrmsg import ifaddrmsg  # noqa: PLC0415
        from pyroute2.netlink.rtnl.ifinfmsg import ifinfbase  # noqa: PLC0415
        from pyroute2.netlink.rtnl.ndmsg import ndmsg  # noqa: PLC0415

    # Not derived from ifinfmsg or ndmsg: a subclass shares the table that its base has compiled.
    class Link(ifinfbase, nlmsg):  # type: ignore[misc]
        nla_map = tuple((number, *row) for number, row in _LINK_ATTRIBUTES.items())

        class XdpIds(nla):  # type: ignore[misc]
            nla_map = tuple((number, name, "uint32") for number, name in _XDP_IDS.items())

    class Neighbour(nlmsg):  # type: ignore[misc]
        fields = ndmsg.fields
        nla_map = ((1, "NDA_DST", "ipaddr"), (2, "NDA_LLADDR", "hex"))

    return _Classes(link=Link, address=ifaddrmsg, neighbour=Neighbour)
