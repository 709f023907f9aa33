"""rtnetlink messages become facts; what cannot be read becomes Unknown."""

import errno
import socket
import struct
from collections.abc import Iterator
from dataclasses import fields
from pathlib import Path
from typing import NamedTuple

import pytest

from tests.fakes.netlink_messages import (
    DONE,
    INTERRUPTED,
    LINK,
    attribute,
    attributes,
    link,
    message,
    refusal,
)
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.sample import network_facts
from trialboot.host.host import Host
from trialboot.readers.links_and_routes import read_network
from trialboot.readers.links_and_routes.routes import parse_route, parse_rule

NAMES = {1: "lo", 2: "eth0", 3: "br0"}
Found = dict[int, bytes | int]


class Subject(NamedTuple):
    """A kind of dump: its name in messages, and the type and family of its request."""

    name: str
    request: int
    family: int = 0


ADDRESSES = Subject("addresses", 22)
ROUTES = Subject("routes", 26)
NEIGHBOURS = Subject("neighbours", 30)
RULES = Subject("rules", 34)
FORWARDING = Subject("forwarding tables", 30, family=7)
NEXT_HOPS = Subject("nexthop objects", 106)


def ip(text: str) -> bytes:
    return socket.inet_pton(socket.AF_INET6 if ":" in text else socket.AF_INET, text)


def address(found: Found, index: int = 2, scope: int = 0, family: int = 2) -> bytes:
    return struct.pack("=BBBBI", family, 24, 0x80, scope, index) + attributes(found)


def route(
    found: Found,
    *,
    family: int = 2,
    length: int = 0,
    table: int = 254,
    protocol: int = 3,
    kind: int = 1,
    flags: int = 0,
    source: int = 0,
    tos: int = 0,
) -> bytes:
    head = struct.pack("=8BI", family, length, source, tos, table, protocol, 253, kind, flags)
    return head + attributes(found)


def rule(
    found: Found,
    *,
    family: int = 2,
    to: int = 0,
    source: int = 0,
    table: int = 254,
    action: int = 1,
    tos: int = 0,
    flags: int = 0,
) -> bytes:
    head = struct.pack("=8BI", family, to, source, tos, table, 9, 9, action, flags)
    return head + attributes(found)


def neighbour(found: Found, *, family: int = 2, index: int = 2, state: int = 0x80) -> bytes:
    return struct.pack("=BBHiHBB", family, 0, 0, index, state, 0, 1) + attributes(found)


def a_route(**changed: object) -> network_facts.Route:
    usual = {"family": 2, "destination": "default", "table": 254, "link": "eth0", "gateway": ""}
    values: dict[str, object] = {**usual, "protocol": 3, "kind": "unicast", **changed}
    return network_facts.Route(**values)  # type: ignore[arg-type]


def read_with(subject: object, body: bytes) -> network_facts.Network:
    """Read a host that has the links of NAMES, and this one message in the dump of a subject."""
    netlink = FakeNetlink()
    links = [link(number, name.encode()) for number, name in NAMES.items()]
    netlink.answers[LINK] = [whole(*links)]
    netlink.answers[subject] = [whole(links[2], body) if subject == LINK else whole(body)]
    return read(netlink)


def read_link(body: bytes) -> network_facts.Link:
    return read_with(LINK, body).links[-1]


# ---- links and addresses -------------------------------------------------------------------


def test_all_link_attributes_are_parsed() -> None:
    found: Found = {
        1: b"\x02\0\0\0\0\x01",
        4: 1400,
        10: 3,
        16: b"\x06",
        18: attribute(1, b"veth\0"),
        5: 7,
        37: 0,
        54: b"\x02\0\0\0\0\x02",
        56: b"0000:3b:00.0\0",
    }

    assert read_link(link(2, b"eth0", found)) == (
        network_facts.Link(
            name="eth0",
            kind="veth",
            mac="02:00:00:00:00:01",
            mtu=1400,
            up=True,
            carrier=True,
            master="br0",
            permanent_mac="02:00:00:00:00:02",
            bus="0000:3b:00.0",
            elsewhere=True,
            other_end=(0, 7),
        )
    )


