"""Decides which pings a node sends, and turns their errors into results.

Each address comes from the cluster, or from the node's own files and routes.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import ClassVar, Final

from trialboot.core.baseline.line_patterns import line_matches_any_pattern
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.checks.network.addresses_to_ping import (
    PeerNode,
    default_gateways,
    is_pingable_address,
    own_addresses_in_pod_network,
    own_node_addresses,
    possible_wireguard_addresses,
    remote_bridge_addresses,
    remote_tunnel_addresses,
    route_mtu_for_address,
)
from trialboot.core.checks.network.knock_plan import Entrance, list_entrances
from trialboot.core.checks.network.knocks import FLOWS
from trialboot.core.checks.network.pings import (
    DNS_PODS,
    FAMILIES,
    Ping,
    PingGroup,
    baseline_name_of_ping_group,
    index_pings_by_group_and_family,
    targets_in_ping_baseline,
)
from trialboot.core.sample.cluster_view import ClusterView, Service
from trialboot.core.sample.network_facts import Network
from trialboot.core.settings.probe_targets import ProbeAddress, ProbeMethod

MAX_MEMBERS: Final = 32
"""The maximum number of pods that are pinged, and likewise of other nodes."""
_MAX_FULL_SIZE: Final = 8
"""The maximum number of nodes that get a packet of the full MTU."""
_MAX_DNS_PODS: Final = 4
_MAX_PACKET_BYTES: Final = 65535
_MAX_ASKING_PODS: Final = 3
_MAX_ASKED_BY_POD: Final = 3
"""How many nodes a pod pings, and likewise how many DNS pods it asks."""
_ANY_POD, _REMOTE_POD = "from any pod", "from a pod on another node"
"""Where the DNS has answered from. A network policy may let a node reach only its own pods."""
_AT: Final = " at "
"""Separates a node from the size in the name of a full-size ping."""


@dataclass(frozen=True, slots=True, kw_only=True)
class PingRequest:
    """What a verification asks of the pings."""

    STORED_AS: ClassVar[str] = "PingOrder"
    api: Service | None = None
    """The API server's Service, if the server answers and the Service has a ready backend."""
    dns: Service | None = None
    """The Service of the cluster's DNS, likewise."""
    entrances: tuple[Entrance, ...] = ()
    """Where the node knocks."""
    lasting_pods: tuple[tuple[str, str], ...] = ()
    """The address and workload of each pod in the pod network that stays on a drained node."""
    ignore: tuple[str, ...] = ()
    """The operator's patterns. A group that they name is not pinged."""
    last_round: tuple[Ping, ...] = ()
    """The pings of this verification's last round, if that round has failed."""


@dataclass(frozen=True, slots=True, kw_only=True)
class LocalPod:
    """A pod of this node."""

    addresses: tuple[str, ...]
    programs: tuple[str, ...]
    endpoint: str = ""
    """The name of its link if it is the CNI's own endpoint. Such a pod always sends pings."""
    link: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class LocalTopology:
    """What the node itself knows about where pings can go."""

    network: Network
    pods: tuple[LocalPod, ...] = ()
    nodes: tuple[PeerNode, ...] = ()
    """The nodes that the CNI lists in its own files. This node may be among them."""
    before: tuple[str, ...] = ()
    """What answered on the last sound boot."""


@dataclass(frozen=True, slots=True, kw_only=True)
class PlannedPing:
    """One member of a group. It has answered if any of its ways works."""

    group: PingGroup
    names: tuple[str, ...]
    ways: tuple[ProbeAddress, ...]
    control: tuple[ProbeAddress, ...] = ()
    """Plain packets from the node to the same host. If they are lost too, there is no result."""
    sender: str = ""
    """The link of the pod that sends the ways; empty for the node itself."""
    proves: tuple[tuple[str, tuple[ProbeAddress, ...]], ...] = ()
    """More names, each of which applies if the ping and one of these ways are answered."""
    is_guess: bool = False
    """Nothing says that it should answer, so its silence is no result."""
    backends: tuple[ProbeAddress, ...] = ()
    """The same query to the Service's pods. Other pings or `proves` send it."""


