"""What a healthy reboot changes must not be called worse; what lies beside it must.

The cases are what CNIs and clusters do between two boots. `HARMLESS` pass, `OPEN` stay undecided,
`WORSE_STILL` are their neighbours in the dangerous direction.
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
    ignored,
    reconfigured,
    renamed,
    upgraded,
)
from tests.unit.core.checks.nodes import (
    ALL,
    AWS,
    BOOT,
    CALI,
    CALICO,
    CALICO_EBPF,
    CILIUM,
    CILIUM_NEVER_STARTED,
    ENI,
    FLANNEL,
    KUBE_ROUTER,
    LXC,
    ODD,
    OVN,
    UNKNOWN_CNI,
    VETH,
    Node,
    agent,
    aws_routes,
    aws_rules,
    cilium_1_12,
    link,
    nic,
    on,
    on_xdp,
    pod_links,
    rule,
    with_lxc,
)
from tests.unit.core.checks.samples import BIRD, INET6, KERNEL, QUIET, STATIC, route
from tests.unit.core.checks.stories import (
    SOUND,
    UNSURE,
    WORSE,
    Story,
    expected,
    same,
    told,
    unsure,
    worse,
)
from trialboot.core.baseline.baseline import BaselineAmendments
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.checks.network.baseline_comparison import SPARE
from trialboot.core.sample.network_facts import (
    AttachedBpfProgram,
    Neighbour,
    ProcessCount,
    Sysctl,
    Unit,
    UnitState,
)

NO_LXC = "no pod interface lxc* now, 3 before"
BARE_LXC = "eBPF cil_from_container is on {} of {} pod interfaces lxc* ingress, was on 3 of 3"
NEW_POD = "lxc0ff"
RA = 9
FIRST = ("10 eBPF roles, 6 links, 4 routes and 4 rules to learn from",)
NOT_ITS = "(not the CNI's)"
IMAGE = "cilium:v1.15.3@sha256:aa"
SOCKET_LB_GONE = tuple(
    f"eBPF cil_sock4_{call} is missing at cgroup:root {hook} (cgroup)"
    for call, hook in (("connect", "inet4_connect"), ("sendmsg", "udp4_sendmsg"))
)


def in_pods(node: Node, *uids: str) -> Node:
    """Show an agent in each of these pods."""
    agents = tuple(agent("cilium-agent", IMAGE, pod=uid) for uid in uids)
    return node.with_cni(agents=agents)


def without_socket_lb(node: Node) -> Node:
    return node.less("attachments", "cgroup:root * cil_*")


def with_new_pod(node: Node, name: str = NEW_POD, *, carried: bool, value: str = "0") -> Node:
    """Show one pod more, as it is being made: without a program, its filter not yet off."""
    return node.plus(
        links=pod_links((name,)),
        attachments=(on(name, "ingress", "cil_from_contai"),) if carried else (),
        sysctls=(Sysctl(name=f"net.ipv4.conf.{name}.rp_filter", value=value),),
    )


# --- nodes with more on them -------------------------------------------------------------------

RICH = CILIUM.plus(
    attachments=(on_xdp("eth0", "cil_xdp_entry"),),
    rules=(rule(77, input_link="eth0"),),
    neighbours=(
        Neighbour(link="eth0", address="10.0.0.1", mac="02:ff:00:00:00:01"),
        Neighbour(link="eth0", address="10.0.0.2", mac="02:ff:00:00:00:02"),
    ),
    sysctls=(Sysctl(name="net.ipv6.conf.eth0.forwarding", value="1"),),
)
"""A node with something of every kind on its network device."""
ONE_BARE = with_new_pod(CILIUM, carried=False)
COMPOSE = CILIUM.plus(
    links=(
        link("docker0", "bridge", mac="02:42:00:00:00:01"),
        link("br-0a1b2c3d4e5f", "bridge", mac="02:42:00:00:00:02"),
        *(replace(x, master="br-0a1b2c3d4e5f") for x in pod_links(("veth0a1b2c3", "veth0a1b2c4"))),
    ),
    routes=(
        route("172.17.0.0/16", device="docker0", protocol=KERNEL),
        route("172.18.0.0/16", device="br-0a1b2c3d4e5f", protocol=KERNEL),
    ),
    sysctls=(
        Sysctl(name="net.ipv4.conf.br-0a1b2c3d4e5f.rp_filter", value="2"),
        Sysctl(name="net.ipv4.conf.veth0a1b2c3.rp_filter", value="2"),
    ),
)
WITHOUT_COMPOSE = COMPOSE.without_link("br-0a1b2c3d4e5f", "veth0a1b2c3", "veth0a1b2c4").changed(
    "links", "docker0", carrier=False
)
WITH_VPN = CILIUM.plus(
    links=(link("tun0", "tun"),),
    routes=(route("10.9.0.0/24", device="tun0", protocol=BOOT),),
    sysctls=(Sysctl(name="net.ipv4.conf.tun0.rp_filter", value="2"),),
)
BRIDGED = FLANNEL.plus(links=(link("br0", "bridge"), replace(nic("eth1", 2), master="br0")))
"""A bridge of the node's own: it has a network device as port."""
VIRTUAL_MACHINES = FLANNEL.plus(
    links=(link("virbr0", "bridge"), link("vnet0", "tun", master="virbr0"))
)
ADVERTISED = CILIUM.plus(routes=(route("default", protocol=RA, gateway="fe80::1", family=INET6),))
CHAINED_AWS = AWS.plus(attachments=(on("eth0", "ingress", "cil_from_netdev"),))
CHAINED_FLANNEL = FLANNEL.plus(attachments=(on("eth0", "ingress", "cil_from_netdev"),))
ONLY_ON_PODS = CILIUM.less("attachments", "dev:eth0 *", "cgroup:*", "dev:cil*", "dev:lxc_h*")
ONLY_ON_NODE = with_lxc(CILIUM, LXC, carried=0)
UNCONFIGURED = CILIUM.with_cni(configuration=None)
HALF = with_lxc(CILIUM, ("lxc01", "lxc02", "lxc03", "lxc04"), carried=2)
NETKIT_CNI = UNKNOWN_CNI.changed("links", "odd-??", kind="netkit")
DOTTED = UNKNOWN_CNI.plus(
    links=pod_links(("odd.1", "odd.2")),
    attachments=(on("odd.1", "ingress", "odd_pod"), on("odd.2", "ingress", "odd_pod")),
    sysctls=(
        Sysctl(name="net.ipv4.conf.odd/1.rp_filter", value="0"),
        Sysctl(name="net.ipv4.conf.odd/2.rp_filter", value="1"),
    ),
)
AWS_V6 = AWS.plus(
    routes=(route("fd00::1", device=ENI[0], protocol=BOOT, family=INET6),),
    rules=(rule(254, destination="fd00::1/128", family=INET6),),
)
AZURE = CILIUM.plus(links=(replace(nic("enP1s1", 1), bus="1-2-3", master="eth0"),))
"""The device that speeds eth0 up has its MAC, and is its port."""
BRANCHED = AWS.plus(
    links=(link("vlan.eth.1", "vlan"), *pod_links(("vlan0a1b2c3d4e5",), "set")),
    rules=(rule(101, input_link="vlan0a1b2c3d4e5"),),
)
"""A pod of AWS with a security group of its own."""
TWO_NODES = FLANNEL.less("routes", "10.244.3.0/24 *").less("neighbours", "* 10.244.3.0")
TWO_CALICO_NODES = CALICO.less("routes", "10.244.3.0/26 *")
NO_POLICY = AWS.less("attachments", "dev:eni*")
WATCHED = CILIUM.plus(
    attachments=(
        on("eth0", "ingress", "tg_tc_ingress"),
        on("eth0", "ingress", "falco_x"),
        on("eth0", "egress", "sd_fw_egress"),
        on("eth0", "egress", "bpftrace_probe"),
        on(LXC[0], "egress", "tg_tc_egress"),
        on(LXC[0], "egress", "bpftrace_pod"),
    )
)
WITH_PROXY = CILIUM.with_cni(agents=(agent("cilium-agent"), agent("kube-proxy")))
ADDED = BaselineAmendments(
    add=(
        "role: dev:eth0|skb|ingress|cil_from_netdev",
        "link: lo",
        "link: eth0",
        "link: cilium_vxlan",
        "route: 10.0.0.0/24 dev eth0",
        "sysctl: net.ipv4.ip_forward = 1",
    )
)


def pinned(*lines: str) -> BaselineAmendments:
    return BaselineAmendments(pin=lines)


def added(*lines: str) -> BaselineAmendments:
    return BaselineAmendments(add=lines)


