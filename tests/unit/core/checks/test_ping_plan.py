"""Which pings a node sends, and what their errors mean. No packet leaves: the errors are data."""

from collections.abc import Callable
from dataclasses import replace

import pytest

from tests.unit.core.checks.recorded import recorded
from tests.unit.core.checks.samples import route
from trialboot.core.basic_host_facts import Unknown, empty_if_unknown
from trialboot.core.checks.network.addresses_to_ping import PeerNode
from trialboot.core.checks.network.ping_plan import (
    MAX_MEMBERS,
    LocalPod,
    LocalTopology,
    PingRequest,
    PlannedPing,
    build_ping_request,
    collect_ping_results,
    group_probes_by_sender,
    plan_pings,
    plan_second_tries,
)
from trialboot.core.checks.network.pings import (
    OTHER_NODES,
    OWED_ONCE,
    Ping,
    PingGroup,
    judge_pings,
    ping_groups_lost_on_this_node,
    ping_groups_of_nodes_maybe_down,
    update_ping_baseline,
)
from trialboot.core.checks.network.untried_pings import (
    describe_untried_ping_groups,
    is_waiting_for_dns_pods,
)
from trialboot.core.sample.cluster_view import ClusterView, NodePod, Service, ServiceEndpoint
from trialboot.core.sample.network_facts import Address
from trialboot.core.settings.probe_targets import ProbeAddress, ProbeMethod

HERE, THERE = (
    ServiceEndpoint(address="10.244.8.5", node="n1"),
    ServiceEndpoint(address="10.244.50.5", node="n2"),
)
API = Service(address="10.96.0.1", port=443, backends=(ServiceEndpoint(address="10.0.0.2"),))
DNS = Service(address="10.96.0.10", port=53, backends=(THERE,))
CLUSTER = ClusterView(is_of_this_boot=True, api_service=API, dns_service=DNS)
ORDER = PingRequest(api=API, dns=DNS)
FLANNEL = LocalTopology(
    network=recorded("flannel-vxlan")[0],
    pods=(LocalPod(addresses=(HERE.address,), programs=("coredns",)),),
)
CILIUM = LocalTopology(
    network=recorded("cilium-vxlan")[0],
    pods=(LocalPod(addresses=("10.77.1.9",), programs=("responder",), endpoint="lxc_health"),),
    nodes=(
        PeerNode(name="n1", addresses=("10.77.1.149", "10.77.1.9")),
        PeerNode(name="n2", addresses=("10.77.2.80", "10.77.2.9")),
        PeerNode(name="joining", addresses=()),
    ),
)


def send(
    order: PingRequest,
    around: LocalTopology,
    is_lost: Callable[[ProbeAddress], object] = lambda _: False,
) -> tuple[Ping, ...]:
    return results(plan_pings(order, around), is_lost)


def results(
    plan: tuple[PlannedPing, ...], is_lost: Callable[[ProbeAddress], object]
) -> tuple[Ping, ...]:
    errors = {
        (sender, way): "no answer" if is_lost(way) else ""
        for sender, ways in group_probes_by_sender(plan).items()
        for way in ways
    }
    return collect_ping_results(plan, errors)


def names(pings: tuple[Ping, ...], group: PingGroup) -> list[str]:
    return [ping.names[0] for ping in pings if ping.group is group]


def failures(before: tuple[Ping, ...], now: tuple[Ping, ...]) -> list[str]:
    failed, _, _ = judge_pings(now, update_ping_baseline(before, ()))
    return [reason.partition(";")[0] for reason in failed]


# --- the order ----------------------------------------------------------------------------------


def test_only_services_with_cluster_ip_and_backends_are_pinged() -> None:
    assert build_ping_request(CLUSTER, ("x",)) == replace(ORDER, ignore=("x",))
    assert build_ping_request(Unknown("away"), ()) == build_ping_request(None, ()) == PingRequest()
    headless, moving = replace(API, address="None"), replace(DNS, backends=())
    assert (
        build_ping_request(replace(CLUSTER, api_service=headless, dns_service=moving), ())
        == PingRequest()
    )