Errors = Mapping[tuple[str, ProbeAddress], str]
"""The error of each way by its sender; empty if it was answered, missing if it was not sent."""


def build_ping_request(
    cluster: ClusterView | Unknown | None, ignore: tuple[str, ...]
) -> PingRequest:
    """Return the order for the pings, with the Services that can be expected to answer."""
    if not isinstance(cluster, ClusterView):
        return PingRequest(ignore=ignore)
    api, dns = (
        service if service and service.backends and is_pingable_address(service.address) else None
        for service in (cluster.api_service, cluster.dns_service)
    )
    entrances = (x for x in list_entrances(cluster) if not _is_ignored(x.group, "IPv4", ignore))
    lasting = (x for x in cluster.pods if x.workload and x.address and not x.in_host_network)
    return PingRequest(
        api=api,
        dns=dns,
        entrances=tuple(entrances),
        lasting_pods=tuple(sorted((pod.address, pod.workload) for pod in lasting)),
        ignore=ignore,
    )


def plan_pings(order: PingRequest, around: LocalTopology) -> tuple[PlannedPing, ...]:
    """Return all pings that the node sends."""
    planned = [
        PlannedPing(
            group=PingGroup.PODS, names=pod.programs, ways=(_make_icmp_echo_probe(address),)
        )
        for pod in around.pods[:MAX_MEMBERS]
        for address in pod.addresses
    ]
    dns_pods = _remote_dns_pods(order.dns, around)
    for family in FAMILIES:
        nodes = _plan_pings_to_other_nodes(order, around, dns_pods, family)
        planned += (
            *nodes,
            *_plan_full_mtu_pings(nodes, around, family),
            *_plan_egress_pings(order, around, family),
            *_plan_pings_from_pods(nodes, _choose_senders(order, around, family)[:1]),
        )
    if order.api:
        ways = _make_service_probes(ProbeMethod.CONNECT, order.api)
        planned.append(PlannedPing(group=PingGroup.API, names=("connects",), ways=ways))
        # Cilium may translate Services for the host at the socket, and for pods on their links.
        planned += (
            PlannedPing(
                group=PingGroup.POD_API, names=(link,), ways=ways, control=ways, sender=link
            )
            for pod in around.pods
            if (link := pod.endpoint)
        )
    if order.dns:
        planned.append(_plan_dns_ping(order.dns, dns_pods))
    return _without_ignored(planned, order)


def plan_second_tries(
    order: PingRequest, around: LocalTopology, sent: Iterable[Ping]
) -> tuple[PlannedPing, ...]:
    """Return what more pods send, for the groups in which nothing has answered."""
    groups = index_pings_by_group_and_family(sent)
    silent = {key for key, pings in groups.items() if not any(one.answered for one in pings)}
    planned = [*_plan_queries_from_pods(order, around, silent)]
    for family in (one for one in FAMILIES if (PingGroup.POD_NODES, one) in silent):
        nodes = _plan_pings_to_other_nodes(
            order, around, _remote_dns_pods(order.dns, around), family
        )
        senders = _choose_senders(order, around, family)[1:_MAX_ASKING_PODS]
        planned += _plan_pings_from_pods(nodes, senders)
    return tuple(planned)


def _plan_queries_from_pods(
    order: PingRequest, around: LocalTopology, silent: Collection[tuple[PingGroup, str]]
) -> tuple[PlannedPing, ...]:
    """Return DNS queries from a few pods, for the groups in which the node got no answer.

    A network policy may admit pods to the DNS pods, but no node. Each query is named by its pod's
    programs, so it is owed only while such a pod is here.
    """
    if not order.dns:
        return ()
    family = _ip_family(order.dns.address)
    known = set(targets_in_ping_baseline(around.before, PingGroup.DNS, family))
    names = {pod.link: tuple(f"asked by {one}" for one in pod.programs) for pod in around.pods}
    senders = sorted(filter(names.get, names), key=lambda link: known.isdisjoint(names[link]))
    remote = _remote_dns_pods(order.dns, around)[:_MAX_DNS_PODS]
    queries = {
        PingGroup.DNS: _make_service_probes(ProbeMethod.DNS, order.dns),
        PingGroup.NODES: tuple(
            _make_dns_query_probe(pod.addresses[0], order.dns) for pod in remote
        ),
    }
    return tuple(
        PlannedPing(
            group=group,
            names=names[link],
            ways=ways,
            sender=link,
            is_guess=group is PingGroup.NODES or known.isdisjoint(names[link]),
        )
        for group, ways in queries.items()
        if ways and (group, family) in silent
        for link in senders[:_MAX_ASKING_PODS]
    )


