"""Which addresses belong to the cluster, on nodes with the usual CNIs."""

import pytest

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.checks.network.cluster_networks import list_cluster_networks
from trialboot.core.kubernetes.address_lists import (
    ListedNodes,
    NodeNetworks,
    list_public_networks,
)
from trialboot.core.sample.network_facts import INET, INET6, MAIN, Network, Route, Tunnel

OTHER = "10.0.0.3"


def route(destination: str, link: str, gateway: str = "", **more: object) -> Route:
    fields = {"table": MAIN, "protocol": 3, "kind": "unicast"} | more
    family = INET6 if ":" in destination else INET
    return Route(family=family, destination=destination, link=link, gateway=gateway, **fields)


def blackhole(destination: str, protocol: int = 12) -> Route:
    return route(destination, "", kind="blackhole", protocol=protocol)


PROVIDER = (
    route("default", "eth0", "198.51.100.254"),
    route("198.51.100.0/24", "eth0"),
    route("10.0.0.0/24", "eth1"),
    route("172.17.0.0/16", "docker0"),
    route("172.20.0.0/24", "vx-office"),
    route("10.42.9.0/24", "eth1", "10.0.0.1"),
    route("192.168.1.0/24", "eth1", OTHER),
    route("fe80::/64", "cni0"),
    route("10.9.0.0/16", "cilium_host", table=2004),
    blackhole("10.0.0.0/8"),
)
"""Routes of every node here. None of them leads to the cluster's pods."""


def networks(*routes: Route, tunnels=(), addresses=(OTHER,), blocks=()) -> set[str]:
    network = Network(
        links=(), addresses=(), routes=PROVIDER + routes, rules=(), attachments=(), tunnels=tunnels
    )
    named = NodeNetworks(addresses=addresses, blocks=blocks)
    return {*list_cluster_networks(network, named)}


def test_nodes_count_one_by_one_without_their_neighbours() -> None:
    found = networks(addresses=(OTHER, "198.51.100.2", "2001:db8:0::2"))
    assert found == {f"{OTHER}/32", "198.51.100.2/32", "2001:db8::2/128"}


@pytest.mark.parametrize(
    ("routes", "blocks", "pods"),
    [
        pytest.param(
            [route(f"10.1.{n}.0/24", "cilium_host", "10.1.0.9") for n in (0, 1)],
            (),
            {"10.1.0.0/24", "10.1.1.0/24"},
            id="cilium with a tunnel",
        ),
        pytest.param(
            [route("10.1.0.0/24", "cilium_host", "10.1.0.9"), route("10.1.0.7/32", "lxc1a")],
            ("10.1.0.0/24", "10.1.1.0/24"),
            {"10.1.0.0/24", "10.1.1.0/24"},
            id="cilium with the provider's routes",
        ),
        pytest.param(
            [route("10.0.0.77/32", "lxc1a"), route("10.0.0.9/32", "cilium_host")],
            ("10.0.0.0/16",),
            {"10.0.0.77/32", "10.0.0.9/32"},
            id="cilium with the provider's addresses",
        ),
        pytest.param(
            [route("10.42.0.0/24", "cni0"), route("10.42.1.0/24", "eth1", OTHER)],
            (),
            {"10.42.0.0/24", "10.42.1.0/24"},
            id="flannel with plain routes",
        ),
        pytest.param(
            [route("10.42.0.0/16", "flannel-wg"), route("2001:db8:42::/56", "flannel-wg-v6")],
            (),
            {"10.42.0.0/16", "2001:db8:42::/56"},
            id="flannel with wireguard",
        ),
        pytest.param(
            [
                *(blackhole("10.48.7.0/26"), route("10.48.7.5/32", "cali1a")),
                *(blackhole("10.48.7.0/24", protocol=4), blackhole("10.48.8.0/26")),
                route("10.48.200.64/26", "eth1", OTHER),
            ],
            (),
            {"10.48.7.0/26", "10.48.200.64/26"},
            id="calico with bgp",
        ),
        pytest.param(
            [route("default", "cni0", "10.5.0.1"), route("10.5.0.0/24", "cni0")],
            (),
            set(),
            id="pods bridged to the lan",
        ),
        pytest.param([route("10.5.0.0/24", "veth1a2b3c4d")], (), set(), id="a veth to a network"),
    ],
)
def test_pods_are_found_where_the_cni_has_put_them(routes, blocks, pods) -> None:
    assert networks(*routes, blocks=blocks) == {f"{OTHER}/32", *pods}


def test_tunnel_of_the_cni_names_nodes_that_cannot_be_listed() -> None:
    tunnels = (
        Tunnel(link="flannel.1", address="198.51.100.2"),
        Tunnel(link="vx-office", address="198.51.100.99"),
    )
    assert networks(tunnels=tunnels, addresses=()) == {"198.51.100.2/32"}


def test_nodes_are_known_without_the_routes() -> None:
    why = Unknown("the kernel does not answer")
    network = Network(links=why, addresses=why, routes=why, rules=why, attachments=why)
    assert list_cluster_networks(network, NodeNetworks(addresses=(OTHER,))) == (f"{OTHER}/32",)


@pytest.mark.parametrize(
    "text", ["", "any", "0.0.0.0/0", "::", "8.0.0.0/8", "ff02::1", "2001:db8::1%a\nListenStream=1"]
)
def test_node_cannot_name_more_than_an_address(text: str) -> None:
    assert networks(addresses=(text,)) == set()


def test_public_networks_are_those_that_no_private_one_holds() -> None:
    public = ("198.51.100.2/32", "2001:db8::2/128", "10.0.0.0/7")
    others = ("10.42.0.0/16", "100.64.0.1/32", "fd00::/64", "any", "0.0.0.0/0")
    assert list_public_networks((*public, *others)) == public


@pytest.mark.parametrize(("nodes", "pause"), [(0, 900), (3, 900), (5000, 300_000)])
def test_large_cluster_is_listed_less_often(nodes: int, pause: float) -> None:
    listed = ListedNodes(uptime=50, addresses=(OTHER,) * nodes)
    assert (listed.is_outdated(49 + pause), listed.is_outdated(50 + pause)) == (False, True)
