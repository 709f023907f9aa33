"""Tests whether addresses answer to TCP, ping, DNS and ARP, all at the same time.

Packets leave from the network namespace of the thread: `netns.inside` enters a pod's namespace.
RFC 792 and 4443 (echo), 826 (ARP).
"""

import errno
import os
import select
import socket
import struct
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from itertools import chain
from typing import Final

from trialboot.core.checks.network.active_proof import DefaultGateway
from trialboot.core.formats.dns import build_ptr_query, check_dns_response
from trialboot.core.formats.frames import (
    ARP,
    ARP_PACKET,
    ARP_REQUEST,
    IPV4,
    internet_checksum,
    parse_arp_reply,
)
from trialboot.core.settings.probe_targets import ProbeAddress, ProbeMethod
from trialboot.host.host import Host
from trialboot.host.network.sockets import open_socket

SILENCE: Final = "no answer"
_CONNECTING: Final = (0, errno.EINPROGRESS)
_ECHO: Final = {socket.AF_INET: (8, 0), socket.AF_INET6: (128, 129)}  # request, reply
_IP_HEADER_BYTES: Final = {socket.AF_INET: 20, socket.AF_INET6: 40}
_ETHERNET: Final = 1
_MAX_PACKET: Final = 2048


@dataclass(frozen=True, slots=True, kw_only=True)
class _PendingProbe:
    """One socket that waits for an answer."""

    way: ProbeAddress
    socket: socket.socket
    writes: bool
    """Whether the answer makes the socket writable instead of readable."""
    answer: Callable[[], str | None]
    """Reads the answer: empty if the address was reached, or why not; None if it is not ours."""


def probe_addresses(
    host: Host, ways: Sequence[ProbeAddress], gateway_link: DefaultGateway, seconds: float
) -> dict[ProbeAddress, str]:
    """Try all addresses for up to `seconds`. Each result is empty if reached, or says why not.

    Raises `HostError` if this process may not send such packets at all.
    """
    results = dict.fromkeys(ways, SILENCE)
    with ExitStack() as sockets:
        waiting = [
            one for way in ways for one in _start_probes(way, gateway_link, results, sockets)
        ]
        until = host.monotonic() + seconds
        while waiting and (left := until - host.monotonic()) > 0:
            reading = [attempt.socket for attempt in waiting if not attempt.writes]
            writing = [attempt.socket for attempt in waiting if attempt.writes]
            ready = {*chain.from_iterable(select.select(reading, writing, [], left))}
            for attempt in [attempt for attempt in waiting if attempt.socket in ready]:
                answer = attempt.answer()
                if answer is None:
                    continue
                waiting.remove(attempt)
                results[attempt.way] = results[attempt.way] and answer
            waiting = [attempt for attempt in waiting if results[attempt.way]]
    return results


def _start_probes(
    way: ProbeAddress,
    gateway_link: DefaultGateway,
    results: dict[ProbeAddress, str],
    sockets: ExitStack,
) -> Iterator[_PendingProbe]:
    """Start the one or two attempts for an address. An error becomes the result of the address."""
    try:
        match way.means:
            case ProbeMethod.TCP | ProbeMethod.CONNECT:
                yield _start_tcp_connect(way, sockets)
            case ProbeMethod.DNS:
                yield _send_dns_query(way, sockets)
            case ProbeMethod.PING | ProbeMethod.ECHO:
                yield _send_icmp_echo(way, way.address, 0, sockets)
            case ProbeMethod.SERVICE:
                results[way] = "no process of a pod has its address in its environment"
            case ProbeMethod.GATEWAY if not gateway_link.gateway:
                results[way] = "the pod has no gateway"
            case ProbeMethod.GATEWAY:
                yield from _start_gateway_probes(way, gateway_link, sockets)
    except OSError as error:
        results[way] = error.strerror or str(error)


def _start_gateway_probes(
    way: ProbeAddress, gateway_link: DefaultGateway, sockets: ExitStack
) -> Iterator[_PendingProbe]:
    yield _send_icmp_echo(way, gateway_link.gateway, gateway_link.index, sockets)
    if _address_family(gateway_link.gateway) is socket.AF_INET:
        yield _send_arp_request(way, gateway_link, sockets)


def _start_tcp_connect(way: ProbeAddress, sockets: ExitStack) -> _PendingProbe:
    sock = sockets.enter_context(open_socket(_address_family(way.address), socket.SOCK_STREAM))
    if way.source:
        sock.bind((way.source, 0))
    problem = sock.connect_ex((way.address, way.port))
    if problem not in _CONNECTING:
        raise OSError(problem, os.strerror(problem))
    return _PendingProbe(
        way=way, socket=sock, writes=True, answer=lambda: _read_connect_result(way, sock)
    )


