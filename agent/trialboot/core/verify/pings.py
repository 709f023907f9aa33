"""Pings from the node to its own pods and to other nodes' tunnels, judged by earlier boots.

Kubernetes requires that the kubelet can reach each pod of its node, regardless of network
policies. So if no pod answers any more, something is broken, unless the node has different pods
now.
"""

from collections.abc import Iterable
from ipaddress import ip_address, ip_network
from typing import Final

from trialboot.core.dataclass import dataclass
from trialboot.core.facts import Unknown
from trialboot.core.language import Word
from trialboot.core.verify.facts import Network

_PREFIX: Final = "ping "
"""The prefix that distinguishes a stored ping from a stored target of the active proof."""
_TUNNELS: Final = frozenset({"vxlan", "geneve"})
_ENOUGH_NODES: Final = 2
"""How many known nodes must be silent for a failure. A single one may be down itself."""


class Group(Word):
    """What is pinged. The values are used in the reasons."""

    PODS = "pod of this node"
    NODES = "tunnel of another node"


OTHER_NODES: Final = tuple(f"{Group.NODES} over {family}" for family in ("IPv4", "IPv6"))
"""The kinds of pings that may fail because the other nodes are down, as verdicts name them."""
_STORED: Final = {Group.PODS: "pods", Group.NODES: "nodes"}
"""Names on disk, which never change."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Ping:
    """One pod or node that was pinged, and whether it has answered."""

    group: Group
    family: str
    """`IPv4` or `IPv6`."""
    names: tuple[str, ...]
    """What identifies it on another boot: the programs that run in a pod, or a node's address."""
    answered: bool


def tunnel_ends(network: Network) -> tuple[str, ...]:
    """Return the addresses of other nodes that are reachable only through a tunnel.

    flannel and Calico route each node's pods via the tunnel's address on that node, which is
    inside that node's pod network. A gateway outside that network is reached without the tunnel.
    """
    links, routes, own = network.links, network.routes, network.addresses
    if isinstance(links, Unknown) or isinstance(routes, Unknown) or isinstance(own, Unknown):
        return ()
    tunnels = {link.name for link in links if link.kind in _TUNNELS}
    ours = {address.address.partition("/")[0] for address in own}
    ends = {
        route.gateway
        for route in routes
        if route.link in tunnels and route.gateway and route.destination != "default"
        if ip_address(route.gateway) in ip_network(route.destination)
    }
    return tuple(sorted(ends - ours))


def judge_pings(
    pings: Iterable[Ping], before: tuple[str, ...] | Unknown | None
) -> tuple[list[str], list[str], list[str]]:
    """Return what failed, what is undecided, and notes.

    A group fails only if nothing in it answers, and the same pods or nodes answered on the last
    sound boot.
    """
    failed, undecided, notes = [], [], []
    for (group, family), asked in _grouped(pings).items():
        if any(ping.answered for ping in asked):
            continue
        words = f"no {group} answers a ping over {family} ({_counted(asked)})"
        if isinstance(before, Unknown):
            undecided.append(f"{words}; whether one did before is not known: {before.why}")
            continue
        equals = [ping for ping in asked if not set(_lines(ping)).isdisjoint(before or ())]
        if len(equals) < (_ENOUGH_NODES if group is Group.NODES else 1):
            notes.append(f"{words}; too little is known of them from before")
        else:
            failed.append(f"{words}; known ones did on the last sound boot")
    return failed, undecided, notes


def remembered_pings(pings: Iterable[Ping], before: tuple[str, ...]) -> tuple[str, ...]:
    """Return a line for each name that answered on a sound boot, and was never silent in it.

    The earlier lines of a group are kept while the group has no members, as on a drained node.
    """
    groups = _grouped(pings)
    kept = [
        line
        for line in before
        if is_ping(line) and not any(line.startswith(_line_prefix(*group)) for group in groups)
    ]
    for asked in groups.values():
        silent = {line for ping in asked if not ping.answered for line in _lines(ping)}
        answered = {line for ping in asked if ping.answered for line in _lines(ping)}
        kept += answered - silent
    return tuple(kept)


def is_ping(line: str) -> bool:
    """Return whether a stored line is about a ping, not about a target of the operator's."""
    return line.startswith(_PREFIX)


def _grouped(pings: Iterable[Ping]) -> dict[tuple[Group, str], list[Ping]]:
    groups: dict[tuple[Group, str], list[Ping]] = {}
    for ping in pings:
        groups.setdefault((ping.group, ping.family), []).append(ping)
    return groups


def _line_prefix(group: Group, family: str) -> str:
    return f"{_PREFIX}{_STORED[group]} {family} "


def _lines(ping: Ping) -> list[str]:
    return [f"{_line_prefix(ping.group, ping.family)}{name}" for name in ping.names]


def _counted(asked: list[Ping]) -> str:
    names = ", ".join(sorted({name for ping in asked for name in ping.names[:1]}))
    return f"{len(asked)} asked: {names}" if names else f"{len(asked)} asked"
