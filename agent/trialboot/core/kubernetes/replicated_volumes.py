"""Decides which replicated volumes cannot spare this node for a reboot.

A volume needs a node if the node has a good replica of it, and another replica is lost or is being
rebuilt. A node that reboots for its own repair waits for less, because other nodes may be waiting
for that repair.
"""

from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass
from typing import Final

from trialboot.core.python_compat import TextEnum

_NAMED: Final = 3
"""How many volumes or nodes a sentence names."""


class ReplicaState(TextEnum):
    """What the storage system says of a replica's data."""

    GOOD = "good"
    REBUILDING = "rebuilding"
    LOST = "lost"


@dataclass(frozen=True, slots=True, kw_only=True)
class Replica:
    """A copy of a volume that has a place on a node."""

    node: str
    state: ReplicaState = ReplicaState.GOOD
    is_running: bool = True
    """A process serves it. The replicas of a detached volume have none."""
    is_node_down: bool = False
    """Its state may be outdated then. A stopped replica fails only at the next attachment."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ReplicatedVolume:
    """A volume, with all of its replicas that have a place."""

    name: str
    """`NAMESPACE/NAME` of its claim; its own name if it has none."""
    wanted: int
    """How many replicas it should have."""
    replicas: tuple[Replica, ...]
    places: tuple[str, ...] = ()
    """If a replica is missing altogether: the nodes that have room for it.

    Longhorn deletes a lost replica after a while, and places the next only once a node can start
    it. Only such a place tells that volume from one whose replica never had a place.
    """


@dataclass(frozen=True, slots=True, kw_only=True)
class NeededVolume:
    """A volume that cannot spare a node."""

    name: str
    awaited: tuple[str, ...]
    """The nodes on which it lacks a replica."""
    is_last: bool
    """No other node has a good replica."""
    is_in_use: bool
    is_rebuilding: bool


def find_needed_volumes(
    volumes: Collection[ReplicatedVolume],
    node: str,
    *,
    leaving: Collection[str] = (),
    is_repair: bool = False,
) -> tuple[NeededVolume, ...]:
    """Return the volumes that a reboot of a node has to wait for, the last replicas first.

    - `leaving`: other nodes that are about to reboot, or are not back. Their replicas are lost.
    - `is_repair`: the reboot rolls the node back, or fixes it. That waits only for the last good
      replica of a volume in use, and not for nodes that would wait for ever themselves.
    """
    if not is_repair:
        return _find_all_needs(volumes, node, leaving)
    if _is_deadlock(volumes, node, leaving):
        return ()
    return _find_urgent_needs(volumes, node, leaving)


def find_nodes_that_repair_awaits(volumes: Collection[ReplicatedVolume], node: str) -> set[str]:
    """Return the nodes whose volumes decide about a repair: this one, and those it waits for."""
    return set(_follow_waits(volumes, node, ()))


def describe_needed_volumes(needed: Sequence[NeededVolume]) -> str:
    """Return why a reboot waits for these volumes; empty if there are none."""
    if not needed:
        return ""
    last = [volume for volume in needed if volume.is_last]
    named = last or needed
    nodes = _join_some(sorted({node for volume in named for node in volume.awaited}))
    if all(volume.is_rebuilding for volume in named):
        cause = f"another is being rebuilt on {nodes}"
    elif any(volume.is_in_use for volume in named):
        cause = f"another is missing on {nodes}"
    else:
        cause = f"another is missing on {nodes}, and only an attached volume is rebuilt"
    which = "the last" if last else "a"
    return f"this node has {which} good replica of {_name_volumes(named)}: {cause}"


def describe_volumes_shared_with(needed: Sequence[NeededVolume], leaving: Collection[str]) -> str:
    """Return which of the leaving nodes these volumes wait for; empty if they wait for none."""
    nodes = sorted({node for volume in needed for node in volume.awaited if node in leaving})
    if not nodes:
        return ""
    return (
        f"this node has a good replica of {_name_volumes(needed)}: "
        f"another is on {_join_some(nodes)}, where a reboot or an upgrade is under way"
    )


def _name_volumes(volumes: Sequence[NeededVolume]) -> str:
    names = _join_some([volume.name for volume in volumes])
    return f"Longhorn's {'volume' if len(volumes) == 1 else 'volumes'} {names}"


def _join_some(names: Sequence[str]) -> str:
    rest = len(names) - _NAMED
    return ", ".join(names[:_NAMED]) + (f" and {rest} more" if rest > 0 else "")


def _find_all_needs(
    volumes: Iterable[ReplicatedVolume], node: str, leaving: Collection[str]
) -> tuple[NeededVolume, ...]:
    found = filter(None, (_find_need(volume, node, leaving) for volume in volumes))
    return tuple(sorted(found, key=lambda need: (not need.is_last, need.name)))


def _find_urgent_needs(
    volumes: Iterable[ReplicatedVolume], node: str, leaving: Collection[str]
) -> tuple[NeededVolume, ...]:
    needs = _find_all_needs(volumes, node, leaving)
    return tuple(need for need in needs if need.is_last and need.is_in_use)


def _find_need(
    volume: ReplicatedVolume, node: str, leaving: Collection[str]
) -> NeededVolume | None:
    own = [one for one in volume.replicas if one.node == node and one.state is ReplicaState.GOOD]
    others = [one for one in volume.replicas if one.node != node]
    present = [one for one in others if not (one.is_node_down or one.node in leaving)]
    good = [one for one in present if one.state is ReplicaState.GOOD]
    awaited = {one.node for one in others if one not in good} or {*volume.places} - {node}
    if not (own and awaited) or len(own) + len(good) >= volume.wanted:
        return None
    is_in_use = any(one.is_running for one in own)
    if good and not is_in_use:  # it would not be rebuilt, and stopped replicas do not fail
        return None
    return NeededVolume(
        name=volume.name,
        awaited=tuple(sorted(awaited)),
        is_last=not good,
        is_in_use=is_in_use,
        is_rebuilding=any(one.state is ReplicaState.REBUILDING for one in present),
    )


def _follow_waits(
    volumes: Collection[ReplicatedVolume], node: str, leaving: Collection[str]
) -> dict[str, tuple[NeededVolume, ...]]:
    """Return the urgent needs of a node, of the nodes that it waits for, and so on."""
    needs: dict[str, tuple[NeededVolume, ...]] = {}
    waiting = {node}
    while waiting:
        needs |= {each: _find_urgent_needs(volumes, each, leaving) for each in waiting}
        awaited = {other for each in waiting for need in needs[each] for other in need.awaited}
        waiting = awaited - needs.keys()
    return needs


def _is_deadlock(
    volumes: Collection[ReplicatedVolume], node: str, leaving: Collection[str]
) -> bool:
    """Return whether a node's repair is awaited by nodes that it waits for, and none can go first.

    A kernel that cuts two nodes off from each other leaves each with the last replica of a volume.
    """
    needs = _follow_waits(volumes, node, leaving)
    every = [need for some in needs.values() for need in some]
    return (
        all(needs.values())
        and needs.keys().isdisjoint(leaving)
        and not any(need.is_rebuilding for need in every)
        and any(node in need.awaited for need in every)
    )
