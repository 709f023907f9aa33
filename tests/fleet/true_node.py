"""What is true of a node and its surroundings, and what its readers and packets find there.

The product plans its own pings, and each is answered if the path exists. Every node sees itself as
the first of its cluster, so that equal nodes share their verifications.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from enum import Enum
from functools import cache
from typing import Final, NamedTuple

from tests.fakes.folder import NOON
from tests.fleet import faults
from tests.fleet.faults import Fault, Scene, _pod
from tests.unit.core.checks import nodes
from tests.unit.core.checks.cluster_views import DNS, down, refused
from tests.unit.core.checks.host_states import fstab, mounted
from tests.unit.core.checks.nodes import BOOT, CILIUM, KERNEL_RULES, LXC, VETH, Node
from tests.unit.core.checks.samples import KERNEL, link, route, rule
from trialboot.core.checks.network.addresses_to_ping import PeerNode
from trialboot.core.checks.network.ping_plan import (
    LocalPod,
    LocalTopology,
    PingRequest,
    PlannedPing,
    collect_ping_results,
    group_probes_by_sender,
    plan_pings,
    plan_second_tries,
)
from trialboot.core.checks.network.pings import Ping
from trialboot.core.sample.cluster_view import (
    ClusterView,
    NodePod,
    PodContainer,
    Service,
    ServiceEndpoint,
)
from trialboot.core.sample.cni_profiles import AGENT_OF
from trialboot.core.sample.devices_and_mounts import HostState
from trialboot.core.sample.network_facts import (
    Address,
    CniAgent,
    Gateway,
    Neighbour,
    NodeSample,
    Tunnel,
)
from trialboot.core.settings.probe_targets import ProbeAddress
from trialboot.core.timestamp import to_timestamp
from trialboot.readers.reachability import SILENCE

_API_SERVICE: Final = "10.96.0.1"
_JUST_NOW: Final = to_timestamp(NOON)
"""When each verification begins."""
_OWN_BLOCK: Final = 1
"""The third number of this node's pod addresses. Those of its peers follow."""
_CONTAINERS: Final = {
    "flannel": "kube-flannel",
    "cilium": "cilium-agent",
    "proxy": "kube-proxy",
    "kube-router": "kube-router",
}
"""The DaemonSets in the host's network, each with the name of its container."""
_LINK_KINDS: Final = {"tunnel": "vxlan", "bridge": "bridge", "macvlan": "macvlan", "storage": ""}


class Outage(str, Enum):
    """What may be wrong outside a node."""

    ROUTER = "the router is down"
    REGISTRY = "the registry is down"
    REGISTRY_FLICKERS = "the registry is down, and the kubelet reports a crash loop"
    FILE_SERVER = "the file server is down"
    BAD_IMAGE = "a moving tag has got an image without its program"
    DNS = "no DNS pod is ready"


@dataclass(frozen=True, slots=True, kw_only=True)
class Setup:
    """What the administrators have configured."""

    is_k3s: bool = False
    cni: str = "flannel"
    is_tunnelled: bool = True
    has_unused_tunnel: bool = False
    """The CNI has been restarted without its tunnel, whose link stays until the next boot."""
    subnet: int = 0
    address: int = 5
    gateway: int = 1
    links: frozenset[str] = frozenset()
    """The host's own links that no pod uses: keys of `_LINK_KINDS`."""
    has_routing_rule: bool = False
    rp_filter: str = "2"
    mounts: frozenset[str] = frozenset({"/data"})
    """The lines of /etc/fstab: `/data` is local, and `/shared` is on the file server."""
    daemonsets: frozenset[str] = frozenset({"agent"})
    """Those beside the CNI's. The one named `exporter` has a moving tag."""
    always_pulls: bool = False
    has_volumes: bool = False
    """All applications have volumes on the file server."""