def test_previously_answering_service_is_untried_if_it_cannot_be_pinged() -> None:
    before, now = update_ping_baseline(send(ORDER, FLANNEL), ()), send(PingRequest(), FLANNEL)
    moving = replace(CLUSTER, dns_service=replace(DNS, backends=()))
    assert list(describe_untried_ping_groups(now, moving, before, ())) == [
        "not tried: reach: cluster DNS over IPv4, because it has no ready backend"
    ]
    assert list(describe_untried_ping_groups(now, Unknown("away"), before, ("*DNS*",))) == [
        "not tried: reach: API Service over IPv4, because the API server does not answer"
    ]
    assert list(describe_untried_ping_groups(now, moving, (), ())) == []
    for cluster in (CLUSTER, None, replace(CLUSTER, dns_service=None)):
        assert list(describe_untried_ping_groups(now, cluster, before, ())) == []


def test_dns_is_awaited_only_while_local_dns_pods_may_be_starting() -> None:
    before = ("ping dns IPv4 from any pod",)
    pod = NodePod(uid="1", name="kube-system/coredns-1", is_dns=True)
    starting = replace(CLUSTER, dns_service=replace(DNS, backends=()), pods=(pod,))
    assert is_waiting_for_dns_pods(starting, before, ())
    assert not is_waiting_for_dns_pods(starting, (), ())
    assert not is_waiting_for_dns_pods(starting, before, ("reach: cluster DNS*",))
    for cluster in (
        Unknown("away"),
        replace(starting, dns_service=DNS),
        replace(starting, pods=()),
        replace(starting, pods=(replace(pod, is_ready=True), replace(pod, is_dns=False))),
    ):
        assert not is_waiting_for_dns_pods(cluster, before, ())


def test_previously_pinged_targets_are_reported_as_not_tried_when_skipped() -> None:
    before = update_ping_baseline(send(PingRequest(), FLANNEL), ())
    assert [
        line.partition(",")[0] for line in describe_untried_ping_groups((), None, before, ())
    ] == [
        "not tried: reach: other nodes over IPv4",
        "not tried: reach: full MTU over IPv4",
        "not tried: reach: pod egress over IPv4",
    ]


@pytest.mark.parametrize(
    ("pattern", "group"),
    [
        ("reach: own pods over IPv4", PingGroup.PODS),
        ("reach: other nodes*", PingGroup.NODES),
        ("reach: full MTU*", PingGroup.FULL_SIZE),
        ("reach: API Service*", PingGroup.API),
        ("reach: cluster DNS*", PingGroup.DNS),
        ("reach: pod egress*", PingGroup.EGRESS),
    ],
)
def test_an_ignored_group_is_not_pinged(pattern: str, group: PingGroup) -> None:
    pings = send(replace(ORDER, ignore=(pattern,)), FLANNEL)
    assert {ping.group for ping in pings} == set(PingGroup) - {
        group,
        PingGroup.POD_API,
        *OWED_ONCE,
    }


def test_ping_groups_missing_from_older_baseline_are_learned_without_failing() -> None:
    released = ("ping nodes IPv4 10.244.50.0", "ping pods IPv4 coredns")
    lost = send(ORDER, FLANNEL, lambda way: way.port or way.size or way.source)
    assert judge_pings(lost, released)[0] == []
    assert {*released, "ping api IPv4 connects"} < {
        *update_ping_baseline(send(ORDER, FLANNEL), released)
    }


# --- other nodes --------------------------------------------------------------------------------


def test_cilium_peer_is_reachable_if_any_of_its_addresses_answers() -> None:
    pings = send(PingRequest(), CILIUM, lambda way: way.address == "10.77.2.9")
    assert [(p.names, p.answered) for p in pings if p.group is PingGroup.NODES] == [
        (("n2",), True)
    ]


