"""Defines the items of a network: a class for each kind, without ids that a reboot changes."""

from dataclasses import dataclass
from typing import ClassVar, Final

from trialboot.core.sample.network_facts import INET

NOT_LEARNED: Final = ("not learned",)
"""Replaces the extra attributes of a route or rule in a baseline that lacks them."""
OWN_PODS: Final = "to this node's own pods"
"""The destination of a route whose addresses change with each start of the CNI."""
_NOT: Final = "not"
"""The keyword that precedes the selectors of an inverted rule."""


class BaselineItem:
    """One baseline item. It has a line, as `trialboot contract` prints it."""

    __slots__ = ()
    SUBJECT: ClassVar[str]
    VALUE: ClassVar[str] = ""

    @property
    def subject(self) -> str:
        """What the item is about, without its values. The operator's file uses this name."""
        return self.SUBJECT.format(self)

    @property
    def line(self) -> str:
        """The subject, followed by the learned values."""
        return f"{self.subject}{self.VALUE.format(self)}"


class _PerFamilyItem(BaselineItem):
    """An item for one of two address families."""

    __slots__ = ()
    family: int

    @property
    def family_name(self) -> str:
        return address_family_name(self.family)


def address_family_name(family: int) -> str:
    """Return the name of an address family."""
    return "IPv4" if family == INET else "IPv6"


# --- eBPF ---------------------------------------------------------------------------------------


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class NodeBpfProgram(BaselineItem):
    """One eBPF program at its place: `dev:eth0|skb|ingress|cil_from_netdev`."""

    STORED_AS: ClassVar[str] = "Role"
    SUBJECT: ClassVar[str] = "role: {0}"

    place: str
    hook: str
    direction: str
    program: str

    def __str__(self) -> str:
        """Return it as it is printed and stored."""
        return f"{self.place}|{self.hook}|{self.direction}|{self.program}"


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class PodBpfProgram(BaselineItem):
    """One program on the interfaces of a class of pods: how many of those present carried it."""

    STORED_AS: ClassVar[str] = "PodRole"
    SUBJECT: ClassVar[str] = "pods: {0.pods}|{0.role.hook}|{0.role.direction}|{0.role.program}"
    VALUE: ClassVar[str] = ": on {0.carried}"

    pods: str
    role: NodeBpfProgram
    carried: int


# --- links --------------------------------------------------------------------------------------


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class NodeLink(BaselineItem):
    """A link of the node itself (not of a pod) that was up."""

    SUBJECT: ClassVar[str] = "link: {0.name}"

    name: str
    kind: str
    mac: str = ""
    bus: str = ""
    mtu: int = 0
    lasting: bool = True
    """False if it comes and goes with containers or programs, as a bridge of pods; or is spare."""
    master: str = ""
    """The bridge or bond that a lasting link belongs to."""


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class PodBridgePorts(BaselineItem):
    """How many interfaces of a class of pods were up, on a bridge that is up."""

    STORED_AS: ClassVar[str] = "PodPorts"
    SUBJECT: ClassVar[str] = "pod bridges: {0.pods}"
    VALUE: ClassVar[str] = ": on {0.carried}"

    pods: str
    carried: int


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class PodMacAssignment(BaselineItem):
    """How the MACs of a class of pods were assigned: random, set ... (addr_assign_type)."""

    STORED_AS: ClassVar[str] = "MacOrigins"
    SUBJECT: ClassVar[str] = "pod macs: {0.pods}"

    pods: str
    origins: tuple[str, ...]

    @property
    def line(self) -> str:
        """The subject, followed by all origins that were seen."""
        return f"{self.subject}: {', '.join(self.origins)}"


