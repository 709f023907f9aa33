"""Knocks at this node's own links, and sees what it answers.

A SYN that is answered is followed by a RST, so no application gets a connection.
"""

import os
from collections.abc import Iterable, Mapping
from dataclasses import replace
from functools import partial
from typing import Final

from trialboot.core.checks.network.knocks import FLOWS, Knock, KnockRequest, KnockResult
from trialboot.core.errors import HostError
from trialboot.core.formats.frames import (
    RST,
    SYN,
    SYN_ACK,
    Segment,
    build_arp_probe,
    build_tcp_frame,
    parse_arp_reply,
    parse_segment,
)
from trialboot.host.host import Host
from trialboot.host.network.frames import (
    HandOver,
    SeenPacket,
    open_receive_paths,
    open_tap,
    send_frame,
    watch_tap,
)

_ANSWER_SECONDS: Final = 1.0
_CLIENT_SECONDS: Final = 3.0
"""For how long a silent port is watched for the connections of real clients."""
_SOURCE_PORTS: Final = range(10_000, 20_000)
"""Below those of clients, for whom the gateway may use its own address."""
_RESOLVED: Final = 0x2  # ATF_COM


def knock_at_own_links(host: Host, request: KnockRequest) -> tuple[KnockResult, ...]:
    """Return a result for each knock. Those that are owed get a second try. Raises `HostError`."""
    gateway_mac = _read_gateway_mac(host, request)
    results = dict.fromkeys(request.knocks, KnockResult())

    def list_lost() -> list[Knock]:
        return [x for x, found in results.items() if x.is_owed and found == KnockResult()]

    try:
        with open_receive_paths() as hand_over:
            new_round = partial(_Round, hand_over, request.gateway, gateway_mac)
            results |= new_round(is_second=False).run(host, request.knocks)
            if lost := list_lost():
                results |= new_round(is_second=True).run(host, lost)
        if lost := [knock for knock in list_lost() if knock.port]:
            served = _find_ports_with_clients(host, request, lost)
            results |= dict.fromkeys(served, KnockResult(is_excused=True))
    except OSError as error:
        raise HostError(f"the kernel hands no packet to a link: {error}") from error
    return tuple(results[knock] for knock in request.knocks)


def _read_gateway_mac(host: Host, request: KnockRequest) -> str:
    """Return the gateway's real MAC, because Cilium remembers that of each client."""
    for row in host.read_text("/proc/thread-self/net/arp").splitlines()[1:]:
        address, _, flags, mac, *_, link = row.split()
        if (address, link) == (request.gateway, request.uplink) and int(flags, 16) & _RESOLVED:
            return mac
    raise HostError(f"the MAC of the gateway {request.gateway} is not known")


class _Round:
    """One try of some knocks. A second one has more flows, and also asks other nodes by ARP."""

    def __init__(
        self, hand_over: HandOver, gateway: str, gateway_mac: str, *, is_second: bool
    ) -> None:
        self._hand_over, self._is_second = hand_over, is_second
        self._gateway, self._gateway_mac = gateway, gateway_mac
        self._token = int.from_bytes(os.urandom(2), "big")
        self._flows: dict[int, tuple[Knock, Segment]] = {}
        """The unanswered SYNs, by the number that acknowledges them."""
        self._backends: dict[int, set[str]] = {}
        self._probes: dict[tuple[str, str], Knock] = {}
        self._results: dict[Knock, KnockResult] = {}

    def run(self, host: Host, knocks: Iterable[Knock]) -> Mapping[Knock, KnockResult]:
        """Return the results of the knocks that something has followed. Raises `OSError`."""
        with open_tap(self._token) as tap:
            for knock in knocks:
                (self._send_syns if knock.port else self._send_arp_probe)(knock)
            for packet in watch_tap(host, tap, _ANSWER_SECONDS):
                (self._see_arp if packet.is_arp else self._see_segment)(packet)
                if not (self._flows or self._probes):
                    break
        return self._results

    def _send_syns(self, knock: Knock) -> None:
        for _ in range(FLOWS if self._is_second else knock.flows):
            number = len(self._flows)
            port = _SOURCE_PORTS[(self._token + number) % len(_SOURCE_PORTS)]
            sequence = self._token << 16 | number
            syn = Segment(self._gateway, port, knock.address, knock.port, sequence, 0, SYN)
            self._flows[sequence + 1] = knock, syn
            self._send_segment(knock, syn)

    def _send_arp_probe(self, knock: Knock) -> None:
        self._probes[knock.link, knock.address] = knock
        probe = build_arp_probe(knock.address, knock.mac)
        self._hand_over(knock.link, probe)
        if self._is_second:
            send_frame(knock.link, probe)

    def _send_segment(self, knock: Knock, segment: Segment) -> None:
        frame = build_tcp_frame(segment, source_mac=self._gateway_mac, destination_mac=knock.mac)
        self._hand_over(knock.link, frame)

    def _see_arp(self, packet: SeenPacket) -> None:
        if knock := self._probes.pop((packet.link, parse_arp_reply(packet.data)), None):
            is_own = packet.is_leaving
            self._results[knock] = KnockResult(is_answered=is_own, is_excused=not is_own)

    def _see_segment(self, packet: SeenPacket) -> None:
        seen = parse_segment(packet.data)
        if not seen or seen.flags & SYN_ACK != SYN_ACK or seen.acknowledged not in self._flows:
            return
        knock, syn = self._flows[seen.acknowledged]
        backends = self._backends.setdefault(seen.acknowledged, set())
        ends = seen.source, seen.source_port, seen.destination
        if not packet.is_leaving or ends != (knock.address, knock.port, self._gateway):
            backends.update({seen.source} - {knock.address})
            return
        del self._flows[seen.acknowledged]
        self._send_segment(knock, syn._replace(sequence=seen.acknowledged, flags=RST))
        before = self._results.get(knock, KnockResult())
        found = tuple(sorted(backends.union(before.backends)))
        self._results[knock] = replace(before, is_answered=True, backends=found)


def _find_ports_with_clients(
    host: Host, request: KnockRequest, lost: Iterable[Knock]
) -> set[Knock]:
    """Return where real clients get answers. A filter then only refuses the gateway's address."""
    ports, served = {(knock.address, knock.port): knock for knock in lost}, set()
    with open_tap(None) as tap:
        for packet in watch_tap(host, tap, _CLIENT_SECONDS):
            seen = parse_segment(packet.data) if packet.is_leaving and not packet.is_arp else None
            if seen and seen.flags == SYN_ACK and seen.destination != request.gateway:
                knock = ports.get((seen.source, seen.source_port))
                if knock and packet.link in {knock.link, request.uplink}:
                    served.add(knock)
            if len(served) == len(ports):
                break
    return served
