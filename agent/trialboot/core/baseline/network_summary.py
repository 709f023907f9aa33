"""Summarises one sample of the network in terms that stay the same over a healthy reboot.

A summary has no ids, interface indexes, priorities or mechanisms. A part that could not be read is
Unknown; the other parts are not affected.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from typing import Final, TypeVar

from trialboot.core.baseline import route_summary
from trialboot.core.baseline.network_items import (
    BaselineSysctl,
    LinkGateway,
    Neighbours,
    NodeBpfProgram,
    NodeLink,
    NodeRoute,
    NodeRule,
    PodBpfProgram,
    PodBridgePorts,
    PodMacAssignment,
    PodRoutes,
    PodRules,
    RemoteRoutes,
    Tunnels,
)
from trialboot.core.baseline.sysctls import learn_baseline_sysctls
from trialboot.core.basic_host_facts import Unknown, empty_if_unknown
from trialboot.core.sample.cni_profiles import (
    PodClass,
    bpf_program_owner,
    canonical_program_name,
    classify_pod_link,
    is_temporary_link,
)
from trialboot.core.sample.network_facts import AttachedBpfProgram, Link, Network

TUNNEL: Final = "tun"
"""tun and tap devices: they exist as long as a VPN or a virtual machine runs."""
_PROCESS_OWNED_KINDS: Final = frozenset({TUNNEL, "macvtap", "ipvtap"})
_KUBE_VIP: Final = "vip-"
"""The prefix of the device that kube-vip makes on the node that holds an address from DHCP."""
PAIR_KINDS: Final = frozenset({"veth", "netkit"})
"""Kinds of links that lead into a container. Cilium can choose between them by the kernel."""
_CARD_KINDS: Final = frozenset({"", "vlan", "veth", "macvlan"})
"""Kinds of links that go with a network card, or stand for one in a node that is a container."""
_HOOKS_WITHOUT_NAMESPACE: Final = frozenset({"netfilter", "sockmap"})
"""Hooks for which bpf(2) does not show the network namespace: a pod's looks like the node's."""
_LINK_LOCAL: Final = ("169.254.", "fe80:", "ff00:")
_T = TypeVar("_T")
_F = TypeVar("_F")


@dataclass(frozen=True, slots=True, kw_only=True)
class NetworkSummary:
    """One sample in the terms of a baseline."""

    roles: tuple[NodeBpfProgram, ...] | Unknown
    ways: tuple[tuple[str, str], ...]
    """How each role is attached (tc, tcx, netkit ...): a note, never judged."""
    pod_roles: tuple[PodBpfProgram, ...] | Unknown
    pods: tuple[tuple[str, int], ...] | Unknown
    """The number of interfaces, by class of pod."""
    links: tuple[NodeLink, ...] | Unknown
    mac_origins: tuple[PodMacAssignment, ...]
    routes: tuple[NodeRoute, ...] | Unknown
    remote_routes: tuple[RemoteRoutes, ...]
    pod_routes: tuple[PodRoutes, ...]
    rules: tuple[NodeRule, ...] | Unknown
    pod_rules: tuple[PodRules, ...] | Unknown
    neighbours: tuple[Neighbours, ...] | Unknown
    sysctls: tuple[BaselineSysctl, ...] | Unknown
    tunnels: tuple[Tunnels, ...] | Unknown
    gateways: tuple[LinkGateway, ...] | Unknown
    pod_ports: tuple[PodBridgePorts, ...]
    addresses: tuple[str, ...]
    """The node's own addresses: those on the links that its default routes use."""
    cards: tuple[NodeLink, ...]
    """The node's network cards, also those that are down."""


