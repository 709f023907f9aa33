"""Routes and rules are compared whole, and so is the way over which a node reaches its own pods.

What a newer kernel shows of the same rule, and what an older release of ours did not learn, is no
difference.
"""

import json
from dataclasses import replace
from typing import Any

import pytest

from tests.unit.core.checks.node_changes import (
    CHANGED,
    ITS_LINK,
    PASSING,
    ignored,
    reconfigured,
    renamed,
)
from tests.unit.core.checks.nodes import (
    ALL,
    AWS,
    BOOT,
    CALICO,
    CILIUM_NATIVE,
    CILIUM_VXLAN,
    KERNEL_RULES,
    KIND,
    VPN,
    Node,
    as_recorded,
    link,
    nic,
    rule,
)
from tests.unit.core.checks.samples import DHCP, INET6, KERNEL, route
from tests.unit.core.checks.stories import SOUND, Story, expected, learned_from, same, told, worse
from trialboot.core.baseline.baseline import Baseline
from trialboot.core.baseline.network_items import OWN_PODS
from trialboot.core.baseline.route_summary import is_in_local_pod_cidr
from trialboot.core.checks.compare_with_baseline import build_network_checks
from trialboot.core.checks.network.baseline_comparison import build_comparison_context
from trialboot.core.record_codec import parse_record, to_json_value
from trialboot.core.sample.network_facts import Address
from trialboot.core.verdict import CheckAnswer

OWN_GONE = "route to this node's own pods dev cilium_host table 254 is gone"
OWN_ROUTE = "10.77.1.0/24 *"
ADDRESS = "(this node has another address among its pods now)"
ROUTERS = (("10.77.1.", 32, ""), ("10.78.1.", 32, ""), ("fd77:1::", 128, " (IPv6)"))
SUPPRESSED = "from all lookup 254 suppress_prefixlength 0"
DEFAULT = "default via 10.0.0.1 dev eth0 table 254"
NEW_KERNEL = ("attribute 40 00",)
NEXT = {"fd77:1::3cba/128": "fd77:1::5/128"}
FORWARDED_IPV6 = "sysctl net.ipv6.conf.all.forwarding is 1, was 0"


def worded(node: Node, part: str, *words: str) -> Node:
    """Add these words to each route or rule."""
    return node.mapped(part, lambda one: replace(one, more=(*one.more, *words)))


def default_with(*words: str) -> Node:
    """Give Calico's node a default route with these words."""
    way = route("default", gateway="10.0.0.1", protocol=DHCP)
    return CALICO.less("routes", "default *").plus(routes=(replace(way, more=words),))


def filtered(node: Node, **values: str) -> Node:
    """Set the reverse path filter of these links."""
    for name, value in values.items():
        node = node.with_sysctl(f"net.ipv4.conf.{name}.rp_filter", value)
    return node


def with_own_routes(count: int) -> Node:
    """Give so many of three pods a route of their own, in place of that to their subnet."""
    pods = ("lxc09509710d2e5", "lxcb82746786d73", "lxcfdac1832fbed")[:count]
    return CILIUM_VXLAN.less("routes", OWN_ROUTE).plus(
        routes=tuple(
            route(f"10.77.1.{n}/32", device=pod, protocol=BOOT) for n, pod in enumerate(pods, 9)
        )
    )


def routed_by(*addresses: str) -> Node:
    """Give Cilium's own device these addresses, each with a subnet of pods behind it."""
    node = CILIUM_VXLAN.less("routes", "* dev cilium_host *")
    for one in addresses:
        family, single, block = (INET6, 128, "::/64") if ":" in one else (2, 32, ".0/24")
        subnet = f"{one.rstrip('0123456789').rstrip('.:')}{block}"
        node = node.plus(
            addresses=(Address(link="cilium_host", address=f"{one}/{single}", scope=0),),
            routes=(
                route(f"{one}/{single}", device="cilium_host", protocol=KERNEL, family=family),
                route(subnet, device="cilium_host", protocol=KERNEL, gateway=one, family=family),
            ),
        )
    return node