def test_no_peers_are_pinged_if_own_addresses_are_unknown() -> None:
    blind = replace(CILIUM, network=replace(CILIUM.network, addresses=Unknown("netlink")), pods=())
    assert send(PingRequest(), blind) == ()


def test_in_a_large_cluster_the_known_nodes_are_pinged_first() -> None:
    nodes = tuple(PeerNode(name=f"n{n:03}", addresses=(f"10.77.2.{n}",)) for n in range(200))
    before = ("ping nodes IPv4 n199", "ping full-size IPv4 n030 at 1400")
    pings = send(PingRequest(), replace(CILIUM, nodes=nodes, before=before))
    assert names(pings, PingGroup.NODES)[:2] == ["n199", "n000"]
    assert len(names(pings, PingGroup.NODES)) == MAX_MEMBERS
    assert [name[:4] for name in names(pings, PingGroup.FULL_SIZE)][:2] == ["n030", "n199"]
    assert len(names(pings, PingGroup.FULL_SIZE)) == 8


def test_dns_pods_serve_as_node_ping_targets_after_rescheduling() -> None:
    calico = LocalTopology(network=recorded("calico")[0])

    def on(*nodes: int) -> PingRequest:
        pods = tuple(ServiceEndpoint(address=f"10.244.{n}.5", node=f"n{n}") for n in nodes)
        return PingRequest(dns=replace(DNS, backends=pods))

    before = send(on(2), calico)
    lost = send(on(3, 4), calico, lambda way: way.address != DNS.address)
    assert failures(before, lost) == [
        "no pod network of another node answers over IPv4 (2 asked: n3, n4)"
    ]
    assert (
        failures(before, send(on(3, 4), calico, lambda way: way.means is ProbeMethod.ECHO)) == []
    )


# --- the full MTU -------------------------------------------------------------------------------


def with_mtu(mtu: int, before: tuple[Ping, ...]) -> LocalTopology:
    links = tuple(replace(link, mtu=mtu) for link in empty_if_unknown(FLANNEL.network.links))
    network = replace(FLANNEL.network, links=links)
    return replace(FLANNEL, network=network, before=update_ping_baseline(before, ()))


def test_previous_packet_size_is_still_tested_after_mtu_shrinks() -> None:
    before = send(PingRequest(), FLANNEL)
    now = send(PingRequest(), with_mtu(1230, before), lambda way: way.size > 1230)
    assert names(now, PingGroup.FULL_SIZE) == ["10.244.50.0 at 1450", "10.244.77.0 at 1450"]
    (failure,) = failures(before, now)
    assert failure.startswith("other nodes answer small packets, but none of the full MTU")


def test_increased_mtu_is_pinged_but_does_not_fail_check() -> None:
    before = send(PingRequest(), FLANNEL)
    now = send(PingRequest(), with_mtu(65536, before), lambda way: way.size > 1450)
    assert names(now, PingGroup.FULL_SIZE)[0] == "10.244.50.0 at 65535"
    assert failures(before, now) == []


def test_unreachable_node_is_excluded_from_mtu_result() -> None:
    pings = send(PingRequest(), FLANNEL, lambda way: way.address == "10.244.50.0")
    assert names(pings, PingGroup.FULL_SIZE) == ["10.244.77.0 at 1450"]


def test_unrouted_peer_gets_no_full_size_ping() -> None:
    unrouted = replace(CILIUM, network=replace(CILIUM.network, routes=()))
    assert names(send(PingRequest(), unrouted), PingGroup.FULL_SIZE) == []


# --- DNS ----------------------------------------------------------------------------------------


def dns_on(*backends: ServiceEndpoint) -> PingRequest:
    return PingRequest(dns=replace(DNS, backends=backends))


