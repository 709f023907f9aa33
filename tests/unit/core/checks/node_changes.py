"""Changes to a node across a reboot, and the findings that they cause."""

from dataclasses import replace

from tests.unit.core.checks.nodes import Node
from trialboot.core.baseline.baseline import BaselineAmendments

ETH0_GONE = (
    "link eth0 (device) is gone or has no carrier",
    "eBPF cil_to_netdev is missing at dev:eth0 egress (skb)",
    "eBPF cil_from_netdev is missing at dev:eth0 ingress (skb)",
    "route default via 10.0.0.1 dev eth0 table 254 is gone",
    "route 10.0.0.0/24 dev eth0 table 254 is gone",
)
NEW_ENS3 = (
    "new eBPF cil_to_netdev at dev:ens3 egress",
    "new eBPF cil_from_netdev at dev:ens3 ingress",
    "new link ens3 (device)",
    "new route 10.0.0.0/24 dev ens3 table 254",
    "new route default via 10.0.0.1 dev ens3 table 254",
)
CHANGED = "(the CNI itself was changed)"
OTHER_NODE = "the only other node may be gone"
PASSING = "(it comes with pods, programs or other nodes)"
ITS_LINK = "(its link comes with pods, programs or other nodes)"


def upgraded(node: Node) -> Node:
    """Show the same CNI in another version."""
    return node.with_agent(image="cni:v2@sha256:bb", age=90.0)


def reconfigured(node: Node) -> Node:
    return node.with_configuration(digest="d2")


def renamed(node: Node, old: str, new: str) -> Node:
    """Show a network device under another name, with all that hangs on it."""
    node = node.changed("links", old, name=new)
    node = node.changed("routes", f"* dev {old} *", link=new)
    node = node.mapped("rules", lambda r: replace(r, input_link=new) if r.input_link == old else r)
    node = node.mapped("neighbours", lambda n: replace(n, link=new) if n.link == old else n)
    node = node.mapped(
        "sysctls", lambda s: replace(s, name=s.name.replace(f".conf.{old}.", f".conf.{new}."))
    )
    return node.mapped(
        "attachments", lambda a: replace(a, place=f"dev:{new}") if a.place == f"dev:{old}" else a
    )


def ignored(*lines: str) -> BaselineAmendments:
    return BaselineAmendments(ignore=lines)


NO_CILIUM = (
    "eBPF cil_sock4_connect is missing at cgroup:root inet4_connect (cgroup)",
    "eBPF cil_sock4_sendmsg is missing at cgroup:root udp4_sendmsg (cgroup)",
    "eBPF cil_from_host is missing at dev:cilium_host egress (skb)",
    "eBPF cil_to_host is missing at dev:cilium_host ingress (skb)",
    "eBPF cil_to_host is missing at dev:cilium_net ingress (skb)",
    "eBPF cil_to_overlay is missing at dev:cilium_vxlan egress (skb)",
    "eBPF cil_from_overlay is missing at dev:cilium_vxlan ingress (skb)",
    "eBPF cil_to_netdev is missing at dev:eth0 egress (skb)",
    "eBPF cil_from_netdev is missing at dev:eth0 ingress (skb)",
    "eBPF cil_from_container is missing at dev:lxc_health ingress (skb)",
    "link cilium_host (veth) is gone or has no carrier",
    "link cilium_net (veth) is gone or has no carrier",
    "link cilium_vxlan (vxlan) is gone or has no carrier",
    "link lxc_health (veth) is gone or has no carrier",
    "route 10.244.1.5/32 dev cilium_host table 254 is gone",
    "route to this node's own pods dev cilium_host table 254 is gone",
    "no IPv4 route of protocol 2 is left, 3 before",
    "rule from all fwmark 0x200/0xf00 lookup 2004 is gone",
)
REMOTE_FLANNEL = (
    "link flannel.1 (vxlan) is gone or has no carrier",
    "no IPv4 route of protocol 3 is left, 2 before",
    "no permanent neighbour of flannel.1 is left, 2 before",
)
