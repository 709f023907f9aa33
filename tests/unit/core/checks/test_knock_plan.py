"""Where a node knocks, and what the results mean. No packet is sent: the results are data."""

from dataclasses import replace

import pytest

from tests.unit.core.checks.samples import route
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.checks.network.knock_plan import (
    collect_knock_results,
    list_controls,
    plan_knocks,
)
from trialboot.core.checks.network.knocks import KnockResult
from trialboot.core.checks.network.ping_plan import build_ping_request
from trialboot.core.checks.network.pings import (
    collect_answered_lines,
    is_any_loss_on_this_node,
    is_ping_failure_possibly_external,
    judge_pings,
    list_owed_lines,
    update_ping_baseline,
)
from trialboot.core.checks.network.untried_pings import with_reason_for_no_knocks
from trialboot.core.sample.cluster_view import ClusterView, NodePod
from trialboot.core.sample.exposed_services import (
    ExposedEndpoint,
    ExposedService,
    choose_services_to_knock_at,
    keep_usable_endpoints,
)
from trialboot.core.sample.network_facts import Address, Link, Network
from trialboot.core.verdict import make_check

MAC = "02:00:00:00:00:0b"
OWN = {"eth0": "10.0.0.11/24", "eth1": "192.168.9.11/24", "kube-ipvs0": "172.16.0.1/32"}
NETWORK = Network(
    links=tuple(Link(name=x, kind="", mac=MAC, mtu=1500, up=True, carrier=True) for x in OWN),
    addresses=tuple(Address(link=x, address=OWN[x], scope=0) for x in OWN),
    routes=(replace(route("default"), link="eth0", gateway="10.0.0.1"),),
    rules=(),
    attachments=(),
)
HERE = ExposedEndpoint(address="10.244.1.2", port=8080, node="n1", is_here=True)
THERE = ExposedEndpoint(address="10.244.2.2", port=8080, node="n2")
BLOG = ExposedService(name="a/blog", port=80, node_port=30080, endpoints=(HERE,))
SHOP = replace(BLOG, name="a/shop", addresses=("10.0.0.200",))
INGRESS = NodePod(uid="1", name="a/in", is_ready=True, address=HERE.address, host_ports=((81, 8),))
ANSWER, SILENCE, EXCUSE = (
    KnockResult(is_answered=True),
    KnockResult(),
    KnockResult(is_excused=True),
)


def view_of(*services, **more):
    return ClusterView(is_of_this_boot=True, exposed=services, **more)


def plan(view, before=(), network=NETWORK, ignore=()):
    return plan_knocks(build_ping_request(view, ignore).entrances, network, before)


def list_places(view, **more):
    return [(x.link, x.address, x.port) for x in plan(view, **more)[0].knocks]


def knock(view, result_of, before=(), *, do_pods_answer=True):
    request, planned = plan(view, before)
    results = {x: result_of(x) if callable(result_of) else result_of for x in request.knocks}
    connected = list_controls(planned, results) if do_pods_answer else ()
    return tuple(collect_knock_results(planned, results, connected))


def learn(view, result=ANSWER, before=()):
    return update_ping_baseline(knock(view, result, before), before)


def list_failures(before, view, result_of, **more):
    return judge_pings(knock(view, result_of, before, **more), before)[0]


def test_node_knocks_only_at_a_few_services_that_admit_all_clients_over_tcp():
    odd = (
        replace(SHOP, has_source_ranges=True),
        replace(SHOP, port=0),
        replace(BLOG, node_port=0),
    )
    assert choose_services_to_knock_at((*odd, *[BLOG, SHOP] * 20)) == [SHOP] * 8 + [BLOG] * 4


def test_service_has_only_the_endpoints_that_this_node_would_use():
    every = (*[THERE] * 9, replace(HERE, is_ready=False), replace(HERE, port=0), HERE)
    service = replace(BLOG, endpoints=every)
    assert keep_usable_endpoints(service).endpoints == (HERE, THERE, THERE, THERE)
    assert keep_usable_endpoints(replace(service, is_local_only=True)).endpoints == (HERE,)
    assert list_places(view_of(replace(SHOP, endpoints=()))) == []


@pytest.mark.parametrize(
    ("addresses", "places"),
    [
        (("10.0.0.200",), [("eth0", "10.0.0.200", 80), ("eth0", "10.0.0.200", 0)]),
        (("192.168.9.200",), [("eth1", "192.168.9.200", 80), ("eth1", "192.168.9.200", 0)]),
        (("172.16.0.1",), [("eth0", "172.16.0.1", 80)]),
        (("10.0.0.10", "10.0.0.11"), [("eth0", "10.0.0.11", 80)]),
        (("2001:db8::1", "127.0.0.1"), []),
        ((), [("eth0", "10.0.0.11", 30080)]),
    ],
)
def test_knock_comes_in_where_a_client_does(addresses, places):
    assert list_places(view_of(replace(SHOP, addresses=addresses))) == places


def test_ports_of_ready_pods_count_but_in_the_hosts_network_only_the_web_ports():
    proxy = replace(INGRESS, in_host_network=True, host_ports=((443, 443), (9100, 9100)))
    pods = (INGRESS, proxy, replace(INGRESS, is_ready=False, host_ports=((82, 8),)))
    assert [port for *_, port in list_places(view_of(pods=pods))] == [81, 443]