@pytest.mark.parametrize(
    ("earlier", "has_policy", "later", "fails"),
    [
        ((THERE,), False, (THERE,), True),
        ((THERE,), False, (HERE,), True),
        ((HERE,), False, (HERE, THERE), True),
        ((HERE, THERE), False, (THERE,), True),
        ((HERE,), False, (THERE,), False),
        ((HERE, THERE), True, (THERE,), False),
        ((HERE, THERE), True, (HERE,), True),
    ],
)
def test_unanswered_remote_dns_query_fails_only_if_it_was_answered_before(
    earlier: tuple[ServiceEndpoint, ...],
    has_policy: bool,
    later: tuple[ServiceEndpoint, ...],
    fails: bool,
) -> None:
    before = send(dns_on(*earlier), FLANNEL, lambda w: has_policy and w.address == THERE.address)
    now = send(dns_on(*later), FLANNEL, lambda way: way.means is ProbeMethod.DNS)
    silence = "the cluster's DNS does not answer over IPv4 (10.96.0.10 port 53: no answer)"
    assert failures(before, now) == ([silence] if fails else [])


def test_service_is_reachable_if_any_connection_attempt_succeeds() -> None:
    pings = send(ORDER, FLANNEL, lambda way: way.address.startswith("10.96.") and way.flow < 2)
    assert all(ping.answered for ping in pings)


# --- egress -------------------------------------------------------------------------------------


def test_egress_loss_at_gateway_fails_even_if_api_server_answers() -> None:
    lost = send(ORDER, FLANNEL, lambda way: way.source and way.address == "10.0.0.1")
    (failure,) = failures(send(ORDER, FLANNEL), lost)
    assert failure.endswith("(from cni0 to the gateway 10.0.0.1: no answer")


def test_egress_falls_back_to_remote_api_server_if_gateway_ignores_pings() -> None:
    def targets(order: PingRequest) -> list[str]:
        return names(send(order, FLANNEL, lambda way: way.address == "10.0.0.1"), PingGroup.EGRESS)

    assert targets(ORDER) == ["from cni0 to the API server", "from flannel.1 to the API server"]
    assert (
        targets(PingRequest(api=replace(API, backends=(ServiceEndpoint(address="10.0.0.11"),))))
        == []
    )


def test_pings_are_sent_only_from_host_and_cni_health_endpoint() -> None:
    assert set(group_probes_by_sender(plan_pings(ORDER, FLANNEL))) == {""}
    plan = plan_pings(PingRequest(), CILIUM)
    ways = group_probes_by_sender(plan)
    assert ways["lxc_health"] == [ProbeAddress(means=ProbeMethod.ECHO, address="172.31.7.1")]
    pings = collect_ping_results(plan, {("", way): "" for way in ways[""]})
    assert names(pings, PingGroup.EGRESS) == ["from cilium_host to the gateway"]


def test_each_source_pings_one_target_of_same_address_family() -> None:
    more = (route("default", gateway=gateway) for gateway in ("fd00::1", "172.31.7.9"))
    network = replace(CILIUM.network, routes=(*empty_if_unknown(CILIUM.network.routes), *more))
    servers = (ServiceEndpoint(address="10.0.0.2"), ServiceEndpoint(address="10.0.0.3"))
    order = PingRequest(api=replace(API, backends=servers))
    plan = plan_pings(order, replace(CILIUM, network=network))
    targets = {ping.ways[0].address for ping in plan if ping.group is PingGroup.EGRESS}
    assert targets == {"172.31.7.1", "10.0.0.2"}


# --- what is sent -------------------------------------------------------------------------------


def test_host_gw_routes_yield_pings_to_bridges_of_other_nodes() -> None:
    pings = send(PingRequest(), LocalTopology(network=recorded("flannel-host-gw")[0]))
    assert names(pings, PingGroup.NODES) == ["10.244.27.1", "10.244.84.1"]


def test_unusable_backend_or_peer_address_is_not_pinged() -> None:
    odd = ("127.0.0.1", "169.254.1.1", "a name")
    backends = tuple(ServiceEndpoint(address=address) for address in (*odd, HERE.address))
    order = PingRequest(api=replace(API, backends=backends), dns=replace(DNS, backends=backends))
    around = replace(FLANNEL, nodes=(PeerNode(name="n2", addresses=odd),))
    assert {
        way.address for way in group_probes_by_sender(plan_pings(order, around))[""]
    }.isdisjoint(odd)
    assert build_ping_request(ClusterView(is_of_this_boot=True), ()) == PingRequest()


