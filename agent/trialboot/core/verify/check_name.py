"""Names the checks of a boot: the one list that the verdict, metrics and screens use."""

from trialboot.core.language import Word


class CheckName(Word):
    """Each check: its name in records and metrics, what it is about, and what it compares.

    What it compares are fields of a contract. If these hold no promise, the check is idle.
    """

    HEALTHY = "healthy", "A network to learn from"
    CONTRACT = "contract", "The baseline"
    ROLES = "roles", "eBPF programs of the node", "roles"
    PODS = "pods", "eBPF programs of pods", "pod_roles"
    LINKS = "links", "Links", "links", "mac_origins", "pod_ports"
    ROUTES = "routes", "Routes", "routes", "static_routes", "remote_routes", "pod_routes"
    RULES = "rules", "Routing rules", "rules", "pod_rules"
    NEIGHBOURS = "neighbours", "Neighbours", "neighbours", "tunnels"
    SYSCTLS = "sysctls", "Sysctls", "sysctls"
    GATEWAY = "gateway", "Default gateway", "gateways"
    POLICY = "policy", "Rules for NetworkPolicy", "policies"
    AGENTS = "agents", "Agents of the CNI"
    CLUSTER = "cluster", "API server"
    NODE = "node", "The Node is Ready", "node_ready"
    WORKLOADS = "workloads", "DaemonSets and static pods", "workloads", "running_pods"
    RESOURCES = "resources", "Extended resources", "resources"
    DEVICES = "devices", "Drivers of devices", "devices"
    MOUNTS = "mounts", "File systems of the host", "mounts"
    RAIDS = "raids", "Members of RAIDs", "raids"
    KERNEL = "kernel", "Oopses and lockups", "kernel_health"
    UNITS = "units", "Services"
    SERVICES = "services", "Other services that ran before"
    PROCESSES = "processes", "Processes"
    LOAD = "load", "Load test of eBPF programs"
    OPERATOR = "operator", "Checks of your own"
    PROOF = "proof", "Answers to packets"

    about: str
    parts: tuple[str, ...]

    def __new__(cls, name: str, about: str = "", *parts: str) -> "CheckName":  # noqa: PYI034  3.10 has no Self
        """Create a member from its row."""
        check = str.__new__(cls, name)
        check._value_ = name
        check.about, check.parts = about, parts
        return check


def describe_check(name: str) -> str:
    """Return what a check is about, or just its name if this release does not know it."""
    return next((check.about for check in CheckName if check == name), name)