@pytest.mark.parametrize("size", [0, 4, 6, 16, 20], ids=["none", "ipip", "mac", "ip6tnl", "ipoib"])
def test_hardware_address_of_any_length_is_read_as_hex(size: int) -> None:
    """Baselines on disk have this form; pyroute2's own forms differ for all but six bytes."""
    raw = bytes(range(0xA0, 0xA0 + size))
    found = read_link(link(2, b"eth0", {1: raw, 54: raw, 4: 1500}))
    (entry,) = read_with(NEIGHBOURS, neighbour({1: ip("10.0.0.9"), 2: raw})).neighbours
    assert (found.mac, found.permanent_mac, entry.mac) == (raw.hex(":"),) * 3


@pytest.mark.parametrize(
    ("subject", "part", "body"),
    [
        (ADDRESSES, "addresses", b"\2"),
        (ADDRESSES, "addresses", address({})),
        (ADDRESSES, "addresses", address({2: b"odd"})),
        (NEIGHBOURS, "neighbours", neighbour({})),
        (NEIGHBOURS, "neighbours", neighbour({1: b"odd"})),
        (FORWARDING, "tunnels", neighbour({1: b"odd"}, family=7)),
    ],
)
def test_undecodable_netlink_message_makes_affected_network_field_unknown(
    subject: Subject, part: str, body: bytes
) -> None:
    why = Unknown(f"netlink {subject.name}: the answer is cut short")
    assert getattr(read_with(subject, body), part) == why


def test_non_utf8_link_name_is_decoded_with_replacement() -> None:
    assert read_link(link(2, b"v\xff\x01")).name == "v\ufffd\x01"


@pytest.mark.parametrize(
    ("state", "carrier"),
    [(0, True), (1, False), (2, False), (3, False), (4, False), (5, False), (6, True)],
    ids=["unknown", "not present", "down", "lower layer down", "testing", "dormant", "up"],
)
def test_link_has_carrier_only_if_operstate_is_up_or_unknown(state: int, carrier: bool) -> None:
    assert read_link(link(2, b"eth0", {16: bytes([state])})).carrier is carrier


@pytest.mark.parametrize(("flags", "up"), [(0x1003, True), (0x1002, False)])
def test_link_is_reported_as_up_only_if_its_up_flag_is_set(flags: int, up: bool) -> None:
    assert read_link(link(2, b"eth0", flags=flags)).up is up


@pytest.mark.parametrize(
    ("body", "expected"),
    [
        (address({1: ip("10.0.0.2"), 2: ip("10.0.0.1")}), ["10.0.0.1/24"]),
        (address({1: ip("fe80::1")}, family=10), ["fe80::1/24"]),
        (address({2: ip("10.0.0.1")}, index=9), []),
        (address({2: b"other"}, family=28), []),
    ],
    ids=["the own end of a point-to-point address counts", "an IPv6 address has only the one",
         "its link went away", "a family that nobody asked for"],
)  # fmt: skip
def test_ip_address_is_parsed_unless_its_link_or_family_is_unknown(
    body: bytes, expected: list[str]
) -> None:
    assert [one.address for one in read_with(ADDRESSES, body).addresses] == expected


def test_deprecated_address_gets_deprecated_flag() -> None:
    body = struct.pack("=BBBBI", 2, 24, 0xA0, 0, 2) + attributes({2: ip("10.0.0.1")})
    assert [one.deprecated for one in read_with(ADDRESSES, body).addresses] == [True]


def test_parsed_address_includes_link_name_and_scope() -> None:
    body = address({2: ip("10.0.0.1")}, scope=253)

    assert read_with(ADDRESSES, body).addresses == (
        network_facts.Address(link="eth0", address="10.0.0.1/24", scope=253),
    )


# ---- routes --------------------------------------------------------------------------------


