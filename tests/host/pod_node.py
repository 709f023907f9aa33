"""A node of a flannel cluster made of network namespaces, with pods by the real CNI plugins.

The calling process is in the node's own namespace. The gateway, two other nodes and each pod have
one more, by name. All of it goes with the caller's mounts.
"""

import ctypes
import json
import os
import socket
import subprocess
import time
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from tests.host.conftest import own_sysfs, sh
from trialboot.core.sample.network_facts import Network
from trialboot.host.host import Host
from trialboot.verification.sample import take_network_sample

PLUGINS = Path("/usr/lib/cni")
OTHER_NODES = (2, 3)
SECONDS = 2.5
"""How long a connection may take: one lost packet is repeated after a second."""
_NEW_NETWORK = 0x40000000
_PORT = 80


@dataclass(frozen=True, kw_only=True)
class Pod:
    """A pod, and what it asks of the plugins after `bridge`."""

    name: str
    node_port: int = 0
    limited: bool = False


@dataclass(frozen=True, kw_only=True)
class Boot:
    """One boot of the node: a sample of its network, and what no packet gets to."""

    network: Network
    unreached: frozenset[str]


def boot(pods: Sequence[Pod], block: int = 1, fault: str = "") -> Boot:
    """Make the node with these pods in 10.244.BLOCK.0/24, break it by `fault`, and look at it."""
    own_sysfs()
    sh("mount -t tmpfs tmpfs /run")  # for names of namespaces, locks and leases
    _require(pods)
    _lay_cables(block)
    for number in OTHER_NODES:
        _start_other_node(number, block)
    _start_flannel("", 1, block, {number: number * 10 for number in OTHER_NODES})
    addresses = {pod.name: _add_pod(pod, block) for pod in pods}
    _settle()
    sh(fault)
    _settle()
    unreached = _unreached(pods, addresses)  # first: a sample shows who answered such traffic
    return Boot(network=take_network_sample(Host()), unreached=unreached)


# --- what this machine must have -----------------------------------------------------------------


def _require(pods: Sequence[Pod]) -> None:
    """Skip, with its name, for what the kernel or the machine lacks."""
    if not (PLUGINS / "bridge").exists():
        pytest.skip("needs the package containernetworking-plugins")
    probes = {
        "macvlan": "ip link add p0 type veth peer name p1; ip link add p2 link p0 type macvlan",
        "vxlan": "ip link add p0 type vxlan id 9 dstport 9",
        "bridge": "ip link add p0 type bridge",
    }
    if any(pod.limited for pod in pods):
        probes["ifb"] = "ip link add p0 type ifb"
    if any(pod.node_port for pod in pods):
        probes["iptables with nat"] = "iptables -t nat -S"
    for what, commands in probes.items():
        probe = ["unshare", "--net", "sh", "-ec", commands]
        done = subprocess.run(probe, check=False, capture_output=True, text=True)
        if done.returncode:
            pytest.skip(f"this machine has no {what}: {done.stderr.strip()}")


# --- the cluster ---------------------------------------------------------------------------------


def _lay_cables(block: int) -> None:
    """Make the gateway, and the node's eth0 on the same network.

    Not a veth: one whose other end is elsewhere is a pod's.
    """
    sh(
        f"""
        ip netns add gateway
        ip -n gateway link add lan0 type veth peer name lan1
        ip -n gateway link set lan0 up
        ip -n gateway link set lan1 up
        ip -n gateway addr add 10.0.0.1/24 dev lan1
        ip -n gateway route add 10.244.{block}.0/24 via 10.0.0.11
        """
    )
    _plug_in("", 1, str(os.getpid()))


def _plug_in(at: str, number: int, namespace: str) -> None:
    sh(
        f"""
        ip -n gateway link add link lan0 name eth0 address 02:00:00:00:00:0{number} \\
            netns {namespace} type macvlan mode bridge
        ip {at} addr add 10.0.0.1{number}/24 dev eth0
        ip {at} link set eth0 up
        ip {at} route add default via 10.0.0.1 proto dhcp
        """
    )


def _start_other_node(number: int, block: int) -> None:
    """Make another node, with the address of a pod on its loopback device."""
    at = f"-n node{number}"
    sh(f"ip netns add node{number}\nip {at} link set lo up")
    _plug_in(at, number, f"node{number}")
    sh(f"ip {at} addr add 10.244.{number * 10}.2/32 dev lo")
    _start_flannel(at, number, number * 10, {1: block})


def _start_flannel(at: str, number: int, block: int, others: Mapping[int, int]) -> None:
    """Make the overlay as flannel does: for each other node, by its block, three entries."""
    sh(
        f"""
        ip {at} link add flannel.1 address {_mac(block)} mtu 1450 type vxlan \\
            id 1 dev eth0 local 10.0.0.1{number} dstport 8472 nolearning
        ip {at} addr add 10.244.{block}.0/32 dev flannel.1
        ip {at} link set flannel.1 up
        """
    )
    for other, its in others.items():
        sh(
            f"""
            ip {at} neigh add 10.244.{its}.0 lladdr {_mac(its)} dev flannel.1 nud permanent
            bridge {at} fdb add {_mac(its)} dev flannel.1 dst 10.0.0.1{other}
            ip {at} route add 10.244.{its}.0/24 via 10.244.{its}.0 dev flannel.1 onlink
            """
        )