def _read_connect_result(way: ProbeAddress, sock: socket.socket) -> str:
    problem = sock.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
    is_answer = not problem or (way.means is ProbeMethod.TCP and problem == errno.ECONNREFUSED)
    return "" if is_answer else os.strerror(problem)


def _send_dns_query(way: ProbeAddress, sockets: ExitStack) -> _PendingProbe:
    sock = sockets.enter_context(open_socket(_address_family(way.address)))
    number = int.from_bytes(os.urandom(2), "big")
    sock.connect((way.address, way.port))
    sock.send(build_ptr_query(way.name, number))
    return _PendingProbe(
        way=way, socket=sock, writes=False, answer=lambda: _read_dns_reply(sock, number)
    )


def _read_dns_reply(sock: socket.socket, number: int) -> str | None:
    try:
        return check_dns_response(sock.recv(_MAX_PACKET), number)
    except BlockingIOError:  # a datagram with a wrong checksum
        return None
    except OSError as error:
        return error.strerror or str(error)


def _send_icmp_echo(
    way: ProbeAddress, address: str, index: int, sockets: ExitStack
) -> _PendingProbe:
    """Send an echo request. A reply with our token counts; for `ECHO` only one from the address.

    A request above the MTU leaves in fragments.
    """
    family = _address_family(address)
    protocol = socket.IPPROTO_ICMP if family is socket.AF_INET else socket.IPPROTO_ICMPV6
    sock = sockets.enter_context(open_socket(family, socket.SOCK_RAW, protocol))
    if way.source:
        sock.bind((way.source, 0))
    if way.means is ProbeMethod.ECHO:  # or the replies to all other sockets could fill its buffer
        sock.connect((address, 0))
    request, reply = _ECHO[family]
    token = os.urandom(16)
    # A new identifier each time, or connection tracking would apply the NAT of an earlier request.
    packet = struct.pack("!BBH2sH", request, 0, 0, token[:2], 1) + token
    packet = packet.ljust(way.size - _IP_HEADER_BYTES[family], b"\0")
    summed = packet[:2] + struct.pack("!H", internet_checksum(packet)) + packet[4:]
    if family is socket.AF_INET:
        sock.sendto(summed, (address, 0))
    else:  # the kernel adds the checksum of ICMPv6; a link-local address needs its link
        sock.sendto(packet, (address, 0, 0, index))
    return _PendingProbe(
        way=way,
        socket=sock,
        writes=False,
        answer=lambda: _read_echo_reply(sock, family, reply, token),
    )


def _read_echo_reply(sock: socket.socket, family: int, reply: int, token: bytes) -> str | None:
    packet = _recv_or_empty(sock)
    if family == socket.AF_INET and packet:  # a raw IPv4 socket also returns the IP header
        packet = packet[(packet[0] & 0xF) * 4 :]
    return "" if packet[:1] == bytes([reply]) and packet[8:].startswith(token) else None


def _send_arp_request(
    way: ProbeAddress, gateway_link: DefaultGateway, sockets: ExitStack
) -> _PendingProbe:
    """Send an ARP request for the gateway: some CNIs use an address that ignores pings."""
    name = socket.if_indextoname(gateway_link.index)
    gateway = gateway_link.gateway
    own = _source_address_for_destination(gateway)
    sock = sockets.enter_context(open_socket(socket.AF_PACKET, protocol=socket.htons(ARP)))
    sock.bind((name, ARP))
    mac = sock.getsockname()[4]
    fields = (_ETHERNET, IPV4, 6, 4, ARP_REQUEST, mac, own, bytes(6), socket.inet_aton(gateway))
    sock.sendto(ARP_PACKET.pack(*fields), (name, ARP, 0, 0, b"\xff" * 6))
    return _PendingProbe(
        way=way, socket=sock, writes=False, answer=lambda: _read_arp_reply(sock, gateway)
    )


def _read_arp_reply(sock: socket.socket, gateway: str) -> str | None:
    return "" if parse_arp_reply(_recv_or_empty(sock)) == gateway else None


def _source_address_for_destination(address: str) -> bytes:
    """Return our own address on the route to `address`, without sending anything."""
    with open_socket(socket.AF_INET) as sock:
        sock.connect((address, 9))
        return socket.inet_aton(sock.getsockname()[0])


def _recv_or_empty(sock: socket.socket) -> bytes:
    try:
        return sock.recv(_MAX_PACKET)
    except OSError:  # nothing after all, or an ICMP error about the echo: no answer yet
        return b""


def _address_family(address: str) -> socket.AddressFamily:
    return socket.AF_INET6 if ":" in address else socket.AF_INET
