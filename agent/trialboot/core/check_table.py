"""Describes each check of a boot: the one table that verdict, blame, metrics and screens use."""

from enum import Enum, IntEnum, auto
from typing import Final, NamedTuple

from trialboot.core.python_compat import TextEnum


class ForWhichFailures(Enum):
    """For which failures of a check something holds."""

    NEVER = auto()
    SOMETIMES = auto()
    """It depends on what is broken. The column's docstring names the code that decides."""
    ALWAYS = auto()


class CniDependence(Enum):
    """How a check depends on the CNI, and so whether an upgrade of the CNI may fix its failure."""

    HOST = auto()
    """If it fails, the host itself is broken, and the CNI's faults are symptoms."""
    CNI = auto()
    """A broken CNI can fail it alone."""
    BESIDE = auto()
    """A broken CNI fails it only together with other checks, if at all."""


class ReasonOrder(IntEnum):
    """The place of a check's failure among the reasons. A failure explains those after it."""

    DEVICES = auto()
    MOUNTS = auto()
    RAIDS = auto()
    GATEWAY = auto()
    API_SERVER = auto()
    ORDINARY = auto()
    SYMPTOM = auto()
    """The failure of any other check explains it."""


class CheckTraits(NamedTuple):
    """What the failure of a check means. No column has a default."""

    conclusive: ForWhichFailures
    """It stops an update without a second trial. Sometimes: if the check sets `is_proof`."""
    elsewhere: ForWhichFailures
    """Its cause may lie outside the node. Sometimes: see `list_faults_local_to_node`."""
    stops_work: ForWhichFailures
    """It takes the node out of service. Sometimes: for the subjects in `Check.stops_work`."""
    acceptable: ForWhichFailures
    """Screens offer `accept` even if the work fails. Sometimes: see `optional_baseline_items`."""
    layer: CniDependence
    rank: ReasonOrder


_NO, _SOME, _YES = ForWhichFailures
_HOST, _CNI, _BESIDE = CniDependence
_Rank = ReasonOrder


