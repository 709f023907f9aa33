"""Judges the node's pings by those of the last sound boot.

A ping is any packet that asks for an answer: an ICMP echo, a TCP connection, a DNS query or a
knock. `ping_plan.py` and `knock_plan.py` decide which are sent.

Pings are judged in groups. A group fails only if none of its members on one path answers, although
known ones did before.
"""

import re
from collections.abc import Collection, Iterable, Iterator
from dataclasses import dataclass, replace
from typing import Final, NamedTuple

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.python_compat import TextEnum

_PREFIX: Final = "ping "
"""The prefix that distinguishes a stored ping from a stored target of the active proof."""
FAMILIES: Final = ("IPv4", "IPv6")
_ADDRESS: Final = re.compile(r"[0-9.]+|.*:.*")
_MAX_NAMES: Final = 4
"""How many members a sentence names."""


class PingGroup(TextEnum):
    """What is pinged. The values are stored in `proof.json`."""

    PODS = "pod of this node"
    NODES = "tunnel of another node"
    FULL_SIZE = "full-size packet"
    API = "API Service"
    DNS = "cluster DNS"
    EGRESS = "egress"
    POD_API = "API Service from the pod network"
    POD_NODES = "other nodes from the pod network"
    LOAD_BALANCERS = "LoadBalancer address"
    ANNOUNCEMENTS = "announcement of a LoadBalancer address"
    NODE_PORTS = "NodePort"
    HOST_PORTS = "hostPort"
    WEB_PORTS = "web port of the host"


class _PingGroupSpec(NamedTuple):
    """How a group is stored, named and judged."""

    stored: str
    """Its name in `reached.json`, which never changes."""
    title: str
    """Its name in the baseline. The operator's `ignore` refers to it, so it never changes."""
    silence: str
    """The sentence for a group in which nothing answers."""
    enough: int = 1
    """How many known members must be silent for a failure."""


_RULES: Final = {
    PingGroup.PODS: _PingGroupSpec("pods", "own pods", "no pod of this node answers a ping"),
    # A single node may be down itself, or broken.
    PingGroup.NODES: _PingGroupSpec(
        "nodes", "other nodes", "no pod network of another node answers", enough=2
    ),
    PingGroup.FULL_SIZE: _PingGroupSpec(
        "full-size", "full MTU", "other nodes answer small packets, but none of the full MTU"
    ),
    PingGroup.API: _PingGroupSpec(
        "api", "API Service", "the API server's Service does not connect"
    ),
    PingGroup.DNS: _PingGroupSpec("dns", "cluster DNS", "the cluster's DNS does not answer"),
    PingGroup.EGRESS: _PingGroupSpec(
        "egress",
        "pod egress",
        "packets from the pod network get no answer from outside, though the node's own do",
    ),
    PingGroup.POD_API: _PingGroupSpec(
        "pod-api",
        "API Service from pods",
        "the API server's Service does not connect from the pod network",
    ),
    PingGroup.POD_NODES: _PingGroupSpec(
        "pod-nodes", "other nodes from pods", "other nodes answer this node, but not its pods"
    ),
    PingGroup.LOAD_BALANCERS: _PingGroupSpec(
        "load-balancers", "LoadBalancers", "clients get no answer from a LoadBalancer address"
    ),
    PingGroup.ANNOUNCEMENTS: _PingGroupSpec(
        "announcements", "announced addresses", "no node announces a LoadBalancer address"
    ),
    PingGroup.NODE_PORTS: _PingGroupSpec(
        "node-ports", "NodePorts", "clients get no answer from a NodePort"
    ),
    PingGroup.HOST_PORTS: _PingGroupSpec(
        "host-ports", "hostPorts", "clients get no answer from a hostPort"
    ),
    PingGroup.WEB_PORTS: _PingGroupSpec(
        "web-ports", "web ports", "clients get no answer from a pod in the host's network"
    ),
}
_PORTS: Final = (
    *(PingGroup.LOAD_BALANCERS, PingGroup.NODE_PORTS),
    *(PingGroup.HOST_PORTS, PingGroup.WEB_PORTS),
)
KNOCKED: Final = (*_PORTS, PingGroup.ANNOUNCEMENTS)
OWED_ONCE: Final = (*KNOCKED, PingGroup.POD_NODES)
"""The groups that people close on purpose, with a firewall or a network policy.

A member is owed only until it has answered once after a boot or a package run. If it falls silent
later, its line is dropped with a note.
"""
_MAX_ABSENT: Final = 32
"""How many lines of ports are kept in a group although they were not asked."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Ping:
    """One member of a group that was pinged, and whether it has answered."""

    group: PingGroup
    family: str
    """`IPv4` or `IPv6`."""
    names: tuple[str, ...]
    """What identifies it on another boot, such as the programs in a pod, or a node's address.

    Sentences use the first name.
    """
    answered: bool
    why: str = ""
    """The address that was tried and its error, if the names do not tell the address."""
    do_backends_answer: bool = False
    """It went to a Service and was lost, but the Service's pods answer at their own addresses."""
    has_lost_route: bool = False
    """It went to a node that is known to be up, and this node has lost its routes to others."""
    path: str = ""
    """Members on another path through the node, such as a second link, fail by themselves."""


