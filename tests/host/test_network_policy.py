"""The rules of a policy controller, read from a real kernel."""

import os
import socket
import struct
from functools import partial

import pytest

from tests.host.conftest import Inside, sh
from trialboot.core.basic_host_facts import Unknown
from trialboot.host.host import Host
from trialboot.host.network import netlink
from trialboot.readers.network_policy import read_policy_enforcers

pytestmark = pytest.mark.host


def create_set(name: str) -> None:
    """Do what «ipset create NAME hash:ip» does."""
    values = (b"\6", name.encode() + b"\0", b"hash:ip\0", b"\0", bytes([socket.AF_INET]))
    body = b"".join(
        struct.pack("=HH", 4 + len(value), kind) + value + bytes(-len(value) % 4)
        for kind, value in enumerate(values, 1)
    )
    netlink.request_with_ack(
        partial(netlink.send_and_receive, protocol=12), 0x602, bytes(4) + body
    )


def create_chain(family: int, table: str, chain: str) -> None:
    """Do what «nft add table» and «nft add chain» do, in one batch."""

    def message(kind: int, names: dict[int, str]) -> bytes:
        body = struct.pack("!BxH", family, 10) + b"".join(
            struct.pack("=HH", 5 + len(name), key) + name.encode() + bytes(4 - len(name) % 4)
            for key, name in names.items()
        )
        return struct.pack("=IHHII", 16 + len(body), kind, 0x401, 0, 0) + body

    batch = ((16, {}), (0xA00, {1: table}), (0xA03, {1: table, 3: chain}), (17, {}))
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, 12) as line:
        line.send(b"".join(message(*each) for each in batch))


@pytest.mark.parametrize(
    ("commands", "ipset", "enforcers"),
    [
        ("", "", ()),
        ("iptables-nft -N KUBE-FORWARD", "KUBE-CLUSTER-IP", ()),
        ("iptables-nft -N KUBE-ROUTER-FORWARD", "", ("kube-router",)),
        ("ip6tables-nft -N KUBE-ROUTER-FORWARD", "", ("kube-router",)),
        ("iptables-legacy -N KUBE-ROUTER-FORWARD", "KUBE-DST-ABC", ("kube-router",)),
    ],
)
def test_controller_is_known_by_its_chain_or_sets(
    inside: Inside, commands: str, ipset: str, enforcers: tuple[str, ...]
) -> None:
    def read() -> object:
        sh(commands)
        if ipset:
            create_set(ipset)
        return read_policy_enforcers(Host())

    assert inside(read) == enforcers


@pytest.mark.parametrize(("family", "version"), [(socket.AF_INET, 4), (socket.AF_INET6, 6)])
def test_controller_is_known_in_its_nftables_mode(inside: Inside, family, version) -> None:
    def read() -> object:
        create_chain(family, f"kube-router-filter-ipv{version}", "KUBE-ROUTER-FORWARD")
        return read_policy_enforcers(Host())

    assert inside(read) == ("kube-router",)


def test_rules_are_unknown_without_the_right_to_read_them(inside: Inside) -> None:
    def read() -> object:
        os.setuid(65534)
        return read_policy_enforcers(Host())

    assert inside(read) == Unknown("netlink netfilter: Operation not permitted")
