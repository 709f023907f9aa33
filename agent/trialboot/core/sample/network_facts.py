"""Defines the facts that a verdict is made from: the network, and the CNI that sets it up."""

from dataclasses import dataclass
from typing import ClassVar, Final

from trialboot.core.basic_host_facts import BpfVerifierCost, Unknown
from trialboot.core.python_compat import TextEnum
from trialboot.core.sample.cluster_view import ClusterView
from trialboot.core.sample.devices_and_mounts import HostState
from trialboot.core.sample.kernel_refusals import RepeatedKernelRefusal

INET: Final = 2
INET6: Final = 10
MAIN: Final = 254
"""The table that most routes are in."""
_NO_NEIGHBOURS: Final = Unknown("neighbours were not read")
_NO_SYSCTLS: Final = Unknown("sysctls were not read")
_NO_SERVICES: Final = Unknown("services were not read")
_NO_STOPPED: Final = Unknown("stopped services were not read")
_NO_HOST: Final = HostState()
_NO_PODS: Final = Unknown("pods were not counted")


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class Link:
    """One network interface of the host's own network namespace."""

    name: str
    kind: str
    """IFLA_INFO_KIND: `veth`, `bridge`, ...; empty for a plain device."""
    mac: str
    mtu: int
    up: bool
    """IFF_UP: the administrator has enabled it."""
    carrier: bool
    """operstate is `up` or `unknown`. Devices without a carrier, such as tun, show `unknown`."""
    master: str = ""
    permanent_mac: str = ""
    """IFLA_PERM_ADDRESS, from the hardware; empty for virtual devices and old kernels."""
    bus: str = ""
    """IFLA_PARENT_DEV_NAME: a bus address such as `0000:3b:00.0`; empty for virtual devices."""
    mac_origin: str = ""
    """`/sys/class/net/NAME/addr_assign_type` as a word: permanent, random, stolen or set."""
    elsewhere: bool = False
    """The other end is in another network namespace, such as a pod's (IFLA_LINK_NETNSID)."""
    other_end: tuple[int, ...] = ()
    """Our id for that namespace, and the other end's index in it; empty if there is none."""


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class Neighbour:
    """One permanent neighbour entry (NUD_PERMANENT). Overlays add one for each remote node."""

    link: str
    address: str
    mac: str


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class Tunnel:
    """One permanent entry of a VXLAN device's forwarding table: a node that it reaches."""

    link: str
    address: str


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class Gateway:
    """A default gateway whose MAC this host has tried to resolve in this boot."""

    link: str
    address: str
    answers: bool


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class Sysctl:
    """One kernel setting of the network, with its dotted name (`net.ipv4.ip_forward`)."""

    name: str
    value: str


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class Address:
    """One address of a link, with its prefix length."""

    link: str
    address: str
    scope: int
    deprecated: bool = False
    """IFA_F_DEPRECATED: it is no source of new connections, like the addresses of kube-vip."""


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class Route:
    """One unicast route, or a local one outside of the table `local`."""

    family: int
    destination: str
    """CIDR, or `default`."""
    table: int
    link: str
    gateway: str
    protocol: int
    """rtm_protocol: 2 kernel, 3 boot, 4 static, 12 bird, 16 dhcp, 80 cilium ... (rtnetlink.h)."""
    kind: str
    """rtm_type by name: `unicast`, `local`, `blackhole` ..."""
    more: tuple[str, ...] = ()
    """Its extra attributes, in the syntax of ip-route(8). One that trialboot does not understand
    is `attribute NUMBER VALUE`. Ids, times and the order of routes are left out."""
    expires: bool = False
    """It goes away unless it is renewed, like the IPv6 prefixes that a router advertises."""


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class RoutingRule:
    """One policy routing rule (fib_rules)."""

    STORED_AS: ClassVar[str] = "Rule"
    family: int
    priority: int
    source: str
    destination: str
    mark: str
    """`VALUE/MASK` in hex, or empty."""
    input_link: str
    table: int
    action: str
    more: tuple[str, ...] = ()
    """Its extra attributes, in the syntax of ip-rule(8): `not`, `suppress_prefixlength 0`."""


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class AttachedBpfProgram:
    """One eBPF program at one place of the datapath, without numbers that a reboot changes."""

    STORED_AS: ClassVar[str] = "Attachment"
    place: str
    """`dev:NAME`, `cgroup:root`, `netns:self`, `map:NAME` without a number at its end."""
    hook: str
    """`xdp`, `cgroup`, `netns`, `netfilter`, `sockmap`, or `skb`. `skb` stands for tc, tcx and
    netkit, because CNIs switch between them."""
    direction: str
    """`ingress`, `egress`, a cgroup attach type such as `inet4_connect`, a netfilter hook such as
    `ipv4/input`, or empty."""
    program: str
    """The name of the program or of the filter. The kernel cuts it to 15 characters."""
    via: str
    """How it is attached (`tc`, `tcx`, `netkit`, `cgroup` ...). No check uses this."""


