"""Cards, bridges, subnets, interfaces of a cloud: what may move on a healthy node, and what not.

The rows are stories as in `test_false_alarms.py`, each beside what looks like it and is a fault.
"""

from dataclasses import replace

import pytest

from tests.unit.core.checks.node_changes import (
    CHANGED,
    ETH0_GONE,
    ITS_LINK,
    NEW_ENS3,
    OTHER_NODE,
    PASSING,
    reconfigured,
    renamed,
    upgraded,
)
from tests.unit.core.checks.nodes import (
    AWS,
    BOOT,
    CALICO,
    CILIUM,
    ENI,
    FLANNEL,
    KUBE_ROUTER,
    LXC,
    OVN,
    VETH,
    Node,
    link,
    nic,
    on,
    pod_links,
    route,
    rule,
    sysctls,
)
from tests.unit.core.checks.samples import KERNEL
from tests.unit.core.checks.stories import Story, expected, learned_from, same, told, unsure, worse
from trialboot.core.baseline.network_items import NodeLink
from trialboot.core.checks.compare_with_baseline import build_network_checks
from trialboot.core.checks.network.baseline_comparison import build_comparison_context
from trialboot.core.sample.network_facts import Address, Link
from trialboot.core.status_enums import Outcome
from trialboot.core.verdict import CheckAnswer

OFF_THE_BRIDGE = (
    "2 of 2 pod interfaces veth* are down, or on no bridge that is up; none was before"
)
LEFT = "(it leads to another node, which may have left)"
PASSES_ON = "(such a route only passes on to the next rule)"
SUBNET = "(this node's pods have another subnet now)"
ADDRESS = "(this node has another address among its pods now)"
DIGEST = "@sha256:" + "ab" * 32

# --- nodes ------------------------------------------------------------------------------------


def on_master(node: Node, master: Link, *cards: Link) -> Node:
    """Put cards below a bridge or bond, which has the node's routes then."""
    node = node.less("links", "eth0").plus(links=(master, *cards))
    return node.changed("routes", "* dev eth0 *", link=master.name)


def freed(node: Node, card: str, name: str = "") -> Node:
    """Show a card that has left its bridge or bond, under another name if one is given."""
    return node.changed("links", card, name=name or card, master="")


def limited(node: Node, device: str) -> Node:
    """Show a pod whose bandwidth is limited."""
    return node.plus(links=(link(device, "ifb", mac="02:22:00:00:00:01"),))


def encrypted(*blocks: str) -> Node:
    """Show Calico with WireGuard to other nodes that have these blocks."""
    over = tuple(route(b, device="wireguard.cali", protocol=BOOT, table=1) for b in blocks)
    return CALICO.plus(
        links=(link("wireguard.cali", "wireguard", mtu=1440),),
        routes=(*over, route("10.244.9.0/26", device="", protocol=BOOT, table=1, kind="throw")),
        rules=(rule(1, "0x0/0x100000", priority=99),),
    )


def exchanged(node: Node, one: str, other: str) -> Node:
    """Exchange the names of two devices, where all else is configured by name."""
    names = {one: other, other: one}
    return node.mapped("links", lambda x: replace(x, name=names.get(x.name, x.name)))


def subnet(node: Node, new: str) -> Node:
    """Give the node's pods another subnet than 10.244.1.0/24."""
    old = "10.244.1.0/24"
    node = node.changed("routes", f"{old} *", destination=new)
    return node.mapped("rules", lambda r: replace(r, source=new) if r.source == old else r)


def routed_by(node: Node, address: str, block: str = "10.244.1.0/24") -> Node:
    """Give the device over which Cilium routes another address than 10.244.1.5, as it starts."""
    new = {"10.244.1.0/24": block, "10.244.1.5/32": f"{address}/32", "10.244.1.5": address}
    node = node.mapped("addresses", lambda a: replace(a, address=new.get(a.address, a.address)))
    return node.mapped(
        "routes",
        lambda r: replace(
            r,
            destination=new.get(r.destination, r.destination),
            gateway=new.get(r.gateway, r.gateway),
        ),
    )


def in_slots(node: Node) -> Node:
    """Give each card the bus address after which it is named: enp2s0 is in slot 2."""
    return node.mapped(
        "links", lambda x: replace(x, bus=f"0000:0{x.name[3]}:00.0") if x.bus else x
    )