def baseline_name_of_ping_group(group: PingGroup, family: str) -> str:
    """Return how the baseline, `ignore` and `Check.broken` name a group."""
    return f"reach: {_RULES[group].title} over {family}"


def baseline_names_of_ping_groups(*groups: PingGroup) -> tuple[str, ...]:
    """Return the subjects of groups, for both address families."""
    return tuple(
        baseline_name_of_ping_group(group, family) for group in groups for family in FAMILIES
    )


OTHER_NODES: Final = baseline_names_of_ping_groups(PingGroup.NODES)
"""The subjects that may fail because the other nodes are down."""
DNS_PODS: Final = "DNS pods"
"""A name that all DNS pods on other nodes share, because they move between nodes."""


def ping_groups_of_nodes_maybe_down(pings: Iterable[Ping]) -> tuple[str, ...]:
    """Return the subjects of the other nodes, unless a ready DNS pod shows that one is up."""
    return () if any(DNS_PODS in ping.names for ping in pings) else OTHER_NODES


def ping_groups_lost_on_this_node(pings: Iterable[Ping]) -> tuple[str, ...]:
    """Return the subjects of the Services whose pods answer, so that only this node can fail."""
    lost = (ping for ping in pings if ping.do_backends_answer)
    return tuple(baseline_name_of_ping_group(ping.group, ping.family) for ping in lost)


def mark_pings_with_lost_route(pings: Iterable[Ping], faults: Collection[str]) -> tuple[Ping, ...]:
    """Return the pings with `has_lost_route`; `faults` are the other checks' broken subjects.

    Between only two nodes, silence alone does not show which of them is broken.
    """

    def mark(ping: Ping) -> Ping:
        is_lost = any(one.startswith(f"remote routes: {ping.family} ") for one in faults)
        return replace(ping, has_lost_route=is_lost and DNS_PODS in ping.names)

    return tuple(map(mark, pings))


def is_ping_failure_possibly_external(subject: str) -> bool:
    """Return whether a group of pings can fail on a node that works, for a cause outside it.

    A node that reaches no other node that is up, or whose pods have no way out, cannot do its
    work. The API server's Service is tried only while the server itself answers.
    """
    return subject in baseline_names_of_ping_groups(PingGroup.DNS, PingGroup.FULL_SIZE, *OWED_ONCE)


def is_any_loss_on_this_node(reasons: Iterable[str]) -> bool:
    """Return whether a verdict has silence whose control has answered, so that no outage fits."""
    sentences = tuple(_RULES[group].silence for group in (*_PORTS, PingGroup.POD_NODES))
    return any(reason.startswith(sentences) for reason in reasons)


def list_owed_lines(before: tuple[str, ...], answered: Collection[str]) -> tuple[str, ...]:
    """Return the stored lines without those of `OWED_ONCE` that have `answered` since."""
    prefixes = tuple(_baseline_line_prefix(x, family) for x in OWED_ONCE for family in FAMILIES)
    return tuple(line for line in before if not (line in answered and line.startswith(prefixes)))


def collect_answered_lines(pings: Iterable[Ping]) -> set[str]:
    """Return the lines of the pings that have answered."""
    return {line for ping in pings if ping.answered for line in _baseline_lines(ping)}