class Peer(NamedTuple):
    """Another node."""

    is_reachable: bool
    """Packets get to its pod network and back."""
    has_dns_pod: bool
    """The API server lists a ready DNS pod there."""


@dataclass(frozen=True, slots=True, kw_only=True)
class TrueScene(Scene):
    """A scene with all that the node's packets and pods depend on."""

    setup: Setup
    outages: frozenset[Outage] = frozenset()
    peers: tuple[Peer, ...] = ()
    has_dns_pod: bool = False
    is_server: bool = False
    """It only matters while the API server is away."""
    follows_package_run: bool = False
    stuck_pods: int = 0
    """The applications without a volume, up to two, whose new pods get no sandbox."""

    @property
    def has_pod_network(self) -> bool:
        return self.faults.isdisjoint({Fault.NO_POD_NETWORK, Fault.RUNTIME, Fault.KUBELET})

    @property
    def awaits_server(self) -> bool:
        """It has booted without an API server, so its kubelet has started nothing."""
        return self.faults >= {Fault.NO_POD_NETWORK, Fault.API_AWAY}

    @property
    def forwards(self) -> bool:
        """k3s switches forwarding on only once a server has configured it."""
        return not (
            Fault.NO_FORWARDING in self.faults or (self.setup.is_k3s and self.awaits_server)
        )

    def on_lan(self, number: int) -> str:
        return f"10.0.{self.setup.subnet}.{number}"


# --- what the API server reports ----------------------------------------------------------------


@cache
def view_of(scene: TrueScene) -> ClusterView:
    plain = faults.view_of(Scene(faults=scene.faults - {Fault.RUNTIME}, has_load=scene.has_load))
    if not plain.is_of_this_boot:
        return plain
    wanted = {"app", "tolerates-the-cordon", *scene.setup.daemonsets}
    pods = [one for one in plain.pods if one.application.removeprefix("ns/") in wanted]
    pods += map(_pod, sorted(scene.setup.daemonsets - {"agent", *_CONTAINERS}))
    pods += map(_make_network_pod, _list_network_daemonsets(scene.setup))
    pods = [_as_it_runs(scene, one) for one in pods]
    pods += map(_make_stuck_pod, range(scene.stuck_pods))
    has_plugin = any(one.is_ready and one.application == "ns/device-plugin" for one in pods)
    server = ServiceEndpoint(address=scene.on_lan(100))
    return replace(
        plain,
        pods=tuple(pods),
        is_cordoned=scene.is_cordoned,
        resources=(("nvidia.com/gpu", int(has_plugin and Fault.GPU not in scene.faults)),),
        api_service=Service(address=_API_SERVICE, port=443, backends=(server,)),
        dns_service=replace(DNS, backends=tuple(_list_dns_pods(scene))),
    )


def _list_network_daemonsets(setup: Setup) -> list[str]:
    """k3s runs flannel and kube-proxy itself, and Cilium needs no kube-proxy."""
    own = ["cilium"] if setup.cni == "cilium" else [] if setup.is_k3s else ["flannel", "proxy"]
    return [*own, *(setup.daemonsets & {"kube-router"})]


def _make_network_pod(name: str) -> NodePod:
    pod = _pod(name, in_host_network=True)
    return replace(pod, containers=(replace(pod.containers[0], name=_CONTAINERS[name]),))


def _make_stuck_pod(number: int) -> NodePod:
    """Return a pod that has come after the last package run, and waits for its sandbox."""
    container = PodContainer(name="main", trouble="ContainerCreating")
    pod = _pod(f"new-{number}", "")
    return replace(pod, is_ready=False, bound_at=_JUST_NOW, containers=(container,))


