"""What can be wrong with a simulated node, and what its readers show then."""

from dataclasses import dataclass, replace
from enum import Enum
from functools import cache
from hashlib import sha256
from typing import Final

from tests.unit.core.checks.cluster_views import DNS, down, pod, refused, unready, view
from tests.unit.core.checks.host_states import SERVER, card, gpu, kernel, mirror
from tests.unit.core.checks.nodes import FLANNEL
from trialboot.core.checks.network.pings import Ping, PingGroup
from trialboot.core.sample.cluster_view import ClusterView, NodePod
from trialboot.core.sample.network_facts import NodeSample, SystemdServices
from trialboot.core.timestamp import Timestamp


class Fault(str, Enum):
    """A fault. Some last for a time, some for a boot, and some as long as a kernel runs."""

    PEERS_SILENT = "no other node answers"
    PEER_GONE = "one of two peers does not answer"
    API_AWAY = "the API server does not answer"
    BUILD = "a DaemonSet builds a driver"
    PULL = "a DaemonSet's image is pulled"
    BACKEND_DOWN = "a DaemonSet is not ready"
    NEEDS_DRAINED = "a DaemonSet is not ready under a cordon"
    EXITS_DRAINED = "a DaemonSet exits under a cordon"
    DNS_DRAINED = "the only DNS pod waits for the uncordon"
    LOCKUP = "a soft lockup"
    DEAD_DISK = "a RAID member is gone"
    WAIT_ONLINE = "systemd-networkd-wait-online has timed out"
    DAEMON = "a daemon has lost a race at its start"
    SSH = "sshd has lost a race at its start"
    LOST_DRIVER = "a device has no driver"
    APPS_CRASH = "all applications crash"
    ONE_APP = "one application crashes"
    NOW_AND_THEN = "one application is killed every 17 minutes"
    VOLUMES = "no volume attaches"
    STORAGE_AGENT = "the storage's agent on the node exits"
    NO_POD_NETWORK = "the pod network does not come up"
    RUNTIME = "the runtime starts no container"
    KUBELET = "the kubelet does not start"
    MOUNT = "a local file system is not mounted"
    GPU = "the GPU has no driver"
    NO_FORWARDING = "the kernel does not forward packets"
    NO_ROUTES = "the routes to other nodes' pods are gone"
    NO_UPLINK = "the uplink is down"
    NO_NAMES = "the host resolves no name, and so finds no API server"
    NO_NEW_PODS = "the runtime starts no new pod"
    RESTARTED_APP = "one application crashes once it is restarted"
    PANIC = "the kernel panics while it starts"
    KILLS = "the node never comes back"


