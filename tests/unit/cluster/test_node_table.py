"""The Nodes' addresses come from one table, and each verification learns from them."""

import json
from dataclasses import replace

import pytest

from tests.fakes.folder import write
from tests.unit.core.checks.nodes import FLANNEL
from trialboot.cluster.node_table import read_node_addresses
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.sample.network_facts import NodeSample
from trialboot.readers.cilium_nodes import PATH
from trialboot.records.cluster_network_records import load_cluster_networks
from trialboot.records.cluster_view_records import VIEW
from trialboot.verification.api_server_request import poll_and_store_cluster_view
from trialboot.verification.cluster_networks import learn_cluster_networks

BOOT = "11111111-1111-1111-1111-111111111111"
OWN, OTHER, OUTER = "10.0.0.2", "10.0.0.3", "198.51.100.3"
ALL = (f"{OWN}/32", f"{OTHER}/32", f"{OUTER}/32")
SAMPLE = NodeSample(
    network=replace(FLANNEL.network, routes=(), tunnels=()),
    cni=FLANNEL.cni,
    modules=(),
    cluster=Unknown("it does not matter"),
)


def address(kind: str, text: str) -> dict[str, str]:
    return {"type": kind, "address": text}


@pytest.fixture
def cluster(host, server):
    write(host.root, "/proc/sys/kernel/random/boot_id", f"{BOOT}\n")
    server.add_board()
    server.cluster.report_boot("node-a", BOOT)
    server.add_node("joining")
    own = [address("InternalIP", OWN), address("Hostname", "node-a")]
    server.cluster.report_addresses("node-a", own)
    server.add_node("b")
    other = [address("ExternalIP", OUTER), address("InternalIP", OTHER)]
    server.cluster.report_addresses("b", other)
    return server.cluster


def verify(host, uptime: float, sample: NodeSample = SAMPLE) -> tuple[str, ...]:
    write(host.root, "/proc/uptime", f"{uptime:.2f} 0.00\n")
    poll_and_store_cluster_view(host)
    learn_cluster_networks(host, sample)
    return load_cluster_networks(host)


def count_listings(server) -> int:
    return sum(request.path.partition("?")[0] == "/api/v1/nodes" for request in server.log)


@pytest.mark.usefixtures("compared", "cluster")
def test_table_has_both_addresses_of_each_node(api) -> None:
    assert read_node_addresses(api, {}) == (OWN, OTHER, OUTER)


def test_deleted_node_is_forgotten_with_the_next_listing(host, server, cluster) -> None:
    assert verify(host, 1000) == ALL
    del cluster.nodes["b"]
    assert (verify(host, 1600), count_listings(server)) == (ALL, 1)
    assert (verify(host, 2200), count_listings(server)) == (ALL[:1], 2)


def test_node_that_may_not_list_nodes_learns_them_from_cilium(host, cluster) -> None:
    cluster.may_read_nodes = False
    assert verify(host, 1000) == ALL[:1]
    nodes = [{"IPAddresses": [{"Type": "InternalIP", "IP": OTHER}]}]
    write(host.root, PATH, json.dumps(nodes))
    assert verify(host, 1600) == ALL[:2]


@pytest.mark.usefixtures("cluster")
def test_failed_listing_forgets_nothing_spoils_no_view_and_waits(host, server) -> None:
    verify(host, 1000)
    host.path("/run/trialboot/listed-nodes.json").unlink()  # a reboot
    server.fail_next(500, path="includeObject", times=9)
    assert verify(host, 2000) == ALL
    assert VIEW.load(host).is_of_this_boot
    before = count_listings(server)
    assert (verify(host, 2005), count_listings(server)) == (ALL, before)


@pytest.mark.usefixtures("cluster")
def test_pods_are_forgotten_only_once_the_cni_has_had_its_time(host) -> None:
    with_pods = verify(host, 60, replace(SAMPLE, network=FLANNEL.network))
    assert {*with_pods} > {*ALL}
    assert verify(host, 660) == with_pods
    unread = replace(SAMPLE, network=replace(SAMPLE.network, routes=Unknown("no answer")))
    assert verify(host, 1260, unread) == with_pods
    assert verify(host, 1860) == ALL


def test_host_without_a_cluster_learns_nothing(host) -> None:
    learn_cluster_networks(host, replace(SAMPLE, network=FLANNEL.network, cluster=None))
    assert load_cluster_networks(host) == ()