def test_node_out_of_the_load_balancers_owes_no_announcement():
    assert list_places(view_of(SHOP, is_excluded=True)) == [("eth0", "10.0.0.200", 80)]


def test_ignored_group_gets_no_knock():
    assert list_places(view_of(BLOG), ignore=("reach: NodePorts*",)) == []


def test_three_ports_are_asked_on_one_path_and_the_known_ones_first():
    services = [replace(BLOG, name=f"a/{n}", node_port=30000 + n) for n in range(4)]
    places = list_places(view_of(*services), before=learn(view_of(services[3])))
    assert [port for *_, port in places] == [30003, 30000, 30001]


@pytest.mark.parametrize("change", [{"routes": ()}, {"links": ()}, {"addresses": Unknown("no")}])
def test_node_without_an_ipv4_gateway_on_ethernet_cannot_knock(change):
    assert isinstance(plan(view_of(BLOG), network=replace(NETWORK, **change)), Unknown)


def test_silence_counts_only_if_it_is_new_and_the_pods_answer_and_no_client_does():
    view = view_of(BLOG)
    (failure,) = list_failures(learn(view), view, SILENCE)
    assert failure.startswith(
        "clients get no answer from a NodePort over IPv4 (a/blog at 10.0.0.11"
    )
    assert is_any_loss_on_this_node([failure])
    assert list_failures(learn(view, SILENCE), view, SILENCE) == []
    assert list_failures(learn(view), view, SILENCE, do_pods_answer=False) == []
    assert list_failures(learn(view), view, EXCUSE) == []


def test_failure_may_have_its_cause_outside_the_node_and_so_cordons_none():
    assert is_ping_failure_possibly_external("reach: NodePorts over IPv4")


@pytest.mark.parametrize(
    "other",
    [
        replace(SHOP, addresses=("192.168.9.200",)),
        replace(SHOP, addresses=("10.0.0.201",), endpoints=(THERE,)),
    ],
)
def test_answer_on_another_path_hides_no_failure(other):
    view = view_of(SHOP, replace(other, name="a/other"))
    failures = list_failures(
        learn(view), view, lambda x: SILENCE if x.port and x.address == "10.0.0.200" else ANSWER
    )
    assert len(failures) == 1


@pytest.mark.parametrize(("seen", "count"), [((HERE.address,), 0), ((), 0), ((THERE.address,), 1)])
def test_pod_of_another_node_is_owed_once_its_answer_has_come_back_through_this_one(seen, count):
    mixed = view_of(replace(BLOG, endpoints=(HERE, THERE)))
    before = learn(mixed, replace(ANSWER, backends=seen))
    assert [x.flows for x in plan(mixed, before)[0].knocks] == [1 if count else 3]
    before = learn(mixed, replace(ANSWER, backends=(HERE.address,)), before)
    assert len(list_failures(before, view_of(replace(BLOG, endpoints=(THERE,))), SILENCE)) == count


def test_answer_through_another_node_says_nothing_about_a_pod_of_this_one():
    before = learn(view_of(replace(BLOG, endpoints=(THERE,))))
    assert list_failures(before, view_of(BLOG), SILENCE) == []


def test_port_stays_in_the_baseline_while_its_pod_is_away_but_not_once_it_is_silent():
    other = replace(BLOG, name="a/other", node_port=30081)
    before = learn(view_of(BLOG, other))
    assert sorted(learn(view_of(other), before=before)) == sorted(before)
    assert learn(view_of(other), SILENCE, before) == ("ping node-ports IPv4 a/blog",)


def test_address_is_owed_while_this_node_was_the_last_to_announce_it():
    view = view_of(SHOP)

    def by_arp(result):
        return lambda one: ANSWER if one.port else result

    before = learn(view)
    (failure,) = list_failures(before, view, by_arp(SILENCE))
    assert failure.startswith("no node announces a LoadBalancer address over IPv4 (10.0.0.200 on")
    assert list_failures(before, view, by_arp(EXCUSE)) == []
    moved = learn(view, by_arp(EXCUSE), before)
    assert judge_pings(knock(view, by_arp(SILENCE), moved), moved) == ([], [], [])


def test_port_that_has_answered_since_the_last_change_is_only_noted():
    view, pod = view_of(BLOG), "ping pods IPv4 sh"
    before = (*learn(view), pod)
    owed = list_owed_lines(before, {*collect_answered_lines(knock(view, ANSWER)), pod})
    failed, _, (note,) = judge_pings(knock(view, SILENCE, before), owed)
    assert (owed, failed) == ((pod,), [])
    assert note.endswith("that counts only if it begins with a boot or a package run")


def test_node_that_cannot_knock_says_so():
    passed, view = make_check("proof"), view_of(BLOG)
    assert with_reason_for_no_knocks(passed, "", view, ()) == passed
    assert with_reason_for_no_knocks(passed, "it is so", None, learn(view)).untried == (
        "not tried: traffic into this node, because it is so",
    )
    refused = replace(view, exposed=Unknown("403"))
    assert with_reason_for_no_knocks(passed, "", refused, ()).notes == (
        "not checked: traffic into this node, because the Services cannot be read: 403",
    )
