"""What trialboot decodes by hand agrees with pyroute2's `IPRoute`: routes, rules, tc filters."""

import socket
import struct
import warnings
from collections.abc import Callable, Iterator
from typing import Any

import pytest

from tests.host import bpf_loader
from tests.host.bpf_loader import ProgType, TcParent
from tests.host.conftest import Inside, sh
from trialboot.core.basic_host_facts import Unknown
from trialboot.host.host import Host
from trialboot.host.kernel import bpf
from trialboot.host.network import netlink
from trialboot.readers import ebpf
from trialboot.readers.links_and_routes import read_network

with warnings.catch_warnings():
    # The pyroute2 of Ubuntu 22.04 uses deprecated Python features.
    warnings.simplefilter("ignore", DeprecationWarning)
    from pyroute2 import IPRoute
    from pyroute2.netlink.rtnl import rt_type

pytestmark = pytest.mark.host

FAMILIES = (socket.AF_INET, socket.AF_INET6)
TCA_BPF_ID = 11
NETWORK = """
ip link add eth0 type veth peer name eth1
ip addr add 10.1.0.1/24 dev eth0
ip addr add fd00::1/64 dev eth0 nodad
ip link set eth0 addrgenmode none up
ip route add default via 10.1.0.2
ip route add 10.9.0.0/16 nexthop via 10.1.0.2 nexthop via 10.1.0.3
ip route add 10.7.0.0/16 dev eth0 table 500 proto 80
ip route add blackhole 10.8.0.0/26 proto 80
ip route add unreachable 10.8.1.0/26
ip route add local 10.6.0.0/16 dev lo
ip route add default via fd00::2
ip route add fd01::/64 nexthop via fd00::2 nexthop via fd00::3
ip rule add from 10.1.0.0/24 to 10.2.0.0/16 fwmark 0x200/0xf00 iif eth0 table 500 pref 9
ip -6 rule add from fd00::/8 table 7 pref 77
"""


def dump(request: Callable[[Any], Any]) -> list[Any]:
    with IPRoute() as library:
        return list(request(library))


def prefix(address: str | None, length: int) -> str:
    return f"{address}/{length}" if length else ""


def library_routes() -> Iterator[tuple[object, ...]]:
    """Yield one row for each hop, without the routes that the kernel derives from addresses."""
    for route in dump(lambda ip: [one for f in FAMILIES for one in ip.get_routes(family=f)]):
        table = route.get_attr("RTA_TABLE")
        if (table, route["proto"]) == (255, 2):
            continue
        destination = prefix(route.get_attr("RTA_DST"), route["dst_len"]) or "default"
        for hop in route.get_attr("RTA_MULTIPATH") or [route]:
            index = hop.get_attr("RTA_OIF") if hop is route else hop["oif"]
            link = socket.if_indextoname(index) if index else ""
            way = (link, hop.get_attr("RTA_GATEWAY", ""), route["proto"], rt_type[route["type"]])
            yield (route["family"], destination, table, *way)


def library_rules() -> Iterator[tuple[object, ...]]:
    for rule in dump(lambda ip: [one for f in FAMILIES for one in ip.get_rules(family=f)]):
        mark, mask = rule.get_attr("FRA_FWMARK"), rule.get_attr("FRA_FWMASK")
        yield (
            rule["family"],
            rule.get_attr("FRA_PRIORITY", 0),
            prefix(rule.get_attr("FRA_SRC"), rule["src_len"]),
            prefix(rule.get_attr("FRA_DST"), rule["dst_len"]),
            f"{mark:#x}/{mask:#x}" if mark else "",
            rule.get_attr("FRA_IIFNAME", ""),
            rule.get_attr("FRA_TABLE"),
        )


def test_routes_agree_with_pyroute2(inside: Inside) -> None:
    def read() -> tuple[Any, Any]:
        sh(NETWORK)
        return read_network(Host(), Unknown("not asked")).routes, sorted(library_routes())

    routes, expected = inside(read)
    rows = [
        (r.family, r.destination, r.table, r.link, r.gateway, r.protocol, r.kind) for r in routes
    ]
    assert sorted(rows) == expected
    assert len(rows) >= 12


def test_rules_agree_with_pyroute2(inside: Inside) -> None:
    def read() -> tuple[Any, Any]:
        sh(NETWORK)
        return read_network(Host(), Unknown("not asked")).rules, sorted(library_rules())

    rules, expected = inside(read)
    rows = [
        (r.family, r.priority, r.source, r.destination, r.mark, r.input_link, r.table)
        for r in rules
    ]
    assert sorted(rows) == expected
    assert len(rows) == 7


def library_filters(index: int, parent: int) -> Iterator[tuple[int, str]]:
    """Yield program id and name of each filter. pyroute2 finds the id, but does not decode it."""
    for found in dump(lambda ip: ip.get_filters(index, parent=parent)):
        if options := found.get_attr("TCA_OPTIONS"):
            cells = (slot.nla for slot in options["attrs"])
            raw = (struct.unpack_from("=2xHI", cell.data, cell.offset) for cell in cells)
            yield dict(raw)[TCA_BPF_ID], options.get_attr("TCA_BPF_NAME")


def test_tc_filters_agree_with_pyroute2(inside: Inside) -> None:
    def read() -> tuple[Any, Any]:
        sh("ip link add eth0 type veth peer name eth1")
        index, kind = socket.if_nametoindex("eth0"), ProgType.SCHED_CLS
        bpf_loader.tc_clsact(index)
        for parent in TcParent:
            program = bpf_loader.prog_load(kind, bpf_loader.TINY[kind], "program")
            bpf_loader.tc_attach(index, parent, program, parent.name)
        kernel = ebpf._KernelAccess(bpf.bpf, netlink.send_and_receive, Host().sleep)
        return (
            [
                one
                for parent in TcParent
                for one in ebpf._read_tc_bpf_filters(kernel, index, parent)
            ],
            [one for parent in TcParent for one in library_filters(index, int(parent))],
        )

    filters, expected = inside(read)
    assert filters == expected
    assert [name for _, name in filters] == ["INGRESS", "EGRESS"]
