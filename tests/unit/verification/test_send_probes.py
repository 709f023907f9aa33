"""What is tried from a network is asked and answered in files, and never from another network."""

from io import BytesIO
from pathlib import Path

import pytest

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.checks.network.active_proof import DefaultGateway
from trialboot.core.errors import HostError
from trialboot.core.probe_targets import ProbeAddress, ProbeMethod
from trialboot.host.host import Host
from trialboot.host.netns import Namespace, own_network_namespace_inode
from trialboot.records.pod_probe_records import ProbeResults
from trialboot.verification.send_probes import probe_from_namespace, probe_requested_addresses

GATEWAY_LINK = DefaultGateway(index=0, gateway="")
GATEWAY = ProbeAddress(means=ProbeMethod.GATEWAY)
"""A pod without a gateway is told so, and nothing is sent."""


def host_that_reaches(root: Path, *, in_time: bool = True) -> Host:
    """Make a host whose systemd runs the service in the network of process 77."""
    (root / "run/systemd/system").mkdir(parents=True)
    (root / "proc/thread-self/net").mkdir(parents=True)
    (root / "proc/thread-self/net/dev").touch()
    started = []

    def call(_name: str, _path: str, _interface: str, member: str, *words: str) -> object:
        if member == "StartUnit":
            started.append(words[0])
            assert started == ["trialboot-reach@77.service"]
            if in_time:
                probe_requested_addresses(
                    host, BytesIO(b"A=b\0KUBERNETES_SERVICE_HOST=10.43.0.1\0")
                )
        return {"Job": (0, "/"), "Result": "exit-code"}.get(words[-1], "/unit")

    host = Host(root=root, monotonic=lambda: 0.0, call=call)
    return host


def test_probe_service_returns_results_from_pod_network_namespace(tmp_path: Path) -> None:
    host = host_that_reaches(tmp_path)
    found = probe_from_namespace(
        host,
        Namespace(77, own_network_namespace_inode(host)),
        GATEWAY_LINK,
        [GATEWAY, GATEWAY],
        1.0,
    )
    assert found == ProbeResults(
        errors=("the pod has no gateway",) * 2,
        service=ProbeAddress(means=ProbeMethod.TCP, address="10.43.0.1", port=443),
    )


def test_result_is_unknown_if_probe_service_exits_without_one(tmp_path: Path) -> None:
    host = host_that_reaches(tmp_path, in_time=False)
    found = probe_from_namespace(
        host, Namespace(77, own_network_namespace_inode(host)), GATEWAY_LINK, [GATEWAY], 1.0
    )
    assert found == Unknown("trialboot-reach@77.service: no result, it ended with «exit-code»")


def test_probe_worker_fails_without_request_or_in_wrong_namespace(tmp_path: Path) -> None:
    host = host_that_reaches(tmp_path, in_time=False)
    with pytest.raises(HostError, match="nothing is asked"):
        probe_requested_addresses(host, BytesIO())
    probe_from_namespace(
        host, Namespace(77, own_network_namespace_inode(host) + 1), GATEWAY_LINK, [GATEWAY], 1.0
    )
    with pytest.raises(HostError, match="this is another network"):
        probe_requested_addresses(host, BytesIO())