def _mac(block: int) -> str:
    return f"0e:00:00:00:00:{block:02x}"


# --- pods ----------------------------------------------------------------------------------------


def _add_pod(pod: Pod, block: int) -> str:
    """Make a pod as a container runtime does: one plugin after the other; return its address."""
    sh(f"ip netns add {pod.name}\nip -n {pod.name} link set lo up")
    result: dict[str, Any] = {}
    for configuration in _plugins_for(pod, block):
        result = _call(pod, configuration | ({"prevResult": result} if result else {}))
    return str(result["ips"][0]["address"]).partition("/")[0]


def _plugins_for(pod: Pod, block: int) -> Iterator[dict[str, Any]]:
    """Yield what flannel's plugin hands on to `bridge`, then what this pod asks for."""
    addresses = {
        "type": "host-local",
        "dataDir": "/run/leases",
        "ranges": [[{"subnet": f"10.244.{block}.0/24"}]],
        "routes": [{"dst": "10.244.0.0/16"}],
    }
    gateway = {"isGateway": True, "isDefaultGateway": True, "ipMasq": False}
    bridge = {"type": "bridge", "bridge": "cni0", "hairpinMode": True, "mtu": 1450}
    yield {**bridge, **gateway, "ipam": addresses}
    if pod.node_port:
        mapping = {"hostPort": pod.node_port, "containerPort": _PORT, "protocol": "tcp"}
        yield {"type": "portmap", "runtimeConfig": {"portMappings": [mapping]}}
    if pod.limited:
        limits = ("ingressRate", "ingressBurst", "egressRate", "egressBurst")
        bandwidth = dict.fromkeys(limits, 10**7)
        yield {"type": "bandwidth", "runtimeConfig": {"bandwidth": bandwidth}}


def _call(pod: Pod, configuration: dict[str, Any]) -> dict[str, Any]:
    done = subprocess.run(
        [PLUGINS / configuration["type"]],
        input=json.dumps({"cniVersion": "0.4.0", "name": "cbr0", **configuration}),
        env={
            "PATH": os.environ["PATH"],
            "CNI_COMMAND": "ADD",
            "CNI_CONTAINERID": pod.name,
            "CNI_NETNS": f"/run/netns/{pod.name}",
            "CNI_IFNAME": "eth0",
            "CNI_PATH": str(PLUGINS),
        },
        capture_output=True,
        text=True,
        check=False,
        timeout=60,
    )
    assert done.returncode == 0, (configuration["type"], done.stdout, done.stderr)
    result: dict[str, Any] = json.loads(done.stdout)
    return result


# --- what it is like -----------------------------------------------------------------------------


def _settle() -> None:
    """Wait until the state of each link follows its carrier: the kernel takes up to a second."""
    until = time.monotonic() + 10
    while late := [link.name for link in Path("/sys/class/net").iterdir() if _is_late(link)]:
        assert time.monotonic() < until, late
        time.sleep(0.02)


def _is_late(link: Path) -> bool:
    try:
        carrier = (link / "carrier").read_text(encoding="ascii").strip()
    except OSError:  # the link is down
        return False
    state = (link / "operstate").read_text(encoding="ascii").strip()
    return state != "unknown" and (state == "up") != (carrier == "1")


def _unreached(pods: Sequence[Pod], addresses: Mapping[str, str]) -> frozenset[str]:
    """Connect from the first pod to all else, and from outside to the ports of the node.

    Return what did not answer.
    """
    first, second = pods[0].name, pods[1].name
    targets = {
        "pod": (first, addresses[second], _PORT),
        "gateway": (first, "10.0.0.1", _PORT),
        **{f"node{n}": (first, f"10.244.{n * 10}.2", _PORT) for n in OTHER_NODES},
        **{
            f"port of {p.name}": ("gateway", "10.0.0.11", p.node_port) for p in pods if p.node_port
        },
    }
    with ExitStack() as stack:
        for name in ("gateway", *(f"node{n}" for n in OTHER_NODES), *addresses):
            with _within(name):
                stack.enter_context(socket.create_server(("", _PORT)))
        clients = {}
        for target, (source, *_) in targets.items():
            with _within(source):
                clients[target] = stack.enter_context(socket.socket())
                clients[target].settimeout(SECONDS)
        with ThreadPoolExecutor(len(targets)) as threads:
            errors = threads.map(lambda t: clients[t].connect_ex(targets[t][1:]), targets)
            return frozenset(t for t, error in zip(targets, errors, strict=True) if error)


@contextmanager
def _within(namespace: str) -> Iterator[None]:
    """Open sockets in a namespace: they stay there."""
    with (
        Path("/proc/thread-self/ns/net").open() as own,
        Path("/run/netns", namespace).open() as other,
    ):
        _enter(other.fileno())
        try:
            yield
        finally:
            _enter(own.fileno())


def _enter(descriptor: int) -> None:
    if ctypes.CDLL(None, use_errno=True).setns(descriptor, _NEW_NETWORK):
        raise OSError(ctypes.get_errno(), "setns(2)")