def _without_ignored(
    planned: Iterable[PlannedPing], order: PingRequest
) -> tuple[PlannedPing, ...]:
    return tuple(
        x for x in planned if not _is_ignored(x.group, _ip_family_for_ping(x), order.ignore)
    )


def _is_ignored(group: PingGroup, family: str, ignore: tuple[str, ...]) -> bool:
    return line_matches_any_pattern(baseline_name_of_ping_group(group, family), ignore)


def group_probes_by_sender(plan: Iterable[PlannedPing]) -> dict[str, list[ProbeAddress]]:
    """Return what each sender has to try, each way once. The node itself is the empty sender."""
    ways: dict[str, list[ProbeAddress]] = {}
    for ping in plan:
        ways.setdefault("", []).extend(ping.control)
        ways.setdefault(ping.sender, []).extend(ping.ways)
        ways[ping.sender].extend(way for _, more in ping.proves for way in more)
    return {sender: list(dict.fromkeys(own)) for sender, own in ways.items() if own}


def collect_ping_results(plan: Iterable[PlannedPing], errors: Errors) -> tuple[Ping, ...]:
    """Return the results of the pings that were sent, and whose control was answered."""

    def any_answered(sender: str, ways: Iterable[ProbeAddress]) -> bool:
        return any(errors.get((sender, way)) == "" for way in ways)

    valid = [
        ping
        for ping in plan
        if (ping.sender, ping.ways[0]) in errors
        and (not ping.control or any_answered("", ping.control))
        and (not ping.is_guess or any_answered(ping.sender, ping.ways))
    ]
    results = []
    for ping in _keep_first_egress_target_only(valid):
        answered = any_answered(ping.sender, ping.ways)
        proven = (
            name for name, ways in ping.proves if answered and any_answered(ping.sender, ways)
        )
        results.append(
            Ping(
                group=ping.group,
                family=_ip_family_for_ping(ping),
                names=(*ping.names, *proven),
                answered=answered,
                why="" if answered else _format_ping_error(ping, errors),
                do_backends_answer=not answered
                and {errors.get(("", way)) for way in ping.backends} == {""},
            )
        )
    return tuple(results)


def _keep_first_egress_target_only(plan: Sequence[PlannedPing]) -> Iterator[PlannedPing]:
    """Yield the pings, but those for the egress only for its first target in each family.

    The API server may know a route to the pod network, and would hide a loss at the gateway.
    """
    first: dict[str, tuple[ProbeAddress, ...]] = {}
    for ping in plan:
        is_egress = ping.group is PingGroup.EGRESS
        if (
            not is_egress
            or first.setdefault(_ip_family_for_ping(ping), ping.control) == ping.control
        ):
            yield ping


def _format_ping_error(ping: PlannedPing, errors: Errors) -> str:
    way = ping.ways[0]
    error = errors[ping.sender, way]
    if ping.group is PingGroup.EGRESS:
        return f"{ping.names[0]} {way.address}: {error}"
    if ping.group is PingGroup.POD_NODES:
        return f"from {ping.names[0]}: {error}"
    return f"{way.address} port {way.port}: {error}" if way.port else ""


# --- other nodes --------------------------------------------------------------------------------