def _as_it_runs(scene: TrueScene, pod: NodePod) -> NodePod:
    pod = replace(pod, has_volumes=scene.setup.has_volumes and not pod.workload)
    lacks_volume = pod.has_volumes and Outage.FILE_SERVER in scene.outages
    has_moving_tag = pod.application == "ns/exporter"
    pulls = has_moving_tag or (scene.setup.always_pulls and not pod.in_host_network)
    if Fault.RUNTIME in scene.faults:
        (container,) = refused(pod).containers
        container = replace(container, name=pod.containers[0].name)
        return replace(pod, is_ready=False, containers=(container,))
    if lacks_volume or not (pod.in_host_network or scene.has_pod_network):
        return down(pod, "ContainerCreating")
    if pulls and scene.outages & {Outage.REGISTRY, Outage.ROUTER}:
        return down(pod, "ImagePullBackOff", "Back-off pulling image", "Unknown")
    if pulls and Outage.REGISTRY_FLICKERS in scene.outages:
        return down(pod, "CrashLoopBackOff", "back-off restarting failed container", "Unknown")
    if has_moving_tag and Outage.BAD_IMAGE in scene.outages:
        words = 'exec: "exporter": executable file not found in $PATH'
        return down(pod, "CrashLoopBackOff", words, "StartError")
    return pod


def has_sandbox(scene: TrueScene, pod: NodePod) -> bool:
    """Return whether the kubelet has got as far as the pod's network."""
    lacks_volume = pod.has_volumes and Outage.FILE_SERVER in scene.outages
    if pod.bound_at == _JUST_NOW:
        return False
    return not lacks_volume and (pod.in_host_network or Fault.NO_POD_NETWORK not in scene.faults)


def _list_dns_pods(scene: TrueScene) -> Iterator[ServiceEndpoint]:
    if Outage.DNS in scene.outages or Fault.DNS_DRAINED in scene.faults:
        return
    places = (
        scene.has_dns_pod and scene.has_pod_network,
        *(peer.has_dns_pod for peer in scene.peers),
    )
    for block, has_pod in enumerate(places, _OWN_BLOCK):
        if has_pod:
            yield ServiceEndpoint(address=f"10.244.{block}.53", node=f"node-{block}")


def _list_pod_links(scene: TrueScene) -> dict[str, NodePod]:
    """Return the pods that have a network, by the host's end of their link."""
    pods = view_of(scene).pods if scene.has_pod_network else ()
    name = (LXC if scene.setup.cni == "cilium" else VETH)[0][:-4]
    return {
        f"{name}{one.uid[:4]}": one
        for one in pods
        if not one.in_host_network and has_sandbox(scene, one)
    }


# --- what the host shows ------------------------------------------------------------------------


@cache
def observe(scene: TrueScene) -> NodeSample:
    node = _show_host_network(scene)
    if scene.has_pod_network:
        node = (_add_cilium if scene.setup.cni == "cilium" else _add_flannel)(scene, node)
    if Fault.NO_UPLINK in scene.faults:
        node = node.changed("links", "eth0", up=False, carrier=False)
        node = replace(node.less("routes", "* dev eth0 *"), gateways=())
    agents = tuple(_list_agents(scene))
    enforces = scene.setup.is_k3s or "kube-router" in scene.setup.daemonsets
    return NodeSample(
        network=node.network,
        cni=nodes.cni("cilium-cni" if scene.setup.cni == "cilium" else "flannel", *agents),
        modules=node.modules,
        host=_show_host(scene),
        services=faults.show_services(scene),
        enforcers=("kube-router",) if enforces and agents and not scene.awaits_server else (),
    )


def _list_agents(scene: TrueScene) -> Iterator[CniAgent]:
    if Fault.KUBELET in scene.faults:
        return
    yield nodes.agent("k3s-agent" if scene.setup.is_k3s else "kubelet")
    if Fault.RUNTIME not in scene.faults and not scene.awaits_server:
        for name in _list_network_daemonsets(scene.setup):
            process = AGENT_OF[_CONTAINERS[name]]
            yield nodes.agent(process, f"{name}:v1@sha256:aa", pod=_pod(name).uid)


