"""Sends netlink requests, repeats interrupted dumps, and splits the answers into messages.

`rtnetlink` decodes links, addresses and neighbours with pyroute2. Routes, rules, tc filters and
devlink are decoded with the functions here; ADR 4 says why. Layouts: linux/netlink.h; RFC 3549.
"""

import errno
import os
import socket
import struct
from collections.abc import Callable, Iterable, Iterator
from typing import Final, TypeAlias

Netlink: TypeAlias = Callable[[bytes], Iterable[bytes]]
"""Sends a request and returns the datagrams of the answer. Raises `OSError`."""

Attributes: TypeAlias = dict[int, bytes]
"""The attributes of a message by type (without the flags of a type)."""

FAMILIES: Final = {2: 4, 10: 16}  # address size in bytes of IPv4 and IPv6; others are ignored
TRIES: Final = 5  # attempts per dump
_MAX_ERRNO: Final = 4095  # MAX_ERRNO of the kernel
_PAUSE: Final = 0.05  # seconds between two tries
_MESSAGE: Final = struct.Struct("=IHH8x")
_ATTRIBUTE: Final = struct.Struct("=HH")
_GET_NSID: Final = 90  # linux/rtnetlink.h
_NSID, _NSID_PID, _NO_NSID = 1, 2, 0xFFFF_FFFF  # linux/net_namespace.h


def send_and_receive(request: bytes, protocol: int = 0) -> Iterator[bytes]:
    """Send one request and yield each datagram as it arrives. Raises `OSError`.

    The default `protocol` is rtnetlink.
    """
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, protocol) as netlink:
        netlink.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 20)
        netlink.settimeout(10)
        netlink.bind((0, 0))
        netlink.send(request)
        while True:
            yield netlink.recv(1 << 17)


def request_dump(
    netlink: Netlink, kind: int, body: bytes, sleep: Callable[[float], None], tries: int = TRIES
) -> tuple[bytes, ...]:
    """Return the bodies of a dump's messages; repeat the dump if the kernel changes it meanwhile.

    Raises `OSError`, EINTR if the kernel changed it at each try.
    """
    request = struct.pack("=IHHII", 16 + len(body), kind, 0x301, 1, 0) + body  # REQUEST, DUMP
    try:
        return parse_dump(netlink(request))
    except InterruptedError:
        if tries == 1:
            raise
    sleep(_PAUSE)
    return request_dump(netlink, kind, body, sleep, tries - 1)


def request_with_ack(
    netlink: Netlink, kind: int, body: bytes, *, flags: int = 0
) -> tuple[bytes, ...]:
    """Return the bodies of the messages that answer a non-dump request. Raises `OSError`."""
    # With NLM_F_ACK the kernel ends the answer as it ends a dump: with an error, or the number 0.
    header = struct.pack("=IHHII", 16 + len(body), kind, 0x5 | flags, 1, 0)
    return parse_dump(netlink(header + body))


def list_link_names() -> tuple[tuple[int, str], ...]:
    """Return the index and the name of each link. Raises `OSError`."""
    return tuple((x, decode_c_string(os.fsencode(name))) for x, name in socket.if_nameindex())


def read_network_namespace_id(netlink: Netlink, pid: int) -> int | None:
    """Return the id that a process's network namespace has in ours; None if it has none."""
    request = struct.pack("=4xHHI", 8, _NSID_PID, pid)  # struct rtgenmsg, and one attribute
    for body in request_with_ack(netlink, _GET_NSID, request):
        number = decode_u32_attribute(parse_attributes(body, 4), _NSID, _NO_NSID)
        if number != _NO_NSID:
            return number
    return None


def parse_attributes(chain: bytes, at: int = 0) -> Attributes:
    """Return the attributes from `at` on. Raises `OSError` if it is cut short."""
    found, end, header = {}, len(chain), _ATTRIBUTE.unpack_from
    try:
        while at < end:
            length, kind = header(chain, at)
            if not 4 <= length <= end - at:  # noqa: PLR2004  the header's own length
                raise make_truncated_reply_error()
            found[kind & 0x3FFF] = chain[at + 4 : at + length]
            at += (length + 3) & ~3
    except struct.error:
        raise make_truncated_reply_error() from None
    return found


def parse_dump(datagrams: Iterable[bytes]) -> tuple[bytes, ...]:
    """Return the bodies of a dump's messages.

    Raises `OSError`: the kernel's own error, EBADMSG if the answer is cut short, and EINTR if
    something changed while it was read.
    """
    bodies: list[bytes] = []
    for kind, body in _split_messages(datagrams):
        if kind in {2, 3}:  # NLMSG_ERROR, NLMSG_DONE: both may carry an error
            (problem,) = unpack_leading_integers("=i", body) if body else (0,)
            if problem:
                number = min(-problem, _MAX_ERRNO)
                raise OSError(number, os.strerror(number), "netlink")
            return tuple(bodies)
        bodies.append(body)
    raise make_truncated_reply_error()


def _split_messages(datagrams: Iterable[bytes]) -> Iterator[tuple[int, bytes]]:
    header = _MESSAGE.unpack_from
    for datagram in datagrams:
        at, end = 0, len(datagram)
        while at < end:
            if end - at < _MESSAGE.size:
                raise make_truncated_reply_error()
            length, kind, flags = header(datagram, at)
            if not _MESSAGE.size <= length <= end - at:
                raise make_truncated_reply_error()
            if flags & 0x10:  # NLM_F_DUMP_INTR
                raise OSError(errno.EINTR, "changed while it was read", "netlink dump")
            yield kind, datagram[at + 16 : at + length]
            at += (length + 3) & ~3


def unpack_leading_integers(layout: str, data: bytes) -> tuple[int, ...]:
    """Unpack numbers from the front of `data`. Raises `OSError` if it is cut short."""
    try:
        return struct.unpack_from(layout, data)
    except struct.error:
        raise make_truncated_reply_error() from None


def make_truncated_reply_error() -> OSError:
    """Return the error for an answer that ends too early."""
    return OSError(errno.EBADMSG, "the answer is cut short", "netlink")


def decode_c_string(raw: bytes) -> str:
    """Decode a NUL-terminated name; it may contain any bytes."""
    return raw.partition(b"\0")[0].decode(errors="replace")


def decode_u32_attribute(attributes: Attributes, kind: int, otherwise: int = 0) -> int:
    """Return an attribute's 32-bit value. Raises `OSError` if it is cut short."""
    return unpack_leading_integers("=I", attributes[kind])[0] if kind in attributes else otherwise


def decode_ip_address(family: int, raw: bytes) -> str:
    """Return an IP address as text. Raises `OSError` if its length is wrong."""
    if len(raw) != FAMILIES.get(family):
        raise make_truncated_reply_error()
    return socket.inet_ntop(family, raw)
