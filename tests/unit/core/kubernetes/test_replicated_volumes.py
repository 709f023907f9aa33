"""Which volumes cannot spare a node, for a plain reboot and for a repair."""

from collections.abc import Collection

import pytest

from trialboot.core.kubernetes.replicated_volumes import (
    Replica,
    ReplicaState,
    ReplicatedVolume,
    describe_needed_volumes,
    find_needed_volumes,
    find_nodes_that_repair_awaits,
)

FIELDS = {
    "": {},
    "lost": {"state": ReplicaState.LOST, "is_running": False},
    "rebuilding": {"state": ReplicaState.REBUILDING},
    "stopped": {"is_running": False},
    "down": {"is_node_down": True},
    "stalled": {"state": ReplicaState.REBUILDING, "is_node_down": True},
}


def volume(replicas: str, name: str = "v", wanted: int = 0, places: str = "") -> ReplicatedVolume:
    """Return a volume with replicas such as `a b:lost`."""
    words = [word.partition(":") for word in replicas.split()]
    return ReplicatedVolume(
        name=name,
        wanted=wanted or len(words),
        replicas=tuple(Replica(node=node, **FIELDS[kind]) for node, _, kind in words),
        places=tuple(places),
    )


def held(*volumes: ReplicatedVolume, leaving: Collection[str] = (), is_repair: bool) -> str:
    """Return the nodes that have to wait."""
    return "".join(
        node
        for node in "abcd"
        if find_needed_volumes(volumes, node, leaving=leaving, is_repair=is_repair)
    )


CASES = {
    "whole": ([volume("a b c")], "", ""),
    "one replica by design": ([volume("a")], "", ""),
    "one replica that moves": ([volume("a b:rebuilding", wanted=1)], "", ""),
    "a replica never had a place": ([volume("a b", wanted=3)], "", ""),
    "one of three is lost": ([volume("a b c:lost")], "ab", ""),
    "one of three is rebuilt": ([volume("a b c:rebuilding")], "ab", ""),
    "two of three are lost": ([volume("a b:lost c:lost")], "a", "a"),
    "all are lost": ([volume("a:lost b:lost")], "", ""),
    "a node is down, and its replica has not failed yet": ([volume("a b:down")], "a", "a"),
    "the lost one is replaced": ([volume("a b c:lost", wanted=2)], "", ""),
    "one more is built": ([volume("a b c:rebuilding", wanted=2)], "", ""),
    "the lost one is deleted": ([volume("a", wanted=2, places="b")], "a", "a"),
    "the only place is here": ([volume("a", wanted=2, places="a")], "", ""),
    "the lost one is here too": ([volume("a a:lost")], "", ""),
    "two good ones are on one node": ([volume("a a b:lost")], "a", "a"),
    "detached, with two good ones": ([volume("a:stopped b:stopped c:lost")], "", ""),
    "detached, with one good one": ([volume("a:stopped b:lost c:lost")], "a", ""),
    "two nodes wait for each other": ([volume("a b:lost"), volume("b a:lost")], "ab", ""),
    "they seem down to each other": ([volume("a:down b:down")], "ab", ""),
    "three wait in a ring": (
        [volume("a b:lost"), volume("b c:lost"), volume("c a:lost")],
        "abc",
        "",
    ),
    "a third waits for the two": (
        [volume("a b:lost"), volume("b a:lost"), volume("c a:lost")],
        "abc",
        "c",
    ),
    "a rebuild will free one of the two": (
        [volume("a b:rebuilding"), volume("b a:lost")],
        "ab",
        "ab",
    ),
    "that rebuild has stalled": ([volume("a b:stalled"), volume("b a:lost")], "ab", ""),
    "a third node can free one of the two": (
        [volume("a b:lost c:lost"), volume("b a:lost")],
        "ab",
        "ab",
    ),
}
"""The volumes, the nodes whose reboot waits, and those whose repair waits."""


@pytest.mark.parametrize(("volumes", "reboots", "repairs"), CASES.values(), ids=CASES)
def test_nodes_wait_exactly_while_a_volume_needs_them(
    volumes: list[ReplicatedVolume], reboots: str, repairs: str
) -> None:
    assert held(*volumes, is_repair=False) == reboots
    assert held(*volumes, is_repair=True) == repairs


def test_replica_on_a_node_that_leaves_is_lost_for_the_others() -> None:
    assert held(volume("a b c"), leaving="c", is_repair=False) == "ab"
    assert held(volume("a b c"), leaving="c", is_repair=True) == ""
    assert held(volume("a b"), leaving="b", is_repair=True) == "a"


def test_of_two_nodes_that_wait_for_each_other_the_second_waits_for_the_first() -> None:
    volumes = (volume("a b:lost"), volume("b a:lost"))
    assert find_needed_volumes(volumes, "b", leaving="a", is_repair=True)
    assert not find_needed_volumes(volumes, "a", is_repair=True)


def test_repair_depends_only_on_nodes_that_last_replicas_wait_for() -> None:
    volumes = (volume("a b:lost"), volume("b c:lost"), volume("a b d:lost"))
    assert find_nodes_that_repair_awaits(volumes, "a") == {*"abc"}
    assert find_nodes_that_repair_awaits(volumes, "d") == {"d"}


@pytest.mark.parametrize(
    ("volumes", "said"),
    [
        ([volume("a b")], ""),
        (
            [volume("a b c:rebuilding")],
            "this node has a good replica of Longhorn's volume v: another is being rebuilt on c",
        ),
        (
            [volume("a b c:lost", "other"), volume("a b:lost")],
            "this node has the last good replica of Longhorn's volume v: another is missing on b",
        ),
        (
            [volume("a:stopped b:lost")],
            (
                "this node has the last good replica of Longhorn's volume v: another is missing "
                "on b, and only an attached volume is rebuilt"
            ),
        ),
        (
            [volume("a b c:lost", name) for name in "zyxwv"],
            (
                "this node has a good replica of Longhorn's volumes v, w, x and 2 more: "
                "another is missing on c"
            ),
        ),
    ],
)
def test_sentence_names_the_worst_volumes_and_what_they_wait_for(
    volumes: list[ReplicatedVolume], said: str
) -> None:
    assert describe_needed_volumes(find_needed_volumes(volumes, "a")) == said