class UnitState(TextEnum):
    """The ActiveState of a systemd unit, as on D-Bus."""

    ACTIVE = "active"
    RELOADING = "reloading"
    INACTIVE = "inactive"
    FAILED = "failed"
    ACTIVATING = "activating"
    DEACTIVATING = "deactivating"
    MAINTENANCE = "maintenance"
    REFRESHING = "refreshing"


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class Unit:
    """One systemd service that the operator or the baseline names."""

    name: str
    state: UnitState
    restarts: int
    """NRestarts: the automatic restarts since the unit was started by hand or at boot."""


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class ProcessCount:
    """How many processes with one name run (comm, 15 characters at most)."""

    STORED_AS: ClassVar[str] = "Process"
    name: str
    count: int


@dataclass(frozen=True, slots=True, kw_only=True)
class Network:
    """The network in one sample. Each part that could not be read is Unknown."""

    links: tuple[Link, ...] | Unknown
    addresses: tuple[Address, ...] | Unknown
    routes: tuple[Route, ...] | Unknown
    rules: tuple[RoutingRule, ...] | Unknown
    attachments: tuple[AttachedBpfProgram, ...] | Unknown
    neighbours: tuple[Neighbour, ...] | Unknown = _NO_NEIGHBOURS
    sysctls: tuple[Sysctl, ...] | Unknown = _NO_SYSCTLS
    tunnels: tuple[Tunnel, ...] | Unknown = ()
    gateways: tuple[Gateway, ...] | Unknown = ()
    unanswered_links: tuple[str, ...] = ()
    """The links to a default gateway on which no neighbour has lately confirmed that it hears
    this host. That is normal for an idle link. It is empty if `gateways` is Unknown."""


_UNREAD: Final = Unknown("the network was not read")
UNREAD_NETWORK: Final = Network(
    links=_UNREAD, addresses=_UNREAD, routes=_UNREAD, rules=_UNREAD, attachments=_UNREAD
)


@dataclass(frozen=True, slots=True, kw_only=True)
class BpfObjects:
    """The loaded and pinned eBPF objects, for people and metrics. No check uses them."""

    programs: int
    largest: tuple[BpfVerifierCost, ...]
    """The ten programs with the most verified instructions, the largest first."""
    maps: tuple[tuple[str, int], ...]
    """The number of maps by name, without endpoint ids and interface indexes in the name."""
    links: tuple[tuple[str, int], ...]
    """The number of BPF links by type."""
    pins: tuple[str, ...]
    """The paths in the bpffs, with `*` for digits and hashes, sorted."""


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class CniConfiguration:
    """The CNI configuration that the container runtime uses: the first file of /etc/cni/net.d."""

    path: str
    plugins: tuple[str, ...]
    """The `type` of each plugin, in order."""
    digest: str
    """SHA-256 of the file, together with the one that Multus delegates to."""


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class CniAgent:
    """One process of a CNI, or kube-proxy, as this host shows it."""

    STORED_AS: ClassVar[str] = "Agent"

    name: str
    """The usual name of its process (/proc/PID/comm)."""
    age: float
    """Seconds since its start."""
    restarts: int | None
    """The restarts of its container or unit in this boot; None if they are not known."""
    image: str
    """The image with its digest; empty if the container runtime does not show it."""
    refusals: tuple[str, ...] = ()
    """Quotes of the kernel's refusals from its log of this boot: decisive, then newest, first."""
    pod: str = ""
    """The UID of its pod, as the kubelet writes it; empty if it has none, or none is known."""
    streaks: tuple[RepeatedKernelRefusal, ...] = ()
    """When, and for how long, it last logged each decisive refusal in this boot."""
    unit: str = ""
    """Its service, if that, or the kubelet in it, was restarted again and again."""
    error: str = ""
    """Why that service, or its restarted container, last exited, as its own log says."""
    is_restarted_inside: bool = False
    """`restarts` include those of a process whose container or service has stayed up."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Cni:
    """The CNI of this node: its configuration and its processes."""

    configuration: CniConfiguration | Unknown | None
    """None if there is none: this is no cluster node, or it has not joined yet."""
    agents: tuple[CniAgent, ...] | Unknown
    bound_pods: int | Unknown = _NO_PODS
    """How many pods of the pod network are bound to this node, started or not."""


@dataclass(frozen=True, slots=True, kw_only=True)
class SystemdServices:
    """The names of the host's systemd services, by their state."""

    STORED_AS: ClassVar[str] = "Services"
    active: tuple[str, ...] = ()
    failed: tuple[str, ...] = ()
    """With those that wait to be restarted."""
    exited: tuple[str, ...] = ()
    """The active ones that have done their job, and left no process."""
    starting: tuple[str, ...] = ()
    unwanted: tuple[str, ...] = ()
    """Those of `failed` and `starting` that no boot would start."""
    stopped: tuple[str, ...] | Unknown = _NO_STOPPED
    """Those that are enabled, although neither a job nor a socket is there to start them."""


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeSample:
    """One sample of a verification."""

    STORED_AS: ClassVar[str] = "Observation"

    network: Network
    cni: Cni
    modules: tuple[str, ...] | Unknown
    """The names of the loaded modules that belong to networks."""
    young: frozenset[str] = frozenset()
    """Links that are new in this sample. The CNI may still be configuring them."""
    cluster: ClusterView | Unknown | None = None
    """What the API server reports about this node; None if it is not asked."""
    host: HostState = _NO_HOST
    enforcers: tuple[str, ...] | Unknown = ()
    """The controllers whose rules for NetworkPolicy are in the kernel."""
    services: SystemdServices | Unknown = _NO_SERVICES