MESSAGES = {
    "no destination is the default": (
        route({5: ip("10.0.0.1"), 4: 2}),
        a_route(gateway="10.0.0.1"),
    ),
    "IPv6": (
        route({1: ip("fd01::"), 5: ip("fe80::1"), 4: 2}, family=10, length=64),
        a_route(family=10, destination="fd01::/64", gateway="fe80::1"),
    ),
    "a subnet that a router advertises for a while": (
        route({1: ip("fd01::"), 4: 2, 12: struct.pack("=8xi", 100)}, family=10, length=64),
        a_route(family=10, destination="fd01::/64", expires=True),
    ),
    "the long table number wins": (route({15: 500, 4: 2}, table=252), a_route(table=500)),
    "the short table number where it is alone": (route({4: 2}, table=77), a_route(table=77)),
    "a blackhole goes over no link": (route({}, kind=6), a_route(link="", kind="blackhole")),
    "an unheard-of kind is told by number": (route({4: 2}, kind=42), a_route(kind="type 42")),
    "a gateway of the other family": (
        route({18: struct.pack("=H", 10) + ip("fe80::2"), 4: 2}),
        a_route(gateway="fe80::2"),
    ),
    "a local route that somebody added": (
        route({15: 255, 4: 1}, kind=2),
        a_route(table=255, link="lo", kind="local"),
    ),
    "a local route of another table": (
        route({15: 2004, 4: 1}, protocol=2, kind=2),
        a_route(table=2004, link="lo", kind="local", protocol=2),
    ),
    "its link went away": (route({4: 9}), None),
    "a cached answer": (route({4: 2}, flags=0x200), None),
    "multicast routing": (route({4: 2}, family=128), None),
    **{f"derived: {n}": (route({15: 255, 4: 2}, protocol=2, kind=n), None) for n in (2, 3, 4, 5)},
}


@pytest.mark.parametrize(("body", "expected"), MESSAGES.values(), ids=MESSAGES)
def test_route_message_is_parsed_into_route_or_skipped(
    body: bytes, expected: network_facts.Route | None
) -> None:
    assert parse_route(body, NAMES) == ((expected,) if expected else ())


def hop(index: int, found: Found) -> bytes:
    chain = attributes(found)
    return struct.pack("=HBBi", 8 + len(chain), 0, 0, index) + chain


def test_multipath_route_yields_one_route_per_hop() -> None:
    hops = (
        hop(2, {5: ip("10.0.0.1")})
        + hop(3, {18: struct.pack("=H", 10) + ip("fe80::1")})
        + hop(9, {5: ip("10.0.0.3")})
    )
    body = route({1: ip("10.9.0.0"), 9: hops}, length=16)

    assert parse_route(body, NAMES) == (
        a_route(destination="10.9.0.0/16", gateway="10.0.0.1"),
        a_route(destination="10.9.0.0/16", link="br0", gateway="fe80::1"),
    )


def test_each_multipath_hop_keeps_its_per_hop_attributes() -> None:
    hops = hop(2, {21: struct.pack("=H", 5)}) + hop(3, {5: ip("10.0.0.1")})
    shown = parse_route(route({9: hops, 8: attribute(2, struct.pack("=I", 1400))}), NAMES)
    assert [one.more for one in shown] == [("mtu 1400", "encap seg6"), ("mtu 1400",)]


