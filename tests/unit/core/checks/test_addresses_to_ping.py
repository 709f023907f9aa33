"""Which addresses a node's links and routes give to its pings."""

from dataclasses import replace

import pytest

from tests.unit.core.checks.recorded import recorded
from tests.unit.core.checks.samples import link, route
from trialboot.core.basic_host_facts import Unknown, empty_if_unknown
from trialboot.core.checks.network.addresses_to_ping import (
    default_gateways,
    is_pingable_address,
    own_addresses_in_pod_network,
    remote_bridge_addresses,
    remote_tunnel_addresses,
    route_mtu_for_address,
)
from trialboot.core.sample.network_facts import Address, Network, Route

FLANNEL = Network(
    links=(link("eth0"), link("flannel.1", "vxlan"), link("cilium_host", "veth")),
    addresses=(Address(link="flannel.1", address="10.244.0.0/32", scope=0),),
    routes=tuple(
        route(to, gateway=gateway, device=over)
        for to, gateway, over in (
            ("default", "10.0.0.1", "eth0"),
            ("10.244.0.0/24", "10.244.0.0", "flannel.1"),
            ("10.244.2.0/24", "10.244.2.0", "flannel.1"),
            ("10.244.1.0/24", "10.244.1.0", "flannel.1"),
            ("10.244.3.0/24", "10.0.0.3", "flannel.1"),
            ("10.244.4.0/24", "", "flannel.1"),
            ("10.244.5.0/24", "10.244.5.0", "eth0"),
            ("10.0.1.0/24", "10.0.0.71", "cilium_host"),
            ("default", "10.244.1.0", "flannel.1"),
        )
    ),
    rules=(),
    attachments=(),
)
HOST_GW, _ = recorded("flannel-host-gw")
BRIDGES = ("10.244.27.1", "10.244.84.1")


def with_routes(network: Network, *routes: Route) -> Network:
    return replace(network, routes=(*empty_if_unknown(network.routes), *routes))


def test_tunnel_endpoints_are_gateways_reachable_only_through_tunnel() -> None:
    assert remote_tunnel_addresses(FLANNEL) == ("10.244.1.0", "10.244.2.0")


@pytest.mark.parametrize("part", ["links", "routes", "addresses"])
def test_unreadable_network_yields_no_tunnel_endpoints(part: str) -> None:
    assert remote_tunnel_addresses(replace(FLANNEL, **{part: Unknown("netlink")})) == ()


@pytest.mark.parametrize(
    ("name", "bridges", "sources"),
    [
        ("flannel-host-gw", BRIDGES, ["10.244.44.1"]),
        ("kube-router", ("10.244.2.1", "10.244.3.1"), ["10.244.1.1"]),
        ("flannel-vxlan", (), ["10.244.8.1", "10.244.8.0"]),
        ("cilium-vxlan", (), ["10.77.1.149"]),
        ("calico", (), []),
        ("aws", (), []),
    ],
)
def test_remote_bridges_and_own_pod_network_addresses_are_found_in_recorded_networks(
    name: str, bridges: tuple[str, ...], sources: list[str]
) -> None:
    network, _ = recorded(name)
    assert remote_bridge_addresses(network, ()) == bridges
    assert [one.address for one in own_addresses_in_pod_network(network)] == sources


@pytest.mark.parametrize(
    ("destination", "gateway"),
    [
        pytest.param("192.168.50.0/24", "10.0.0.99", id="far from the pod network"),
        pytest.param("10.244.128.0/20", "10.0.0.99", id="of another size"),
        pytest.param("10.244.99.0/24", "10.0.0.1", id="behind the default gateway"),
        pytest.param("10.244.99.0/24", "", id="on the link"),
        pytest.param("10.244.99.0/24", "10.0.0.12", id="a second block of a node"),
        pytest.param("fd00::/24", "fd01::1", id="of another family"),
    ],
)
def test_unrelated_routes_add_no_peer_node(destination: str, gateway: str) -> None:
    more = with_routes(HOST_GW, route(destination, gateway=gateway, device="eth0"))
    assert remote_bridge_addresses(more, ()) == BRIDGES


