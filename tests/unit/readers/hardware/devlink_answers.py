"""Builds the kernel's answers to devlink requests."""

import os
import struct
from collections.abc import Callable, Iterator

FAMILY = 0x15
NESTED = 0x8000


def attribute(kind: int, value: bytes) -> bytes:
    return struct.pack("=HH", 4 + len(value), kind) + value + b"\0" * (-len(value) % 4)


def text(kind: int, value: str) -> bytes:
    return attribute(kind, value.encode() + b"\0")


def message(kind: int, content: bytes) -> bytes:
    return struct.pack("=IHHII", 16 + len(content), kind, 2, 1, 0) + content


def version(kind: int, name: str, value: str) -> bytes:
    return attribute(kind | NESTED, text(103, name) + text(104, value))


def device(*versions: bytes) -> bytes:
    head = struct.pack("=BBH", 51, 1, 0) + text(1, "pci") + text(2, "0000:3b:00.0")
    return message(FAMILY, head + text(98, "ice") + b"".join(versions))


def ended(kind: int, code: int = 0) -> bytes:
    return message(kind, struct.pack("=i", code))


FOUND = message(0x10, struct.pack("=BBH", 1, 2, 0) + attribute(1, struct.pack("=H", FAMILY)))
WAITING = device(
    version(100, "board.id", "K65390"),
    version(101, "fw.mgmt", "7.2.1"),
    version(101, "fw.undi", "1.3"),
    version(102, "fw.mgmt", "\x1b7.4.0\n"),
    version(102, "fw.undi", "1.3"),
    version(102, "fw.app", "9"),
)


def kernel(*answers: bytes | int) -> Callable[[bytes], Iterator[bytes]]:
    """Stand for generic netlink: one answer after the other, or the errno of a socket."""
    left = list(answers)

    def exchange(request: bytes) -> Iterator[bytes]:
        assert len(request) == struct.unpack_from("=I", request)[0]
        answer = left.pop(0)
        if isinstance(answer, int):
            raise OSError(answer, os.strerror(answer))
        yield answer

    return exchange