def summarize_network(
    network: Network, young: frozenset[str] = frozenset(), own: frozenset[str] = frozenset()
) -> NetworkSummary:
    """Summarise a sample.

    `young` are links that no earlier sample had. They are left out, because a CNI takes a moment
    to attach to a new pod. `own` are links that belonged to the node itself before.
    """
    own |= route_summary.uplink_names(network)
    known_links = {
        link.name: _pod_class_for_link(link, own) for link in empty_if_unknown(network.links)
    }

    def pod_class(link: str) -> str | None:
        """Return a link's class of pods, by its name alone if it went away between two reads."""
        return known_links[link] if link in known_links else classify_pod_link(link)

    def pod_class_if_settled(link: str) -> str | None:
        """Return a link's class of pods; None if its CNI may still be at work on it."""
        return None if link in young else pod_class(link)

    links = _summarize_if_known(
        network.links, lambda part: tuple(x for x in part if x.name not in young)
    )
    routes, attachments = empty_if_unknown(network.routes), network.attachments
    return NetworkSummary(
        roles=_summarize_if_known(
            attachments, lambda part: _summarize_node_roles(part, pod_class)
        ),
        ways=_attachment_types_by_role(empty_if_unknown(attachments), pod_class),
        pod_roles=_summarize_if_known(
            attachments, lambda part: _summarize_pod_roles(part, pod_class_if_settled)
        ),
        pods=_summarize_if_known(links, lambda part: _count_pod_links(part, pod_class)),
        links=_summarize_if_known(
            links, lambda part: _summarize_node_links(part, pod_class, _find_spare_links(network))
        ),
        mac_origins=_summarize_pod_mac_origins(empty_if_unknown(links), pod_class),
        routes=route_summary.summarize_node_routes(network, pod_class),
        remote_routes=route_summary.count_remote_routes(routes, pod_class),
        pod_routes=route_summary.count_pods_with_own_route(routes, pod_class_if_settled),
        rules=route_summary.summarize_node_rules(network, pod_class),
        pod_rules=route_summary.count_pods_with_own_rule(network, pod_class_if_settled),
        neighbours=_summarize_if_known(
            network.neighbours,
            lambda part: _count_entries_per_link(
                Neighbours, (n.link for n in part if pod_class(n.link) is None)
            ),
        ),
        sysctls=_summarize_if_known(
            network.sysctls, lambda part: learn_baseline_sysctls(part, pod_class, young)
        ),
        tunnels=_summarize_if_known(
            network.tunnels, lambda part: _count_entries_per_link(Tunnels, (t.link for t in part))
        ),
        gateways=_summarize_if_known(network.gateways, route_summary.summarize_gateways),
        pod_ports=_count_pod_bridge_ports(empty_if_unknown(network.links), pod_class_if_settled),
        addresses=route_summary.uplink_addresses(network),
        cards=_list_cards(empty_if_unknown(network.links), pod_class),
    )


def _pod_class_for_link(link: Link, own: frozenset[str]) -> str | None:
    named = classify_pod_link(link.name)
    if named or not link.elsewhere or link.kind not in PAIR_KINDS:
        return named
    if link.name in own:
        return None  # the node itself is a container, as with kind
    # A CNI, or a container engine, whose names we do not know.
    return None if is_temporary_link(link.name) or link.name == "lxc_health" else f"{link.kind}*"


def _summarize_if_known(part: _T | Unknown, summarise: Callable[[_T], _F]) -> _F | Unknown:
    return part if isinstance(part, Unknown) else summarise(part)


def _count_entries_per_link(kind: Callable[..., _T], links: Iterable[str]) -> tuple[_T, ...]:
    return tuple(kind(link=link, count=n) for link, n in sorted(Counter(links).items()))


# --- eBPF ---------------------------------------------------------------------------------------


def _classify_attachments(
    attachments: Iterable[AttachedBpfProgram], class_of: PodClass
) -> Iterator[tuple[str | None, NodeBpfProgram, AttachedBpfProgram]]:
    """Yield each attachment with its class of pods (None for the node) and its role.

    Transient programs are left out: those of systemd, of tools, and the probes of a starting CNI.
    """
    for one in attachments:
        device = one.place.removeprefix("dev:")
        if (
            bpf_program_owner(one.program) in {"systemd", "tools"}
            or one.hook in _HOOKS_WITHOUT_NAMESPACE
        ):
            continue
        if is_temporary_link(device):
            continue
        pods = class_of(device)
        role = NodeBpfProgram(
            place=f"pod:{pods}" if pods else one.place,
            hook=one.hook,
            direction=one.direction,
            program=canonical_program_name(one.program),
        )
        yield pods, role, one


def _summarize_node_roles(
    attachments: tuple[AttachedBpfProgram, ...], class_of: PodClass
) -> tuple[NodeBpfProgram, ...]:
    placed = _classify_attachments(attachments, class_of)
    return tuple(sorted({role for pods, role, _ in placed if pods is None}))


def _attachment_types_by_role(
    attachments: tuple[AttachedBpfProgram, ...], class_of: PodClass
) -> tuple[tuple[str, str], ...]:
    ways: dict[str, set[str]] = {}
    for _, role, one in _classify_attachments(attachments, class_of):
        ways.setdefault(str(role), set()).add(one.via)
    return tuple(sorted((role, "+".join(sorted(how))) for role, how in ways.items()))


