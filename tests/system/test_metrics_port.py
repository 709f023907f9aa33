"""Who can read the metrics of a node with a real systemd. Each client has a network namespace."""

import re
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Final

import pytest

from tests.fakes import kubelet, pki
from tests.fakes.apiserver import ApiServer
from tests.system.conftest import on_each_suite
from tests.system.nspawn import Machine
from tests.system.packages import Installed
from trialboot.host.host import Host
from trialboot.host.network.netns import enter_namespace, read_process_network_namespace

PAGE: Final = Path(__file__).parents[2] / "docs/operations/metrics.md"
SOCKET: Final = "trialboot-metrics.socket"
DROP_INS: Final = f"/etc/systemd/system/{SOCKET}.d"
DAEMON: Final = ("org.trialboot1", "/org/trialboot1", "org.trialboot1.Manager")
OWN, OWN_6 = "198.51.100.1", "2001:db8::1"
CLIENTS: Final = {
    "pod": "10.42.3.4",
    "pod6": "fd42:0:0:3::4",
    "private": "10.0.0.3",
    "public": "198.51.100.2",
    "public6": "2001:db8::2",
    "late": "198.51.100.3",
    "neighbour": "10.0.0.4",
    "neighbour6": "fd00::4",
    "stranger": "192.0.2.7",
    "stranger6": "2001:db8:7::7",
}
NODES: Final = ("private", "public", "public6")
CLUSTER: Final = {"itself", "pod", "pod6", *NODES}
CONNECT: Final = """
ip netns add $1
ip link add to-$1 up type veth peer name eth0 netns $1
ip -n $1 link set eth0 up
ip -n $1 address add $2 dev eth0 $4
ip -n $1 route add $3 dev eth0
case $1 in
    pod*) ip link set to-$1 master cni0; ip address add $3 dev cni0 $4 ;;
    *) ip address add $3 dev to-$1 $4; ip route add $2 dev to-$1 ;;
esac
"""
BRIDGE: Final = """
ip link add cni0 up type bridge
ip address add 10.42.3.1/24 dev cni0
ip address add fd42:0:0:3::1/64 dev cni0 nodad
ip link add uplink up type veth peer name provider
ip link set provider up
ip route add default dev uplink
"""
FETCH: Final = """
import http.client, sys
line = http.client.HTTPConnection(sys.argv[1], 9477, timeout=float(sys.argv[2]))
line.connect()
line.sock.settimeout(30)
line.request("GET", "/metrics")
print("read" if b"trialboot_info" in line.getresponse().read() else "empty")
"""


def connect_clients(machine: Machine) -> None:
    machine.run(("sh", "-ec", BRIDGE))
    for name, address in CLIENTS.items():
        target = (OWN_6, "nodad") if ":" in address else (OWN,)
        machine.run(("sh", "-ec", CONNECT, "sh", name, address, *target))
    machine.wait_for(("cat", "/run/trialboot/metrics.prom"), "trialboot_info", timeout=120)


def fetch(name: str) -> tuple[str, ...]:
    if name == "itself":
        return ("python3", "-c", FETCH, "127.0.0.1", "5")
    target = OWN_6 if ":" in CLIENTS[name] else OWN
    return ("ip", "netns", "exec", name, "python3", "-c", FETCH, target, "3")


def list_readers(machine: Machine) -> set[str]:
    return {x for x in ("itself", *CLIENTS) if machine.try_run(fetch(x)) == (0, "read\n")}


def add_node(server: ApiServer, name: str, address: str) -> None:
    server.add_node(name)
    server.cluster.nodes[name]["status"]["addresses"] = [
        {"type": "InternalIP", "address": address}
    ]


@contextmanager
def joined(machine: Machine, folder: Path) -> Iterator[ApiServer]:
    """Give a machine a cluster with a board. The API server is on the machine's loopback."""
    folder.mkdir()
    keys, here = pki.make(folder), Host()
    pid = int(machine.leader_file.read_text().split()[0])
    with ExitStack() as stack:
        with enter_namespace(here, read_process_network_namespace(here, pid)):
            server = stack.enter_context(ApiServer(keys))
        server.add_board()
        add_node(server, "node-a", OWN)
        server.cluster.report_boot("node-a", machine.boot_id())
        for name in NODES:
            add_node(server, name, CLIENTS[name])
        kubelet.install(machine.place, keys, server.url)
        network = '{"cniVersion": "1.0.0", "name": "pods", "plugins": [{"type": "bridge"}]}'
        Installed(machine.place).write("/etc/cni/net.d/10-pods.conflist", network)
        machine.run(("systemctl", "reload", "trialbootd.service"))
        machine.run(("busctl", "call", *DAEMON, "LookAtBoard"))  # as it does once a day
        yield server


@on_each_suite
@pytest.mark.parametrize(
    "may_bpf",
    [True, pytest.param(False, marks=pytest.mark.long)],
    ids=["with-ebpf", "ebpf-refused"],
)
def test_only_the_cluster_reads_the_metrics_without_any_switch(
    debian: Installed, tmp_path: Path, *, may_bpf: bool
) -> None:
    quick = "[verify]\nminimum_settle_seconds = 2\nsettle_seconds = 2\ninterval_seconds = 1\n"
    debian.write("/etc/trialboot/trialboot.d/quick.toml", f"{quick}deadline_seconds = 30\n")
    with Machine(debian.place, tmp_path, may_bpf=may_bpf) as machine:
        connect_clients(machine)
        assert list_readers(machine) == {"itself"}, "a host without a cluster opens nothing"

        with joined(machine, tmp_path / "keys") as server:
            machine.wait_for(fetch("public"), "read\n", timeout=180)
            assert list_readers(machine) == CLUSTER
            is_dropped = "timed out" in machine.try_run(fetch("stranger"))[1]
            assert is_dropped == may_bpf, "otherwise the server alone has refused it"

            add_node(server, "late", CLIENTS["late"])
            del server.cluster.nodes["private"]
            machine.run(("rm", "/run/trialboot/listed-nodes.json"))  # as if it were outdated
            machine.run(("systemctl", "reload", "trialbootd.service"))
            machine.wait_for(fetch("late"), "read\n", timeout=180)

        machine.reboot()  # the API server stays away
        connect_clients(machine)
        assert list_readers(machine) >= CLUSTER - {"private"} | {"late"}
        assert not list_readers(machine) & {"neighbour", "neighbour6", "stranger", "stranger6"}

        debian.write(f"{DROP_INS}/override.conf", "[Socket]\nListenStream=\nListenStream=9477\n")
        restart = f"systemctl daemon-reload; systemctl stop {SOCKET}; systemctl start {SOCKET}"
        machine.run(("sh", "-ec", restart))
        machine.wait_for(fetch("stranger"), "read\n", timeout=180)
        assert list_readers(machine) == {"itself", *CLIENTS}, "the operator's drop-in decides"


@pytest.mark.long
def test_drop_in_admits_only_the_listed_networks(debian: Installed, tmp_path: Path) -> None:
    page = PAGE.read_text(encoding="utf-8")
    path, lines = re.search(r"(?s)`(/etc/\S+/allow\.conf)`.*?```ini\n(.*?)```", page).groups()
    debian.write(path, lines)
    with Machine(debian.place, tmp_path, may_bpf=True) as machine:
        machine.run(("trialboot", "doctor", "--set", "metrics"))
        connect_clients(machine)
        assert list_readers(machine) == {"itself", "pod", "private", "neighbour"}
