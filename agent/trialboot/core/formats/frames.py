"""Builds and parses the Ethernet frames of a knock: TCP over IPv4, and ARP.

RFC 791 and 9293 (the headers), 1071 (their checksum), 826 (ARP) and 5227 (its probes).
"""

import struct
from ipaddress import IPv4Address
from typing import Final, NamedTuple

IPV4: Final = 0x0800
ARP: Final = 0x0806
TCP: Final = 6
SYN: Final = 0x02
RST: Final = 0x04
SYN_ACK: Final = 0x12
ARP_PACKET: Final = struct.Struct("!HHBBH6s4s6s4s")
ARP_REQUEST: Final = 1
_ARP_REPLY: Final = 2
_IP_HEADER: Final = struct.Struct("!BxHxxHBBH4s4s")
_TCP_HEADER: Final = struct.Struct("!HHIIBBHHxx")
_DO_NOT_FRAGMENT: Final = 0x4000
_SHORTEST_FRAME: Final = 60


class Segment(NamedTuple):
    """A TCP segment without data."""

    source: str
    source_port: int
    destination: str
    destination_port: int
    sequence: int
    acknowledged: int
    flags: int


def internet_checksum(packet: bytes) -> int:
    """Return the Internet checksum (RFC 1071)."""
    packet += bytes(len(packet) % 2)
    total: int = sum(struct.unpack(f"!{len(packet) // 2}H", packet))
    while total >> 16:
        total = (total & 0xFFFF) + (total >> 16)
    return ~total & 0xFFFF


def build_tcp_frame(segment: Segment, *, source_mac: str, destination_mac: str) -> bytes:
    """Return the frame in which a segment arrives."""
    ends = IPv4Address(segment.source).packed, IPv4Address(segment.destination).packed
    ports = segment.source_port, segment.destination_port
    numbers = segment.sequence, segment.acknowledged
    tcp = (*ports, *numbers, _TCP_HEADER.size // 4 << 4, segment.flags, 1024)
    pseudo_header = struct.pack("!4s4sHH", *ends, TCP, _TCP_HEADER.size)
    tcp_sum = internet_checksum(pseudo_header + _TCP_HEADER.pack(*tcp, 0))
    ip = (0x45, _IP_HEADER.size + _TCP_HEADER.size, _DO_NOT_FRAGMENT, 64, TCP)
    ip_sum = internet_checksum(_IP_HEADER.pack(*ip, 0, *ends))
    packet = _IP_HEADER.pack(*ip, ip_sum, *ends) + _TCP_HEADER.pack(*tcp, tcp_sum)
    return _build_frame(source_mac, destination_mac, IPV4, packet)


def build_arp_probe(address: str, mac: str) -> bytes:
    """Return a request without a sender's address. It changes no table of neighbours."""
    ends = _pack_mac(mac), bytes(4), bytes(6), IPv4Address(address).packed
    packet = ARP_PACKET.pack(1, IPV4, 6, 4, ARP_REQUEST, *ends)
    return _build_frame(mac, "ff:ff:ff:ff:ff:ff", ARP, packet)


def parse_segment(packet: bytes) -> Segment | None:
    """Return the segment in an IPv4 packet; None if it has no whole TCP header."""
    try:
        first, *_, protocol, _, source, destination = _IP_HEADER.unpack_from(packet)
        tcp = _TCP_HEADER.unpack_from(packet, (first & 0xF) * 4)
    except struct.error:
        return None
    source_port, destination_port, sequence, acknowledged, _, flags, *_ = tcp
    ends = str(IPv4Address(source)), source_port, str(IPv4Address(destination)), destination_port
    return Segment(*ends, sequence, acknowledged, flags) if protocol == TCP else None


def parse_arp_reply(packet: bytes) -> str:
    """Return the address that an ARP reply announces; empty for any other packet."""
    if len(packet) < ARP_PACKET.size:
        return ""
    *_, operation, _, sender, _, _ = ARP_PACKET.unpack_from(packet)
    return str(IPv4Address(sender)) if operation == _ARP_REPLY else ""


def _build_frame(source: str, destination: str, kind: int, packet: bytes) -> bytes:
    header = struct.pack("!6s6sH", _pack_mac(destination), _pack_mac(source), kind)
    return (header + packet).ljust(_SHORTEST_FRAME, b"\0")


def _pack_mac(mac: str) -> bytes:
    return bytes.fromhex(mac.replace(":", ""))