def _summarize_pod_roles(
    attachments: tuple[AttachedBpfProgram, ...], class_of: PodClass
) -> tuple[PodBpfProgram, ...]:
    placed = {
        (one.place, pods, role) for pods, role, one in _classify_attachments(attachments, class_of)
    }
    carried = Counter((pods, role) for _, pods, role in placed if pods)
    return tuple(
        sorted(
            PodBpfProgram(pods=pods, role=role, carried=n) for (pods, role), n in carried.items()
        )
    )


# --- links --------------------------------------------------------------------------------------


def _count_pod_links(links: tuple[Link, ...], class_of: PodClass) -> tuple[tuple[str, int], ...]:
    present = Counter(pods for link in links if (pods := class_of(link.name)))
    return tuple(sorted(present.items()))


def _find_spare_links(network: Network) -> set[str]:
    """Return the devices without a master, whose addresses and routes are all link-local."""
    if isinstance(network.addresses, Unknown) or isinstance(network.routes, Unknown):
        return set()
    used = {
        "lo",
        *(one.link for one in network.addresses if not one.address.startswith(_LINK_LOCAL)),
        *(one.link for one in network.routes if not one.destination.startswith(_LINK_LOCAL)),
    }
    return {x.name for x in empty_if_unknown(network.links) if not (x.kind or x.master)} - used


def _summarize_node_links(
    links: tuple[Link, ...], class_of: PodClass, spare: set[str]
) -> tuple[NodeLink, ...]:
    node = [
        link for link in links if class_of(link.name) is None and not is_temporary_link(link.name)
    ]
    plain = {link.name for link in node if not link.kind}
    bridges = {link.master for link in node if link.kind not in _PROCESS_OWNED_KINDS}
    return tuple(
        sorted(
            NodeLink(
                name=link.name,
                kind=link.kind,
                mac=link.permanent_mac or link.mac,
                bus=link.bus,
                mtu=link.mtu,
                lasting=link.name not in spare and _is_persistent_link(link, bridges, plain),
                master=link.master if _is_persistent_link(link, bridges, plain) else "",
            )
            for link in node
            if link.up and link.carrier
        )
    )


def _list_cards(links: tuple[Link, ...], class_of: PodClass) -> tuple[NodeLink, ...]:
    return tuple(
        NodeLink(name=link.name, kind=link.kind, mac=link.permanent_mac or link.mac, bus=link.bus)
        for link in sorted(links)
        if link.kind in _CARD_KINDS and class_of(link.name) is None
    )


def _is_persistent_link(link: Link, bridges: set[str], plain: set[str]) -> bool:
    """Return whether a link exists without pods; a bridge does if it has a node link as a port.

    A device whose master is a plain device is a virtual function that accelerates the master. A
    cloud replaces it during host maintenance, and nothing is lost (netvsc, net_failover).
    """
    if link.kind == "bridge":
        return link.name in bridges
    if link.master in plain or link.name.startswith(_KUBE_VIP):
        return False
    return link.kind not in _PROCESS_OWNED_KINDS


def _count_pod_bridge_ports(
    links: tuple[Link, ...], class_of: PodClass
) -> tuple[PodBridgePorts, ...]:
    """Count the pods' interfaces on bridges, for the classes that are on bridges at all."""
    down = {link.name for link in links if link.kind == "bridge" and not link.up}
    carried = Counter(
        pods
        for link in links
        if link.up and link.carrier
        if link.master not in {"", *down}
        if (pods := class_of(link.name))
    )
    return tuple(
        PodBridgePorts(pods=pods, carried=count) for pods, count in sorted(carried.items())
    )


def _summarize_pod_mac_origins(
    links: tuple[Link, ...], class_of: PodClass
) -> tuple[PodMacAssignment, ...]:
    origins: dict[str, set[str]] = {}
    for link in links:
        pods = class_of(link.name)
        # In its usual mode netkit carries no Ethernet, and its MAC is all zeros.
        if pods and link.mac_origin and (link.kind != "netkit" or link.mac.strip("0:")):
            origins.setdefault(pods, set()).add(link.mac_origin)
    return tuple(
        sorted(
            PodMacAssignment(pods=pods, origins=tuple(sorted(o))) for pods, o in origins.items()
        )
    )