@pytest.mark.parametrize(
    ("body", "more"),
    [
        (route({4: 2}, tos=16), ("tos 0x10",)),
        (route({2: ip("fd00::"), 4: 2}, family=10, source=64), ("from fd00::/64",)),
        (route({8: attribute(2, struct.pack("=I", 1400)), 4: 2}), ("mtu 1400",)),
        (route({8: attribute(8, struct.pack("=I", 1400)), 4: 2}), ()),
        (route({21: struct.pack("=H", 5), 22: b"\x07", 4: 2}), ("encap seg6 07",)),
        (route({21: struct.pack("=H", 7), 22: b"\x07", 4: 2}), ("encap seg6local",)),
        (route({21: struct.pack("=H", 99), 22: b"\x07", 4: 2}), ("encap 99",)),
        (route({11: 5, 4: 2}), ("attribute 11 05000000",)),
        (route({6: 100, 7: ip("10.0.0.5"), 12: bytes(32), 20: b"\0", 30: 7, 4: 2}), ()),
    ],
    ids=["type of service", "by source", "MTU", "for speed", "wrapped", "wrapped, with counters",
         "wrapped in something new", "not understood", "what a reboot changes"],
)  # fmt: skip
def test_extra_route_attributes_are_kept_except_volatile_ones(
    body: bytes, more: tuple[str, ...]
) -> None:
    (found,) = parse_route(body, NAMES)
    assert found.more == more


@pytest.mark.parametrize(
    "body",
    [
        route({4: 2, 21: b"\x05"}),
        route({4: 2, 8: attribute(2, b"\x05")}),
        route({4: 2}, source=64),
        route({1: b"short", 4: 2}, length=24),
        route({4: b"\x02"}),
        route({5: b"", 4: 2}),
        route({18: b"\x0a", 4: 2}),
        route({18: struct.pack("=H", 99) + ip("10.0.0.1"), 4: 2}),
        route({9: b"\x08\0"}),
        route({9: struct.pack("=HBBi", 4, 0, 0, 2)}),
        route({9: struct.pack("=HBBi", 99, 0, 0, 2)}),
        route({4: 2})[:10],
    ],
)
def test_truncated_route_message_raises_error(body: bytes) -> None:
    with pytest.raises(OSError, match="cut short"):
        parse_route(body, NAMES)


# ---- rules and neighbours ------------------------------------------------------------------


def test_all_rule_attributes_are_parsed() -> None:
    found: Found = {
        6: 100,
        2: ip("10.1.0.0"),
        1: ip("10.2.0.0"),
        10: 0x200,
        16: 0xF00,
        3: b"eth0\0",
        15: 2004,
    }

    assert parse_rule(rule(found, source=24, to=16, table=252), NAMES) == (
        network_facts.RoutingRule(
            family=2,
            priority=100,
            source="10.1.0.0/24",
            destination="10.2.0.0/16",
            mark="0x200/0xf00",
            input_link="eth0",
            table=2004,
            action="lookup",
        ),
    )


def test_missing_rule_priority_defaults_to_zero() -> None:
    (found,) = parse_rule(rule({15: 255}), NAMES)

    assert (found.priority, found.table, found.mark, found.source) == (0, 255, "", "")


def test_rule_with_mask_but_no_fwmark_gets_fwmark_zero() -> None:
    assert parse_rule(rule({16: 0xF}), NAMES)[0].mark == "0x0/0xf"


@pytest.mark.parametrize(
    ("body", "more"),
    [
        (rule({14: 0xFFFFFFFF, 21: b"\x02"}), ()),
        (rule({14: 0}), ("suppress_prefixlength 0",)),
        (rule({}, flags=0x2), ("not",)),
        (rule({}, flags=0x8), ()),
        (rule({17: b"eth1\0"}, tos=16), ("tos 0x10", "oif eth1")),
        (rule({24: struct.pack("=HH", 80, 90), 29: b"\xff\xff"}), ("dport 80-90",)),
        (rule({77: b"\x07"}), ("attribute 77 07",)),
    ],
    ids=["what a kernel always shows", "suppressed", "inverted", "its link is gone", "leaving",
         "ports", "not understood"],
)  # fmt: skip
def test_extra_rule_attributes_are_kept_except_defaults(
    body: bytes, more: tuple[str, ...]
) -> None:
    (found,) = parse_rule(body, NAMES)
    assert found.more == more


def test_multicast_routing_rules_are_ignored() -> None:
    assert parse_rule(rule({}, family=128), NAMES) == ()