def recorded_boot(router: str) -> tuple[str, ...]:
    """Return what is told of each recorded boot: it had IPv6, and its router another address."""
    return (
        f"route 10.77.1.149/32 dev cilium_host table 254 is gone {ADDRESS}",
        f"new route {router}/32 dev cilium_host table 254",
        "new route fd31:7::/64 dev eth0 table 254 (IPv6)",
        FORWARDED_IPV6,
    )


ADVERTISED = route("default", protocol=9, family=INET6, gateway="fe80::1")
PREFIXES = [
    replace(route(f"fd07:{n}::/64", protocol=KERNEL, family=INET6), expires=True)
    for n in (1, 2, 3)
]
PREFIX = "(its router may advertise another prefix at any time)"
OVER_IPV6 = route("fd07::/64", family=INET6)
ON_EGRESS = CALICO.plus(links=(nic("eth1", 2),), rules=(rule(7, more=("oif eth1", "ipproto 6")),))
SERVED = replace(CALICO, rules=(rule(7, priority=5, more=("attribute 41 0700",)), *KERNEL_RULES))
MANY_FILTERS = AWS.plus(
    sysctls=tuple(
        replace(AWS.sysctls[0], name=f"net.ipv4.conf.{name}.rp_filter", value="0")  # type: ignore[index]
        for name in ("all", "eth1")
    )
)
ON_VLAN = renamed(AWS, "eth0", "eth0.7").mapped(
    "sysctls", lambda s: replace(s, name=s.name.replace("eth0.7", "eth0/7"))
)
ONE_WAY_OUT = AWS.less("routes", "default dev eth1 *").plus(
    routes=(route("10.8.0.0/24", device="eth1"),)
)
TWO_WAYS_OUT = AWS.less("rules", "*10.0.0.1?/32 *")
FROM_PODS = AWS.less("rules", "from  to 10.0.0.1?/32 *")

