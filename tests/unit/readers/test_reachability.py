"""The parts of reachability that need no network; tests/host tests the rest in namespaces."""

import os
import socket
import time

import pytest

from trialboot.core.checks.network.active_proof import DefaultGateway
from trialboot.core.settings.probe_targets import ProbeAddress, ProbeMethod
from trialboot.host.host import Host
from trialboot.readers.reachability import probe_addresses

NOWHERE = DefaultGateway(index=0, gateway="")


def test_accepted_or_refused_tcp_connection_means_target_is_reachable() -> None:
    with socket.create_server(("127.0.0.1", 0)) as server, socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        ways = [
            ProbeAddress(means=ProbeMethod.TCP, address="127.0.0.1", port=made.getsockname()[1])
            for made in (server, unused)
        ]
        assert probe_addresses(Host(), ways, NOWHERE, 5.0) == dict.fromkeys(ways, "")


def test_probe_fails_immediately_if_service_or_gateway_address_is_unknown() -> None:
    began = time.monotonic()
    results = probe_addresses(
        Host(),
        [ProbeAddress(means=ProbeMethod.SERVICE), ProbeAddress(means=ProbeMethod.GATEWAY)],
        NOWHERE,
        30.0,
    )
    assert list(results.values()) == [
        "no process of a pod has its address in its environment",
        "the pod has no gateway",
    ]
    assert time.monotonic() - began < 5


@pytest.mark.skipif(os.getuid() != 0, reason="raw sockets need CAP_NET_RAW")
@pytest.mark.parametrize("address", ["127.0.0.1", "::1"])
def test_ping_to_loopback_succeeds(address: str) -> None:
    way = ProbeAddress(means=ProbeMethod.PING, address=address)
    if address == "::1" and not os.path.exists("/proc/net/if_inet6"):  # noqa: PTH110  of this machine
        pytest.skip("this kernel has no IPv6")
    assert probe_addresses(Host(), [way], NOWHERE, 5.0) == {way: ""}
