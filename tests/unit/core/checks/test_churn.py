"""Healthy reboots of each node, with other pods and other nodes around it: all of them are sound.

What comes and goes is drawn by chance, from a seed for each boot: pods with other names, addresses
and numbers, nodes that left or joined, interfaces that the cloud took back, other ways to attach.
"""

import re
from collections.abc import Callable
from dataclasses import replace
from random import Random
from typing import Any

import pytest

from tests.unit.core.checks.nodes import ALL, Node
from tests.unit.core.checks.stories import SOUND, same, told
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.sample.cni_profiles import classify_pod_link
from trialboot.core.sample.network_facts import Link

SEEDS = (range(60), pytest.param(range(60, 300), marks=pytest.mark.long))
PARTS = ("links", "attachments", "routes", "rules", "neighbours", "tunnels", "sysctls")
OF_ODD_CNI = re.compile(r"odd-[ab]\d")
OTHER_NODES = (
    {"10.244.2.": "10.0.0.6", "10.244.3.": "10.0.0.7"},
    {"10.244.50.": "10.0.0.12", "10.244.77.": "10.0.0.13"},
    {"10.244.84.": "10.0.0.12", "10.244.27.": "10.0.0.13"},
    {"10.77.2.": "172.31.7.3"},
)
"""The other nodes that made and recorded nodes know: where the addresses of their pods begin, and
their own."""


def rewritten(one: Any, change: Callable[[str], str]) -> Any:
    """Return a fact with each of its texts changed."""
    texts = {name: getattr(one, name) for name in one.__slots__}
    return replace(one, **{k: change(v) for k, v in texts.items() if isinstance(v, str)})


def mentions(one: Any, text: str) -> bool:
    return any(text in str(getattr(one, name)) for name in one.__slots__)


def copied(node: Node, texts: dict[str, str]) -> Node:
    """Return the node with all that mentions one of these texts once more, with the other text."""

    def change(text: str) -> str:
        for old, new in texts.items():
            text = text.replace(old, new)
        return text

    copies = {
        part: tuple(
            rewritten(one, change)
            for one in getattr(node, part)
            if any(mentions(one, text) for text in texts)
        )
        for part in PARTS
    }
    return node.plus(**copies)


def without(node: Node, *texts: str) -> Node:
    for part in PARTS:
        node = node.mapped(part, lambda x: None if any(mentions(x, t) for t in texts) else x)
    return node


# --- pods ---------------------------------------------------------------------------------------


def pods_of(node: Node) -> list[str]:
    assert not isinstance(node.links, Unknown)
    names = (x.name for x in node.links if isinstance(x, Link))
    return [name for name in names if classify_pod_link(name) or OF_ODD_CNI.fullmatch(name)]


def address_of(node: Node, pod: str) -> str:
    """Return the address to which a pod has a route; a text that nothing has if it has none."""
    assert not isinstance(node.routes, Unknown)
    found = (r.destination for r in node.routes if r.link == pod and r.destination.endswith("/32"))
    return next(found, "no address")


def with_other_pods(node: Node, chance: Random) -> Node:
    """Exchange all pods for one to six others, each made like one of them."""
    before = pods_of(node)
    after = node
    for number in range(chance.randint(1, 6)):
        like = chance.choice(before)
        if OF_ODD_CNI.fullmatch(like):
            name = f"odd-{'ab'[number % 2]}{9 - number}"
        else:
            tail = "".join(chance.choice("0123456789abcdef") for _ in range(7))
            name = f"{like[:-8]}{number}{tail}"
        after = copied(after, {like: name, address_of(node, like): f"10.9.0.{number + 10}/32"})
    return without(after, *before, *(address_of(node, pod) for pod in before))


# --- what is around the node ---------------------------------------------------------------------


def others_of(node: Node) -> dict[str, str]:
    """Return the other nodes to which this one has routes."""
    assert not isinstance(node.routes, Unknown)
    for others in OTHER_NODES:
        if any(route.destination.startswith(tuple(others)) for route in node.routes):
            return others
    return {}


def with_other_nodes(node: Node, chance: Random) -> Node:
    """Let one of two other nodes leave, and up to three join."""
    others = others_of(node)
    if not others:
        return node
    joined = [
        {block: f"10.244.{110 + number}.", address: f"10.0.0.{110 + number}"}
        for number in range(chance.randint(0, 3))
        for block, address in [chance.choice([*others.items()])]
    ]
    after = node
    for texts in joined:
        after = copied(after, texts)
    # Nobody can tell whether the only other node is gone, or the way to it.
    if len(others) > 1 and chance.random() < 0.5:
        block, address = chance.choice([*others.items()])
        after = without(after, block, address)
    return after


def with_another_router(node: Node, chance: Random) -> Node:
    """Let Cilium take another address for its own device, as each new pod of its agent does."""
    assert not isinstance(node.addresses, Unknown)
    for one in node.addresses:
        if one.link == "cilium_host":
            host, _, length = one.address.partition("/")
            other = f"{host[:-1]}{chance.randint(1, 9)}"
            texts = {host: other, one.address: f"{other}/{length}"}
            for part in ("addresses", "routes"):
                node = node.mapped(part, lambda x, t=texts: rewritten(x, lambda s: t.get(s, s)))  # type: ignore[misc]
    return node


def with_other_ways(node: Node, chance: Random) -> Node:
    """Attach programs another way, and exchange the MACs that are drawn at each boot."""
    skb, cgroup = chance.choice([("tc", "cgroup"), ("tcx", "cgroup link"), ("tcx", "cgroup")])
    mac = f"02:42:00:00:00:{chance.randrange(256):02x}"
    node = node.via(skb, cgroup)
    return node.mapped(
        "links", lambda x: replace(x, mac=mac) if x.kind in {"veth", "bridge"} else x
    )


def with_fewer_interfaces(node: Node, chance: Random) -> Node:
    """Let the cloud take back the interface that no pod needs any more."""
    if node is not ALL["aws"] or chance.random() < 0.5:
        return node
    return node.without_link("eth1").mapped("rules", lambda r: None if r.table == 2 else r)


def rebooted(node: Node, chance: Random) -> Node:
    node = with_another_router(with_fewer_interfaces(node, chance), chance)
    return with_other_ways(with_other_nodes(with_other_pods(node, chance), chance), chance)


@pytest.mark.deep
@pytest.mark.parametrize("name", ALL)
@pytest.mark.parametrize("seeds", SEEDS, ids=["sample", "rest"])
def test_healthy_reboot_is_sound_despite_pod_and_node_churn(name: str, seeds: range) -> None:
    for seed in seeds:
        shown = rebooted(ALL[name], Random(seed))  # noqa: S311  no secret
        found = told(same(ALL[name], shown))
        assert (seed, found.outcome, found.reasons) == (seed, SOUND, ())