def test_each_dns_query_is_reverse_lookup_of_dns_service_address() -> None:
    ways = group_probes_by_sender(plan_pings(ORDER, FLANNEL))[""]
    assert {way.name for way in ways if way.means is ProbeMethod.DNS} == {DNS.address}


def test_dns_pod_that_ignores_icmp_is_excluded_from_mtu_result() -> None:
    pings = send(
        ORDER, FLANNEL, lambda w: w.means is ProbeMethod.ECHO and w.address == THERE.address
    )
    assert "n2 at 1450" not in names(pings, PingGroup.FULL_SIZE)


def test_dns_pods_are_queried_directly_even_if_node_pings_are_ignored() -> None:
    order = replace(dns_on(HERE, THERE), ignore=("reach: other nodes*",))
    (ping,) = (ping for ping in send(order, FLANNEL) if ping.group is PingGroup.DNS)
    assert (ping.names, ping.why) == (("from any pod", "from a pod on another node"), "")


def test_answers_from_dns_pods_do_not_hide_unresponsive_dns_service() -> None:
    pings = send(dns_on(HERE, THERE), FLANNEL, lambda way: way.address == DNS.address)
    assert [ping.names for ping in pings if ping.group is PingGroup.DNS] == [("from any pod",)]


@pytest.mark.parametrize(
    ("pods", "lost", "is_own"),
    [
        ((THERE,), {DNS.address}, True),
        ((HERE, THERE), {DNS.address}, True),
        ((THERE,), {DNS.address, THERE.address}, False),
        ((HERE,), {DNS.address}, False),
        ((THERE,), set(), False),
    ],
)
def test_silent_dns_service_is_the_nodes_fault_if_its_pods_answer(
    pods: tuple[ServiceEndpoint, ...], lost: set[str], is_own: bool
) -> None:
    pings = send(dns_on(*pods), FLANNEL, lambda way: way.address in lost)
    assert ping_groups_lost_on_this_node(pings) == ("reach: cluster DNS over IPv4",) * is_own


def test_known_nodes_are_pinged_without_their_routes_if_one_is_known_to_be_up() -> None:
    before = ("ping nodes IPv4 10.244.7.0", "ping nodes IPv4 10.244.9.0", "ping nodes IPv4 n2")
    around = replace(FLANNEL, network=replace(FLANNEL.network, routes=()), before=before)
    lost = send(ORDER, around, lambda way: way.address.startswith("10.244."))
    assert names(lost, PingGroup.NODES) == ["10.244.7.0", "10.244.9.0", "n2"]
    assert any("another node" in reason for reason in judge_pings(lost, before)[0])
    assert not names(send(PingRequest(), around), PingGroup.NODES)
    routed = send(ORDER, replace(FLANNEL, before=before))
    assert "10.244.7.0" not in names(routed, PingGroup.NODES)


def test_peers_may_be_absent_unless_one_has_a_ready_dns_pod() -> None:
    assert ping_groups_of_nodes_maybe_down(send(PingRequest(), FLANNEL)) == OTHER_NODES
    assert ping_groups_of_nodes_maybe_down(send(ORDER, FLANNEL)) == ()


def test_pods_ask_only_what_the_node_was_not_answered() -> None:
    pods = tuple(LocalPod(addresses=(), programs=tuple(x), link=f"veth{x}") for x in ("", *"abcd"))
    around = replace(FLANNEL, pods=pods, before=("ping dns IPv4 asked by d",))
    silence = send(ORDER, around, lambda _: True)
    assert plan_second_tries(ORDER, around, send(ORDER, around)) == ()
    assert plan_second_tries(PingRequest(), around, silence) == ()
    plan = plan_second_tries(ORDER, around, silence)
    assert [(ping.group, ping.sender) for ping in plan] == [
        (group, f"veth{x}") for group in (PingGroup.DNS, PingGroup.NODES) for x in "dab"
    ]
    owed = [(ping.group, ping.names) for ping in results(plan, lambda _: True)]
    assert owed == [(PingGroup.DNS, ("asked by d",))]