@pytest.mark.parametrize(
    ("number", "action"),
    [(1, "lookup"), (2, "goto 300"), (3, "nop"), (6, "blackhole"), (7, "unreachable"),
     (8, "prohibit"), (42, "action 42")],
)  # fmt: skip
def test_numeric_action_of_routing_rule_is_translated_to_its_name(
    number: int, action: str
) -> None:
    assert parse_rule(rule({4: 300}, action=number), NAMES)[0].action == action


@pytest.mark.parametrize(
    ("body", "expected"),
    [
        (neighbour({1: ip("10.0.0.9"), 2: b"\x02\0\0\0\0\x09"}), ["10.0.0.9 02:00:00:00:00:09"]),
        (neighbour({1: ip("fd00::9")}, family=10), ["fd00::9 "]),
        (neighbour({1: ip("10.0.0.9")}, state=0x02), []),
        (neighbour({1: ip("10.0.0.9")}, state=0x40), []),
        (neighbour({1: ip("10.0.0.9")}, index=9), []),
        (neighbour({2: b"\x02\0\0\0\0\x09"}, family=7), []),
    ],
    ids=["permanent", "without a MAC", "reachable", "no ARP", "its link went away", "a bridge's"],
)  # fmt: skip
def test_only_permanent_neighbours_are_read(body: bytes, expected: list[str]) -> None:
    assert [
        f"{one.address} {one.mac}" for one in read_with(NEIGHBOURS, body).neighbours
    ] == expected


# ---- the reading ---------------------------------------------------------------------------


class FakeNetlink:
    """Answers each request with the next of its answers; the last one is for good."""

    def __init__(self) -> None:
        self.answers: dict[object, list[list[bytes]]] = {
            LINK: [whole(link(2, b"eth0"), link(1, b"lo"))],
            ADDRESSES: [whole(address({2: ip("10.0.0.1")}))],
            ROUTES: [whole(route({4: 2}))],
            RULES: [whole(rule({}))],
            NEIGHBOURS: [whole(neighbour({1: ip("10.0.0.9")}))],
            FORWARDING: [whole(neighbour({1: ip("10.0.0.6")}, family=7))],
        }
        self.asked: list[object] = []

    def __call__(self, request: bytes) -> Iterator[bytes]:
        number, family = struct.unpack_from("=4xH10xB", request)
        subjects = (one for one in self.answers if isinstance(one, Subject))
        kind = next((s for s in subjects if (s.request, s.family) == (number, family)), number)
        self.asked.append(kind)
        answers = self.answers[kind]
        yield from answers.pop(0) if len(answers) > 1 else answers[0]


def whole(*bodies: bytes) -> list[bytes]:
    return [b"".join(message(16, body) for body in bodies), DONE]


TORN = [message(16, rule({6: 9}), INTERRUPTED), DONE]
HOST = Host(root=Path("/nowhere"), sleep=lambda _seconds: None)
NO_ATTACHMENTS: tuple[network_facts.AttachedBpfProgram, ...] = ()


def read(netlink: FakeNetlink) -> network_facts.Network:
    return read_network(HOST, NO_ATTACHMENTS, exchange=netlink)


def test_reading_the_network_fills_all_fields_and_dumps_links_last() -> None:
    netlink = FakeNetlink()

    network = read(netlink)

    assert [found.name for found in network.links] == ["eth0", "lo"]
    assert network.addresses == (
        network_facts.Address(link="eth0", address="10.0.0.1/24", scope=0),
    )
    assert network.routes == (a_route(),)
    assert network.neighbours == (
        network_facts.Neighbour(link="eth0", address="10.0.0.9", mac=""),
    )
    assert isinstance(network.rules, tuple)
    assert network.attachments == ()
    assert network.tunnels == (network_facts.Tunnel(link="eth0", address="10.0.0.6"),)
    assert set(netlink.asked) == set(netlink.answers)
    assert netlink.asked[-1] == LINK


def test_routes_are_returned_sorted() -> None:
    netlink = FakeNetlink()
    bodies = [
        route({4: index, 15: table}, protocol=protocol)
        for index in (2, 1)
        for table in (300, 20)
        for protocol in (80, 3)
    ]
    netlink.answers[ROUTES] = [whole(*bodies)]

    routes = read(netlink).routes

    assert list(routes) == sorted(routes)
    assert len(routes) == 8


