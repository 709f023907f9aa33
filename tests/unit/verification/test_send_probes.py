"""What is tried from a network is asked and answered in files, and never from another network."""

from io import BytesIO
from pathlib import Path

from tests.fakes.folder import Clock
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.checks.network.active_proof import DefaultGateway
from trialboot.core.settings.probe_targets import ProbeAddress, ProbeMethod
from trialboot.host.host import Host
from trialboot.host.network.netns import Namespace, own_network_namespace_inode
from trialboot.records.pod_probe_records import ProbeRequest, ProbeResults, probe_results_record
from trialboot.verification.send_probes import (
    probe_from_namespaces,
    probe_requested_addresses,
)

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


def probe_from_namespace(host, namespace, gateway_link, ways, seconds):
    asked = ProbeRequest(gateway_link=gateway_link, ways=tuple(ways), seconds=seconds)
    return probe_from_namespaces(host, {namespace: asked})[namespace]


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


def test_probe_worker_fails_in_a_network_of_which_nothing_is_asked(tmp_path: Path) -> None:
    host = host_that_reaches(tmp_path)
    other = Namespace(77, own_network_namespace_inode(host) + 1)
    assert probe_from_namespace(host, other, GATEWAY_LINK, [GATEWAY], 1.0) == Unknown(
        "nothing is asked of this network"
    )


def test_namespaces_are_probed_in_parallel_and_their_files_are_deleted(tmp_path: Path) -> None:
    (tmp_path / "run/systemd/system").mkdir(parents=True)
    clock, ends = Clock(), {}

    def call(_name: str, path: str, _interface: str, member: str, *words: str) -> object:
        if member == "StartUnit":
            ends[words[0]] = clock.seconds + 4
        if words[-1] != "Job":
            return words[0]
        if clock.seconds < ends[path]:
            return (1, "/")
        pid = path.removeprefix("trialboot-reach@").removesuffix(".service")
        probe_results_record(int(pid) + 100).save(host, ProbeResults(errors=(pid,)))
        return (0, "/")

    host = Host(root=tmp_path, monotonic=clock.monotonic, sleep=clock.sleep, call=call)
    asked = ProbeRequest(gateway_link=GATEWAY_LINK, ways=(GATEWAY,), seconds=2.0)
    namespaces = [Namespace(pid, pid + 100) for pid in range(4)]
    found = probe_from_namespaces(host, dict.fromkeys(namespaces, asked))
    assert found == {one: ProbeResults(errors=(str(one.pid),)) for one in namespaces}
    assert 4 <= clock.seconds < 5
    assert not list((tmp_path / "run/trialboot").iterdir())