@pytest.mark.parametrize(
    ("link", "own", "pods", "peers"),
    [
        ("flannel-wg", "10.42.1.0/32", "10.42.0.0/16", ["10.42.0.0", "10.42.17.0"]),
        ("flannel-wg-v6", "fd01::/128", "fd01::/56", ["fd01:0:0:1::", "fd01:0:0:2::"]),
    ],
)
def test_dead_wireguard_tunnel_fails(link: str, own: str, pods: str, peers: list[str]) -> None:
    addresses = (Address(link=link, address=own, scope=0),)
    routes = (route("default"), route(pods, device=link))
    around = LocalTopology(network=replace(FLANNEL.network, addresses=addresses, routes=routes))
    before = send(PingRequest(), around, lambda way: way.address not in peers)
    assert names(before, PingGroup.NODES) == peers
    around = replace(around, before=update_ping_baseline(before, ()))
    assert failures(before, send(PingRequest(), around, lambda way: way.address != peers[0])) == []
    assert failures(before, send(PingRequest(), around, lambda _: True)) == [
        (
            f"no pod network of another node answers over {before[0].family} "
            f"(2 asked: {', '.join(peers)})"
        )
    ]


# --- from pods to other nodes -------------------------------------------------------------------

AGENTS = replace(
    FLANNEL,
    pods=tuple(
        LocalPod(addresses=(f"10.244.8.{n}",), programs=("sh",), link=f"veth{n}") for n in range(6)
    ),
)
LASTING = replace(ORDER, lasting_pods=tuple((f"10.244.8.{n}", f"agent {n}") for n in range(1, 6)))


def list_senders(plan: tuple[PlannedPing, ...]) -> list[str]:
    return sorted({ping.sender for ping in plan if ping.group is PingGroup.POD_NODES})


def test_only_pods_that_stay_on_a_drained_node_ping_other_nodes() -> None:
    agent = NodePod(uid="1", name="a/b", workload="daemonset a/b", address="10.244.8.1")
    pods = (
        agent,
        replace(agent, workload=""),
        replace(agent, in_host_network=True, address="10.0.0.1"),
    )
    order = build_ping_request(replace(CLUSTER, pods=pods), ())
    assert order.lasting_pods == (("10.244.8.1", "daemonset a/b"),)
    assert list_senders(plan_pings(order, AGENTS)) == ["veth1"]
    assert list_senders(plan_pings(ORDER, AGENTS)) == []


def test_pod_that_was_answered_before_pings_first_and_two_more_follow_its_silence() -> None:
    around = replace(AGENTS, before=("ping pod-nodes IPv4 agent 4 to DNS pods",))
    assert list_senders(plan_pings(LASTING, around)) == ["veth4"]
    answered = send(LASTING, around)
    assert plan_second_tries(LASTING, around, answered) == ()
    silent = [replace(x, answered=x.group is not PingGroup.POD_NODES) for x in answered]
    assert list_senders(plan_second_tries(LASTING, around, silent)) == ["veth1", "veth2"]


def test_silence_from_pods_counts_only_if_the_node_itself_is_answered() -> None:
    plan, before = plan_pings(LASTING, AGENTS), send(LASTING, AGENTS)
    ways = group_probes_by_sender(plan)
    errors = {(x, way): "no answer" * bool(x) for x in ways for way in ways[x]}
    (failure,) = failures(before, collect_ping_results(plan, errors))
    assert failure == (
        "other nodes answer this node, but not its pods over IPv4 "
        "(from agent 1 to other nodes: no answer"
    )
    assert names(send(LASTING, AGENTS, lambda _: True), PingGroup.POD_NODES) == []
