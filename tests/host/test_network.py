"""Links, addresses, routes, rules and neighbours made with ip(8) are read back."""

import subprocess
import time
from collections.abc import Callable
from pathlib import Path

import pytest

from tests.host.conftest import Inside, own_sysfs, sh
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.sample.network_facts import Address, Neighbour, Network, Route, RoutingRule
from trialboot.host.host import Host
from trialboot.readers.links_and_routes import read_network

pytestmark = pytest.mark.host

_NOT_ASKED = Unknown("not asked")
_HOST = Host()


Read = Callable[[str], Network]


def _read(commands: str) -> Network:
    sh(commands)
    return read_network(_HOST, _NOT_ASKED)


@pytest.fixture
def read(inside: Inside) -> Read:
    """Run commands on a host with a pair of links, and give the network that it has then."""
    return lambda commands: inside(lambda: _read(_PAIR + commands))


_PAIR = """
ip link add eth0 address 02:00:00:00:00:01 mtu 1400 type veth peer name eth1
ip addr add 10.1.0.1/24 dev eth0
ip link set eth0 up
ip link set eth1 up
until ip link show up dev eth0 | grep -q "state UP"; do sleep 0.01; done  # carrier comes later
"""


def test_links_are_read_back(read: Read) -> None:
    network = read("ip link add br0 type bridge\nip link set eth1 master br0")

    links = {link.name: link for link in network.links}
    assert sorted(links) == ["br0", "eth0", "eth1", "lo"]
    assert links["eth0"].mac == "02:00:00:00:00:01"
    assert links["eth0"].mtu == 1400
    assert (links["eth0"].kind, links["br0"].kind, links["lo"].kind) == ("veth", "bridge", "")
    assert (links["eth0"].up, links["br0"].up) == (True, False)
    assert (links["eth0"].carrier, links["br0"].carrier, links["lo"].carrier) == (
        True,
        False,
        True,
    )
    assert (links["eth1"].master, links["eth0"].master) == ("br0", "")


def test_addresses_are_read_back(read: Read) -> None:
    network = read(
        """
        ip addr add 10.2.0.1 peer 10.2.0.2/32 dev eth0
        ip addr add fd00::1/64 dev eth0 nodad
        """
    )

    assert {address for address in network.addresses if address.scope == 0} == {
        Address(link="eth0", address="10.1.0.1/24", scope=0),
        Address(link="eth0", address="10.2.0.1/32", scope=0),
        Address(link="eth0", address="fd00::1/64", scope=0),
    }
    assert {address.link for address in network.addresses if address.scope == 253} == {
        "eth0",
        "eth1",
    }


def _route(destination: str, **fields: object) -> Route:
    usual = {"family": 2, "table": 254, "link": "eth0", "gateway": "", "protocol": 3}
    values: dict[str, object] = {**usual, "kind": "unicast", **fields}
    return Route(destination=destination, **values)  # type: ignore[arg-type]


def test_routes_are_read_back(read: Read) -> None:
    network = read(
        """
        ip route add default via 10.1.0.2
        ip route add 10.9.0.0/16 nexthop via 10.1.0.2 nexthop via 10.1.0.3
        ip route add 10.7.0.0/16 dev eth0 table 500 proto 80
        ip route add blackhole 10.8.0.0/26 proto 80
        ip route add local 10.6.0.0/16 dev lo
        ip route add 10.5.0.0/16 via inet6 fe80::2 dev eth0
        """
    )

    assert [route for route in network.routes if route.family == 2] == [
        _route("10.1.0.0/24", protocol=2),
        _route("10.5.0.0/16", gateway="fe80::2"),
        _route("10.6.0.0/16", link="lo", table=255, kind="local"),
        _route("10.7.0.0/16", table=500, protocol=80),
        _route("10.8.0.0/26", link="", protocol=80, kind="blackhole"),
        _route("10.9.0.0/16", gateway="10.1.0.2"),
        _route("10.9.0.0/16", gateway="10.1.0.3"),
        _route("default", gateway="10.1.0.2"),
    ]


