"""Which single loss would the verdict not see? Each node loses all that it has, one by one.

A new node in `nodes.ALL` is tested without a word more. A loss after which the boot is sound is
in HARMLESS, with the reason why nothing is broken, or why nobody can tell.
"""

from collections.abc import Iterator
from dataclasses import replace
from fnmatch import fnmatchcase
from typing import Any

import pytest

from tests.unit.core.checks.nodes import ALL, PARTS, Node, words_of
from tests.unit.core.checks.stories import SOUND, same, told
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.sample.network_facts import (
    AttachedBpfProgram,
    Gateway,
    Link,
    Route,
    RoutingRule,
    Sysctl,
)

CHANGES: dict[type, dict[str, dict[str, Any]]] = {
    Link: {
        "down": {"up": False},
        "without carrier": {"carrier": False},
        "without master": {"master": ""},
        "small": {"mtu": 1280},
    },
    Route: {"by another link": {"link": "lo"}, "by another gateway": {"gateway": "10.0.0.99"}},
    AttachedBpfProgram: {"exchanged": {"program": "other"}},
    RoutingRule: {"to another table": {"table": 99}, "without its further words": {"more": ()}},
    Gateway: {"silent": {"answers": False}},
}
OTHER = {"0": "1", "1": "0", "2": "1"}
"""Another value of a setting: on or off, and strict instead of loose."""

HARMLESS = {
    # --- one of several
    "* links: lxc* *": "a single pod may have left, or be made just now",
    "* links: cali* *": "as above",
    "* links: eni* *": "as above",
    "* links: odd-[ab]? *": "as above",
    "* links: veth* *": "as above",
    "ovn-kubernetes links: 0a1b2c3d4e5f60? *": "as above",
    "* routes: 10.244.[23].0/2? *": "one of several other nodes may have left, or have moved",
    "recorded-cilium-* routes: 10.77.2.0/24 * by another *": "as above",
    "recorded-flannel-* routes: 10.244.??.0/24 dev [ef]* via *": "as above",
    "* neighbours: *": "as above",
    "* tunnels: *": "as above",
    "kube-router links: tun-*": "as above: it has a tunnel for each",
    "ovn-kubernetes routes: 10.244.0.0/16 * by another *": "the way to all other nodes is left",
    "*aws rules: from 10.0.0.??/32 *": "only pods of further interfaces have such a rule",
    "aws links: eth1 *": "the cloud takes back an interface that no pod needs",
    # --- no part of the network of pods
    "* links: * small": "a smaller MTU is told: whether it matters, the path decides",
    "cilium attachments: * sd_devices *": "systemd's, and not attached for the network",
    "aws attachments: *": "only pods with a policy have its programs",
    "cilium routes: 10.0.0.5/32 dev eth0 *": "the kernel adds it with the address",
    "cilium routes: fe80::/64 *": "as above",
    "*calico* routes: 10.244.1.0/26 dev  *": "it only stops packets to pods that are none",
    "* links: cni0 gone": "it comes with the first pod; if pods lose it, they are on no bridge",
    "* links: cni0 without carrier": "as above",
    "* links: kube-bridge gone": "as above",
    "* links: kube-bridge without carrier": "as above",
    # --- settings
    "* sysctls: net.ipv?.conf.* gone": "it goes with its link, or with IPv6",
    "* sysctls: net.ipv4.conf.default.* other": "only links that are made later have it",
    "c* sysctls: net.ipv4.conf.eth0.* other": "the CNI does not depend on it, and it is told",
    "recorded-[cf]* sysctls: net.ipv4.conf.eth0.* other": "as above",
    "recorded-* sysctls: net.ipv4.conf.lo.* other": "as above",
    "recorded-aws sysctls: net.ipv4.conf.eth1.* other": "what comes in there is answered there",
    "recorded-aws sysctls: net.ipv4.conf.eni* other": "as above",
    "recorded-[ac]* sysctls: net.bridge.*": "its pods are on no bridge",
    "recorded-* sysctls: net.ipv6.conf.all.disable_ipv6 other": "seen by what goes with it: the "
    "addresses and routes of IPv6",
    "recorded-[!c]* sysctls: net.ipv6.conf.all.forwarding other": "it was off",
    "recorded-calico sysctls: net.ipv6.conf.all.forwarding other": "as above",
    "recorded-cilium-vxlan sysctls: net.ipv6.conf.all.forwarding other": "as above",
    "*calico* sysctls: net.ipv4.conf.cali* other": "the CNI does not depend on it",
    "recorded-flannel-* sysctls: net.ipv4.conf.[cfv]* other": "as above",
    "recorded-kube-router sysctls: net.ipv4.conf.*.rp_filter other": "as above",
    "*flannel* sysctls: net.ipv4.conf.all.* other": "as above",
    "recorded-calico sysctls: net.ipv4.conf.all.* other": "as above",
    "recorded-aws sysctls: net.ipv4.conf.all.* other": "its uplink is loose all the same",
    # --- the gateway
    "* gateways: * gone": "nobody has asked for it: it is not known whether it answers",
}


def losses(node: Node) -> Iterator[tuple[str, Node]]:
    """Yield the node without, or with another, of each thing that it has, and what that is."""
    for part in sorted(PARTS - {"addresses"}):
        there = getattr(node, part)
        for number, one in enumerate(there):
            before, after = there[:number], there[number + 1 :]
            yield f"{part}: {words_of(one)} gone", replace(node, **{part: (*before, *after)})
            for what, other in _changes(one):
                changed = {part: (*before, other, *after)}
                yield f"{part}: {words_of(one)} {what}", replace(node, **changed)
    agents = node.cni.agents
    assert not isinstance(agents, Unknown)
    for agent in agents:
        yield f"agent: {agent.name} down", node.with_agent(agent.name, age=0.0)
        others = tuple(other for other in agents if other is not agent)
        yield f"agent: {agent.name} gone", node.with_cni(agents=others)


def _changes(one: Any) -> Iterator[tuple[str, object]]:
    for what, change in CHANGES.get(type(one), {}).items():
        is_other = all(getattr(one, key) != value for key, value in change.items())
        if is_other and all(getattr(one, key) != "" for key in change):
            yield what, replace(one, **change)
    if isinstance(one, Sysctl):
        yield "other", replace(one, value=OTHER[one.value])


def unseen(name: str) -> Iterator[str]:
    """Yield the losses after which this node is still sound."""
    for loss, after in losses(ALL[name]):
        if told(same(ALL[name], after)).outcome is SOUND:
            yield f"{name} {loss}"


@pytest.mark.parametrize("name", ALL)
def test_each_single_network_loss_is_detected_or_listed_as_harmless(name: str) -> None:
    missed = [loss for loss in unseen(name) if not any(fnmatchcase(loss, h) for h in HARMLESS)]
    assert missed == []


def test_list_of_harmless_losses_has_no_stale_patterns() -> None:
    found = [loss for name in ALL for loss in unseen(name)]
    stale = [h for h in HARMLESS if not any(fnmatchcase(loss, h) for loss in found)]
    assert stale == []