@pytest.mark.parametrize(
    ("subject", "parts"),
    [
        (ADDRESSES, {"addresses"}),
        (ROUTES, {"routes", "gateways"}),
        (RULES, {"rules"}),
        (NEIGHBOURS, {"neighbours", "gateways"}),
        (FORWARDING, {"tunnels"}),
    ],
)
def test_failed_netlink_dump_makes_only_dependent_fields_unknown(
    subject: Subject, parts: set[str]
) -> None:
    netlink = FakeNetlink()
    netlink.answers[subject] = [[refusal(errno.EPERM)]]

    network = read(netlink)

    expected = {field.name: getattr(network, field.name) for field in fields(network)}
    unknown = {name: part for name, part in expected.items() if isinstance(part, Unknown)}
    del unknown["sysctls"]  # another reader's
    why = Unknown(f"netlink {subject.name}: Operation not permitted")
    assert unknown == dict.fromkeys(parts, why)


def test_default_gateway_reachability_comes_from_neighbour_state() -> None:
    netlink = FakeNetlink()
    defaults = (route({4: index, 5: ip(f"10.0.{index}.1")}) for index in (1, 2))
    other_table = route({4: 2, 5: ip("10.0.2.9")}, table=7)
    netlink.answers[ROUTES] = [whole(*defaults, other_table)]
    states = {"10.0.1.1": 0x20, "10.0.2.1": 0x04, "10.0.2.9": 0x02, "10.0.2.8": 0x80}
    netlink.answers[NEIGHBOURS] = [
        whole(
            *(
                neighbour({1: ip(name)}, index=int(name[5]), state=state)
                for name, state in states.items()
            )
        )
    ]

    assert read(netlink).gateways == (
        network_facts.Gateway(link="eth0", address="10.0.2.1", answers=True),
        network_facts.Gateway(link="lo", address="10.0.1.1", answers=False),
    )
    assert read(netlink).unanswered_links == ("lo",)


@pytest.mark.parametrize("state", [0x01, 0x02, 0x04, 0x08, 0x10, 0x20, 0x40, 0x80])
def test_only_a_confirmed_neighbour_shows_that_a_link_is_answered(state: int) -> None:
    netlink = FakeNetlink()
    netlink.answers[ROUTES] = [whole(route({4: 2, 5: ip("10.0.2.1")}))]
    netlink.answers[NEIGHBOURS] = [whole(neighbour({1: ip("10.0.2.9")}, index=2, state=state))]
    assert read(netlink).unanswered_links == (() if state == 0x02 else ("eth0",))


@pytest.mark.parametrize(
    "answer", [[refusal(errno.ENOBUFS)], whole(b"cut"), whole(link(2, b"eth0", {4: b""}))],
)  # fmt: skip
def test_failed_link_dump_makes_addresses_routes_and_neighbours_unknown(
    answer: list[bytes],
) -> None:
    netlink = FakeNetlink()
    netlink.answers[LINK] = [answer]

    network = read(netlink)

    assert isinstance(network.links, Unknown)
    assert isinstance(network.rules, tuple)
    assert network.addresses == network.routes == network.neighbours == network.links


def test_dump_interrupted_on_every_retry_is_unknown() -> None:
    netlink = FakeNetlink()
    netlink.answers[RULES] = [TORN]
    assert read(netlink).rules == Unknown("netlink rules, 5 tries: changed while it was read")


@pytest.mark.parametrize("subject", [LINK, ADDRESSES, NEIGHBOURS, FORWARDING])
def test_dump_is_retried_if_done_message_has_interrupted_flag(subject: object) -> None:
    netlink = FakeNetlink()
    netlink.answers[subject].insert(0, [message(3, bytes(4), INTERRUPTED)])
    assert read(netlink) == read(FakeNetlink())
    assert netlink.asked.count(subject) == 2


