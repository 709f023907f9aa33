"""A network of its own, by which machines reach one another and what the test serves there."""

from __future__ import annotations

import ctypes
import os
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from typing import Final, TypeVar

from tests.vm import command

GATEWAY: Final = "10.0.2.2"
SERVER: Final = "10.0.2.100"
"""For a server of the test: certificates of `tests.fakes.pki` name it."""
_BRIDGE: Final = "switch"
MAC: Final = "02:00:0a:00:02:02"
"""Without its own, a bridge takes that of a port, and changes it when that machine reboots."""
_CLONE_NEWNET: Final = 0x40000000

Answer = TypeVar("Answer")


class Switch:
    """A thread in a network namespace with a bridge; the namespace goes with the thread."""

    options = (f"--network-bridge={_BRIDGE}",)
    """What systemd-nspawn is told to plug a machine in."""

    def __enter__(self) -> Switch:  # noqa: PYI034  Self came with Python 3.11
        self._thread = ThreadPoolExecutor(max_workers=1)
        self.enter = ("nsenter", f"--net={self.do(_make)}")
        """Words before a command that is to run there."""
        return self

    def __exit__(self, *error: object) -> None:
        self._thread.shutdown()

    def do(self, deed: Callable[[], Answer]) -> Answer:
        """Do it over there: sockets that are opened stay there."""
        return self._thread.submit(deed).result()

    @contextmanager
    def without_gateway(self) -> Iterator[None]:
        """Turn the router off for a while. The server's address stays."""
        address = (f"{GATEWAY}/24", "dev", _BRIDGE)
        promote = f"echo 1 >/proc/sys/net/ipv4/conf/{_BRIDGE}/promote_secondaries"
        command.output(*self.enter, "sh", "-c", promote)
        command.output(*self.enter, "ip", "address", "delete", *address)
        try:
            yield
        finally:
            command.output(*self.enter, "ip", "address", "add", *address)

    def add_tap(self, name: str) -> None:
        """Add a port for a virtual machine, whose QEMU must run behind `enter`."""
        command.output(*self.enter, "ip", "tuntap", "add", name, "mode", "tap")
        command.output(*self.enter, "ip", "link", "set", name, "master", _BRIDGE, "up")


def _make() -> str:
    if ctypes.CDLL(None, use_errno=True).unshare(_CLONE_NEWNET):
        raise OSError(ctypes.get_errno(), "no network namespace")
    for words in (
        "link set lo up",
        f"link add {_BRIDGE} address {MAC} type bridge",
        *(f"address add {address}/24 dev {_BRIDGE}" for address in (GATEWAY, SERVER)),
        f"link set {_BRIDGE} up",
        # The server's local clients would use the gateway's address, and go down with it.
        f"route replace local {SERVER} dev {_BRIDGE} src {SERVER} table local",
    ):
        command.output("ip", *words.split())
    return f"/proc/{os.getpid()}/task/{threading.get_native_id()}/ns/net"