def test_ipv6_routes_are_read_back(read: Read) -> None:
    network = read(
        """
        ip addr add fd00::1/64 dev eth0 nodad
        ip route add default via fd00::2
        ip route add fd01::/64 nexthop via fd00::2 nexthop via fd00::3
        """
    )

    routes = [route for route in network.routes if route.family == 10]
    assert [route for route in routes if not route.destination.startswith("fe80")] == [
        _route("default", family=10, gateway="fd00::2"),
        _route("fd00::/64", family=10, protocol=2),
        _route("fd01::/64", family=10, gateway="fd00::2"),
        _route("fd01::/64", family=10, gateway="fd00::3"),
    ]


def test_rules_are_read_back(read: Read) -> None:
    network = read(
        """
        ip rule add from 10.1.0.0/24 to 10.2.0.0/16 fwmark 0x200/0xf00 iif eth0 \\
            table 500 pref 9
        ip rule add pref 200 goto 32766
        ip -6 rule add from fd00::/8 table 7 pref 77
        """
    )

    rules = {(rule.family, rule.priority): rule for rule in network.rules}
    assert sorted(rules) == [
        (2, 0), (2, 9), (2, 200), (2, 32766), (2, 32767), (10, 0), (10, 77), (10, 32766),
    ]  # fmt: skip
    assert rules[2, 0].table == 255
    assert rules[2, 9] == RoutingRule(
        family=2,
        priority=9,
        source="10.1.0.0/24",
        destination="10.2.0.0/16",
        mark="0x200/0xf00",
        input_link="eth0",
        table=500,
        action="lookup",
    )
    assert rules[2, 200].action == "goto 32766"
    assert rules[10, 77].source == "fd00::/8"


def test_routing_rules_with_uncommon_selectors_are_read_back(read: Read) -> None:
    network = read(
        """
        ip rule add not fwmark 0xca6c table 51820 pref 1
        ip rule add table main suppress_prefixlength 0 pref 2
        ip rule add oif eth0 uidrange 7-9 ipproto tcp sport 1-2 dport 80 tos 0x10 \\
            table 5 pref 3
        ip rule add suppress_ifgroup 4 table 5 pref 4
        """
    )

    assert [rule.more for rule in network.rules if rule.family == 2] == [
        (),
        ("not",),
        ("suppress_prefixlength 0",),
        ("tos 0x10", "oif eth0", "uidrange 7-9", "ipproto 6", "sport 1-2", "dport 80-80"),
        ("suppress_ifgroup 4",),
        (),
        (),
    ]
    assert {rule.more for rule in network.rules if rule.family == 10} == {()}


def test_routes_with_uncommon_attributes_are_read_back(read: Read) -> None:
    network = read(
        """
        ip addr add fd00::1/64 dev eth0 nodad
        ip route add 10.2.0.0/16 via 10.1.0.2 src 10.1.0.1 metric 7 mtu 1300 initcwnd 9
        ip route add 10.3.0.0/16 via 10.1.0.2 tos 0x10 realm 5
        ip route add 10.4.0.0/16 encap ip id 5 dst 10.1.0.2 dev eth0
        ip route add fd02::/64 dev eth0 expires 100
        ip route add fd03::/64 from fd00::/64 via fd00::2
        """
    )

    more = {route.destination: route.more for route in network.routes}
    assert more["10.1.0.0/24"] == more["fd00::/64"] == ()
    assert more["10.2.0.0/16"] == ("mtu 1300",)
    assert more["10.3.0.0/16"] == ("tos 0x10", "attribute 11 05000000")
    (encapsulation,) = more["10.4.0.0/16"]
    assert encapsulation.startswith("encap ip ")
    assert "0a010002" in encapsulation, "where it leads"
    assert more["fd03::/64"] == ("from fd00::/64",)
    assert [route.destination for route in network.routes if route.expires] == ["fd02::/64"]