def bound_to(pods: int, node: Node) -> Node:
    """Show a node whose kubelet knows so many pods of the pod network."""
    return node.with_cni(bound_pods=pods)


HARMLESS: dict[str, Story] = {
    **{f"{name}: nothing changed": same(node, node) for name, node in ALL.items()},
    # --- mechanisms
    "tc becomes tcx, PROG_ATTACH becomes a link": same(
        CILIUM,
        CILIUM.via("tcx", "cgroup link"),
        notes=(
            "2 eBPF roles are attached by cgroup link, were by cgroup",
            "9 eBPF roles are attached by tcx, were by tc",
        ),
    ),
    "a program by tc and by tcx at once": same(
        CILIUM,
        CILIUM.plus(attachments=(on("eth0", "ingress", "cil_from_netdev", via="tcx"),)),
        notes=("1 eBPF roles are attached by tc+tcx, were by tc",),
    ),
    "filter names of 1.12 become those of 1.14": same(cilium_1_12(CILIUM), CILIUM),
    "and the other way round": same(CILIUM, cilium_1_12(CILIUM)),
    # --- the CNI was changed before the reboot
    "the CNI was upgraded and attaches one program less": same(
        CILIUM,
        upgraded(CILIUM).less("attachments", "dev:eth0 egress *"),
        notes=(f"eBPF cil_to_netdev is missing at dev:eth0 egress (skb) {CHANGED}",),
    ),
    "the upgraded CNI has other rules, neighbours and MACs, and routes by another protocol": same(
        FLANNEL.plus(rules=(rule(7),), attachments=(on("eth0", "ingress", "cil_from_netdev"),)),
        upgraded(FLANNEL)
        .plus(attachments=(on("eth0", "ingress", "cil_from_netdev"),))
        .less("neighbours", "*")
        .changed("links", "veth*", mac_origin="set")
        .changed("routes", f"* proto {BOOT}", protocol=80),
        notes=(
            (
                "MACs of pod interfaces veth* are set now, were random: "
                f"something else names or sets them {CHANGED}"
            ),
            f"no IPv4 route of protocol 3 is left, 2 before {CHANGED}",
            f"rule from all lookup 7 is gone {CHANGED}",
            f"no permanent neighbour of flannel.1 is left, 2 before {CHANGED}",
        ),
    ),
    **{
        f"at rest, the socket load balancer was switched off by ConfigMap, {name}": same(
            before,
            without_socket_lb(after),
            notes=tuple(f"{words} {CHANGED}" for words in SOCKET_LB_GONE),
            on_trial=False,
        )
        for name, before, after in (
            ("and the agent rolled out", in_pods(CILIUM, "u1"), in_pods(CILIUM, "u2")),
            (
                "and one of two agents rolled out",
                WITH_PROXY.with_agent(pod="u1"),
                WITH_PROXY.with_agent("kube-proxy", pod="u1").with_agent("cilium-agent", pod="u2"),
            ),
        )
    },
    "pods carry another program of the upgraded CNI": same(
        CILIUM.plus(attachments=tuple(on(n, "egress", "cil_to_containe") for n in LXC)),
        upgraded(CILIUM),
        notes=(
            (
                "eBPF cil_to_container is on 0 of 3 pod interfaces lxc* egress, "
                f"was on 3 of 3 {CHANGED}"
            ),
        ),
    ),
    "programs are all that routes for the pods of the upgraded CNI": same(
        CALICO_EBPF,
        upgraded(CALICO_EBPF).less("routes", "* dev cali*"),
        notes=(f"a route of IPv4 is on 0 of 2 pod interfaces cali*, was on 2 of 2 {CHANGED}",),
    ),
    "the host shows no image now": same(CILIUM, CILIUM.with_agent(image="")),
    "the host shows an image now, and did not before": same(CILIUM.with_agent(image=""), CILIUM),
    # --- pods
    "another CNI is configured, and the agent of the old one does not stay up": same(
        OVN.with_cni(agents=(agent("ovnkube"),)),
        replace(OVN, cni=replace(CILIUM.cni, agents=(agent("ovnkube", age=20.0, restarts=4),))),
        notes=(
            (
                "ovnkube does not stay up, its container was restarted 4 times in this boot "
                "(another CNI is configured now)"
            ),
        ),
    ),
    "pods have other names, in another order": same(
        CILIUM, with_lxc(CILIUM, ("lxc0f3", "lxc0f1", "lxc0f2"))
    ),
    "the node is drained, and pods may still come": same(
        CILIUM, with_lxc(CILIUM, ()), notes=(NO_LXC,), at=600
    ),
    "the node is drained, and no pod is bound to it": same(
        CILIUM, bound_to(0, with_lxc(CILIUM, ()))
    ),
    "the node was drained, and a pod comes late": same(
        CILIUM,
        *[bound_to(0, with_lxc(CILIUM, ()))] * 2,
        bound_to(1, with_lxc(CILIUM, ())),
        bound_to(1, with_lxc(CILIUM, LXC[:1])),
        at=130,
    ),
    "the node is scaled down": same(CILIUM, with_lxc(CILIUM, LXC[:1])),
    "there are more pods": same(CILIUM, with_lxc(CILIUM, (*LXC, "lxc0f1", "lxc0f2"))),
    "a drained node of flannel has no bridge": same(
        FLANNEL,
        FLANNEL.without_link("cni0", *VETH),
        notes=(
            "no pod interface veth* now, 2 before",
            f"link cni0 (bridge) is gone or has no carrier {PASSING}",
            f"route 10.244.1.0/24 dev cni0 table 254 is gone {ITS_LINK}",
        ),
        at=600,
    ),
    "a drained node of AWS": same(
        AWS,
        AWS.without_link(*ENI).less("rules", "*10.0.0.1[0-2]/32*"),
        notes=("no pod interface eni* now, 3 before",),
        at=600,
    ),
    "hooks that may be a pod's own": same(
        CILIUM.plus(
            attachments=tuple(
                AttachedBpfProgram(place=p, hook=h, direction="", program="cil_pods_own", via=h)
                for p, h in (("netns:self", "netfilter"), ("map:cil_socks", "sockmap"))
            )
        ),
        CILIUM,
    ),
    "no pod of AWS has a policy now": same(AWS, AWS.less("attachments", "dev:eni*")),
    "pods of AWS have other addresses": same(
        AWS,
        AWS.less("routes", "* dev eni*")
        .less("rules", "*10.0.0.1[0-2]/32*")
        .plus(routes=aws_routes(ENI, 40), rules=aws_rules(40, 41, 42)),
    ),
    "the CNI left a rule of a pod behind": same(
        AWS.plus(rules=aws_rules(99)), AWS.plus(rules=aws_rules(98))
    ),
    "pods of AWS are on the first device, and have one rule each": same(
        AWS, AWS.less("rules", "from 10.0.0.1?/32 *")
    ),
    "half of the pods had the program, and half have it": same(
        with_lxc(CILIUM, ("lxc01", "lxc02", "lxc03", "lxc04"), carried=2),
        with_lxc(CILIUM, ("lxc05", "lxc06"), carried=1),
    ),
    "no pod had the program": same(with_lxc(CILIUM, LXC, carried=0), CILIUM),
    "a pod is being made in every sample": same(
        CILIUM,
        *(with_new_pod(CILIUM, f"lxc0f{n}", carried=False, value="2") for n in range(10)),
        at=100,
    ),
    "a pod gets its route and its rule before its end is seen as old": same(
        AWS,
        *(
            AWS.plus(
                links=pod_links((f"eni0a1b2c3d4f{n}",), "random"),
                routes=aws_routes((f"eni0a1b2c3d4f{n}",), 50 + n),
                rules=aws_rules(50 + n),
                attachments=(on(f"eni0a1b2c3d4f{n}", "ingress", "handle_egress"),),
            )
            for n in range(10)
        ),
        at=100,
    ),
    "Cilium waited for the API server until shortly before the deadline": same(
        CILIUM,
        *(CILIUM_NEVER_STARTED.with_agent(restarts=6, age=0.0),) * 7,
        *(CILIUM.with_agent(restarts=6, age=20.0),) * 3,
        CILIUM.with_agent(restarts=6, age=140.0),
        at=750,
    ),
    "a class of pods that nobody knew has its MACs set": same(
        with_lxc(CILIUM, ()), CILIUM.changed("links", mac_origin="set")
    ),
    "flannel does not mind who sets the pods' MACs": same(
        FLANNEL, FLANNEL.changed("links", "veth*", mac_origin="set")
    ),
    "where a pod's MAC came from cannot be read": same(
        CILIUM, CILIUM.changed("links", LXC[0], mac_origin="")
    ),
    "routes of a routing daemon lead to pods, and the node is drained": same(
        CALICO_EBPF.changed("routes", "* dev cali*", protocol=80),
        CALICO_EBPF.without_link(*CALI),
        notes=("no pod interface cali* now, 2 before",),
        at=600,
    ),
    "permanent neighbours of pods go with them": same(
        CILIUM.plus(
            neighbours=tuple(Neighbour(link=n, address="10.244.1.9", mac="0a") for n in LXC)
        ),
        with_lxc(CILIUM, ()),
        notes=(NO_LXC,),
        at=600,
    ),
    "pods of IPv6 have other addresses": same(
        AWS_V6,
        AWS_V6.less("routes", "fd00::1 dev *")
        .less("rules", "from  to fd00::1/128 *")
        .plus(
            routes=(route("fd00::2", device=ENI[0], protocol=BOOT, family=INET6),),
            rules=(rule(254, destination="fd00::2/128", family=INET6),),
        ),
    ),
    "the upgraded CNI of AWS has programs in place of rules": same(
        AWS,
        upgraded(AWS).less("rules", "*10.0.0.1[0-2]/32*"),
        notes=(f"a rule «to» of IPv4 is on 0 of 3 pod interfaces eni*, was on 3 of 3 {CHANGED}",),
    ),
    "settings of a pod whose name has a dot": same(
        DOTTED, DOTTED.with_sysctl("net.ipv4.conf.odd/1.rp_filter", "1")
    ),
    # --- links
    "the network device has another name and the same MAC": same(
        RICH,
        renamed(RICH, "eth0", "ens3").changed("links", "ens3", bus="0000:07:00.0"),
        notes=("link eth0 is now ens3",),
    ),
    "the network device has another name, no MAC of its own, and the same bus address": same(
        RICH.changed("links", mac="", permanent_mac=""),
        renamed(RICH, "eth0", "ens3").changed("links", mac="", permanent_mac=""),
        notes=("link eth0 is now ens3",),
    ),
    "the device itself was replaced under its name": same(
        CILIUM,
        CILIUM.changed("links", "eth0", permanent_mac="02:aa:00:00:00:01"),
        notes=("MAC of eth0 is 02:aa:00:00:00:01, was 02:00:00:00:00:01",),
    ),
    "the MTU is higher": same(CILIUM, CILIUM.changed("links", mtu=9000)),
    "the MTU is lower": same(
        CILIUM, CILIUM.changed("links", "eth0", mtu=1499), notes=("MTU of eth0 is 1499, was 1500",)
    ),
    "the containers of compose have come": same(
        WITHOUT_COMPOSE,
        COMPOSE,
        notes=(
            "new link br-0a1b2c3d4e5f (bridge)",
            "new link docker0 (bridge)",
            "new route 172.18.0.0/16 dev br-0a1b2c3d4e5f table 254",
        ),
    ),
    "the virtual machines are off": same(
        VIRTUAL_MACHINES,
        FLANNEL,
        notes=(
            f"link virbr0 (bridge) is gone or has no carrier {PASSING}",
            f"link vnet0 (tun) is gone or has no carrier {PASSING}",
        ),
    ),
    "Azure has removed what speeds a device up": same(
        AZURE, CILIUM, notes=(f"link enP1s1 (device) is gone or has no carrier ({SPARE})",)
    ),
    "a virtual machine with a device of its own is off": same(
        CILIUM.plus(links=(link("macvtap0", "macvtap"), link("ipvtap0", "ipvtap"))),
        CILIUM,
        notes=(
            f"link ipvtap0 (ipvtap) is gone or has no carrier {PASSING}",
            f"link macvtap0 (macvtap) is gone or has no carrier {PASSING}",
        ),
    ),
    "AWS has taken a further device away, and the kernel tells no bus addresses": same(
        AWS.changed("links", bus=""),
        AWS.without_link("eth1"),
        notes=(
            f"link eth1 (device) is gone or has no carrier {PASSING}",
            f"route default via 10.0.0.1 dev eth1 table 2 is gone {ITS_LINK}",
        ),
    ),
    "AWS has taken a further device away, with a program on it": same(
        CHAINED_AWS.plus(attachments=(on("eth1", "ingress", "cil_from_netdev"),)),
        CHAINED_AWS.without_link("eth1"),
        notes=(
            f"eBPF cil_from_netdev is missing at dev:eth1 ingress (skb) {ITS_LINK}",
            f"link eth1 (device) is gone or has no carrier {PASSING}",
            f"route default via 10.0.0.1 dev eth1 table 2 is gone {ITS_LINK}",
        ),
    ),
    "a VPN leads elsewhere": same(
        WITH_VPN,
        WITH_VPN.less("routes", "10.9.*"),
        notes=(f"route 10.9.0.0/24 dev tun0 table 254 is gone {ITS_LINK}",),
    ),
    "a device that was down is gone": same(
        CILIUM.plus(links=(link("eth7", up=False), link("eth8", carrier=False))), CILIUM
    ),
    "Calico's start probes its kernel": same(
        CALICO_EBPF.plus(
            links=tuple(link(n, "veth") for n in ("testTcx", "testTcxb", "cali_nk_probe")),
            attachments=(on("testTcx", "ingress", "cali_tc_preambl"),),
        ),
        CALICO_EBPF,
    ),
    "a tunnel of a program is as the operator wants it, whatever its kind": same(
        CILIUM, WITH_VPN, amendments=added("link: tun0", "route: 10.9.0.0/24 dev tun0")
    ),
    "the MAC of what is made by software is nobody's": same(
        CILIUM, CILIUM.changed("links", "cilium_vxlan", mac="0c:ff")
    ),
    "the MAC of a device could not be read before": same(
        CILIUM.changed("links", mac="", permanent_mac=""), CILIUM
    ),
    "the MAC of a device cannot be read now": same(
        CILIUM, CILIUM.changed("links", mac="", permanent_mac="")
    ),
    "a new device has the MAC of one that is there": same(
        CILIUM,
        CILIUM.plus(links=(replace(nic(), name="eth9", bus="0000:09:00.0"),)),
        notes=("new link eth9 (device)",),
    ),
    "a renamed device that has no MAC burnt into it, and no bus address": same(
        CILIUM.changed("links", permanent_mac="", bus=""),
        renamed(CILIUM, "eth0", "ens3").changed("links", permanent_mac="", bus=""),
        notes=("link eth0 is now ens3",),
    ),
    "a further device of AWS had a network of its own": same(
        AWS.plus(routes=(route("10.0.9.0/24", device="eth1", protocol=KERNEL),)),
        AWS.without_link("eth1"),
        notes=(
            f"link eth1 (device) is gone or has no carrier {PASSING}",
            f"route 10.0.9.0/24 dev eth1 table 254 is gone {ITS_LINK}",
            f"route default via 10.0.0.1 dev eth1 table 2 is gone {ITS_LINK}",
        ),
    ),
    "Calico's start probes a node whose pods are told by their other end": same(
        UNKNOWN_CNI, UNKNOWN_CNI.plus(links=(link("cali_nk_probe", "veth", elsewhere=True),))
    ),
    # --- routes, rules, neighbours
    "one of several other nodes has left": same(
        FLANNEL, FLANNEL.less("routes", "10.244.3.0/24 *").less("neighbours", "* 10.244.3.0")
    ),
    "one of several other nodes of kube-router has left, with its tunnel": same(
        KUBE_ROUTER,
        KUBE_ROUTER.without_link("tun-1000006"),
        notes=(f"link tun-1000006 (ipip) is gone or has no carrier {PASSING}",),
    ),
    "a block of the node's own addresses was given back": same(
        CALICO, CALICO.less("routes", "10.244.1.0/26 *")
    ),
    **{
        f"at rest, the only other node of {name} has left": same(
            node, shows, notes=notes, on_trial=False
        )
        for name, node, shows, notes in (
            (
                "flannel",
                TWO_NODES,
                TWO_NODES.less("routes", "10.244.2.0/24 *").less("neighbours", "*"),
                (
                    "no IPv4 route of protocol 3 is left, 1 before: the only other node is gone",
                    (
                        "no permanent neighbour of flannel.1 is left, 1 before: "
                        "the only other node is gone"
                    ),
                ),
            ),
            (
                "Calico",
                TWO_CALICO_NODES,
                TWO_CALICO_NODES.less("routes", "10.244.2.0/26 *"),
                ("no IPv4 route of protocol 12 is left, 1 before: the only other node is gone",),
            ),
        )
    },
    "another router of a routing daemon leads out": same(
        CALICO.plus(routes=(route("default", protocol=186, gateway="10.0.0.8", table=7),)),
        CALICO.plus(routes=(route("default", protocol=186, gateway="10.0.0.9", table=7),)),
    ),
    "a pod of AWS with a security group of its own is gone": same(
        BRANCHED, AWS, notes=(f"link vlan.eth.1 (vlan) is gone or has no carrier {PASSING}",)
    ),
    "fewer pods, beside the one that never had the program": same(
        ONE_BARE, ONE_BARE.without_link(LXC[0])
    ),
    "no pods, beside the interface that never had the program": same(
        ONE_BARE, ONE_BARE.without_link(*LXC).with_cni(bound_pods=0)
    ),
    "another router advertises itself": same(
        ADVERTISED, ADVERTISED.changed("routes", f"* proto {RA}", gateway="fe80::2")
    ),
    "a router told to pass by, and does no longer": same(
        CILIUM.plus(routes=(route("10.3.0.1/32", protocol=1, gateway="10.0.0.2"),)), CILIUM
    ),
    "prefixes that come with each link": same(
        CILIUM.plus(
            routes=(
                route("fe80::/64", protocol=KERNEL, family=INET6),
                route("ff00::/8", protocol=KERNEL, family=INET6),
                route("10.0.0.255/32", protocol=KERNEL, kind="broadcast", table=7),
                route("10.0.0.7/32", protocol=KERNEL, kind="local", table=7),
                route("fd00::", protocol=KERNEL, kind="anycast", table=7, family=INET6),
                route("239.0.0.0/8", protocol=KERNEL, kind="multicast", table=7),
                route("10.0.0.8/32", protocol=STATIC, table=255),
            )
        ),
        CILIUM,
    ),
    "Cilium moved the first rule to 100": same(
        CILIUM, CILIUM.changed("rules", "* lookup 255", priority=0)
    ),
    # --- sysctls
    "a filter that no CNI needs off": same(
        CALICO,
        CALICO.with_sysctl("net.ipv4.conf.*.rp_filter", "2"),
        notes=(
            "sysctl net.ipv4.conf.cali*.rp_filter is 2, was 1",
            "sysctl net.ipv4.conf.eth0.rp_filter is 2, was 1",
        ),
    ),
    "the filter of all links is off, and flannel does not care": same(
        FLANNEL,
        FLANNEL.with_sysctl("net.ipv4.conf.all.rp_filter", "0"),
        notes=("sysctl net.ipv4.conf.all.rp_filter is 0, was 2",),
    ),
    "the filter of all links is on, and flannel does not care": same(
        FLANNEL.with_sysctl("net.ipv4.conf.all.rp_filter", "0"),
        FLANNEL,
        notes=("sysctl net.ipv4.conf.all.rp_filter is 2, was 0",),
    ),
    "forwarding was off, and is on": same(
        CILIUM.with_sysctl("net.ipv4.ip_forward", "0"),
        CILIUM,
        notes=("sysctl net.ipv4.ip_forward is 1, was 0",),
    ),
    "pods differed, and now all have what none had": same(
        CALICO.with_sysctl(f"net.ipv4.conf.{CALI[0]}.rp_filter", "0"),
        CALICO.with_sysctl("net.ipv4.conf.cali*.rp_filter", "2"),
        notes=("sysctl net.ipv4.conf.cali*.rp_filter is 2, was 0 or 1",),
    ),
    "a setting that is 1, and is neither forwarding nor a bridge's": same(
        FLANNEL.with_sysctl("net.ipv4.conf.all.rp_filter", "1"),
        FLANNEL,
        notes=("sysctl net.ipv4.conf.all.rp_filter is 2, was 1",),
    ),
    "another setting of Cilium's devices": same(
        CILIUM.plus(sysctls=(Sysctl(name="net.ipv4.conf.cilium_host.accept_local", value="0"),)),
        CILIUM.plus(sysctls=(Sysctl(name="net.ipv4.conf.cilium_host.accept_local", value="1"),)),
        notes=("sysctl net.ipv4.conf.cilium_host.accept_local is 1, was 0",),
    ),
    "bridged packets are nothing to Cilium": same(
        CILIUM.plus(sysctls=(Sysctl(name="net.bridge.bridge-nf-call-iptables", value="1"),)),
        CILIUM.plus(sysctls=(Sysctl(name="net.bridge.bridge-nf-call-iptables", value="0"),)),
        notes=("sysctl net.bridge.bridge-nf-call-iptables is 0, was 1",),
    ),
    "bridged packets were not seen before": same(
        FLANNEL.with_sysctl("net.bridge.*", "0"),
        FLANNEL,
        notes=("sysctl net.bridge.bridge-nf-call-iptables is 1, was 0",),
    ),
    # --- other programs
    "programs of tools and of systemd come": same(
        CILIUM, WATCHED, notes=("new eBPF bpftrace_probe at dev:eth0 egress",)
    ),
    "programs of tools and of systemd go": same(
        WATCHED,
        CILIUM,
        notes=(
            f"eBPF bpftrace_probe is missing at dev:eth0 egress (skb) {NOT_ITS}",
            f"eBPF bpftrace_pod is on 0 of 3 pod interfaces lxc* egress, was on 1 of 3 {NOT_ITS}",
        ),
    ),
    "an observability agent leaves a node whose CNI is known, and has no programs": same(
        CALICO.plus(
            attachments=(
                on("eth0", "ingress", "tcx_ingress"),
                *(on(name, "egress", "tcx_egress") for name in CALI),
            )
        ),
        CALICO,
        notes=(
            f"eBPF tcx_ingress is missing at dev:eth0 ingress (skb) {NOT_ITS}",
            f"eBPF tcx_egress is on 0 of 2 pod interfaces cali* egress, was on 2 of 2 {NOT_ITS}",
        ),
    ),
    "somebody's programs come and go from sample to sample": same(
        CILIUM,
        *tuple(
            CILIUM.plus(attachments=(on("eth0", "egress", f"odd_{n % 2}"),)) for n in range(10)
        ),
        at=60,
        notes=("new eBPF odd_1 at dev:eth0 egress",),
    ),
    "the same, with a contract of the first release, which named no CNI": same(
        replace(ONLY_ON_PODS, cni=QUIET).plus(
            attachments=(on("eth0", "ingress", "bpftrace_probe"),)
        ),
        ONLY_ON_PODS,
        notes=(f"eBPF bpftrace_probe is missing at dev:eth0 ingress (skb) {NOT_ITS}",),
    ),
    "the upgraded CNI has programs on pods alone": same(
        ONLY_ON_PODS.plus(attachments=(on("eth0", "ingress", "cil_from_netdev"),)),
        upgraded(ONLY_ON_PODS),
        notes=(f"eBPF cil_from_netdev is missing at dev:eth0 ingress (skb) {CHANGED}",),
    ),
    "the upgraded CNI has programs on the node alone": same(
        ONLY_ON_NODE.plus(attachments=(on("eth0", "egress", "cil_to_netdev"),)),
        upgraded(ONLY_ON_NODE).less("attachments", "dev:eth0 egress *"),
        notes=(f"eBPF cil_to_netdev is missing at dev:eth0 egress (skb) {CHANGED}",),
    ),
    # --- new things
    "new things are told": same(
        CILIUM,
        CILIUM.plus(
            links=(link("bond0", "bond"), nic("eth1", 2)),
            attachments=(
                on("eth1", "ingress", "cil_from_netdev"),
                on(LXC[0], "egress", "cil_to_containe"),
            ),
            routes=(route("10.7.0.0/16", gateway="10.0.0.9"),),
            rules=(rule(7, destination="10.7.0.0/16"),),
            sysctls=(Sysctl(name="net.ipv4.conf.eth1.rp_filter", value="1"),),
            neighbours=(Neighbour(link="eth1", address="10.7.0.1", mac="02"),),
        ),
        notes=(
            "new eBPF cil_from_netdev at dev:eth1 ingress",
            "new link bond0 (bond)",
            "new link eth1 (device)",
            "new route 10.7.0.0/16 via 10.0.0.9 dev eth0 table 254",
            "new rule from all to 10.7.0.0/16 lookup 7",
        ),
    ),
    # --- agents, services
    "another CNI is configured, and the agent of the old one still runs": same(
        OVN, OVN.with_cni(configuration=CILIUM.cni.configuration)
    ),
    "an agent was started again twice": same(CILIUM, CILIUM.with_agent(restarts=2, age=30.0)),
    "an agent was started again often, and stays up": same(
        CILIUM, CILIUM.with_agent(restarts=9, age=120.0)
    ),
    "an agent has just been started": same(
        CILIUM, *[CILIUM.with_agent(age=29.0)] * 4, CILIUM.with_agent(age=30.0), at=100
    ),
    "one of two processes of an agent is young": same(
        CILIUM,
        CILIUM.with_cni(
            agents=(
                agent("cilium-agent", age=10.0, restarts=3),
                agent("cilium-agent", age=500.0, restarts=3),
            )
        ),
    ),
    "an agent was refused three times and stays up without what it wanted": same(
        CILIUM,
        CILIUM.with_agent(restarts=3, age=500.0, refusals=("Verifier error",)),
        notes=("cilium-agent once said: ⟦Verifier error⟧",),
    ),
    "an agent is there that was not": same(CILIUM, WITH_PROXY),
    "kubelet was started again": same(
        CILIUM,
        replace(
            CILIUM,
            units=(Unit(name="kubelet.service", state=UnitState.ACTIVE, restarts=9),),
            unit_refusals=("Verifier error",),
        ),
    ),
    "the operator's process runs": same(
        CILIUM, replace(CILIUM, processes=(ProcessCount(name="bird", count=1),))
    ),
    # --- the operator's word
    "what the operator ignores may go, of every kind": same(
        RICH,
        CILIUM_NEVER_STARTED.less("links", "eth0")
        .less("routes", "default *")
        .with_sysctl("net.ipv4.ip_forward", "0"),
        amendments=ignored(
            "role: *",
            "pods: *",
            "link: *",
            "pod macs: *",
            "route: *",
            "remote routes: *",
            "rule: *",
            "neighbours: *",
            "sysctl: net.ipv4.ip_forward",
        ),
        notes=(),
    ),
    "an ignored agent may go": same(WITH_PROXY, CILIUM, amendments=ignored("agent: kube-proxy")),
    "a line with a bracket names itself": same(
        CILIUM.plus(attachments=(on("eth0", "ingress", "cil_[x]"),)),
        CILIUM,
        amendments=ignored("role: dev:eth0|skb|ingress|cil_[x]"),
    ),
    "what the operator added is there": same(CILIUM, CILIUM, amendments=ADDED),
    "the operator's value is the right one": same(
        CILIUM.with_sysctl("net.ipv4.conf.eth0.rp_filter", "1"),
        CILIUM,
        amendments=added("sysctl: net.ipv4.conf.eth0.rp_filter = 2"),
    ),
    "a link was learned with more than its name": same(
        CILIUM,
        renamed(CILIUM, "eth0", "ens3"),
        amendments=added("link: eth0"),
        notes=("link eth0 is now ens3",),
    ),
    # --- renewed
    "a newer healthy sample has fewer promises": same(
        CILIUM.less("attachments", "dev:eth0 egress *"),
        CILIUM.less("attachments", "dev:eth0 egress *"),
        earlier=CILIUM.plus(links=(nic("eth1", 2),)),
    ),
    "a newer healthy sample has more pods": same(
        CILIUM, with_lxc(CILIUM, ()), earlier=with_lxc(CILIUM, LXC[:1]), notes=(NO_LXC,), at=600
    ),
    # --- what nothing was promised of may be unreadable
    "neighbours that nobody promised cannot be read": same(
        CILIUM, replace(CILIUM, neighbours=Unknown("EPERM"))
    ),
    "settings that nobody promised cannot be read": same(
        replace(CILIUM, sysctls=()), replace(CILIUM, sysctls=Unknown("EPERM"))
    ),
    "agents that nobody promised cannot be listed": same(
        CILIUM.with_cni(agents=()), CILIUM.with_cni(agents=Unknown("EPERM"))
    ),
    # --- the first boot
    "nothing was learned yet, and the node is worth learning from": Story(
        learned=None, shows=(CILIUM,), outcome=SOUND, notes=FIRST
    ),
}