def on_cni0(node: Node, *pods: str) -> Node:
    """Put these pods on flannel's bridge, or all of them; others are on none."""

    def placed(one: Link) -> Link:
        if one.kind != "veth":
            return one
        return replace(one, master="" if pods and one.name not in pods else "cni0")

    return node.mapped("links", placed)


BRIDGED = on_master(
    CALICO,
    link("br0", "bridge", mac="02:00:00:00:00:01"),
    replace(nic("eno0"), master="br0"),
    replace(link("vnet0", "tun"), master="br0"),
)
TWO_CARDS = CALICO.plus(
    links=(nic("eth1", 2),), routes=(route("10.9.0.0/24", device="eth1", protocol=KERNEL),)
)
THREE_PEERS = encrypted("10.244.2.0/26", "10.244.3.0/26", "10.244.4.0/26")
ONE_PEER = encrypted("10.244.2.0/26")
SECOND_ENI = AWS.less("attachments", "dev:eni*").plus(
    addresses=(Address(link="eth1", address="10.0.0.40/24", scope=0),),
    rules=(rule(2, source="10.0.0.40/32", priority=32765),),
)
WITHOUT_ENI = (
    SECOND_ENI.without_link("eth1")
    .less("rules", "from 10.0.0.40/32 *")
    .mapped("addresses", lambda a: None if a.link == "eth1" else a)
)
CHAINED = (
    AWS.less("attachments", "dev:eni*")
    .plus(attachments=tuple(on(name, "ingress", "cil_from_contai") for name in ENI))
    .with_configuration(plugins=("aws-cni", "egress-cni", "portmap", "cilium-cni"))
)
PROXY = CILIUM.plus(
    routes=(route("default", device="lo", protocol=KERNEL, table=2004, kind="local"),)
)
IMAGE = CILIUM.with_agent(image=f"quay.io/cilium/cilium{DIGEST}")
TO_PROXY = CILIUM.plus(
    routes=(
        route("default", device="cilium_host", protocol=KERNEL, table=2005, gateway="10.244.1.5"),
    )
)
SLOTS = in_slots(renamed(renamed(TWO_CARDS, "eth0", "enp1s0"), "eth1", "enp2s0"))
"""Two cards that are named after their slots."""
TWO_PORTS = renamed(CALICO, "eth0", "ens1").with_card(replace(nic("ens1d1", 2), bus=nic().bus))
"""A card that has two ports at one bus address."""
SHARED_TABLE = TWO_CARDS.plus(
    routes=(
        route("10.8.0.0/24", device="eth1", protocol=KERNEL),
        route("default", device="eth1", table=100, gateway="10.9.0.1"),
    ),
    rules=(rule(100, source="10.8.0.0/24"), rule(100, source="10.9.0.0/24")),
)
"""What comes from two networks of a second card has a gateway of its own."""
TWO_SUBNETS = KUBE_ROUTER.plus(
    routes=(route("10.244.9.0/24", device="kube-bridge", protocol=KERNEL),),
    rules=(rule(77, source="10.244.9.0/24"),),
)
PAST_GATEWAY = FLANNEL.plus(
    routes=(route("default", table=100, gateway="10.0.0.9"),),
    rules=(rule(254, source="10.244.1.0/24", priority=100), rule(100, priority=200)),
)
"""All but what pods send leaves by a gateway of its own."""
STORAGE = FLANNEL.plus(
    links=(link("br1", "bridge"), replace(nic("eth1", 2), master="br1")),
    routes=(
        route("10.9.0.0/24", device="br1", protocol=KERNEL),
        route("10.10.0.0/16", device="br1", gateway="10.9.0.1"),
    ),
)
"""A bridge of the node leads to its storage."""
VPN = CALICO.plus(
    links=(link("tun0", "tun"),),
    routes=(route("default", table=100, gateway="10.0.0.9"),),
    rules=(rule(100, input_link="tun0"),),
)
"""What comes through a VPN leaves by another gateway."""
GATEWAY_BRIDGE = OVN.changed("routes", "* dev eth0 *", link="br-ex")
SWITCHED = OVN.plus(links=(link("ovs-system", "openvswitch", up=False),))
"""The device of Open vSwitch that has the pods as its ports is always down."""
AZURE = CALICO.plus(links=(replace(nic("enP1s1", 1), bus="1-2-3", master="eth0"),))
THREE_PODS = on_cni0(FLANNEL.plus(links=pod_links(("veth0a1b2c4f",))))
SECOND_INTERFACES = FLANNEL.plus(links=pod_links(("veth1a1b2c01", "veth1a1b2c02", "veth1a1b2c03")))
"""Pods that Multus gave further interfaces, which are on no bridge."""