class CheckName(TextEnum):
    """Each check: its name in records and metrics, its title, its traits, and what it compares.

    What it compares are fields of a baseline. If these hold no item, the check is idle.
    """

    # fmt: off
    # The traits: conclusive, elsewhere, stops_work, acceptable, layer, rank.
    HEALTHY = ("healthy",       CheckTraits(_NO,   _NO,   _NO,   _NO,   _CNI,    _Rank.ORDINARY),
        "A network to learn from")
    CONTRACT = ("contract",     CheckTraits(_NO,   _NO,   _NO,   _NO,   _CNI,    _Rank.ORDINARY),
        "The baseline")
    ROLES = ("roles",           CheckTraits(_NO,   _SOME, _SOME, _NO,   _CNI,    _Rank.ORDINARY),
        "eBPF programs of the node", "roles")
    PODS = ("pods",             CheckTraits(_NO,   _SOME, _SOME, _NO,   _CNI,    _Rank.ORDINARY),
        "eBPF programs of pods", "pod_roles")
    LINKS = ("links",           CheckTraits(_SOME, _SOME, _SOME, _SOME, _CNI,    _Rank.ORDINARY),
        "Links", "links", "mac_origins", "pod_ports")
    ROUTES = ("routes",         CheckTraits(_NO,   _SOME, _SOME, _SOME, _CNI,    _Rank.ORDINARY),
        "Routes", "routes", "static_routes", "remote_routes", "pod_routes")
    RULES = ("rules",           CheckTraits(_NO,   _SOME, _NO,   _SOME, _CNI,    _Rank.ORDINARY),
        "Routing rules", "rules", "pod_rules")
    NEIGHBOURS = ("neighbours", CheckTraits(_NO,   _SOME, _NO,   _NO,   _CNI,    _Rank.ORDINARY),
        "Neighbours", "neighbours", "tunnels")
    SYSCTLS = ("sysctls",       CheckTraits(_NO,   _SOME, _SOME, _NO,   _CNI,    _Rank.ORDINARY),
        "Sysctls", "sysctls")
    GATEWAY = ("gateway",       CheckTraits(_NO,   _SOME, _NO,   _NO,   _HOST,   _Rank.GATEWAY),
        "Default gateway", "gateways")
    POLICY = ("policy",         CheckTraits(_NO,   _YES,  _NO,   _NO,   _CNI,    _Rank.ORDINARY),
        "Rules for NetworkPolicy", "policies")
    AGENTS = ("agents",         CheckTraits(_SOME, _SOME, _SOME, _NO,   _CNI,    _Rank.ORDINARY),
        "Agents of the CNI")
    CLUSTER = ("cluster",       CheckTraits(_NO,   _SOME, _NO,   _NO,   _CNI,    _Rank.API_SERVER),
        "API server")
    NODE = ("node",             CheckTraits(_NO,   _NO,   _YES,  _NO,   _CNI,    _Rank.SYMPTOM),
        "The Node is Ready", "node_ready")
    WORKLOADS = ("workloads",   CheckTraits(_SOME, _SOME, _SOME, _SOME, _CNI,    _Rank.SYMPTOM),
        "DaemonSets and static pods", "workloads", "running_pods")
    RESOURCES = ("resources",   CheckTraits(_NO,   _YES,  _NO,   _YES,  _BESIDE, _Rank.SYMPTOM),
        "Extended resources", "resources")
    DEVICES = ("devices",       CheckTraits(_SOME, _NO,   _NO,   _YES,  _HOST,   _Rank.DEVICES),
        "Drivers of devices", "devices")
    MOUNTS = ("mounts",         CheckTraits(_SOME, _SOME, _SOME, _YES,  _HOST,   _Rank.MOUNTS),
        "File systems of the host", "mounts")
    RAIDS = ("raids",           CheckTraits(_NO,   _NO,   _NO,   _YES,  _HOST,   _Rank.RAIDS),
        "Members of RAIDs", "raids")
    KERNEL = ("kernel",         CheckTraits(_SOME, _NO,   _NO,   _NO,   _HOST,   _Rank.ORDINARY),
        "Oopses and lockups", "kernel_health")
    UNITS = ("units",           CheckTraits(_SOME, _NO,   _NO,   _NO,   _CNI,    _Rank.ORDINARY),
        "Services")
    SERVICES = ("services",     CheckTraits(_NO,   _SOME, _NO,   _YES,  _BESIDE, _Rank.ORDINARY),
        "Other services that ran before")
    PROCESSES = ("processes",   CheckTraits(_NO,   _NO,   _NO,   _NO,   _CNI,    _Rank.ORDINARY),
        "Processes")
    LOAD = ("load",             CheckTraits(_SOME, _NO,   _NO,   _NO,   _CNI,    _Rank.ORDINARY),
        "Load test of eBPF programs")
    OPERATOR = ("operator",     CheckTraits(_NO,   _NO,   _NO,   _NO,   _CNI,    _Rank.ORDINARY),
        "Checks of your own")
    PROOF = ("proof",           CheckTraits(_SOME, _SOME, _SOME, _SOME, _CNI,    _Rank.ORDINARY),
        "Answers to packets")
    # fmt: on

    traits: CheckTraits
    about: str
    parts: tuple[str, ...]

    def __new__(cls, name: str, traits: CheckTraits, about: str, *parts: str) -> "CheckName":  # noqa: PYI034  3.10 has no Self
        """Create a member from its row."""
        check = str.__new__(cls, name)
        check._value_ = name
        check.traits, check.about, check.parts = traits, about, parts
        return check


_BY_NAME: Final = {str(check): check for check in CheckName}


def describe_check(name: str) -> str:
    """Return what a check is about, or just its name if this release does not know it."""
    return _BY_NAME[name].about if name in _BY_NAME else name


def traits_of(name: str) -> CheckTraits:
    """Return a check's traits. One from a later release is treated like the operator's own."""
    return _BY_NAME.get(name, CheckName.OPERATOR).traits


def list_baseline_fields_of_check(name: str) -> tuple[str, ...]:
    """Return the fields of a baseline that a check of this release compares."""
    return _BY_NAME[name].parts