def each_sample(node: Node, *parts: str) -> tuple[Node, ...]:
    """Show in each sample one pod more, which has what `parts` say: all that others lack."""
    return tuple(
        node.plus(links=pod_links((name,), "set" if name.startswith("eni") else "random")).plus(
            **{part: _of_young(part, name, 60 + n) for part in parts}
        )
        for n in range(10)
        for name in (f"eni0a1b2c3d4f{n}" if node.cni == AWS.cni else f"lxc0f{n}",)
    )


def _of_young(part: str, name: str, number: int) -> tuple[object, ...]:
    made: dict[str, tuple[object, ...]] = {
        "attachments": (on(name, "ingress", "cil_from_contai"),),
        "routes": aws_routes((name,), number),
        "rules": aws_rules(number),
    }
    return made[part]


OPEN: dict[str, Story] = {
    "nothing was learned yet, and the network is still being built": Story(
        learned=None,
        shows=(CILIUM.less("rules", "*lookup 2004"), CILIUM) * 5,
        outcome=UNSURE,
        reasons=("the checks pass but did not stay the same long enough",),
        notes=FIRST,
    ),
    "an agent is always found just started": unsure(
        CILIUM, CILIUM.with_agent(age=29.0), "cilium-agent has just started", at=750
    ),
    "two nodes, the other one left": unsure(
        TWO_NODES,
        TWO_NODES.less("routes", "10.244.2.0/24 *").less("neighbours", "*"),
        f"no IPv4 route of protocol 3 is left, 1 before: {OTHER_NODE}",
        f"no permanent neighbour of flannel.1 is left, 1 before: {OTHER_NODE}",
    ),
    "a pod is bare now and then": Story(
        learned=CILIUM,
        shows=(*(with_lxc(CILIUM, LXC, carried=2),) * 6, CILIUM, with_lxc(CILIUM, LXC, carried=2)),
        outcome=UNSURE,
        reasons=(f"now and then: {BARE_LXC.format(2, 3)}",),
    ),
    "the programs change from sample to sample": Story(
        learned=CILIUM,
        shows=tuple(
            CILIUM.plus(attachments=(on("eth0", "egress", f"cil_odd_{n % 2}"),)) for n in range(10)
        ),
        outcome=UNSURE,
        reasons=("the checks pass but did not stay the same long enough",),
        notes=("new eBPF cil_odd_1 at dev:eth0 egress",),
    ),
    **{
        f"{part} cannot be read": unsure(RICH, replace(RICH, **{part: Unknown("EPERM")}), *why)  # type: ignore[arg-type]
        for part, why in {
            "links": ("links: EPERM", "links: EPERM"),
            "attachments": ("eBPF attachments: EPERM", "eBPF attachments: EPERM"),
            "routes": ("routes: EPERM",),
            "rules": ("rules: EPERM",),
            "addresses": ("routes: addresses: EPERM", "rules: addresses: EPERM"),
            "neighbours": ("neighbours: EPERM",),
            "sysctls": ("sysctls: EPERM",),
            "units": ("services: EPERM",),
            "processes": ("processes: EPERM",),
        }.items()
    },
    "AWS's routes cannot be read": unsure(
        AWS, replace(AWS, routes=Unknown("EPERM")), "routes: EPERM"
    ),
    "the agents cannot be listed": unsure(
        CILIUM, CILIUM.with_cni(agents=Unknown("EPERM")), "CNI agents: EPERM"
    ),
    "the modules cannot be listed, and nothing is said of them": unsure(
        CILIUM, replace(CILIUM, modules=Unknown("EPERM"), rules=Unknown("EPERM")), "rules: EPERM"
    ),
    **{
        f"nothing was learned yet, {name}": unsure(None, node, why)
        for name, node, why in (
            (
                "and there is no default route",
                CILIUM.less("routes", "default *"),
                "there is no default route through a link with carrier to learn from",
            ),
            (
                "and its link has no carrier",
                CILIUM.changed("links", "eth0", carrier=False),
                "there is no default route through a link with carrier to learn from",
            ),
            *(
                (
                    f"and {part} cannot be read",
                    replace(CILIUM, **{part: Unknown("EPERM")}),  # type: ignore[arg-type]
                    f"network: {name}: EPERM",
                )
                for part, name in (
                    ("links", "links"),
                    ("routes", "routes"),
                    ("rules", "rules"),
                    ("attachments", "roles"),
                )
            ),
        )
    },
}