HARMLESS: dict[str, Story] = {
    "Cilium was configured to reach its pods another way": same(
        CILIUM_VXLAN,
        reconfigured(CILIUM_VXLAN.less("routes", OWN_ROUTE)),
        notes=(f"{OWN_GONE} {CHANGED}",),
    ),
    "each pod has a route of its own": same(
        CILIUM_VXLAN,
        with_own_routes(3),
        notes=(f"{OWN_GONE} (each pod has a route of its own now)",),
    ),
    "a node that is a container is worth learning from": Story(
        learned=None,
        shows=(KIND,),
        outcome=SOUND,
        notes=("0 eBPF roles, 2 links, 2 routes and 3 rules to learn from",),
    ),
    "Cilium routes two subnets and IPv6, and has other addresses in each": same(
        routed_by("10.77.1.5", "10.78.1.5", "fd77:1::5"),
        routed_by("10.77.1.6", "10.78.1.6", "fd77:1::6"),
        notes=(
            *(
                f"route {address}5/{length} dev cilium_host table 254{family} is gone {ADDRESS}"
                for address, length, family in ROUTERS
            ),
            *(
                f"new route {address}6/{length} dev cilium_host table 254{family}"
                for address, length, family in ROUTERS
            ),
        ),
    ),
    "the router of IPv6 has another address, and no route shows the subnet": same(
        CILIUM_NATIVE,
        CILIUM_NATIVE.mapped(
            "routes",
            lambda r: replace(r, destination=NEXT.get(r.destination, r.destination)),
        ),
        notes=(
            f"route fd77:1::3cba/128 dev cilium_host table 254 (IPv6) is gone {ADDRESS}",
            "new route fd77:1::5/128 dev cilium_host table 254 (IPv6)",
        ),
    ),
    "a newer kernel shows more of each route": same(CALICO, worded(CALICO, "routes", *NEW_KERNEL)),
    "a newer kernel shows more of each rule": same(VPN, worded(VPN, "rules", *NEW_KERNEL)),
    "an older kernel shows less of each route": same(
        worded(CALICO, "routes", *NEW_KERNEL), CALICO
    ),
    "an older kernel shows less of each rule": same(worded(VPN, "rules", *NEW_KERNEL), VPN),
    "a route has another MTU": same(
        default_with("mtu 1400"),
        default_with("mtu 1300"),
        notes=(
            f"route {DEFAULT} mtu 1400 is gone (it is there with another MTU)",
            f"new route {DEFAULT} mtu 1300",
        ),
    ),
    "a router advertises another MTU": same(
        CALICO.plus(routes=(replace(ADVERTISED, more=("mtu 1400",)),)),
        CALICO.plus(routes=(ADVERTISED,)),
    ),
    "no router advertises further routes": same(
        CALICO.plus(
            routes=tuple(
                route(f"fd08:{n}::/64", protocol=9, family=INET6, gateway="fe80::7")
                for n in (1, 2)
            )
        ),
        CALICO,
    ),
    "a router advertises another prefix": same(
        CALICO.plus(routes=(*PREFIXES[:2],)),
        CALICO.plus(routes=(PREFIXES[1],)),
        CALICO.plus(routes=(PREFIXES[2],)),
        notes=(
            f"route fd07:1::/64 dev eth0 table 254 (IPv6) is gone {PREFIX}",
            f"route fd07:2::/64 dev eth0 table 254 (IPv6) is gone {PREFIX}",
            "new route fd07:3::/64 dev eth0 table 254 (IPv6)",
        ),
    ),
    "a rule for what leaves by a VPN is gone with it": same(
        CALICO.plus(links=(link("tun0", "tun"),), rules=(rule(7, more=("oif tun0",)),)),
        CALICO,
        notes=(
            f"link tun0 (tun) is gone or has no carrier {PASSING}",
            f"rule from all lookup 7 oif tun0 is gone {ITS_LINK}",
        ),
    ),
    "a rule for what leaves by a pod is the pod's": same(
        CALICO.plus(rules=(rule(7, more=("oif cali0a1b2c3d4e1",)),)), CALICO
    ),
    "the operator ignores a rule by its older line": same(
        VPN,
        VPN.less("rules", "*lookup 51820"),
        amendments=ignored("rule: from all fwmark 0xca6c/0xffffffff lookup 51820"),
    ),
    "the operator ignores a route by its older line": same(
        default_with("encap seg6 07"),
        default_with("encap seg6 08"),
        amendments=ignored(f"route: {DEFAULT}"),
    ),
    "a CNI has only rules for what comes from its pods": same(FROM_PODS, FROM_PODS),
    "there is another way out, and pods have no rules": same(
        TWO_WAYS_OUT,
        filtered(TWO_WAYS_OUT, eth0="1"),
        notes=("sysctl net.ipv4.conf.eth0.rp_filter is 1, was 2",),
    ),
    "AWS: a link has a strict filter, and that of all is loose": same(
        filtered(MANY_FILTERS, all="2"),
        filtered(MANY_FILTERS, all="2", eth0="1"),
        notes=("sysctl net.ipv4.conf.eth0.rp_filter is 1, was 2",),
    ),
    "AWS: no pod answers over another link": same(
        ONE_WAY_OUT,
        filtered(ONE_WAY_OUT, eth0="1"),
        notes=("sysctl net.ipv4.conf.eth0.rp_filter is 1, was 2",),
    ),
}

