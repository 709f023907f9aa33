"""The rules of a policy controller, read from a real kernel."""

import os
import socket
import struct
from functools import partial

import pytest

from tests.host.conftest import Inside, sh
from trialboot.core.facts import Unknown
from trialboot.host import netlink
from trialboot.host.door import Host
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


@pytest.mark.parametrize("table", ["ip kube-router-filter-ipv4", "ip6 kube-router-filter-ipv6"])
def test_controller_is_known_in_its_nftables_mode(inside: Inside, table: str) -> None:
    def read() -> object:
        sh(f"nft add table {table}")
        sh(f"nft add chain {table} KUBE-ROUTER-FORWARD")
        return read_policy_enforcers(Host())

    assert inside(read) == ("kube-router",)


def test_rules_are_unknown_without_the_right_to_read_them(inside: Inside) -> None:
    def read() -> object:
        os.setuid(65534)
        return read_policy_enforcers(Host())

    assert inside(read) == Unknown("netlink netfilter: Operation not permitted")