WORSE_STILL: dict[str, Story] = {
    # --- the CNI was changed
    "all programs of the CNI are gone, though it was upgraded": worse(
        UNKNOWN_CNI,
        reconfigured(UNKNOWN_CNI).less("attachments", "*"),
        "eBPF odd_in is missing at dev:eth0 ingress (skb)",
        "eBPF odd_gate is missing at dev:odd-gate ingress (skb)",
        "eBPF odd_pod is on 0 of 2 pod interfaces veth* ingress, was on 2 of 2",
    ),
    "on trial, the agent is in a new pod: a graceful shutdown makes one": worse(
        in_pods(CILIUM, "u1"), without_socket_lb(in_pods(CILIUM, "u2")), *SOCKET_LB_GONE
    ),
    **{
        f"at rest, programs are missing, and {name}": worse(
            before, without_socket_lb(after), *SOCKET_LB_GONE, on_trial=False
        )
        for name, before, after in (
            ("the agent is in the pod of before", in_pods(CILIUM, "u1"), in_pods(CILIUM, "u1")),
            ("the agent's pod is not known now", in_pods(CILIUM, "u1"), CILIUM),
            (
                "an agent changed places with another one's pod that is not known",
                WITH_PROXY.with_agent("cilium-agent", pod="u1"),
                WITH_PROXY.with_agent("kube-proxy", pod="u2"),
            ),
        )
    },
    "the upgraded CNI is refused on the pods alone": worse(
        CILIUM, upgraded(with_lxc(CILIUM, LXC, carried=0)), BARE_LXC.format(0, 3)
    ),
    "the upgraded CNI has its program on some of the pods": worse(
        CILIUM, upgraded(with_lxc(CILIUM, LXC, carried=2)), BARE_LXC.format(2, 3)
    ),
    "pods of the upgraded CNI have neither routes nor programs": worse(
        CALICO,
        upgraded(CALICO).less("routes", "* dev cali*"),
        "a route of IPv4 is on 0 of 2 pod interfaces cali*, was on 2 of 2",
    ),
    "a pinned program is missing, though the CNI was upgraded": worse(
        CILIUM,
        upgraded(CILIUM).less("attachments", "dev:eth0 egress *"),
        "eBPF cil_to_netdev is missing at dev:eth0 egress (skb)",
        amendments=pinned("role: dev:eth0|skb|*|cil_to_netdev"),
    ),
    "an added program is missing, though the CNI was upgraded": worse(
        CILIUM,
        upgraded(CILIUM),
        "eBPF cil_wanted is missing at dev:eth0 egress (skb)",
        amendments=added("role: dev:eth0|skb|egress|cil_wanted"),
    ),
    "a pinned route of pods is missing, though the CNI was upgraded": worse(
        CALICO_EBPF,
        upgraded(CALICO_EBPF).less("routes", "* dev cali*"),
        "a route of IPv4 is on 0 of 2 pod interfaces cali*, was on 2 of 2",
        amendments=pinned("pod routes: cali* *"),
    ),
    "a pinned program of policies is on no pod of AWS": worse(
        AWS,
        NO_POLICY,
        "eBPF handle_egress is on 0 of 3 pod interfaces eni* ingress, was on 1 of 3",
        amendments=pinned("pods: eni*|skb|ingress|handle_egress"),
    ),
    "an agent is gone, and the CNI is the same": worse(
        WITH_PROXY, CILIUM, "kube-proxy does not run, it did before"
    ),
    "a pinned agent is gone with its CNI": worse(
        OVN.with_cni(agents=(agent("ovnkube"),)),
        replace(OVN, cni=replace(CILIUM.cni, agents=())),
        "ovnkube does not run, it did before",
        amendments=pinned("agent: ovnkube"),
    ),
    "an agent is gone that no configuration ever named": worse(
        FLANNEL.with_cni(configuration=None),
        FLANNEL.with_agent("flanneld", age=0.0),
        "flanneld does not run, it did before",
    ),
    "the upgraded CNI has its programs on pods of another class": worse(
        CILIUM.plus(
            links=pod_links(("azv01",)), attachments=(on("azv01", "ingress", "cil_from_contai"),)
        ),
        upgraded(with_lxc(CILIUM, LXC, carried=0)).plus(
            links=pod_links(("azv01",)), attachments=(on("azv01", "ingress", "cil_from_contai"),)
        ),
        BARE_LXC.format(0, 3),
    ),
    **{
        f"a program is missing, and {words} is no upgrade": worse(
            learned,
            shows.less("attachments", "dev:eth0 egress *"),
            "eBPF cil_to_netdev is missing at dev:eth0 egress (skb)",
        )
        for words, learned, shows in (
            ("an image that shows only now", CILIUM.with_agent(image=""), CILIUM),
            ("an image that shows no longer", CILIUM, CILIUM.with_agent(image="")),
            ("a configuration that shows only now", UNCONFIGURED, CILIUM),
            ("a configuration that shows no longer", CILIUM, UNCONFIGURED),
            ("another agent", CILIUM, WITH_PROXY),
        )
    },
    # --- places
    "the renamed device has no program": worse(
        CILIUM,
        renamed(CILIUM, "eth0", "ens3").less("attachments", "dev:ens3 ingress *"),
        "eBPF cil_from_netdev is missing at dev:ens3 ingress (skb)",
        notes=("link eth0 is now ens3",),
    ),
    "another device came in place of the old one, without its address": worse(
        CILIUM,
        renamed(CILIUM, "eth0", "ens3").mapped(
            "links", lambda x: replace(nic("ens3", 7)) if x.name == "ens3" else x
        ),
        *ETH0_GONE,
        at=130,
        notes=NEW_ENS3,
    ),
    "a bond has the MAC of the device that is gone": worse(
        CILIUM,
        CILIUM.less("links", "eth0").plus(links=(link("bond0", "bond", mac=nic().mac),)),
        "link eth0 (device) is gone or has no carrier",
        at=130,
        notes=("new link bond0 (bond)",),
    ),
    "the renamed device forwards nothing": worse(
        RICH,
        renamed(RICH, "eth0", "ens3").with_sysctl("net.ipv6.conf.ens3.forwarding", "0"),
        "sysctl net.ipv6.conf.ens3.forwarding is 0, was 1",
        notes=("link eth0 is now ens3",),
    ),
    "a link without MTU is of another kind": worse(
        CILIUM.plus(links=(link("odd0", "can", mtu=0),)),
        CILIUM.plus(links=(link("odd0", "vcan", mtu=0),)),
        "link odd0 (can) is gone or has no carrier",
    ),
    "a tunnel whose other end is elsewhere is the node's": worse(
        CILIUM.plus(links=(link("wg0", "wireguard", elsewhere=True),)),
        CILIUM,
        "link wg0 (wireguard) is gone or has no carrier",
    ),
    "the device has no carrier": worse(
        CILIUM,
        CILIUM.changed("links", "eth0", carrier=False),
        "link eth0 (device) is gone or has no carrier",
        at=130,
    ),
    "the device is of another kind": worse(
        CILIUM,
        CILIUM.changed("links", "eth0", kind="dummy"),
        "link eth0 (device) is gone or has no carrier",
        at=130,
    ),
    "the device of AWS is there, and its program is not": worse(
        CHAINED_AWS.plus(attachments=(on("eth1", "ingress", "cil_from_netdev"),)),
        CHAINED_AWS,
        "eBPF cil_from_netdev is missing at dev:eth1 ingress (skb)",
    ),
    "the bridge of pods is there, and its route is not": worse(
        FLANNEL,
        FLANNEL.less("routes", "10.244.1.0/24 *"),
        "route 10.244.1.0/24 dev cni0 table 254 is gone",
    ),
    "a bridge of the node is gone": worse(
        BRIDGED, BRIDGED.less("links", "br0"), "link br0 (bridge) is gone or has no carrier"
    ),
    "the first device of AWS is gone": worse(
        AWS, AWS.less("links", "eth0"), "link eth0 (device) is gone or has no carrier", at=130
    ),
    "a tunnel of AWS's node is gone": worse(
        AWS.plus(links=(link("wg0", "wireguard"),)),
        AWS,
        "link wg0 (wireguard) is gone or has no carrier",
    ),
    "a pinned bridge of pods is gone": worse(
        FLANNEL,
        FLANNEL.without_link("cni0", *VETH),
        "link cni0 (bridge) is gone or has no carrier",
        "route 10.244.1.0/24 dev cni0 table 254 is gone",
        amendments=pinned("link: cni0", "route: 10.244.1.0/24*"),
    ),
    # --- programs
    **{
        f"a program is {where}": worse(
            RICH,
            RICH.less("attachments", "dev:eth0 ingress *").plus(attachments=(moved,)),
            "eBPF cil_from_netdev is missing at dev:eth0 ingress (skb)",
            notes=(f"new eBPF {moved.program} at {moved.place} {moved.direction}",),
        )
        for where, moved in {
            "on another device": on("lo", "ingress", "cil_from_netdev"),
            "in the other direction": on("eth0", "egress", "cil_from_netdev"),
            "at another hook": replace(on("eth0", "ingress", "cil_from_netdev"), hook="xdp"),
            "another one": on("eth0", "ingress", "cil_from_host"),
        }.items()
    },
    "a program of an unknown CNI is gone": worse(
        UNKNOWN_CNI,
        UNKNOWN_CNI.less("attachments", "dev:odd-gate *"),
        "eBPF odd_gate is missing at dev:odd-gate ingress (skb)",
    ),
    "one more pod is bare than before": worse(
        ONE_BARE,
        ONE_BARE.less("attachments", f"dev:{LXC[0]} *"),
        BARE_LXC.format(2, 4).replace("3 of 3", "3 of 4"),
    ),
    "half of the pods are bare, and one was before": worse(
        ONE_BARE,
        ONE_BARE.without_link(*LXC[:2]),
        BARE_LXC.format(1, 2).replace("3 of 3", "3 of 4"),
    ),
    "none has the program but the pod that never had it is left": worse(
        ONE_BARE, ONE_BARE.without_link(*LXC), BARE_LXC.format(0, 1).replace("3 of 3", "3 of 4")
    ),
    "a pod by netkit of an unknown CNI is bare": worse(
        NETKIT_CNI,
        NETKIT_CNI.less("attachments", f"dev:{ODD[0]} *"),
        "eBPF odd_pod is on 1 of 2 pod interfaces netkit* ingress, was on 2 of 2",
    ),
    "young pods do not make up for a bare one": Story(
        learned=CILIUM,
        shows=each_sample(with_lxc(CILIUM, LXC, carried=2), "attachments"),
        outcome=WORSE,
        reasons=(BARE_LXC.format(2, 3),),
    ),
    "young pods do not make up for a route": Story(
        learned=AWS,
        shows=each_sample(AWS.less("routes", f"* dev {ENI[0]} *"), "routes"),
        outcome=WORSE,
        reasons=(
            "a route of IPv4 is on 2 of 3 pod interfaces eni*, was on 3 of 3",
            "a rule «to» of IPv4 is on 2 of 3 pod interfaces eni*, was on 3 of 3",
        ),
    ),
    "young pods do not make up for a rule": Story(
        learned=AWS,
        shows=each_sample(AWS.less("rules", "*10.0.0.10/32*"), "routes", "rules"),
        outcome=WORSE,
        reasons=("a rule «to» of IPv4 is on 2 of 3 pod interfaces eni*, was on 3 of 3",),
    ),
    "fewer than half of the pods have the program that half had": worse(
        with_lxc(CILIUM, ("lxc01", "lxc02", "lxc03", "lxc04"), carried=2),
        with_lxc(CILIUM, ("lxc05", "lxc06", "lxc07"), carried=1),
        "eBPF cil_from_container is on 1 of 3 pod interfaces lxc* ingress, was on 2 of 4",
    ),
    "the health endpoint of Cilium is bare": worse(
        CILIUM,
        CILIUM.less("attachments", "dev:lxc_health *"),
        "eBPF cil_from_container is missing at dev:lxc_health ingress (skb)",
    ),
    "a pod that came between the reads is one pod": worse(
        CILIUM.less("links", LXC[0]),
        with_lxc(CILIUM, LXC, carried=2),
        "eBPF cil_from_container is on 2 of 3 pod interfaces lxc* ingress, was on 3 of 3",
    ),
    "the MACs of some pods are set": worse(
        CILIUM.changed("links", LXC[0], mac_origin="stolen"),
        CILIUM.mapped(
            "links",
            lambda x: (
                replace(x, mac_origin={LXC[0]: "set", LXC[1]: "permanent"}[x.name])
                if x.name in LXC[:2]
                else x
            ),
        ),
        "MACs of pod interfaces lxc* are permanent and set now, were random and stolen: "
        "something else names or sets them",
    ),
    # --- routes, rules, neighbours
    **{
        f"a route of the node is gone: {words}": worse(
            CILIUM.plus(routes=(gone,)), CILIUM, f"route {words} is gone"
        )
        for words, gone in {
            "10.1.0.0/16 via 10.0.0.9 dev eth0 table 254": route(
                "10.1.0.0/16", protocol=STATIC, gateway="10.0.0.9"
            ),
            "10.2.0.0/16 via 10.0.0.9 dev eth0 table 254": route(
                "10.2.0.0/16", protocol=0, gateway="10.0.0.9"
            ),
            "10.3.0.0/16 via 10.0.0.9 dev eth0 table 254": route(
                "10.3.0.0/16", protocol=16, gateway="10.0.0.9"
            ),
            "10.4.0.0/16 dev eth0 table 254": route("10.4.0.0/16", protocol=KERNEL),
            "10.5.0.0/16 dev eth0 table 254": route("10.5.0.0/16", protocol=BOOT),
            "fd00::/64 dev eth0 table 254 (IPv6)": route("fd00::/64", protocol=RA, family=INET6),
            "default dev eth0 table 7": route(
                "default", protocol=BIRD, gateway="10.0.0.9", table=7
            ),
            "default via 10.0.0.9 dev eth0 table 8": route(
                "default", protocol=BOOT, gateway="10.0.0.9", table=8
            ),
            "default via 10.0.0.9 dev eth0 table 9": route(
                "default", protocol=KERNEL, gateway="10.0.0.9", table=9
            ),
            "blackhole 10.6.0.0/16 table 254": route("10.6.0.0/16", device="", kind="blackhole"),
            "local 0.0.0.0/0 dev lo table 7": route(
                "0.0.0.0/0", device="lo", kind="local", table=7
            ),
        }.items()
    },
    "another gateway is not the gateway": worse(
        CILIUM,
        CILIUM.changed("routes", "default *", gateway="10.0.0.2"),
        "route default via 10.0.0.1 dev eth0 table 254 is gone",
        notes=("new route default via 10.0.0.2 dev eth0 table 254",),
    ),
    "no router advertises itself": worse(
        ADVERTISED, CILIUM, "route default dev eth0 table 254 (IPv6) is gone"
    ),
    "an added route is not there": worse(
        CILIUM,
        CILIUM,
        "route 10.77.0.0/16 via 10.0.0.9 dev eth0 table 254 is gone",
        amendments=added("route: 10.77.0.0/16 via 10.0.0.9 dev eth0"),
    ),
    "the routes to other nodes are gone": worse(
        FLANNEL,
        FLANNEL.less("routes", "* dev flannel.1 *"),
        "no IPv4 route of protocol 3 is left, 2 before",
    ),
    "the upgraded CNI has no route to other nodes, and no neighbour's link": worse(
        FLANNEL,
        upgraded(FLANNEL.without_link("flannel.1")),
        "link flannel.1 (vxlan) is gone or has no carrier",
        "no IPv4 route of protocol 3 is left, 2 before",
        "no permanent neighbour of flannel.1 is left, 2 before",
    ),
    "what the upgraded CNI does without is pinned": worse(
        CILIUM.plus(routes=(route("10.9.0.0/16", protocol=BIRD, gateway="10.0.0.9"),)),
        upgraded(CILIUM).less("rules", "*lookup 2004"),
        "no IPv4 route of protocol 12 is left, 1 before",
        "rule from all fwmark 0x200/0xf00 lookup 2004 is gone",
        amendments=pinned("rule: *", "remote routes: *"),
    ),
    "the routes of one of two families are gone": worse(
        CALICO.plus(
            routes=tuple(
                route(f"fd0{n}::/64", protocol=BIRD, family=INET6, gateway="fe80::1")
                for n in range(2)
            )
        ),
        CALICO,
        "no IPv6 route of protocol 12 is left, 2 before",
    ),
    "one pod has no route": worse(
        CALICO,
        CALICO.less("routes", f"* dev {CALI[0]} *"),
        "a route of IPv4 is on 1 of 2 pod interfaces cali*, was on 2 of 2",
    ),
    "the permanent neighbours are gone": worse(
        FLANNEL,
        FLANNEL.less("neighbours", "*"),
        "no permanent neighbour of flannel.1 is left, 2 before",
    ),
    **{
        f"a rule is gone: {words}": worse(
            CILIUM.plus(rules=(gone,)), CILIUM, f"rule {words} is gone"
        )
        for words, gone in {
            "from all iif eth0 lookup 77": rule(77, input_link="eth0"),
            "from 10.5.0.0/16 lookup 77": rule(77, source="10.5.0.0/16"),
            "from all to 10.5.0.0/16 lookup 77": rule(77, destination="10.5.0.0/16"),
            "from 10.0.0.5/32 lookup 77": rule(77, source="10.0.0.5/32"),
            "from all fwmark 0x1/0xf lookup 77": rule(77, "0x1/0xf"),
            "from all lookup 77 (IPv6)": rule(77, family=INET6),
            "from all blackhole 0": rule(0, action="blackhole"),
        }.items()
    },
    # --- sysctls
    "packets are not forwarded": worse(
        CALICO,
        CALICO.with_sysctl("net.ipv4.ip_forward", "0"),
        "sysctl net.ipv4.ip_forward is 0, was 1",
    ),
    "bridged packets are not seen": worse(
        FLANNEL,
        FLANNEL.with_sysctl("net.bridge.*", "0"),
        "sysctl net.bridge.bridge-nf-call-iptables is 0, was 1",
    ),
    "there is no module that sees bridged packets": worse(
        KUBE_ROUTER,
        KUBE_ROUTER.less("sysctls", "net.bridge.*"),
        "sysctl net.bridge.bridge-nf-call-iptables is not there, was 1",
    ),
    "bridged packets are not seen, and Cilium is chained to flannel": worse(
        CHAINED_FLANNEL,
        CHAINED_FLANNEL.with_sysctl("net.bridge.*", "0"),
        "sysctl net.bridge.bridge-nf-call-iptables is 0, was 1",
    ),
    "the filter is on, and it is Cilium by its programs alone": worse(
        UNCONFIGURED,
        UNCONFIGURED.with_sysctl("net.ipv4.conf.all.rp_filter", "2"),
        "sysctl net.ipv4.conf.all.rp_filter is 2, was 0",
    ),
    "the filter is on for one of the pods": worse(
        CILIUM,
        CILIUM.with_sysctl(f"net.ipv4.conf.{LXC[0]}.rp_filter", "2"),
        "sysctl net.ipv4.conf.lxc*.rp_filter is 0 or 2, was 0",
    ),
    "a pinned setting has another value": worse(
        CILIUM,
        CILIUM.with_sysctl("net.ipv4.conf.eth0.rp_filter", "1"),
        "sysctl net.ipv4.conf.eth0.rp_filter is 1, was 2",
        amendments=pinned("sysctl: net.ipv4.conf.eth0.*"),
    ),
    # --- services and agents
    "kubelet does not run": worse(
        CILIUM,
        replace(CILIUM, units=(Unit(name="kubelet.service", state=UnitState.FAILED, restarts=5),)),
        "kubelet.service is failed, restarted 5 times in this boot",
    ),
    "a service loops and was refused, that is proof": worse(
        CILIUM,
        replace(
            CILIUM,
            units=(Unit(name="flanneld.service", state=UnitState.ACTIVATING, restarts=3),),
            unit_refusals=("program x: load program: EINVAL",),
        ),
        "the kernel refused a program: program x: load program: EINVAL",
        "flanneld.service is activating, restarted 3 times in this boot",
        at=60,
    ),
    "the operator's process does not run": worse(
        CILIUM,
        replace(
            CILIUM,
            processes=(ProcessCount(name="bird", count=0), ProcessCount(name="frr", count=1)),
        ),
        "no process bird runs",
    ),
    "an agent waits for the API server, and does without a feature: no proof": worse(
        CILIUM,
        CILIUM.with_agent(restarts=3, age=20.0, refusals=("failed to probe",)),
        "the kernel refused cilium-agent: ⟦failed to probe⟧",
        "cilium-agent does not stay up, its container was restarted 3 times in this boot",
        at=750,
    ),
    "one of two processes of an agent was refused": worse(
        CILIUM,
        CILIUM.with_cni(
            agents=(
                agent("cilium-agent", age=50.0, restarts=1),
                agent("cilium-agent", age=0.0, restarts=4, refusals=("Verifier error", "x")),
            )
        ),
        "the kernel refused cilium-agent: ⟦Verifier error⟧",
        "the kernel refused cilium-agent: ⟦x⟧",
        "cilium-agent does not stay up, its container was restarted 4 times in this boot",
        at=60,
    ),
    "an agent has just been started for the fourth time": worse(
        CILIUM,
        CILIUM.with_agent(restarts=3, age=1.0),
        "cilium-agent does not stay up, its container was restarted 3 times in this boot",
        at=750,
    ),
    "one agent is refused, and another one says nothing decisive": worse(
        WITH_PROXY,
        WITH_PROXY.with_agent(
            "cilium-agent", restarts=3, age=0.0, refusals=("Verifier error",)
        ).with_agent("kube-proxy", restarts=3, age=0.0, refusals=("failed to probe",)),
        "the kernel refused cilium-agent: ⟦Verifier error⟧",
        "the kernel refused kube-proxy: ⟦failed to probe⟧",
        "cilium-agent does not run, it did before, "
        "its container was restarted 3 times in this boot",
        "kube-proxy does not run, it did before, its container was restarted 3 times in this boot",
        at=60,
    ),
    "an agent is down and was refused, not often enough to prove it": worse(
        CILIUM,
        CILIUM.with_agent(restarts=2, age=0.0, refusals=("Verifier error",)),
        "cilium-agent does not run, it did before, "
        "its container was restarted 2 times in this boot",
        notes=("cilium-agent once said: ⟦Verifier error⟧",),
    ),
    "an agent does not stay up for two minutes": worse(
        CILIUM,
        CILIUM.with_agent(restarts=3, age=119.0),
        "cilium-agent does not stay up, its container was restarted 3 times in this boot",
        at=750,
    ),
    "the first boot, and the CNI's agent does not stay up": worse(
        None,
        CILIUM_NEVER_STARTED.with_agent(age=0.0, restarts=5),
        "cilium-agent does not run, it did before, "
        "its container was restarted 5 times in this boot",
        notes=("0 eBPF roles, 2 links, 2 routes and 3 rules to learn from",),
    ),
    # --- renewed
    "a drained node keeps what its pods were promised": worse(
        with_lxc(CILIUM, ()),
        with_lxc(CILIUM, LXC, carried=0),
        BARE_LXC.format(0, 3),
        earlier=CILIUM,
    ),
    "a drained node of AWS keeps routes, rules and MACs of its pods": worse(
        AWS.without_link(*ENI).less("rules", "*10.0.0.1[0-2]/32*"),
        AWS.less("routes", "* dev eni*")
        .less("rules", "*10.0.0.1[0-2]/32*")
        .changed("links", "eni*", mac_origin="random"),
        "MACs of pod interfaces eni* are random now, were set: something else names or sets them",
        "a route of IPv4 is on 0 of 3 pod interfaces eni*, was on 3 of 3",
        "a rule «to» of IPv4 is on 0 of 3 pod interfaces eni*, was on 3 of 3",
        earlier=AWS,
    ),
    "a drained node keeps how many pods had the program": worse(
        with_lxc(CILIUM, ()),
        with_lxc(CILIUM, ("lxc05", "lxc06", "lxc07"), carried=1),
        "eBPF cil_from_container is on 1 of 3 pod interfaces lxc* ingress, was on 2 of 4",
        earlier=HALF,
    ),
    "what the operator pinned outlives a healthy sample without it": worse(
        CILIUM.less("attachments", "dev:eth0 egress *"),
        CILIUM.less("attachments", "dev:eth0 egress *"),
        "eBPF cil_to_netdev is missing at dev:eth0 egress (skb)",
        earlier=CILIUM,
        amendments=pinned("role: dev:eth0|skb|egress|cil_to_netdev"),
    ),
    # --- words, and when they are said
    "what cannot be read is no reason beside what fails": worse(
        CILIUM,
        replace(CILIUM.less("links", "cilium_net"), rules=Unknown("EPERM")),
        "link cilium_net (veth) is gone or has no carrier",
    ),
    "twelve things are gone": worse(
        CILIUM.plus(rules=tuple(rule(n) for n in range(300, 312))),
        CILIUM,
        *(f"rule from all lookup {n} is gone" for n in range(300, 312)),
    ),
    "a hundred things are gone, and twelve are told": worse(
        CILIUM.plus(rules=tuple(rule(n) for n in range(300, 400))),
        CILIUM,
        *(f"rule from all lookup {n} is gone" for n in range(300, 312)),
        "... and 88 more of the check «rules»",
    ),
    "what fails is told, and what cannot be read is not lost": worse(
        TWO_NODES.plus(routes=(route("10.1.0.0/16"),)),
        TWO_NODES.less("routes", "10.244.2.0/24 *"),
        "route 10.1.0.0/16 dev eth0 table 254 is gone",
        f"no IPv4 route of protocol 3 is left, 1 before: {OTHER_NODE}",
    ),
}


STORIES = {**HARMLESS, **OPEN, **WORSE_STILL}


@pytest.mark.parametrize("story", STORIES.values(), ids=STORIES)
def test_harmless_changes_pass_but_similar_real_faults_are_detected(story: Story) -> None:
    assert told(story) == expected(story)
