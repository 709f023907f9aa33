"""Hands frames to a link's receive path, and watches the answers on all links.

No socket can do the first: what a process sends to its own node skips the uplink, with its eBPF
programs and its firewall zone. So an eBPF program redirects the frame. It is attached nowhere, and
runs once for each frame. That needs CAP_BPF and CAP_NET_ADMIN, and the sockets need CAP_NET_RAW.
"""

import ctypes
import os
import select
import socket
import struct
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from functools import cache
from typing import Final, NamedTuple, TypeAlias

from trialboot.core.formats.frames import ARP, IPV4, SYN_ACK, TCP
from trialboot.host.host import Host
from trialboot.host.kernel.bpf import bpf, load_program, run_program_once
from trialboot.host.network.sockets import open_socket

_INSTRUCTION: Final = struct.Struct("=BBhi")  # struct bpf_insn
_SET, _CALL, _EXIT = 0xB7, 0x85, 0x95
_CLONE_REDIRECT: Final = 13
_INGRESS: Final = 1
_CLASSIFIER: Final = 3  # BPF_PROG_TYPE_SCHED_CLS

_FILTER_STEP: Final = struct.Struct("=HBBI")  # struct sock_filter
_LOAD_HALF, _LOAD_BYTE, _LOAD_HALF_OF_TCP, _LOAD_BYTE_OF_TCP = 0x28, 0x30, 0x48, 0x50
_FIND_TCP, _IF_EQUAL, _RETURN = 0xB1, 0x15, 0x06
_ETHER_TYPE: Final = 0xFFFFF000  # SKF_AD_OFF + SKF_AD_PROTOCOL
_ATTACH_FILTER: Final = 26
_ALL_PROTOCOLS: Final = 3
_HEADER_BYTES: Final = 80
"""How much of a packet is read: the longest IP header, and TCP's."""


HandOver: TypeAlias = Callable[[str, bytes], None]
"""Takes a link's name and a frame. Raises `OSError`."""


class SeenPacket(NamedTuple):
    """The beginning of a packet, without its Ethernet header."""

    data: bytes
    link: str
    is_arp: bool
    is_leaving: bool


@contextmanager
def open_receive_paths() -> Iterator[HandOver]:
    """Lend a function after which the node handles a frame as if it had arrived on a link."""
    with ExitStack() as programs:

        @cache  # the audit log names each program that is loaded
        def load(link: str) -> int:
            steps = (
                (_SET, 2, 0, socket.if_nametoindex(link)),
                (_SET, 3, 0, _INGRESS),
                (_CALL, 0, 0, _CLONE_REDIRECT),
                (_EXIT, 0, 0, 0),
            )
            code = b"".join(_INSTRUCTION.pack(*step) for step in steps)
            program = load_program(bpf, _CLASSIFIER, code)
            programs.callback(os.close, program)
            return program

        def hand_over(link: str, frame: bytes) -> None:
            if error := abs(run_program_once(bpf, load(link), frame)):
                raise OSError(error, os.strerror(error), link)

        yield hand_over


def send_frame(link: str, frame: bytes) -> None:
    """Send a frame out on a link. Raises `OSError` and `HostError`."""
    with open_socket(socket.AF_PACKET, socket.SOCK_RAW) as sock:
        sock.sendto(frame, (link, 0))


@contextmanager
def open_tap(token: int | None) -> Iterator[socket.socket]:
    """Lend a socket that sees ARP and SYN-ACKs. Raises `OSError` and `HostError`.

    With a `token`, it sees only segments that have it in the upper half of their acknowledgement,
    so that the clients of a busy node cannot crowd those out.
    """
    test = (_LOAD_BYTE_OF_TCP, 13, SYN_ACK) if token is None else (_LOAD_HALF_OF_TCP, 8, token)
    load, offset, wanted = test
    steps = (  # the code, the steps to skip if true and if false, and the operand
        (_LOAD_HALF, 0, 0, _ETHER_TYPE),
        (_IF_EQUAL, 6, 0, ARP),
        (_IF_EQUAL, 0, 6, IPV4),
        (_LOAD_BYTE, 0, 0, 9),
        (_IF_EQUAL, 0, 4, TCP),
        (_FIND_TCP, 0, 0, 0),
        (load, 0, 0, offset),
        (_IF_EQUAL, 0, 1, wanted),
        (_RETURN, 0, 0, _HEADER_BYTES),
        (_RETURN, 0, 0, 0),
    )
    code = ctypes.create_string_buffer(b"".join(_FILTER_STEP.pack(*step) for step in steps))
    with open_socket(socket.AF_PACKET, protocol=socket.htons(_ALL_PROTOCOLS)) as tap:
        program = struct.pack("HP", len(steps), ctypes.addressof(code))
        tap.setsockopt(socket.SOL_SOCKET, _ATTACH_FILTER, program)
        yield tap


def watch_tap(host: Host, tap: socket.socket, seconds: float) -> Iterator[SeenPacket]:
    """Yield what a tap sees in so many seconds. Raises `OSError`."""
    until = host.monotonic() + seconds
    while (left := until - host.monotonic()) > 0 and select.select([tap], [], [], left)[0]:
        data, (link, protocol, direction, *_) = tap.recvfrom(_HEADER_BYTES)
        if protocol in {ARP, IPV4}:  # others may have come before the filter
            yield SeenPacket(data, link, protocol == ARP, direction == socket.PACKET_OUTGOING)
