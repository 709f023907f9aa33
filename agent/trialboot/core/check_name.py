"""Describes each check of a boot: the one table that verdict, blame, metrics and screens use."""

from enum import Enum, IntEnum, auto
from typing import Final, NamedTuple

from trialboot.core.python_compat import TextEnum


class When(Enum):
    """For which failures of a check something holds."""

    NEVER = auto()
    SOMETIMES = auto()
    """It depends on what is broken. The column's docstring names the code that decides."""
    ALWAYS = auto()


class Layer(Enum):
    """How a check depends on the CNI, and so whether an upgrade of the CNI may fix its failure."""

    HOST = auto()
    """If it fails, the host itself is broken, and the CNI's faults are symptoms."""
    CNI = auto()
    """A broken CNI can fail it alone."""
    BESIDE = auto()
    """A broken CNI fails it only together with other checks, if at all."""


class Rank(IntEnum):
    """The place of a check's failure among the reasons. A failure explains those after it."""

    DEVICES = auto()
    MOUNTS = auto()
    RAIDS = auto()
    GATEWAY = auto()
    API_SERVER = auto()
    ORDINARY = auto()
    SYMPTOM = auto()
    """The failure of any other check explains it."""


class Traits(NamedTuple):
    """What the failure of a check means. No column has a default."""

    conclusive: When
    """It stops an update without a second trial. Sometimes: if the check sets `is_proof`."""
    elsewhere: When
    """Its cause may lie outside the node. Sometimes: see `reach.list_own_faults`."""
    acceptable: When
    """Screens offer `trialboot accept` for it. Sometimes: see `optional_items`."""
    layer: Layer
    rank: Rank


_NO, _SOME, _YES = When
_HOST, _CNI, _BESIDE = Layer


class CheckName(TextEnum):
    """Each check: its name in records and metrics, its title, its traits, and what it compares.

    What it compares are fields of a baseline. If these hold no item, the check is idle.
    """

    # fmt: off
    # The traits: conclusive, elsewhere, acceptable, layer, rank.
    HEALTHY = ("healthy",        Traits(_NO,   _NO,   _NO,   _CNI,    Rank.ORDINARY),
        "A network to learn from")
    CONTRACT = ("contract",      Traits(_NO,   _NO,   _NO,   _CNI,    Rank.ORDINARY),
        "The baseline")
    ROLES = ("roles",            Traits(_NO,   _SOME, _NO,   _CNI,    Rank.ORDINARY),
        "eBPF programs of the node", "roles")
    PODS = ("pods",              Traits(_NO,   _SOME, _NO,   _CNI,    Rank.ORDINARY),
        "eBPF programs of pods", "pod_roles")
    LINKS = ("links",            Traits(_SOME, _SOME, _SOME, _CNI,    Rank.ORDINARY),
        "Links", "links", "mac_origins", "pod_ports")
    ROUTES = ("routes",          Traits(_NO,   _SOME, _SOME, _CNI,    Rank.ORDINARY),
        "Routes", "routes", "static_routes", "remote_routes", "pod_routes")
    RULES = ("rules",            Traits(_NO,   _SOME, _SOME, _CNI,    Rank.ORDINARY),
        "Routing rules", "rules", "pod_rules")
    NEIGHBOURS = ("neighbours",  Traits(_NO,   _SOME, _NO,   _CNI,    Rank.ORDINARY),
        "Neighbours", "neighbours", "tunnels")
    SYSCTLS = ("sysctls",        Traits(_NO,   _NO,   _NO,   _CNI,    Rank.ORDINARY),
        "Sysctls", "sysctls")
    GATEWAY = ("gateway",        Traits(_NO,   _NO,   _NO,   _HOST,   Rank.GATEWAY),
        "Default gateway", "gateways")
    POLICY = ("policy",          Traits(_NO,   _YES,  _NO,   _CNI,    Rank.ORDINARY),
        "Rules for NetworkPolicy", "policies")
    AGENTS = ("agents",          Traits(_SOME, _SOME, _NO,   _CNI,    Rank.ORDINARY),
        "Agents of the CNI")
    CLUSTER = ("cluster",        Traits(_NO,   _SOME, _NO,   _CNI,    Rank.API_SERVER),
        "API server")
    NODE = ("node",              Traits(_NO,   _NO,   _NO,   _CNI,    Rank.SYMPTOM),
        "The Node is Ready", "node_ready")
    WORKLOADS = ("workloads",    Traits(_SOME, _SOME, _SOME, _CNI,    Rank.SYMPTOM),
        "DaemonSets and static pods", "workloads", "running_pods")
    RESOURCES = ("resources",    Traits(_NO,   _YES,  _YES,  _BESIDE, Rank.SYMPTOM),
        "Extended resources", "resources")
    DEVICES = ("devices",        Traits(_SOME, _NO,   _YES,  _HOST,   Rank.DEVICES),
        "Drivers of devices", "devices")
    MOUNTS = ("mounts",          Traits(_SOME, _SOME, _YES,  _HOST,   Rank.MOUNTS),
        "File systems of the host", "mounts")
    RAIDS = ("raids",            Traits(_NO,   _SOME, _YES,  _HOST,   Rank.RAIDS),
        "Members of RAIDs", "raids")
    KERNEL = ("kernel",          Traits(_SOME, _NO,   _NO,   _HOST,   Rank.ORDINARY),
        "Oopses and lockups", "kernel_health")
    UNITS = ("units",            Traits(_SOME, _NO,   _NO,   _CNI,    Rank.ORDINARY),
        "Services")
    SERVICES = ("services",      Traits(_NO,   _NO,   _NO,   _BESIDE, Rank.ORDINARY),
        "Other services that ran before")
    PROCESSES = ("processes",    Traits(_NO,   _NO,   _NO,   _CNI,    Rank.ORDINARY),
        "Processes")
    LOAD = ("load",              Traits(_SOME, _NO,   _NO,   _CNI,    Rank.ORDINARY),
        "Load test of eBPF programs")
    OPERATOR = ("operator",      Traits(_NO,   _NO,   _NO,   _CNI,    Rank.ORDINARY),
        "Checks of your own")
    PROOF = ("proof",            Traits(_SOME, _SOME, _SOME, _CNI,    Rank.ORDINARY),
        "Answers to packets")
    # fmt: on

    traits: Traits
    about: str
    parts: tuple[str, ...]

    def __new__(cls, name: str, traits: Traits, about: str, *parts: str) -> "CheckName":  # noqa: PYI034  3.10 has no Self
        """Create a member from its row."""
        check = str.__new__(cls, name)
        check._value_ = name
        check.traits, check.about, check.parts = traits, about, parts
        return check


_BY_NAME: Final = {str(check): check for check in CheckName}


def describe_check(name: str) -> str:
    """Return what a check is about, or just its name if this release does not know it."""
    return _BY_NAME[name].about if name in _BY_NAME else name


def traits_of(name: str) -> Traits:
    """Return a check's traits. One from a later release is treated like the operator's own."""
    return _BY_NAME.get(name, CheckName.OPERATOR).traits


def list_compared_parts(name: str) -> tuple[str, ...]:
    """Return the fields of a baseline that a check of this release compares."""
    return _BY_NAME[name].parts