def addressed(node: Node, *addresses: str, link_local: str = "fe80::1/64") -> Node:
    """Show a node with these addresses of eth0, and one of a second card that has a gateway."""
    there = (
        *(Address(link="eth0", address=address, scope=0) for address in addresses),
        Address(link="eth0", address=link_local, scope=253),
        Address(link="eth1", address="10.9.0.5/24", scope=0),
    )
    way_out = route("default", device="eth1", table=100, gateway="10.9.0.1")
    return replace(node, addresses=there).plus(routes=(way_out,))


MOVED = replace(
    renamed(CALICO, "eth0", "enp11s0"),
    addresses=(Address(link="enp11s0", address="10.0.0.177/24", scope=0),),
).less("routes", "10.0.0.5/32 *")

HARMLESS: dict[str, Story] = {
    "a pod that Calico limited has left": same(limited(CALICO, "bwcali0a1b2c3d4"), CALICO),
    "the cloud took an interface back, with its rule": same(
        SECOND_ENI,
        WITHOUT_ENI,
        notes=(
            f"link eth1 (device) is gone or has no carrier {PASSING}",
            f"route default via 10.0.0.1 dev eth1 table 2 is gone {ITS_LINK}",
            f"rule from 10.0.0.40/32 lookup 2 is gone {ITS_LINK}",
        ),
    ),
    "Cilium is chained to AWS: an interface may go": same(
        CHAINED,
        CHAINED.without_link("eth1"),
        notes=(
            f"link eth1 (device) is gone or has no carrier {PASSING}",
            f"route default via 10.0.0.1 dev eth1 table 2 is gone {ITS_LINK}",
        ),
    ),
    "one of three nodes behind WireGuard has left": same(
        THREE_PEERS,
        encrypted("10.244.2.0/26", "10.244.3.0/26"),
        notes=(f"route 10.244.4.0/26 dev wireguard.cali table 1 is gone {LEFT}",),
    ),
    "a node without WireGuard has left": same(
        ONE_PEER,
        ONE_PEER.less("routes", "10.244.9.0/26 *"),
        notes=(f"route throw 10.244.9.0/26 table 1 is gone {PASSES_ON}",),
    ),
    "the pods of flannel have another subnet": same(
        FLANNEL,
        subnet(FLANNEL, "10.244.8.0/24"),
        notes=(
            f"route 10.244.1.0/24 dev cni0 table 254 is gone {SUBNET}",
            "new route 10.244.8.0/24 dev cni0 table 254",
        ),
    ),
    "the pods of kube-router have another subnet, and its rule names it": same(
        KUBE_ROUTER,
        subnet(KUBE_ROUTER, "10.244.8.0/24"),
        notes=(
            f"route 10.244.1.0/24 dev kube-bridge table 254 is gone {SUBNET}",
            "new route 10.244.8.0/24 dev kube-bridge table 254",
            f"rule from 10.244.1.0/24 lookup 77 is gone {SUBNET}",
            "new rule from 10.244.8.0/24 lookup 77",
        ),
    ),
    "two cards exchanged their names, and their configuration followed": same(
        TWO_CARDS,
        renamed(renamed(renamed(TWO_CARDS, "eth0", "x"), "eth1", "eth0"), "x", "eth1"),
        notes=("link eth0 is now eth1", "link eth1 is now eth0"),
    ),
    "a card came before two others, whose names and slots moved up": same(
        SLOTS,
        in_slots(
            renamed(renamed(SLOTS, "enp2s0", "enp3s0"), "enp1s0", "enp2s0").plus(
                links=(nic("enp1s0", 9),)
            )
        ),
        notes=(
            "link enp1s0 is now enp2s0",
            "link enp2s0 is now enp3s0",
            "new link enp1s0 (device)",
        ),
    ),
    "Azure's device no longer speeds eth0 up": same(AZURE, freed(AZURE, "enP1s1")),
    "one of three pods is on no bridge": same(THREE_PODS, on_cni0(THREE_PODS, *VETH)),
    "further interfaces of pods are on no bridge, and never were": same(
        SECOND_INTERFACES, SECOND_INTERFACES
    ),
    "the CNI was configured to route to its pods without a bridge": same(
        FLANNEL,
        reconfigured(FLANNEL.without_link("cni0")).changed("links", master=""),
        notes=(
            f"link cni0 (bridge) is gone or has no carrier {PASSING}",
            f"{OFF_THE_BRIDGE} {CHANGED}",
            f"route 10.244.1.0/24 dev cni0 table 254 is gone {ITS_LINK}",
        ),
    ),
    "the pods of Cilium have another subnet": same(
        CILIUM,
        routed_by(CILIUM, "10.244.8.5", block="10.244.8.0/24"),
        notes=(
            f"route 10.244.1.5/32 dev cilium_host table 254 is gone {SUBNET}",
            "new route 10.244.8.5/32 dev cilium_host table 254",
        ),
    ),
    "the router of Cilium has another address in the same subnet": same(
        CILIUM,
        routed_by(CILIUM, "10.244.1.77"),
        notes=(
            f"route 10.244.1.5/32 dev cilium_host table 254 is gone {ADDRESS}",
            "new route 10.244.1.77/32 dev cilium_host table 254",
        ),
    ),
    "the pods of OVN have another subnet": same(
        OVN,
        subnet(OVN, "10.244.8.0/24"),
        notes=(
            f"route 10.244.1.0/24 dev ovn-k8s-mp0 table 254 is gone {SUBNET}",
            "new route 10.244.8.0/24 dev ovn-k8s-mp0 table 254",
        ),
    ),
    "a VPN is down, and its rule with it": same(
        VPN,
        VPN.without_link("tun0").less("rules", "*lookup 100"),
        notes=(
            f"link tun0 (tun) is gone or has no carrier {PASSING}",
            f"rule from all iif tun0 lookup 100 is gone {ITS_LINK}",
        ),
    ),
    "one of two other nodes of Cilium has left": same(CILIUM, CILIUM.less("routes", "10.244.3.*")),
    "what leaves Cilium's proxy goes through its own device": same(TO_PROXY, TO_PROXY),
    "Cilium's proxy has another way after an upgrade": same(
        PROXY,
        upgraded(PROXY.less("routes", "default dev lo *")),
        notes=(f"route local default dev lo table 2004 is gone {CHANGED}",),
    ),
    "the node has another address": same(
        CALICO,
        MOVED,
        notes=("link eth0 is now enp11s0", "the node's address is 10.0.0.177, was 10.0.0.5"),
    ),
    "the node has other addresses of IPv4, and all else is as it was": same(
        addressed(TWO_CARDS, "10.0.0.5/24", "10.0.0.6/24", "fd00::5/64"),
        addressed(TWO_CARDS, "10.0.0.77/24", "10.0.0.78/24", "fd00::5/64"),
        notes=("the node's address is 10.0.0.77 and 10.0.0.78, was 10.0.0.5 and 10.0.0.6",),
    ),
    "the node has got an address of IPv6": same(
        addressed(TWO_CARDS, "10.0.0.5/24"), addressed(TWO_CARDS, "10.0.0.5/24", "fd00::5/64")
    ),
    "the card makes up another link-local address": same(
        addressed(TWO_CARDS, "10.0.0.5/24"),
        addressed(TWO_CARDS, "10.0.0.5/24", link_local="fe80::2/64"),
    ),
    "the reverse path filter of all links was loose, and is off": same(
        CILIUM.with_sysctl("net.ipv4.conf.all.rp_filter", "2"),
        CILIUM,
        notes=("sysctl net.ipv4.conf.all.rp_filter is 0, was 2",),
    ),
    "the reverse path filter was strict for all pods, and is off for one": same(
        CILIUM.with_sysctl("net.ipv4.conf.lxc*.rp_filter", "1"),
        CILIUM.with_sysctl("net.ipv4.conf.lxc*.rp_filter", "1").with_sysctl(
            f"net.ipv4.conf.{LXC[0]}.rp_filter", "0"
        ),
        notes=("sysctl net.ipv4.conf.lxc*.rp_filter is 0 or 1, was 1",),
    ),
    "the only node of its cluster has no routes to others": same(
        CILIUM.less("routes", "10.244.[23].0/24 *"), CILIUM.less("routes", "10.244.[23].0/24 *")
    ),
}