def judge_pings(
    pings: Iterable[Ping], before: tuple[str, ...] | Unknown | None
) -> tuple[list[str], list[str], list[str]]:
    """Return what failed, what is undecided, and notes.

    A group fails only if nothing in it answers, and enough of the same members answered on the
    last sound boot.
    """
    failed, undecided, notes = [], [], []
    paths: dict[tuple[PingGroup, str, str], list[Ping]] = {}
    for ping in pings:
        paths.setdefault((ping.group, ping.family, ping.path), []).append(ping)
    for (group, family, _), asked in paths.items():
        if any(ping.answered for ping in asked):
            continue
        words = f"{_RULES[group].silence} over {family} ({_describe_unanswered_pings(asked)})"
        if isinstance(before, Unknown):
            undecided.append(f"{words}; whether that worked before is not known: {before.why}")
            continue
        known = [ping for ping in asked if not set(_baseline_lines(ping)).isdisjoint(before or ())]
        enough = 1 if any(ping.has_lost_route for ping in asked) else _RULES[group].enough
        if _count_distinct_ping_targets(known) >= enough:
            failed.append(f"{words}; that worked on the last sound boot")
        elif group in OWED_ONCE:
            notes.append(f"{words}; that counts only if it begins with a boot or a package run")
        else:
            notes.append(f"{words}; too little is known from before")
    return failed, undecided, notes


def _count_distinct_ping_targets(pings: list[Ping]) -> int:
    """Count the members that certainly differ.

    Routes name a node by an address and the cluster by its name, so one node can appear as both.
    """
    names = {ping.names[0] for ping in pings}
    addresses = set(filter(_ADDRESS.fullmatch, names))
    return max(len(addresses), len(names - addresses))


def update_ping_baseline(pings: Iterable[Ping], before: tuple[str, ...]) -> tuple[str, ...]:
    """Return a line for each name that answered on a sound boot, and was never silent in it.

    The earlier lines of a group are kept while the group has no members, as on a drained node.
    Those of ports are kept until they are silent, because their pods come and go one by one.
    """
    groups = index_pings_by_group_and_family(pings)
    kept = [
        line
        for line in before
        if is_ping_baseline_line(line)
        and not any(line.startswith(_baseline_line_prefix(*group)) for group in groups)
    ]
    for (group, family), asked in groups.items():
        silent = {line for ping in asked if not ping.answered for line in _baseline_lines(ping)}
        answered = collect_answered_lines(asked)
        kept += answered - silent
        if group in _PORTS:
            earlier = {x for x in before if x.startswith(_baseline_line_prefix(group, family))}
            kept += sorted(earlier - answered - silent)[:_MAX_ABSENT]
    return tuple(kept)


def targets_in_ping_baseline(
    before: tuple[str, ...], group: PingGroup, family: str
) -> tuple[str, ...]:
    """Return the names in a group that answered on the last sound boot."""
    prefix = _baseline_line_prefix(group, family)
    return tuple(line.removeprefix(prefix) for line in before if line.startswith(prefix))


def baseline_lines_for_pings(before: tuple[str, ...]) -> Iterator[tuple[str, str]]:
    """Yield the subject and the baseline's line of each group that answered before."""
    for group in PingGroup:
        for family in FAMILIES:
            if names := targets_in_ping_baseline(before, group, family):
                subject = baseline_name_of_ping_group(group, family)
                yield subject, f"{subject}: {', '.join(names)}"


def without_ping_groups(before: tuple[str, ...], subjects: Collection[str]) -> tuple[str, ...]:
    """Return the stored lines without those of the groups that have these subjects."""
    prefixes = tuple(
        _baseline_line_prefix(group, family)
        for group in PingGroup
        for family in FAMILIES
        if baseline_name_of_ping_group(group, family) in subjects
    )
    return tuple(line for line in before if not line.startswith(prefixes))


def is_ping_baseline_line(line: str) -> bool:
    """Return whether a stored line is about a ping, not about a target of the operator's."""
    return line.startswith(_PREFIX)


def index_pings_by_group_and_family(
    pings: Iterable[Ping],
) -> dict[tuple[PingGroup, str], list[Ping]]:
    """Return the pings by group and address family."""
    groups: dict[tuple[PingGroup, str], list[Ping]] = {}
    for ping in pings:
        groups.setdefault((ping.group, ping.family), []).append(ping)
    return groups


def _baseline_line_prefix(group: PingGroup, family: str) -> str:
    return f"{_PREFIX}{_RULES[group].stored} {family} "


def _baseline_lines(ping: Ping) -> list[str]:
    return [f"{_baseline_line_prefix(ping.group, ping.family)}{name}" for name in ping.names]


def _describe_unanswered_pings(asked: list[Ping]) -> str:
    """Return the errors of silent pings, or their number and names if they have no errors."""
    if errors := [ping.why for ping in asked if ping.why]:
        return "; ".join(errors)
    names = sorted({name for ping in asked for name in ping.names[:1]})
    shown = ", ".join(names if len(names) <= _MAX_NAMES else (*names[:_MAX_NAMES], "..."))
    return f"{len(asked)} asked: {shown}" if shown else f"{len(asked)} asked"