WORSE: dict[str, Story] = {
    "a router advertises a prefix, and all other routes are gone": worse(
        CALICO.plus(
            routes=(
                PREFIXES[0],
                ADVERTISED,
                route("fd08::/64", family=INET6, gateway="fd07:1::1"),
                route("fd09::/64", family=INET6, device="eth1"),
                route("10.9.0.0/16"),
            )
        ),
        CALICO.plus(routes=(PREFIXES[0],)),
        "route default dev eth0 table 254 (IPv6) is gone",
        "route 10.9.0.0/16 dev eth0 table 254 is gone",
        "route fd08::/64 via fd07:1::1 dev eth0 table 254 (IPv6) is gone",
        "route fd09::/64 dev eth1 table 254 (IPv6) is gone",
    ),
    "a router advertises a default route, and no prefix any more": worse(
        CALICO.plus(routes=(PREFIXES[0], replace(ADVERTISED, expires=True))),
        CALICO.plus(routes=(replace(ADVERTISED, expires=True),)),
        "route fd07:1::/64 dev eth0 table 254 (IPv6) is gone",
    ),
    "no router advertises a prefix any more": worse(
        CALICO.plus(routes=(PREFIXES[0],)),
        CALICO.plus(routes=(route("fd08::/64", family=INET6),)),
        "route fd07:1::/64 dev eth0 table 254 (IPv6) is gone",
        notes=("new route fd08::/64 dev eth0 table 254 (IPv6)",),
    ),
    "as recorded: the kernel refused the program of the pods": worse(
        CILIUM_VXLAN,
        as_recorded("cilium-vxlan-program-refused"),
        "eBPF cil_from_container is on 0 of 2 pod interfaces lxc* ingress, was on 3 of 3",
        notes=recorded_boot("10.77.1.56"),
    ),
    "as recorded: the overlay is gone": worse(
        CILIUM_VXLAN,
        as_recorded("cilium-vxlan-overlay-gone"),
        "eBPF cil_to_overlay is missing at dev:cilium_vxlan egress (skb)",
        "eBPF cil_from_overlay is missing at dev:cilium_vxlan ingress (skb)",
        "link cilium_vxlan (vxlan) is gone or has no carrier",
        notes=recorded_boot("10.77.1.105"),
    ),
    "as recorded: the route to the node's own pods is gone": worse(
        CILIUM_VXLAN,
        as_recorded("cilium-vxlan-own-route-gone"),
        OWN_GONE,
        notes=recorded_boot("10.77.1.105"),
    ),
    "a rule holds for what it left out": worse(
        VPN,
        VPN.mapped("rules", lambda r: replace(r, more=()) if "not" in r.more else r),
        "rule not from all fwmark 0xca6c/0xffffffff lookup 51820 is gone",
        notes=("new rule from all fwmark 0xca6c/0xffffffff lookup 51820",),
    ),
    "a rule no longer passes on the default route": worse(
        VPN,
        VPN.mapped("rules", lambda r: replace(r, more=()) if r.priority == 32764 else r),
        f"rule {SUPPRESSED} is gone",
    ),
    "the only route of IPv6 is no longer wrapped": worse(
        CALICO.plus(routes=(replace(OVER_IPV6, more=("encap seg6 07",)),)),
        CALICO.plus(routes=(OVER_IPV6,)),
        "route fd07::/64 dev eth0 table 254 encap seg6 07 (IPv6) is gone",
        notes=("new route fd07::/64 dev eth0 table 254 (IPv6)",),
    ),
    "a rule has another value that nobody here understands": worse(
        SERVED,
        SERVED.mapped("rules", lambda r: replace(r, more=("attribute 41 0800",)) if r.more else r),
        "rule from all lookup 7 attribute 41 0700 is gone",
        notes=("new rule from all lookup 7 attribute 41 0800",),
    ),
    "a rule holds for less than before": worse(
        ON_EGRESS,
        ON_EGRESS.mapped(
            "rules",
            lambda r: replace(r, more=(*r.more, "sport 5-5", *NEW_KERNEL)) if r.more else r,
        ),
        "rule from all lookup 7 oif eth1 ipproto 6 is gone",
        notes=("new rule from all lookup 7 oif eth1 ipproto 6 sport 5-5 attribute 40 00",),
    ),
    "two of three pods have a route of their own": worse(
        CILIUM_VXLAN, with_own_routes(2), OWN_GONE
    ),
    "there is a route of IPv6 to each pod, and none of IPv4": worse(
        CILIUM_VXLAN,
        with_own_routes(3).mapped(
            "routes", lambda r: replace(r, family=INET6) if r.link.startswith("lxc") else r
        ),
        OWN_GONE,
    ),
    "the address over which Cilium routes has no route": worse(
        CILIUM_VXLAN,
        CILIUM_VXLAN.less("routes", "10.77.1.149/32 *"),
        "route 10.77.1.149/32 dev cilium_host table 254 is gone",
    ),
    "a CNI has lost the rules for what comes from its pods": worse(
        FROM_PODS,
        FROM_PODS.less("rules", "from 10.0.0.1?/32 *"),
        "a rule «from» of IPv4 is on 0 of 3 pod interfaces eni*, was on 3 of 3",
    ),
    "AWS: pods are answered, and not reached": worse(
        AWS,
        AWS.less("rules", "from  to 10.0.0.1?/32 *"),
        "a rule «to» of IPv4 is on 0 of 3 pod interfaces eni*, was on 3 of 3",
    ),
    "AWS: the rules of pods lead into a table without them": worse(
        AWS,
        AWS.mapped("rules", lambda r: replace(r, table=9) if r.priority == 512 else r),
        "a rule «to» of IPv4 is on 0 of 3 pod interfaces eni*, was on 3 of 3",
    ),
    "AWS: requests by the uplink are dropped": worse(
        AWS, filtered(AWS, eth0="1"), "sysctl net.ipv4.conf.eth0.rp_filter is 1, was 2"
    ),
    "AWS: requests by a VLAN are dropped": worse(
        ON_VLAN,
        filtered(ON_VLAN, **{"eth0/7": "1"}),
        "sysctl net.ipv4.conf.eth0/7.rp_filter is 1, was 2",
    ),
}
STORIES = {**HARMLESS, **WORSE}