def _show_host(scene: TrueScene) -> HostState:
    host, wanted = faults.observe(Scene(faults=scene.faults)).host, scene.setup.mounts
    mounts = [one for one in host.mounts if one.place != "/data" or one.place in wanted]
    if "/shared" in wanted and Outage.FILE_SERVER not in scene.outages:
        mounts.append(mounted("/shared", "nfs4", "files:/shared"))
    lines = (line for place in sorted(wanted) for line in fstab(place, "nofail"))
    return replace(host, mounts=tuple(mounts), boot_mounts=tuple(lines))


def _show_host_network(scene: TrueScene) -> Node:
    setup, gateway = scene.setup, scene.on_lan(scene.setup.gateway)
    node = Node(
        links=(link("lo"), nodes.nic()),
        addresses=(_address("eth0", f"{scene.on_lan(setup.address)}/24"),),
        routes=(
            replace(nodes.DEFAULT, gateway=gateway),
            route(f"{scene.on_lan(0)}/24", protocol=KERNEL),
        ),
        rules=(*KERNEL_RULES, *[rule(200, source="192.0.2.0/24")] * setup.has_routing_rule),
        gateways=(
            Gateway(link="eth0", address=gateway, answers=Outage.ROUTER not in scene.outages),
        ),
        sysctls=nodes.sysctls(
            net__ipv4__ip_forward=str(int(scene.forwards)),
            net__ipv4__conf__all__rp_filter=setup.rp_filter,
        ),
        cni=nodes.FLANNEL.cni,
        modules=(CILIUM if setup.cni == "cilium" else nodes.FLANNEL).modules,
    )
    for number, (name, kind) in enumerate(_LINK_KINDS.items(), 2):
        if name in setup.links:
            mac = f"0e:00:00:00:00:0{number}"
            node = node.plus(
                links=(link(name, kind, mac=mac) if kind else nodes.nic(name, number),),
                addresses=(_address(name, f"10.70.{number}.5/24"),),
                routes=(route(f"10.70.{number}.0/24", device=name, protocol=KERNEL),),
            )
    return node


def _address(name: str, address: str) -> Address:
    return Address(link=name, address=address, scope=0)


def _list_routed_blocks(scene: TrueScene) -> range:
    first = _OWN_BLOCK + 1
    return range(first, first if Fault.NO_ROUTES in scene.faults else first + len(scene.peers))


def _add_plain_routes(scene: TrueScene, node: Node) -> Node:
    routes = (
        route(f"10.244.{block}.0/24", protocol=BOOT, gateway=scene.on_lan(100 + block))
        for block in _list_routed_blocks(scene)
    )
    return node.plus(routes=tuple(routes))


def _add_flannel(scene: TrueScene, node: Node) -> Node:
    setup, (tunnel, bridge) = scene.setup, nodes.FLANNEL.links[2:4]
    if pods := nodes.pod_links(tuple(_list_pod_links(scene))):  # the first pod makes the bridge
        node = node.plus(
            links=(bridge, *(replace(one, master=bridge.name) for one in pods)),
            addresses=(_address(bridge.name, "10.244.1.1/24"),),
            routes=(route("10.244.1.0/24", device=bridge.name, protocol=KERNEL),),
        )
    if setup.is_tunnelled or setup.has_unused_tunnel:
        node = node.plus(links=(tunnel,), addresses=(_address(tunnel.name, "10.244.1.0/32"),))
    if not setup.is_tunnelled:
        return _add_plain_routes(scene, node)
    for block in _list_routed_blocks(scene):
        end = f"10.244.{block}.0"
        node = node.plus(
            routes=(route(f"{end}/24", device=tunnel.name, protocol=BOOT, gateway=end),),
            neighbours=(Neighbour(link=tunnel.name, address=end, mac=f"0f:00:00:00:0{block}:00"),),
            tunnels=(Tunnel(link=tunnel.name, address=scene.on_lan(100 + block)),),
        )
    return node