def _plan_pings_to_other_nodes(
    order: PingRequest, around: LocalTopology, dns_pods: Sequence[PeerNode], family: str
) -> list[PlannedPing]:
    """Return a ping for each node that routes or the CNI name, and for each remote DNS pod."""
    network, own = around.network, _local_addresses(around)
    known = targets_in_ping_baseline(around.before, PingGroup.NODES, family)
    guessed = possible_wireguard_addresses(network, known)
    ends = (*remote_tunnel_addresses(network), *remote_bridge_addresses(network, known), *guessed)
    if (
        dns_pods and not ends
    ):  # the routes may be lost; if the CNI has changed, the DNS pods answer
        ends = tuple(filter(is_pingable_address, known))
    peers = [
        *(PeerNode(name=address, addresses=(address,)) for address in ends),
        *(node for node in around.nodes if own and own.isdisjoint(node.addresses)),
    ]
    planned = [
        PlannedPing(
            group=PingGroup.NODES,
            names=(peer.name,),
            ways=tuple(map(_make_icmp_echo_probe, addresses)),
            is_guess=peer.name in guessed and peer.name not in known,
        )
        for peer in sorted(peers, key=lambda peer: (peer.name not in known, peer.name))
        if (addresses := _pingable_addresses_in_family(peer.addresses, family))
    ][:MAX_MEMBERS]
    if order.dns:
        planned += (
            PlannedPing(
                group=PingGroup.NODES,
                names=(pod.name, DNS_PODS),
                ways=(
                    _make_icmp_echo_probe(address),
                    _make_dns_query_probe(address, order.dns),
                ),  # a policy may allow only this
            )
            for pod in dns_pods[:_MAX_DNS_PODS]
            for address in _pingable_addresses_in_family(pod.addresses, family)
        )
    return planned


def _plan_full_mtu_pings(
    nodes: Sequence[PlannedPing], around: LocalTopology, family: str
) -> Iterator[PlannedPing]:
    """Yield a ping of the full MTU for some nodes, never smaller than one that answered before.

    If the MTU has shrunk, the request leaves in fragments. The answer then arrives only if the
    other node has the smaller MTU too, or if this node still accepts the large frames.
    """
    earlier = (
        name.rpartition(_AT)
        for name in targets_in_ping_baseline(around.before, PingGroup.FULL_SIZE, family)
    )
    sizes = {node: int(size) for node, _, size in earlier if size.isdecimal()}
    for node in sorted(nodes, key=lambda x: (x.names[0] not in sizes, x.is_guess))[
        :_MAX_FULL_SIZE
    ]:
        name, small = (
            node.names[0],
            tuple(way for way in node.ways if way.means is ProbeMethod.ECHO),
        )
        mtu = route_mtu_for_address(around.network, small[0].address)
        if size := min(max(mtu, sizes.get(name, 0)), _MAX_PACKET_BYTES):
            yield PlannedPing(
                group=PingGroup.FULL_SIZE,
                names=(f"{name}{_AT}{size}",),
                ways=tuple(_make_icmp_echo_probe(way.address, size=size) for way in small),
                control=small,
            )


# --- from pods to other nodes -------------------------------------------------------------------


def _choose_senders(
    order: PingRequest, around: LocalTopology, family: str
) -> list[tuple[str, str]]:
    """Return the link and name of each pod that may ping other nodes, the likeliest first.

    Only pods that stay on a drained node do, because a trial has no others. That also keeps the
    packets out of the applications' pods.
    """
    workloads = dict(order.lasting_pods)
    known = targets_in_ping_baseline(around.before, PingGroup.POD_NODES, family)
    senders = (
        (pod.link, name)
        for pod in around.pods
        if _pingable_addresses_in_family(pod.addresses, family)
        if (name := pod.endpoint or next(filter(None, map(workloads.get, pod.addresses)), ""))
    )
    return sorted(senders, key=lambda one: not any(x.startswith(f"{one[1]} to ") for x in known))


def _plan_pings_from_pods(
    nodes: Sequence[PlannedPing], senders: Iterable[tuple[str, str]]
) -> Iterator[PlannedPing]:
    """Yield some of the node's pings to other nodes again, from pods. The node is their control.

    A network policy may allow a pod only the DNS, so those queries have a name of their own.
    """
    certain = [one for one in nodes if not one.is_guess]
    targets = {
        "other nodes": [x.ways for x in certain if DNS_PODS not in x.names],
        DNS_PODS: [x.ways[-1:] for x in certain if DNS_PODS in x.names],
    }
    for link, name in senders:
        for target, members in targets.items():
            if ways := tuple(way for some in members[:_MAX_ASKED_BY_POD] for way in some):
                yield PlannedPing(
                    group=PingGroup.POD_NODES,
                    names=(f"{name} to {target}",),
                    ways=ways,
                    control=ways,
                    sender=link,
                )