@pytest.mark.parametrize("story", STORIES.values(), ids=STORIES)
def test_changed_attribute_of_route_or_rule_gives_expected_verdict(story: Story) -> None:
    assert told(story) == expected(story)


def test_ipv4_pod_cidr_says_nothing_about_ipv6_address() -> None:
    network = CILIUM_VXLAN.less("routes", "fd77:1::*").network
    assert not is_in_local_pod_cidr(network, "10.78.1.5")
    assert is_in_local_pod_cidr(network, "fd78:1::5")


def as_learned_by_0_2_0(node: Node) -> Baseline:
    """Return what 0.2.0 would have stored of this node: some fields are new since."""
    stored: dict[str, Any] = json.loads(json.dumps(to_json_value(learned_from(node))))
    stored["routes"] = [r for r in stored["routes"] if r["destination"] != OWN_PODS]
    for part, new in (("routes", "more"), ("rules", "more"), ("pod_rules", "way")):
        for item in stored[part]:
            del item[new]
    return parse_record(Baseline, stored)


@pytest.mark.parametrize("name", ALL)
def test_baseline_from_0_2_0_still_passes_after_upgrade(name: str) -> None:
    node = ALL[name]
    checks = build_network_checks(
        build_comparison_context(as_learned_by_0_2_0(node), node.network)
    )
    assert [(c.name, c.reasons, c.notes) for c in checks if c.answer is not CheckAnswer.PASS] == []
    assert [note for check in checks for note in check.notes] == []


MISSED = {
    "*lookup 51820": (VPN, ("rule from all fwmark 0xca6c/0xffffffff lookup 51820 is gone",)),
    "* lookup 9": (VPN, ()),
    "*10.0.0.1?/32 *": (AWS, ("a rule of IPv4 is on 0 of 3 pod interfaces eni*, was on 3 of 3",)),
    "from  to 10.0.0.1?/32 *": (AWS, ()),
}


@pytest.mark.parametrize("lost", MISSED)
def test_baseline_from_0_2_0_still_detects_lost_rules(lost: str) -> None:
    node, missed = MISSED[lost]
    now = node.less("rules", lost).network
    found = build_network_checks(build_comparison_context(as_learned_by_0_2_0(node), now))
    assert tuple(reason for check in found for reason in check.reasons) == missed
