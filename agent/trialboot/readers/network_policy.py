"""Reads whether the rules of kube-router's policy controller, which k3s embeds, are in the kernel.

Its chain exists even without a policy, but netlink shows it only with iptables-nft, or in the
tables of its nftables mode. Its ipsets show with iptables-legacy too, as soon as the cluster has a
policy. Layouts: linux/netfilter/nf_tables.h and linux/netfilter/ipset/ip_set.h.
"""

import errno
import socket
import struct
from collections.abc import Callable
from functools import partial
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.host.host import Host
from trialboot.host.network import netlink

_NETFILTER: Final = partial(netlink.send_and_receive, protocol=12)  # NETLINK_NETFILTER
_GET_CHAIN: Final = 10 << 8 | 4  # NFNL_SUBSYS_NFTABLES, NFT_MSG_GETCHAIN
_LIST_SETS: Final = 6 << 8 | 7  # NFNL_SUBSYS_IPSET, IPSET_CMD_LIST
_ABSENT: Final = frozenset({errno.ENOENT, errno.EINVAL, errno.EPROTONOSUPPORT, errno.EAFNOSUPPORT})
"""The errors for a missing chain, and for a kernel that lacks the whole subsystem."""


def read_policy_enforcers(
    host: Host, *, exchange: netlink.Netlink = _NETFILTER
) -> tuple[str, ...] | Unknown:
    """Return the names of the policy controllers whose rules are in this network namespace."""
    questions: tuple[Callable[[], bool], ...] = (
        partial(_has_chain, exchange, socket.AF_INET),
        partial(_has_chain, exchange, socket.AF_INET6),
        partial(_has_chain, exchange, socket.AF_INET, b"kube-router-filter-ipv4\0"),
        partial(_has_chain, exchange, socket.AF_INET6, b"kube-router-filter-ipv6\0"),
        partial(_has_sets, exchange, host),
    )
    for is_there in questions:
        try:
            if is_there():
                return ("kube-router",)
        except OSError as error:  # noqa: PERF203  each question may fail alone
            if error.errno not in _ABSENT:
                return Unknown(f"netlink netfilter: {error.strerror or error}")
    return ()


def _has_chain(exchange: netlink.Netlink, family: int, table: bytes = b"filter\0") -> bool:
    request = _encode_request(family, {1: table, 3: b"KUBE-ROUTER-FORWARD\0"})  # table, name
    return bool(netlink.request_with_ack(exchange, _GET_CHAIN, request))


def _has_sets(exchange: netlink.Netlink, host: Host) -> bool:
    if not host.exists("/sys/module/ip_set"):  # the question would load the module
        return False
    # IPSET_ATTR_PROTOCOL, and IPSET_ATTR_FLAGS in network order: IPSET_FLAG_LIST_SETNAME
    request = _encode_request(socket.AF_INET, {1: b"\6", 0x4006: struct.pack("!I", 2)})
    sets = netlink.request_dump(exchange, _LIST_SETS, request, host.sleep)
    names = (netlink.parse_attributes(one, 4).get(2, b"") for one in sets)
    return any(name.removeprefix(b"inet6:").startswith(b"KUBE-DST-") for name in names)


def _encode_request(family: int, attributes: netlink.Attributes) -> bytes:
    return struct.pack("B3x", family) + b"".join(
        struct.pack("=HH", 4 + len(value), kind) + value + bytes(-len(value) % 4)
        for kind, value in attributes.items()
    )
