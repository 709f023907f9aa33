"""Links, gateways, addresses and Service of pods, as the kernel shows them to everybody."""

import struct

import pytest

from trialboot.core.sample.network_facts import Link
from trialboot.readers.pod_networks import (
    find_host_ends_of_pod_links,
    parse_default_gateway,
    parse_first_global_ipv6_address,
    parse_first_ipv4_address,
)


def link(name: str, index: int | None = 2, namespace: int | None = 0) -> Link:
    end = () if index is None or namespace is None else (namespace, index)
    return Link(name=name, kind="veth", mac="", mtu=1500, up=True, carrier=True, other_end=end)


def test_host_side_veths_of_pods_are_found_by_name_and_peer_netns() -> None:
    links = [
        link("lxc1a2b", 2, 0),
        link("lxc_health", 9, 1),
        link("cali0a", 3, 2),
        link("docker0", None, None),
        link("lxc77", 10, None),  # both ends are here
        link("eth0", 4, 3),  # this node is a container itself
        link("lo", None, None),
    ]
    assert find_host_ends_of_pod_links(links) == {
        0: ("lxc1a2b", 2),
        1: ("lxc_health", 9),
        2: ("cali0a", 3),
    }


def little(address: str) -> str:
    """Write an IPv4 address, or nothing, as the tables of /proc/net have it on this machine."""
    (number,) = struct.unpack("=I", bytes(map(int, address.split(".")))) if address else (0,)
    return f"{number:08X}"


def route(network: str, mask: str, gateway: str = "", dev: str = "eth0", flags: int = 1) -> str:
    numbers = f"{little(network)}\t{little(gateway)}\t{flags:04X}\t0\t0\t0\t{little(mask)}"
    return f"{dev}\t{numbers}\t0\t0\t0      \n"


HEAD = "Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT \n"
DEFAULT = route("", "", "10.0.0.1", flags=3)


def route6(destination: str, length: str, gateway: str, flags: int = 3) -> str:
    return (
        f"{destination:0>32} {length} {'0' * 32} 00 {gateway} 00000400 1 0 {flags:08x}     eth0\n"
    )


LOCAL_ROUTER = "fe80" + "1".zfill(28)


@pytest.mark.parametrize(
    ("routes", "routes6", "gateway"),
    [
        ("", "", ""),
        (HEAD, "", ""),
        (HEAD + DEFAULT, route6("", "00", LOCAL_ROUTER), "10.0.0.1"),
        (HEAD + route("9.0.0.0", "255.0.0.0", "10.0.0.9") + DEFAULT, "", "10.0.0.1"),
        (HEAD + route("", ""), "", ""),
        (HEAD + route("", "", "10.0.0.9", flags=0x201) + DEFAULT, "", "10.0.0.1"),
        (HEAD, route6("fd", "08", "9" * 32) + route6("", "00", LOCAL_ROUTER), "fe80::1"),
        (HEAD, route6("", "00", "0" * 32) + route6("", "00", LOCAL_ROUTER, 0x200), ""),
    ],
)
def test_pod_gateway_comes_from_default_route(routes: str, routes6: str, gateway: str) -> None:
    assert parse_default_gateway(routes, routes6) == gateway


TREE = """\
Main:
  +-- 0.0.0.0/1 2 0 2
     |-- 0.0.0.0
        /0 universe UNICAST
     +-- 10.1.0.0/24 2 0 2
        |-- 10.1.0.0
           /24 link UNICAST
        |-- 10.1.0.2
           /32 link UNICAST
           /32 host LOCAL
        |-- 10.1.0.255
           /32 link BROADCAST
     |-- 127.0.0.0
        /8 host LOCAL
     |-- 127.0.0.1
        /32 host LOCAL
     |-- 172.17.0.1
        /32 host LOCAL
Local:
  |-- 10.1.0.2
     /32 host LOCAL
"""
LINKS = """\
Idx\tDevice    : Count Querier\tGroup    Users Timer\tReporter
1\tlo        :     1      V3
\t\t\t\t010000E0     1 0:00000000\t\t0
3\teth0      :     1      V3
\t\t\t\t010000E0     1 0:00000000\t\t0
12\tdocker0   :     1      V3
"""
OWN = route("10.1.0.0", "255.255.255.0")
DOCKER = route("172.17.0.0", "255.255.0.0", dev="docker0")


@pytest.mark.parametrize(
    ("tree", "routes", "index", "address"),
    [
        ("", "", 3, ""),
        (TREE, HEAD + DEFAULT + OWN + DOCKER, 3, "10.1.0.2"),
        (TREE, HEAD + DEFAULT + OWN + DOCKER, 12, "172.17.0.1"),
        # The link is down: it has no name there, and no route.
        (TREE, HEAD + DOCKER, 4, "10.1.0.2"),
        # Calico gives a pod an address without a network.
        (TREE, HEAD + DEFAULT + route("169.254.1.1", "255.255.255.255"), 3, "10.1.0.2"),
    ],
)
def test_pod_ipv4_address_comes_from_its_interface(
    tree: str, routes: str, index: int, address: str
) -> None:
    assert parse_first_ipv4_address(tree, routes, LINKS, index) == address


def address6(end: str, link: int = 0x1F, scope: str = "00", flags: str = "80") -> str:
    return f"fd00{end:0>28} {link:02x} 40 {scope} {flags}     eth0\n"


@pytest.mark.parametrize(
    ("shown", "address"),
    [
        ("", ""),
        (address6("1", scope="20") + address6("2") + address6("3"), "fd00::2"),
        (address6("1", link=1) + address6("2", flags="c8") + address6("3", flags="40"), ""),
        (address6("1", link=1) + address6("4"), "fd00::4"),
    ],
)
def test_pod_ipv6_address_is_first_usable_address_of_its_interface(
    shown: str, address: str
) -> None:
    assert parse_first_global_ipv6_address(shown, 0x1F) == address
