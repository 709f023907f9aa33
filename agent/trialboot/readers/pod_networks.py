"""Reads the pods of this node, and how each is connected, without entering any of them.

/proc/PID/net shows a process's network namespace to every user (proc_pid_net(5)).
"""

import re
import socket
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from ipaddress import IPv4Address, IPv4Network, IPv6Address
from itertools import islice
from typing import Final, TypeAlias

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import HostError
from trialboot.core.sample.cni_profiles import NODE_DEVICES, classify_pod_link
from trialboot.core.sample.network_facts import Link
from trialboot.host.host import Host
from trialboot.host.network.netlink import read_network_namespace_id, send_and_receive
from trialboot.host.network.netns import (
    Namespace,
    own_network_namespace_inode,
    read_process_network_namespace,
)
from trialboot.host.processes import list_pids

HostEnds: TypeAlias = Mapping[int, tuple[str, int]]
"""The host's ends of pod links: (name, index of the other end) by the other end's namespace.

The key is the id that the kernel gave that namespace in ours. Indexes alone are not enough: they
also match the pods of a nested node.
"""

_MAX_NAMESPACES: Final = 512
_MAX_PROCESSES: Final = 16  # per namespace, whose names are read
_HOLDER: Final = "pause"
_REJECT: Final = 0x200  # RTF_REJECT
_UNPROVEN: Final = 0x08 | 0x40  # IFA_F_DADFAILED, IFA_F_TENTATIVE
_LOCAL: Final = re.compile(r"\|-- (\S+)\n(?: +/.*\n)*? +/32 host LOCAL")
_NAMED: Final = re.compile(r"^(\d+)\t(\S+?) *:", re.MULTILINE)


@dataclass(frozen=True, slots=True, kw_only=True)
class PodNetworkEndpoint:
    """One namespace on the pod network of this node."""

    kind: str
    """The class of its link, such as `lxc*`; for a CNI's own endpoint its name: `lxc_health`."""
    link: str
    """The host's end."""
    index: int
    """Index of the link's other end, inside the pod."""
    gateway: str
    """Gateway of its default route; empty if the route has none."""
    namespace: Namespace
    """The namespace, with the pid of a container's process if there is one."""
    addresses: tuple[str, ...] = ()
    """The pod's first IPv4 and first IPv6 address on this link."""
    programs: tuple[str, ...] = ()
    """Names of its processes, except `pause`, which only holds the pod's namespaces."""


def read_pod_network_endpoints(
    host: Host, links: Iterable[Link] | Unknown
) -> tuple[PodNetworkEndpoint, ...] | Unknown:
    """Read the pods; a CNI's own endpoint comes first, because no network policy applies to it."""
    if isinstance(links, Unknown):
        return Unknown(f"pods: {links.why}")
    ends = find_host_ends_of_pod_links(links)
    try:
        namespaces = _group_processes_by_netns(host) if ends else {}
        readings = (
            _read_pod_network_endpoint(host, processes, ends) for processes in namespaces.values()
        )
        pods = [pod for pod in islice(readings, _MAX_NAMESPACES) if pod]
    except OSError as error:
        return Unknown(f"pods: {error.strerror or error}")
    except HostError as error:
        return Unknown(f"pods: {error}")
    return tuple(sorted(pods, key=lambda pod: (pod.link not in NODE_DEVICES, pod.link)))


def find_host_ends_of_pod_links(links: Iterable[Link]) -> HostEnds:
    """Return the host's ends of the links whose other end is in the namespace of a pod."""
    return {
        link.other_end[0]: (link.name, link.other_end[1])
        for link in links
        if link.other_end and (link.name in NODE_DEVICES or classify_pod_link(link.name))
    }


def parse_default_gateway(routes: str, routes6: str) -> str:
    """Return the gateway of the first default route that has one; empty if none has.

    The arguments are the contents of /proc/net/route and /proc/net/ipv6_route.
    """
    for _, network, hop in _parse_ipv4_routes(routes):
        if int(hop) and not network.prefixlen:
            return str(hop)
    for row in routes6.splitlines():
        _, length, _, _, gateway, _, _, _, flags, _ = row.split()
        if int(gateway, 16) and length == "00" and not int(flags, 16) & _REJECT:
            return str(IPv6Address(int(gateway, 16)))
    return ""