def test_node_without_bridge_keeps_known_peers_only_if_still_routed() -> None:
    own = tuple(one for one in empty_if_unknown(HOST_GW.addresses) if one.link != "cni0")
    drained = replace(HOST_GW, addresses=own)
    assert remote_bridge_addresses(drained, ()) == ()
    assert remote_bridge_addresses(drained, ("n2", "10.244.27.1", "10.244.9.1")) == (
        "10.244.27.1",
    )


def test_uplink_bridge_does_not_count_as_pod_network() -> None:
    bridged = with_routes(HOST_GW, route("default", gateway="10.244.44.9", device="cni0"))
    assert own_addresses_in_pod_network(bridged) == ()


def test_link_local_gateway_is_not_pinged() -> None:
    both = with_routes(HOST_GW, route("default", gateway="fe80::1", device="eth0"))
    assert default_gateways(both) == ("10.0.0.1",)


@pytest.mark.parametrize(
    "address", ["", "n2", "127.0.0.1", "169.254.1.1", "224.0.0.1", "::", "fe80::1"]
)
def test_loopback_link_local_multicast_and_invalid_addresses_are_not_pingable(
    address: str,
) -> None:
    assert not is_pingable_address(address)


def test_mtu_comes_from_longest_prefix_route_or_its_link() -> None:
    tunnel = replace(
        route("10.244.7.0/24", gateway="", device="eth0"), more=("onlink", "mtu 1450")
    )
    network = with_routes(HOST_GW, tunnel)
    mtus = [
        route_mtu_for_address(network, one)
        for one in ("10.244.7.1", "10.244.27.1", "10.1.1.1", "fd::1")
    ]
    assert mtus == [1450, 1500, 1500, 0]


def test_tunnel_is_part_of_pod_network_if_it_has_routes_to_other_nodes() -> None:
    address = Address(link="overlay", address="10.244.0.0/32", scope=0)
    idle = replace(FLANNEL, links=(link("overlay", "vxlan"),), addresses=(address,), routes=())
    used = with_routes(idle, route("10.244.1.0/24", gateway="10.244.1.0", device="overlay"))
    assert own_addresses_in_pod_network(idle) == ()
    assert own_addresses_in_pod_network(used) == (replace(address, address="10.244.0.0"),)


def test_mtu_lookup_uses_only_unicast_routes_of_main_table() -> None:
    network, _ = recorded("flannel-vxlan")
    detour = route("10.0.0.2/32", gateway="", device="flannel.1")
    network = with_routes(network, replace(detour, table=7), replace(detour, kind="local"))
    assert (
        route_mtu_for_address(network, "10.0.0.2"),
        route_mtu_for_address(network, "10.244.50.0"),
    ) == (1500, 1450)
    assert route_mtu_for_address(replace(network, links=Unknown("netlink")), "10.0.0.2") == 0


@pytest.mark.parametrize(
    ("name", "port", "scope", "counts"),
    [
        ("cni0", "", 0, True),
        ("kube-bridge", "", 0, True),
        ("vxlan.calico", "", 0, True),
        ("tunl0", "", 0, True),
        ("mynet", "veth2f5c253f", 0, True),
        ("docker0", "veth2f5c253", 0, False),
        ("cni0", "", 253, False),
    ],
)
def test_pod_network_link_is_recognized_by_name_or_attached_pods(
    name: str, port: str, scope: int, counts: bool
) -> None:
    links = (replace(link(port, "veth"), master=name),) if port else ()
    address = Address(link=name, address="10.244.0.1/24", scope=scope)
    network = replace(FLANNEL, links=links, addresses=(address,), routes=())
    assert bool(own_addresses_in_pod_network(network)) is counts


def test_peers_are_limited_to_256_subnets_around_own_pod_subnet() -> None:
    last = route("10.244.255.0/24", gateway="10.0.0.98", device="eth0")
    beyond = route("10.245.0.0/24", gateway="10.0.0.99", device="eth0")
    assert remote_bridge_addresses(with_routes(HOST_GW, last, beyond), ()) == (
        "10.244.255.1",
        *BRIDGES,
    )
