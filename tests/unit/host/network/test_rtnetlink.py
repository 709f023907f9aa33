"""The requests that pyroute2 builds, what it decodes for the readers, and who imports it."""

import os
import socket
import struct
import subprocess
import sys
from pathlib import Path

import pytest

import trialboot
from tests.fakes.netlink_messages import DONE, attribute, device, message, number
from trialboot.host.network import rtnetlink
from trialboot.host.network.netlink import read_network_namespace_id

AGENT = Path(trialboot.__file__).parents[1]


class Kernel:
    """Records each request without its header, and answers with these bodies."""

    def __init__(self, *bodies: bytes) -> None:
        self.requests: list[bytes] = []
        self._answer = [*(message(16, body) for body in bodies), DONE]

    def __call__(self, request: bytes) -> list[bytes]:
        self.requests.append(request[16:])
        return self._answer


def test_parse_link_returns_kind_and_xdp_programs_of_all_modes() -> None:
    xdp = attribute(2, b"\x04") + attribute(5, number(7)) + attribute(6, number(8))
    veth, loopback = map(rtnetlink.parse_link, (device(2, "eth0", "veth", xdp), device(1, "lo")))
    assert (veth.number, veth.name, veth.kind, veth.xdp) == (2, "eth0", "veth", (7, 8))
    assert (loopback.number, loopback.name, loopback.kind, loopback.xdp) == (1, "lo", "", ())


def test_links_are_requested_without_counters() -> None:
    kernel = Kernel()
    assert rtnetlink.read_links(kernel, lambda _seconds: None) == ()
    assert kernel.requests == [bytes(16) + attribute(29, number(8))]


@pytest.mark.parametrize(("family", "address"), [(2, "10.0.0.1"), (10, "fe80::1")])
def test_resolving_a_neighbour_sets_neither_state_nor_mac(family: int, address: str) -> None:
    kernel = Kernel()
    rtnetlink.trigger_neighbour_mac_lookup(kernel, 7, address)
    head = struct.pack("=B3xiHBB", family, 7, 0, 1, 0)  # no state, NTF_USE
    assert kernel.requests == [head + attribute(1, socket.inet_pton(family, address))]


@pytest.mark.parametrize(("answer", "expected"), [(0, 0), (5, 5), (-1, None)])
def test_namespace_id_is_none_if_unassigned(answer: int, expected: int | None) -> None:
    kernel = Kernel(bytes(4) + attribute(1, struct.pack("=i", answer)))
    assert read_network_namespace_id(kernel, 77) == expected
    assert kernel.requests == [bytes(4) + attribute(2, number(77))]


def test_workers_import_pyroute2_and_psutil_lazily() -> None:
    workers = [path.stem for path in (AGENT / "trialboot/workers").glob("[a-z]*.py")]
    imports = ", ".join(f"trialboot.workers.{name}" for name in workers)
    done = subprocess.run(
        [sys.executable, "-c", f"import sys, {imports}; print(*sys.modules)"],
        env={**os.environ, "PYTHONPATH": str(AGENT)},
        capture_output=True,
        text=True,
        check=True,
    )
    loaded = set(done.stdout.split())
    assert "trialboot.host.network.rtnetlink" in loaded
    assert not loaded & {"pyroute2", "psutil"}