def parse_first_ipv4_address(local: str, routes: str, links: str, index: int) -> str:
    """Return the first IPv4 address that a link gives its namespace; empty if it gives none.

    /proc/net/fib_trie names no links, so addresses in the network of another link are left out.
    The other texts are the contents of /proc/net/route and /proc/net/igmp.
    """
    name = dict(_NAMED.findall(links)).get(str(index))
    others = [
        network
        for link, network, _ in _parse_ipv4_routes(routes)
        if network.prefixlen and link != name
    ]
    for address in map(IPv4Address, dict.fromkeys(_LOCAL.findall(local))):
        if not address.is_loopback and not any(address in network for network in others):
            return str(address)
    return ""


def parse_first_global_ipv6_address(addresses: str, index: int) -> str:
    """Return the first global IPv6 address that a link has and may use, by /proc/net/if_inet6."""
    for row in addresses.splitlines():
        address, link, _, scope, flags, _ = row.split()
        if int(link, 16) == index and scope == "00" and not int(flags, 16) & _UNPROVEN:
            return str(IPv6Address(int(address, 16)))
    return ""


def _parse_ipv4_routes(table: str) -> Iterator[tuple[str, IPv4Network, IPv4Address]]:
    """Yield link, network and gateway of each IPv4 route that is not a reject route."""
    for row in table.splitlines()[1:]:
        link, destination, gateway, flags, _, _, _, mask = row.split()[:8]
        if not int(flags, 16) & _REJECT:
            numbers = (socket.ntohl(int(one, 16)) for one in (destination, mask, gateway))
            first, bits, hop = map(IPv4Address, numbers)
            yield link, IPv4Network(f"{first}/{bits}"), hop


def _group_processes_by_netns(host: Host) -> dict[int, list[Namespace]]:
    """Return the processes of each network namespace except ours, by the namespace's inode."""
    namespaces: dict[int, list[Namespace]] = {}
    for pid in list_pids(host):
        with suppress(FileNotFoundError, ProcessLookupError):  # the process has ended
            namespace = read_process_network_namespace(host, pid)
            namespaces.setdefault(namespace.inode, []).append(namespace)
    namespaces.pop(own_network_namespace_inode(host), None)
    return namespaces


def _read_pod_network_endpoint(
    host: Host, processes: Sequence[Namespace], ends: HostEnds
) -> PodNetworkEndpoint | None:
    """Read the pod of one namespace; None if it belongs to no pod, or no longer exists."""
    try:
        number = read_network_namespace_id(send_and_receive, processes[0].pid)
    except ProcessLookupError:
        return None
    if number is None or number not in ends:
        return None
    link, index = ends[number]
    names = _read_process_names(host, processes)
    namespace = next((one for one, name in names.items() if name != _HOLDER), processes[0])

    def read_table(table: str) -> str:
        with suppress(HostError):  # the process has ended, or there is no IPv6
            return host.read_text(f"/proc/{namespace.pid}/net/{table}")
        return ""

    routes = read_table("route")
    addresses = (
        parse_first_ipv4_address(read_table("fib_trie"), routes, read_table("igmp"), index),
        parse_first_global_ipv6_address(read_table("if_inet6"), index),
    )
    return PodNetworkEndpoint(
        kind=classify_pod_link(link) or link,
        link=link,
        index=index,
        gateway=parse_default_gateway(routes, read_table("ipv6_route")),
        namespace=namespace,
        addresses=tuple(filter(None, addresses)),
        programs=tuple(dict.fromkeys(name for name in names.values() if name != _HOLDER)),
    )


def _read_process_names(host: Host, processes: Sequence[Namespace]) -> dict[Namespace, str]:
    names = {}
    for process in processes[:_MAX_PROCESSES]:
        with suppress(HostError):  # it has ended
            name = host.read_text(f"/proc/{process.pid}/comm").rstrip("\n")
            names[process] = "".join(c if c.isprintable() else "?" for c in name)
    return names