@pytest.mark.parametrize("shown", [0, 1], ids=["by number alone", "with their hops"])
def test_routes_through_nexthop_objects_are_read_back(read: Read, shown: int) -> None:
    network = read(
        f"""
        echo {shown} > /proc/sys/net/ipv4/nexthop_compat_mode
        ip addr add fd00::1/64 dev eth0 nodad
        ip nexthop add id 1 via 10.1.0.2 dev eth0
        ip nexthop add id 2 via 10.1.0.3 dev eth0
        ip nexthop add id 3 group 1/2
        ip nexthop add id 4 via fd00::2 dev eth0
        ip nexthop add id 5 blackhole
        ip route add default nhid 1
        ip route add 10.2.0.0/16 nhid 3
        ip route add 10.3.0.0/16 nhid 4
        ip route add 10.4.0.0/16 nhid 5
        ip -6 route add default nhid 4
        """
    )

    routes = [route for route in network.routes if route.protocol == 3]
    assert routes == [
        _route("10.2.0.0/16", gateway="10.1.0.2"),
        _route("10.2.0.0/16", gateway="10.1.0.3"),
        _route("10.3.0.0/16", gateway="fd00::2"),
        _route("10.4.0.0/16", link=routes[3].link, kind="blackhole"),
        _route("default", gateway="10.1.0.2"),
        _route("default", family=10, gateway="fd00::2"),
    ]


def test_addresses_are_readable_if_link_has_all_zero_address(read: Read) -> None:
    network = read("ip addr add 0.0.0.0/8 dev eth0")

    assert isinstance(network.addresses, tuple), network.addresses


def test_only_permanent_neighbours_are_read_back(read: Read) -> None:
    network = read(
        """
        ip link add br0 type bridge
        ip link set eth1 master br0
        ip neigh add 10.1.0.7 lladdr 02:00:00:00:00:07 dev eth0 nud permanent
        ip neigh add fd00::7 lladdr 02:00:00:00:00:07 dev eth0 nud permanent
        ip neigh add 10.1.0.8 lladdr 02:00:00:00:00:08 dev eth0 nud reachable
        bridge fdb add 02:00:00:00:00:09 dev eth1 master static
        """
    )

    assert network.neighbours == (
        Neighbour(link="eth0", address="10.1.0.7", mac="02:00:00:00:00:07"),
        Neighbour(link="eth0", address="fd00::7", mac="02:00:00:00:00:07"),
    )


def test_mac_address_assign_type_is_read_back(inside: Inside) -> None:
    def read() -> Network:
        own_sysfs()
        return _read(
            """
            ip link add veth0 type veth peer name veth1
            ip link set veth1 address 02:00:00:00:00:09
            """
        )

    links = {link.name: link.mac_origin for link in inside(read).links}
    assert links == {"lo": "permanent", "veth0": "random", "veth1": "set"}


def test_veth_peer_in_other_namespace_is_detected(inside: Inside) -> None:
    def read() -> Network:
        pod = subprocess.Popen(["unshare", "--net", "sleep", "60"])
        try:
            while Path(f"/proc/{pod.pid}/ns/net").samefile("/proc/self/ns/net"):
                time.sleep(0.01)
            peer = f"type veth peer name eth0 netns {pod.pid}"
            return _read(f"ip link add lxc1 {peer}\nip link add veth0 type veth peer name veth1")
        finally:
            pod.kill()
            pod.wait()

    links = {link.name: link.elsewhere for link in inside(read).links}
    assert links == {"lo": False, "lxc1": True, "veth0": False, "veth1": False}


def test_non_utf8_link_name_is_read_back(inside: Inside) -> None:
    name = b"v\xff\x01"

    def read() -> Network:
        own_sysfs()
        make = [b"ip", b"link", b"add", name, b"type", b"veth", b"peer", b"name", b"peer0"]
        subprocess.run(make, check=True)
        return read_network(_HOST, _NOT_ASKED)

    links = {link.name: link.mac_origin for link in inside(read).links}
    assert links["v\ufffd\x01"] == "random"


def test_thousand_links_are_all_read(inside: Inside) -> None:
    def read() -> int:
        lines = "".join(f"link add a{n} type veth peer name b{n}\n" for n in range(500))
        sh(f"ip -batch - <<'END'\n{lines}END\n")
        links = read_network(_HOST, _NOT_ASKED).links
        assert isinstance(links, tuple), links
        return len(links)

    assert inside(read) == 1001


def test_ten_thousand_routes_are_all_read(inside: Inside) -> None:
    def read() -> int:
        lines = "".join(
            f"route add 10.{2 + n // 256}.{n % 256}.0/24 dev eth0\n" for n in range(10_000)
        )
        sh(_PAIR + f"ip -batch - <<'END'\n{lines}END\n")
        routes = read_network(_HOST, _NOT_ASKED).routes
        assert isinstance(routes, tuple), routes
        return len([route for route in routes if route.protocol == 3])

    assert inside(read) == 10_000