OPEN: dict[str, Story] = {
    "the only other node behind WireGuard": unsure(
        ONE_PEER,
        ONE_PEER.less("routes", "10.244.2.0/26 dev wireguard.cali *"),
        f"no IPv4 route over wireguard.cali is left, 1 before: {OTHER_NODE}",
        notes=(f"route 10.244.2.0/26 dev wireguard.cali table 1 is gone {LEFT}",),
    )
}

WORSE: dict[str, Story] = {
    "a rule is lost, and its interface is there": worse(
        SECOND_ENI,
        SECOND_ENI.less("rules", "from 10.0.0.40/32 *"),
        "rule from 10.0.0.40/32 lookup 2 is gone",
    ),
    "a route of the node is lost, and the CNI was upgraded": worse(
        CALICO.plus(routes=(route("10.1.0.0/16", gateway="10.0.0.9"),)),
        upgraded(CALICO),
        "route 10.1.0.0/16 via 10.0.0.9 dev eth0 table 254 is gone",
    ),
    "a route of the node over OVN's bridge is lost": worse(
        GATEWAY_BRIDGE.plus(routes=(route("10.1.0.0/16", device="br-ex", gateway="10.0.0.9"),)),
        GATEWAY_BRIDGE,
        "route 10.1.0.0/16 via 10.0.0.9 dev br-ex table 254 is gone",
    ),
    "a route to the node's storage is lost": worse(
        STORAGE,
        STORAGE.less("routes", "10.10.0.0/16 *"),
        "route 10.10.0.0/16 via 10.9.0.1 dev br1 table 254 is gone",
    ),
    "a network of a card is lost with its rule, and another network has one": worse(
        SHARED_TABLE,
        SHARED_TABLE.less("routes", "10.8.0.0/24 *").less("rules", "from 10.8.0.0/24 *"),
        "route 10.8.0.0/24 dev eth1 table 254 is gone",
        "rule from 10.8.0.0/24 lookup 100 is gone",
    ),
    "one of two subnets of the pods has lost its rule": worse(
        TWO_SUBNETS,
        TWO_SUBNETS.less("rules", "from 10.244.1.0/24 *"),
        "rule from 10.244.1.0/24 lookup 77 is gone",
    ),
    "the pods have another subnet, and no rule sends it past the other gateway": worse(
        PAST_GATEWAY,
        subnet(PAST_GATEWAY, "10.244.8.0/24").less("rules", "from 10.244.8.0/24 *"),
        "rule from 10.244.1.0/24 lookup 254 is gone",
        notes=(
            f"route 10.244.1.0/24 dev cni0 table 254 is gone {SUBNET}",
            "new route 10.244.8.0/24 dev cni0 table 254",
        ),
    ),
    "all nodes behind WireGuard are gone, though Calico was upgraded": worse(
        THREE_PEERS,
        upgraded(THREE_PEERS.less("routes", "* dev wireguard.cali *")),
        "no IPv4 route over wireguard.cali is left, 3 before",
        notes=tuple(
            f"route 10.244.{n}.0/26 dev wireguard.cali table 1 is gone {LEFT}" for n in (2, 3, 4)
        ),
    ),
    "only the route to the node's own pods is left": worse(
        CILIUM,
        CILIUM.less("routes", "10.244.[23].0/24 *"),
        "no IPv4 route of protocol 2 to another node is left, 2 before",
    ),
    "a card has left its bridge": worse(BRIDGED, freed(BRIDGED, "eno0"), "link eno0 has left br0"),
    "two cards exchanged their names, and their configuration did not": worse(
        TWO_CARDS,
        exchanged(TWO_CARDS, "eth0", "eth1"),
        "route default via 10.0.0.1 dev eth1 table 254 is gone",
        "route 10.0.0.0/24 dev eth1 table 254 is gone",
        "route 10.9.0.0/24 dev eth0 table 254 is gone",
        notes=(
            "link eth0 is now eth1",
            "link eth1 is now eth0",
            "new route 10.0.0.0/24 dev eth0 table 254",
            "new route 10.9.0.0/24 dev eth1 table 254",
            "new route default via 10.0.0.1 dev eth0 table 254",
        ),
    ),
    "the first card is lost, and the second one has its name": worse(
        CALICO.plus(links=(nic("eth1", 2),)),
        CALICO.mapped("links", lambda x: nic("eth0", 2) if x.bus else x),
        "link eth1 (device) is gone or has no carrier",
        notes=("MAC of eth0 is 02:00:00:00:00:02, was 02:00:00:00:00:01",),
    ),
    "a card with two ports has other names, and one port has no carrier": worse(
        TWO_PORTS,
        renamed(TWO_PORTS, "ens1", "ens1np0").changed(
            "links", "ens1d1", name="ens1np1", carrier=False
        ),
        "link ens1d1 (device) is gone or has no carrier",
        notes=("link ens1 is now ens1np0",),
    ),
    "another card has another name, and the kernel tells no bus addresses": worse(
        CALICO.changed("links", bus=""),
        renamed(CALICO, "eth0", "ens3").mapped(
            "links", lambda x: replace(nic("ens3", 7) if x.bus else x, bus="")
        ),
        *(reason for reason in ETH0_GONE if not reason.startswith("eBPF")),
        at=130,
        notes=NEW_ENS3[2:],
    ),
    "AWS's node has no loopback": worse(
        AWS,
        AWS.mapped("links", lambda x: replace(x, up=x.name != "lo")),
        "link lo (device) is gone or has no carrier",
    ),
    "two of three pods are off their bridge": worse(
        THREE_PODS,
        on_cni0(THREE_PODS, VETH[0]),
        "2 of 3 pod interfaces veth* are down, or on no bridge that is up; none was before",
    ),
    "the pods are no ports of Open vSwitch": worse(
        SWITCHED,
        SWITCHED.changed("links", master=""),
        "2 of 2 pod interfaces sandbox* are down, or on no bridge that is up; none was before",
    ),
    "the pods' own ends are down": worse(
        FLANNEL,
        FLANNEL.mapped("links", lambda x: replace(x, carrier=x.name not in VETH)),
        OFF_THE_BRIDGE,
    ),
    "young pods do not make up for those that are off their bridge": Story(
        learned=FLANNEL,
        shows=tuple(
            on_cni0(FLANNEL.plus(links=pod_links((name,))), name)
            for name in (f"veth1a1b2c0{n}" for n in range(10))
        ),
        outcome=Outcome.WORSE,
        reasons=(OFF_THE_BRIDGE,),
    ),
    "all pods are off their bridge": worse(
        FLANNEL, FLANNEL.changed("links", master=""), OFF_THE_BRIDGE
    ),
    "the host's ends of all pods are down": worse(
        FLANNEL,
        FLANNEL.mapped("links", lambda x: replace(x, up=x.name not in VETH)),
        OFF_THE_BRIDGE,
    ),
    "the bridge of the pods is down": worse(
        FLANNEL,
        FLANNEL.changed("links", "cni0", up=False, carrier=False),
        OFF_THE_BRIDGE,
        notes=(f"link cni0 (bridge) is gone or has no carrier {PASSING}",),
    ),
    "a rule is lost, and the runtime writes the same image otherwise": worse(
        IMAGE,
        IMAGE.with_agent(image=f"quay.io/cilium/cilium:v1.17.4{DIGEST}").less(
            "rules", "*lookup 2004"
        ),
        "rule from all fwmark 0x200/0xf00 lookup 2004 is gone",
    ),
    "the reverse path filter of all links is strict, and was loose": worse(
        CILIUM.with_sysctl("net.ipv4.conf.all.rp_filter", "2"),
        CILIUM.with_sysctl("net.ipv4.conf.all.rp_filter", "1"),
        "sysctl net.ipv4.conf.all.rp_filter is 1, was 2",
    ),
    "a device of Cilium has a strict filter, and none was known": worse(
        CILIUM,
        CILIUM.plus(sysctls=sysctls(net__ipv4__conf__cilium_net__rp_filter="1")),
        "sysctl net.ipv4.conf.cilium_net.rp_filter is 1, and the CNI needs it off",
    ),
}
STORIES = {**HARMLESS, **OPEN, **WORSE}


@pytest.mark.parametrize("story", STORIES.values(), ids=STORIES)
def test_changes_to_links_addresses_and_subnets_get_expected_verdict(story: Story) -> None:
    assert told(story) == expected(story)


def test_flannel_fixture_attaches_pods_to_cni0() -> None:
    assert {x.master for x in FLANNEL.links if x.name in VETH} == {"cni0"}  # type: ignore[union-attr]


def test_missing_per_pod_device_from_older_baseline_only_adds_note() -> None:
    limit = NodeLink(name="bwp0a1b2c3d4e5f", kind="ifb")
    older = replace(learned_from(FLANNEL), links=(limit, *learned_from(FLANNEL).links))
    found = {
        check.name: check
        for check in build_network_checks(build_comparison_context(older, FLANNEL.network))
    }
    assert found["links"].answer is CheckAnswer.PASS
    assert found["links"].notes == (
        f"link bwp0a1b2c3d4e5f (ifb) is gone or has no carrier {PASSING}",
    )