UNDER_CORDON: Final = frozenset({Fault.NEEDS_DRAINED, Fault.EXITS_DRAINED, Fault.DNS_DRAINED})
OF_DAEMONSET: Final = UNDER_CORDON | {Fault.BUILD, Fault.PULL, Fault.BACKEND_DOWN}
OF_NEW_PODS: Final = frozenset({Fault.NO_NEW_PODS, Fault.RESTARTED_APP})
OF_SOME_PODS: Final = OF_NEW_PODS | {
    Fault.ONE_APP,
    Fault.NOW_AND_THEN,
    Fault.VOLUMES,
    Fault.STORAGE_AGENT,
}
OF_APPLICATIONS: Final = OF_SOME_PODS - {Fault.STORAGE_AGENT} | {Fault.APPS_CRASH}
STARTS_NO_POD: Final = frozenset({Fault.RUNTIME, Fault.KUBELET, Fault.NO_UPLINK})
_WITHOUT_NETWORK: Final = STARTS_NO_POD | {Fault.NO_POD_NETWORK}
SERVICES: Final = {
    Fault.DAEMON: "haproxy.service",
    Fault.SSH: "ssh.service",
    Fault.WAIT_ONLINE: "systemd-networkd-wait-online.service",
}
"""The service that each fault leaves failed, until the next boot."""
LONG_AGO: Final = Timestamp("2025-12-01T00:00:00Z")
_SOFT_LOCKUP: Final = 14
"""The bit of the kernel's taint."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Scene:
    """The state of a node at one moment."""

    faults: frozenset[Fault] = frozenset()
    is_cordoned: bool = False
    has_load: bool = True
    has_peers: bool = True


def observe(scene: Scene) -> NodeSample:
    """Return a sample of the host. Its gateway answers, so the verification sends it nothing."""
    host = SERVER
    if Fault.LOCKUP in scene.faults:
        host = replace(host, kernel=kernel(_SOFT_LOCKUP, oops_count=0, warn_count=0))
    if Fault.DEAD_DISK in scene.faults:
        host = replace(host, raids=(mirror("sda1"),))
    if Fault.LOST_DRIVER in scene.faults:
        host = replace(host, devices=(card(""), card("", port=1), gpu()))
    if Fault.GPU in scene.faults:
        host = replace(host, devices=(*host.devices[:2], gpu("")))
    if Fault.MOUNT in scene.faults:
        host = replace(host, mounts=host.mounts[:2])
    node = FLANNEL
    if scene.faults & _WITHOUT_NETWORK:
        node = replace(node.without_link("flannel.1"), tunnels=())
    cni = replace(node.cni, agents=()) if scene.faults & STARTS_NO_POD else node.cni
    return NodeSample(network=node.network, cni=cni, modules=node.modules, host=host)


def show_services(scene: Scene) -> SystemdServices:
    active = tuple(name for fault, name in SERVICES.items() if fault not in scene.faults)
    return SystemdServices(
        active=active,
        failed=tuple(name for name in SERVICES.values() if name not in active),
        exited=tuple(name for name in active if name == SERVICES[Fault.WAIT_ONLINE]),
        stopped=(),
    )


def ping(scene: Scene) -> tuple[Ping, ...]:
    """Return the answers of two other nodes, and of the cluster's DNS."""
    has_network = not scene.faults & _WITHOUT_NETWORK
    answer = has_network and Fault.PEERS_SILENT not in scene.faults
    peers = {"10.244.2.0": answer, "10.244.3.0": answer and Fault.PEER_GONE not in scene.faults}
    asked = [(PingGroup.NODES, *peer) for peer in peers.items() if scene.has_peers]
    if Fault.DNS_DRAINED not in scene.faults:
        asked.append((PingGroup.DNS, DNS.address, has_network))
    return tuple(
        Ping(group=group, family="IPv4", names=(name,), answered=answered)
        for group, name, answered in asked
    )


@cache
def view_of(scene: Scene) -> ClusterView:
    """Return what a verification sees: two DaemonSets, and one pod that stands for all load."""
    if Fault.KUBELET in scene.faults:
        return ClusterView(is_of_this_boot=False, unready="Kubelet stopped posting node status.")
    pods = [_pod("proxy", in_host_network=True), _agent(scene.faults)]
    if scene.has_load:
        app = _pod("app", "")
        crashing = down(app, "CrashLoopBackOff", last_end="Error")
        pods.append(crashing if Fault.APPS_CRASH in scene.faults else app)
    if Fault.RUNTIME in scene.faults:
        pods = [refused(one) for one in pods]
    dns = DNS
    if Fault.DNS_DRAINED in scene.faults:
        dns = replace(DNS, backends=())
        pods.append(_pod("tolerates-the-cordon", ""))
    return replace(view(*pods), is_cordoned=scene.is_cordoned, dns_service=dns)


def _pod(name: str, kind: str = "daemonset", *, in_host_network: bool = False) -> NodePod:
    one, digest = (
        pod(name, kind, in_host_network=in_host_network),
        sha256(name.encode()).hexdigest(),
    )
    containers = (replace(one.containers[0], identity=digest),)
    return replace(
        one, uid=digest[:32], containers=containers, application=f"ns/{name}", bound_at=LONG_AGO
    )


def _agent(faults: frozenset[Fault]) -> NodePod:
    agent = _pod("agent")
    if Fault.PULL in faults:
        return down(agent, "ContainerCreating")
    if Fault.EXITS_DRAINED in faults:
        return down(agent, "CrashLoopBackOff", last_end="Error")
    return unready(agent) if faults & OF_DAEMONSET else agent