def test_netlink_timeout_makes_result_unknown() -> None:
    def silent(_request: bytes) -> Iterator[bytes]:
        raise TimeoutError("timed out")

    assert read_network(HOST, (), exchange=silent).rules == Unknown("netlink rules: timed out")


@pytest.mark.parametrize(
    ("content", "origin"),
    [("0\n", "permanent"), ("1\n", "random"), ("2\n", "stolen"), ("3\n", "set"), ("4\n", ""),
     ("", ""), (None, "")],
)  # fmt: skip
def test_origin_of_mac_address_is_read_from_sysfs(
    tmp_path: Path, content: str | None, origin: str
) -> None:
    place = tmp_path / "sys/class/net/eth0"
    place.mkdir(parents=True)
    if content is not None:
        (place / "addr_assign_type").write_text(content)

    links = read_network(Host(root=tmp_path), (), exchange=FakeNetlink()).links

    assert {one.name: one.mac_origin for one in links} == {"eth0": origin, "lo": ""}


def test_origin_of_mac_address_is_empty_if_sysfs_file_is_unreadable(tmp_path: Path) -> None:
    (tmp_path / "sys/class/net/eth0/addr_assign_type").mkdir(parents=True)

    links = read_network(Host(root=tmp_path), (), exchange=FakeNetlink()).links

    assert {one.mac_origin for one in links} == {""}


# ---- nexthop objects -----------------------------------------------------------------------


def next_hop(number: int, found: Found, family: int = 2) -> bytes:
    return struct.pack("=BBBBI", family, 0, 0, 0, 0) + attributes({1: number, **found})


OBJECTS = whole(
    next_hop(1, {5: 2, 6: ip("10.0.0.1")}),
    next_hop(2, {5: 1, 6: ip("fe80::1"), 7: struct.pack("=H", 5), 8: b"\x07"}, family=10),
    next_hop(3, {2: struct.pack("=IIII", 1, 0, 2, 0)}, family=0),
    next_hop(4, {4: b""}),
    next_hop(5, {2: struct.pack("=II", 99, 0)}, family=0),
)


@pytest.mark.parametrize(
    ("number", "expected"),
    [
        (1, [a_route(gateway="10.0.0.1")]),
        (2, [a_route(link="lo", gateway="fe80::1", more=("encap seg6 07",))]),
        (3, [
            a_route(gateway="10.0.0.1"),
            a_route(link="lo", gateway="fe80::1", more=("encap seg6 07",)),
        ]),
        (4, [a_route(link="")]),
        (5, []),
        (6, []),
    ],
    ids=["a gateway", "one of the other family", "a group", "a blackhole",
         "a group whose member went away", "it went away"],
)  # fmt: skip
def test_route_is_resolved_through_nexthop_object(
    number: int, expected: list[network_facts.Route]
) -> None:
    netlink = FakeNetlink()
    netlink.answers[ROUTES] = [whole(route({30: number}), route({30: number}, table=7))]
    netlink.answers[NEXT_HOPS] = [OBJECTS]
    assert [one for one in read(netlink).routes if one.table == 254] == expected
    assert netlink.asked.count(NEXT_HOPS) == 1


def test_nexthop_objects_are_not_queried_if_route_includes_gateway() -> None:
    netlink = FakeNetlink()
    netlink.answers[NEXT_HOPS] = [OBJECTS]
    netlink.answers[ROUTES] = [whole(route({30: 1, 4: 2, 5: ip("10.0.0.1")}))]
    assert read(netlink).routes == (a_route(gateway="10.0.0.1"),)
    assert NEXT_HOPS not in netlink.asked


def test_failed_nexthop_dump_makes_routes_unknown() -> None:
    netlink = FakeNetlink()
    netlink.answers[ROUTES] = [whole(route({30: 1}))]
    netlink.answers[NEXT_HOPS] = [[refusal(errno.EPERM)]]
    assert read(netlink).routes == Unknown("netlink routes: Operation not permitted")