# --- Services -----------------------------------------------------------------------------------


def _remote_dns_pods(dns: Service | None, around: LocalTopology) -> list[PeerNode]:
    """Return the ready DNS pods on other nodes, each under the name of its node."""
    local = _local_addresses(around)
    return [
        PeerNode(name=backend.node or backend.address, addresses=(backend.address,))
        for backend in (dns.backends if dns else ())
        if is_pingable_address(backend.address) and backend.address not in local
    ]


def _plan_dns_ping(dns: Service, remote: Sequence[PeerNode]) -> PlannedPing:
    """Return the query to the DNS Service, named by the pods that can answer it.

    An answer from a pod of this node says nothing about the day when all DNS pods are elsewhere.
    """
    ways = _make_service_probes(ProbeMethod.DNS, dns)
    direct = tuple(_make_dns_query_probe(pod.addresses[0], dns) for pod in remote[:_MAX_DNS_PODS])
    ping = PlannedPing(group=PingGroup.DNS, names=(_ANY_POD,), ways=ways, backends=direct)
    if len(remote) == len(dns.backends):
        return replace(ping, names=(_REMOTE_POD,), proves=((_ANY_POD, ways),))
    return replace(ping, proves=((_REMOTE_POD, direct),))


def _make_service_probes(means: ProbeMethod, service: Service) -> tuple[ProbeAddress, ...]:
    name = service.address if means is ProbeMethod.DNS else ""
    return tuple(
        ProbeAddress(means=means, address=service.address, port=service.port, name=name, flow=flow)
        for flow in range(FLOWS)
    )


def _make_dns_query_probe(address: str, dns: Service) -> ProbeAddress:
    return ProbeAddress(means=ProbeMethod.DNS, address=address, port=dns.port, name=dns.address)


# --- from the pod network to the outside --------------------------------------------------------


def _plan_egress_pings(
    order: PingRequest, around: LocalTopology, family: str
) -> Iterator[PlannedPing]:
    """Yield pings from addresses of the pod network to hosts outside it.

    Without masquerading, their answers have no return route.
    """
    sources = {
        one.link: one.address
        for one in own_addresses_in_pod_network(around.network)
        if _pingable_addresses_in_family([one.address], family)
    }
    senders = [
        p.endpoint
        for p in around.pods
        if p.endpoint and _pingable_addresses_in_family(p.addresses, family)
    ]
    for target, way in _egress_targets(order, around, family):
        for link in (*sources, *senders):
            yield PlannedPing(
                group=PingGroup.EGRESS,
                names=(f"from {link} to {target}",),
                ways=(replace(way, source=sources.get(link, "")),),
                control=(way,),
                sender="" if link in sources else link,
            )


def _egress_targets(
    order: PingRequest, around: LocalTopology, family: str
) -> Iterator[tuple[str, ProbeAddress]]:
    """Yield the default gateway, then an API server for a gateway that ignores pings."""
    for address in _pingable_addresses_in_family(default_gateways(around.network), family)[:1]:
        yield "the gateway", _make_icmp_echo_probe(address)
    if order.api:
        servers = {backend.address for backend in order.api.backends} - _local_addresses(around)
        for address in _pingable_addresses_in_family(sorted(servers), family)[:1]:
            yield (
                "the API server",
                ProbeAddress(means=ProbeMethod.TCP, address=address, port=order.api.port),
            )


def _local_addresses(around: LocalTopology) -> frozenset[str]:
    return own_node_addresses(around.network).union(*(pod.addresses for pod in around.pods))


def _make_icmp_echo_probe(address: str, *, size: int = 0) -> ProbeAddress:
    return ProbeAddress(means=ProbeMethod.ECHO, address=address, size=size)


def _pingable_addresses_in_family(addresses: Iterable[str], family: str) -> list[str]:
    return [one for one in addresses if is_pingable_address(one) and _ip_family(one) == family]


def _ip_family_for_ping(ping: PlannedPing) -> str:
    return _ip_family(ping.ways[0].address)


def _ip_family(address: str) -> str:
    return FAMILIES[":" in address]