# --- routes, rules, neighbours ------------------------------------------------------------------


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class NodeRoute(BaselineItem):
    """A route that comes from the node's own configuration: compared exactly."""

    SKIPS_UNKNOWN: ClassVar[bool] = True
    SUBJECT: ClassVar[str] = "route: {0}"

    family: int
    destination: str
    """CIDR, `default`, or `OWN_PODS`."""
    table: int
    link: str
    gateway: str
    kind: str
    more: tuple[str, ...] = NOT_LEARNED
    """Its extra attributes, in the syntax of ip-route(8)."""

    def __str__(self) -> str:
        """Return it as ip-route(8) writes it."""
        kind = "" if self.kind == "unicast" else f"{self.kind} "
        via = f" via {self.gateway}" if self.gateway else ""
        device = f" dev {self.link}" if self.link else ""
        words = f"{kind}{self.destination}{via}{device} table {self.table}"
        return f"{words}{_format_extra_attributes(self.more, self.family)}"


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class NodeRule(BaselineItem):
    """A policy routing rule, without its priority: CNIs change that."""

    SKIPS_UNKNOWN: ClassVar[bool] = True
    SUBJECT: ClassVar[str] = "rule: {0}"

    family: int
    source: str
    destination: str
    mark: str
    input_link: str
    table: int
    action: str
    more: tuple[str, ...] = NOT_LEARNED
    """Its extra attributes, in the syntax of ip-rule(8): `not`, `suppress_prefixlength 0`."""

    def __str__(self) -> str:
        """Return it as ip-rule(8) writes it."""
        inverted = f"{_NOT} " if _NOT in self.more else ""
        to = f" to {self.destination}" if self.destination else ""
        mark = f" fwmark {self.mark}" if self.mark else ""
        device = f" iif {self.input_link}" if self.input_link else ""
        words = f"{inverted}from {self.source or 'all'}{to}{mark}{device}"
        return (
            f"{words} {self.action} {self.table}{_format_extra_attributes(self.more, self.family)}"
        )


def _format_extra_attributes(more: tuple[str, ...], family: int) -> str:
    """Return the end of a route's or rule's line: its extra attributes, and a mark for IPv6."""
    learned = () if more == NOT_LEARNED else more
    words = "".join(f" {word}" for word in learned if word != _NOT)
    return words if family == INET else f"{words} (IPv6)"


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class RemoteRoutes(_PerFamilyItem):
    """How many routes to other nodes' pods there were: at least one must be left."""

    SUBJECT: ClassVar[str] = "remote routes: {0.family_name} protocol {0.protocol}"
    VALUE: ClassVar[str] = ": {0.count}"

    family: int
    protocol: int
    count: int


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class PodRoutes(_PerFamilyItem):
    """How many interfaces of a class of pods had a route of their own."""

    SUBJECT: ClassVar[str] = "pod routes: {0.pods} {0.family_name}"
    VALUE: ClassVar[str] = ": on {0.carried}"

    pods: str
    family: int
    carried: int


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class PodRules(_PerFamilyItem):
    """How many interfaces of a class of pods had a rule that names their address."""

    SKIPS_UNKNOWN: ClassVar[bool] = True
    SUBJECT: ClassVar[str] = "pod rules: {0.pods} {0.family_name}"
    VALUE: ClassVar[str] = ": on {0.carried}"

    pods: str
    family: int
    carried: int
    way: str = ""
    """`to` if the rules lead to the pods, `from` if there are only rules that lead away from them.
    Empty if rules of either kind were counted together."""


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class Neighbours(BaselineItem):
    """How many permanent neighbours a link had: an overlay has one for each remote node."""

    SUBJECT: ClassVar[str] = "neighbours: {0.link}"
    VALUE: ClassVar[str] = ": {0.count}"

    link: str
    count: int


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class Tunnels(BaselineItem):
    """How many other nodes the forwarding table of a VXLAN device reached."""

    SUBJECT: ClassVar[str] = "tunnels: {0.link}"
    VALUE: ClassVar[str] = ": {0.count}"

    link: str
    count: int


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class LinkGateway(_PerFamilyItem):
    """Whether a default gateway on a link answers. A gateway that was never asked is left out."""

    SUBJECT: ClassVar[str] = "gateway: {0.family_name} on {0.link}"

    family: int
    link: str
    answers: bool
    addresses: tuple[str, ...] = ()

    @property
    def line(self) -> str:
        """The subject, followed by whether the gateway answers."""
        return f"{self.subject}: {'answers' if self.answers else 'silent'}"


# --- kernel settings ----------------------------------------------------------------------------


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class BaselineSysctl(BaselineItem):
    """One sysctl and its values; there are several if pods of one class differ."""

    STORED_AS: ClassVar[str] = "Setting"
    SUBJECT: ClassVar[str] = "sysctl: {0.name}"

    name: str
    values: tuple[str, ...]

    @property
    def line(self) -> str:
        """The subject, followed by all values that were seen."""
        return f"{self.subject} = {' or '.join(self.values)}"


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class PolicyEnforcer(BaselineItem):
    """A controller whose rules for NetworkPolicy were in the kernel."""

    SKIPS_UNKNOWN: ClassVar[bool] = True
    SUBJECT: ClassVar[str] = "policy: enforced by {0.name}"

    name: str