def _add_cilium(scene: TrueScene, node: Node) -> Node:
    setup, own = scene.setup, nodes.with_lxc(CILIUM, tuple(_list_pod_links(scene)))
    if not (setup.is_tunnelled or setup.has_unused_tunnel):
        own = own.without_link("cilium_vxlan")
    blocks = (_OWN_BLOCK, *(_list_routed_blocks(scene) if setup.is_tunnelled else ()))
    node = node.plus(
        links=own.links[2:],
        attachments=own.attachments,
        addresses=own.addresses[1:],
        rules=own.rules[-1:],
        routes=tuple(
            route(f"10.244.{x}.0/24", device="cilium_host", protocol=KERNEL, gateway="10.244.1.5")
            for x in blocks
        ),
    )
    return node if setup.is_tunnelled else _add_plain_routes(scene, node)


# --- where packets get --------------------------------------------------------------------------


def send_pings(scene: TrueScene, order: PingRequest, before: tuple[str, ...]) -> tuple[Ping, ...]:
    """Send what the product plans, as its service does; `before` is what has answered before."""
    pods = [
        LocalPod(addresses=(f"10.244.1.{number}",), programs=(pod.application,), link=name)
        for number, (name, pod) in enumerate(_list_pod_links(scene).items(), 10)
    ]
    if scene.has_dns_pod and scene.has_pod_network:
        pods.append(LocalPod(addresses=("10.244.1.53",), programs=("coredns",), link="dns"))
    peers = []
    if scene.setup.cni == "cilium" and scene.has_pod_network:
        name = "lxc_health"
        pods.append(
            LocalPod(addresses=("10.244.1.2",), programs=(name,), endpoint=name, link=name)
        )
        peers = [
            PeerNode(name=f"node-{block}", addresses=(f"10.244.{block}.2",))
            for block, _ in enumerate(scene.peers, _OWN_BLOCK + 1)
        ]
    around = LocalTopology(
        network=observe(scene).network, pods=tuple(pods), nodes=tuple(peers), before=before
    )
    sent = _send(scene, plan_pings(order, around))
    return sent + _send(scene, plan_second_tries(order, around, sent))


def _send(scene: TrueScene, plan: Sequence[PlannedPing]) -> tuple[Ping, ...]:
    errors = {
        (sender, way): "" if is_answered(scene, way, from_pod=bool(sender)) else SILENCE
        for sender, ways in group_probes_by_sender(plan).items()
        for way in ways
    }
    return collect_ping_results(plan, errors)


def is_answered(scene: TrueScene, way: ProbeAddress, *, from_pod: bool = False) -> bool:
    """Return whether a packet gets to its address, and the answer back."""
    address = way.address
    if address == DNS.address:
        return scene.has_pod_network and any(
            is_answered(scene, replace(way, address=one.address), from_pod=from_pod)
            for one in _list_dns_pods(scene)
        )
    block = int(address.split(".")[2]) if address.startswith("10.244.") else None
    if block == _OWN_BLOCK:
        return scene.has_pod_network
    if Fault.NO_UPLINK in scene.faults or (from_pod and not scene.forwards):
        return False
    if block is not None:
        return _is_peer_reached(scene, block)
    if address == scene.on_lan(scene.setup.gateway):
        return Outage.ROUTER not in scene.outages
    has_path = address == scene.on_lan(100) or (address == _API_SERVICE and scene.has_pod_network)
    return has_path and (Fault.API_AWAY not in scene.faults or Fault.NO_NAMES in scene.faults)


def _is_peer_reached(scene: TrueScene, block: int) -> bool:
    number = block - _OWN_BLOCK - 1
    is_cut_off = Fault.PEERS_SILENT in scene.faults or (
        Fault.PEER_GONE in scene.faults and number == 0
    )
    has_route = scene.has_pod_network and block in _list_routed_blocks(scene)
    return has_route and not is_cut_off and scene.peers[number].is_reachable
