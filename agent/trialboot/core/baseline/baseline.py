"""Learns, renews and amends the baseline: what this node has while it is healthy.

The operator's amendments are lines as `trialboot contract` prints them, or fnmatch patterns of
such lines. `pin` lists what must stay even if the CNI changed, `ignore` what may disappear, and
`add` what was not learned.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, fields, replace
from typing import Any, ClassVar, Final

from trialboot.core.baseline.cluster_items import (
    BaselineWorkload,
    ExtendedResource,
    NodeReady,
    RunningPods,
    learn_cluster_baseline,
)
from trialboot.core.baseline.host_items import (
    AbsentKernelFault,
    DeviceDriver,
    HostMount,
    RaidMembers,
    group_devices_by_model,
    learn_baseline_devices,
    learn_baseline_kernel_health,
    learn_baseline_mounts,
    learn_baseline_raids,
)
from trialboot.core.baseline.line_patterns import line_matches_any_pattern
from trialboot.core.baseline.network_items import (
    BaselineItem,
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
    PolicyEnforcer,
    RemoteRoutes,
    Tunnels,
)
from trialboot.core.baseline.network_summary import NetworkSummary, summarize_network
from trialboot.core.baseline.static_routes import find_static_destinations, with_static_protocol
from trialboot.core.baseline.systemd_services import learn_services, select_services
from trialboot.core.basic_host_facts import Unknown, empty_if_unknown
from trialboot.core.check_table import CheckName
from trialboot.core.sample.devices_and_mounts import HostState
from trialboot.core.sample.network_facts import (
    INET,
    INET6,
    Cni,
    CniConfiguration,
    Network,
    NodeSample,
)
from trialboot.core.timestamp import Timestamp
from trialboot.core.verdict import SERVICE

FORMAT: Final = 2
"""Format 1 had no CNI, neighbours, sysctls, pod routes or MACs; its files can still be read."""
STABLE_SECONDS: Final = 300.0
"""A CNI's agent must have run this long before a baseline is learned."""


@dataclass(frozen=True, slots=True, kw_only=True)
class BaselineCni:
    """The CNI that ran when the baseline was learned."""

    STORED_AS: ClassVar[str] = "CniPromise"
    SKIPS_UNKNOWN: ClassVar[bool] = True

    plugins: tuple[str, ...] = ()
    digest: str = ""
    """The hash of its configuration file."""
    agents: tuple[str, ...] = ()
    """Names of its processes that had run for a while."""
    images: tuple[tuple[str, str], ...] = ()
    """Each agent and its image, if the container runtime shows it."""
    pods: tuple[tuple[str, str], ...] = ()
    """Each agent and the UID of its pod. A rollout creates a new pod."""
    refusals: tuple[tuple[str, str], ...] | None = None
    """Each agent and a kind of refusal that it logged although the boot was sound. None in the
    baselines of releases that did not record them."""


NO_CNI: Final = BaselineCni()
"""A CNI about which nothing is known."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Baseline:
    """All items. Versioned on disk; the last three are kept.

    If a newer release wrote the baseline, a boot is compared with the parts this release knows.

    A stored one may have the routes of virtual addresses, and may lack `node_ready` and the route
    to the node's own pods.
    """

    STORED_AS: ClassVar[str] = "Contract"
    SKIPS_UNKNOWN: ClassVar[bool] = True
    STORED_KEYS: ClassVar[dict[str, str]] = {"services": "daemons", "named_services": "services"}

    format: int
    learned_at: Timestamp
    boot: str
    kernel: str
    roles: tuple[NodeBpfProgram, ...]
    pods: tuple[tuple[str, int], ...]
    """The number of interfaces, by class of pod. Not an item, only the total for `carried`."""
    pod_roles: tuple[PodBpfProgram, ...]
    links: tuple[NodeLink, ...]
    routes: tuple[NodeRoute, ...]
    remote_routes: tuple[RemoteRoutes, ...]
    rules: tuple[NodeRule, ...]
    uptime: float = 0.0
    """When in `boot` it was learned."""
    ways: tuple[tuple[str, str], ...] = ()
    mac_origins: tuple[PodMacAssignment, ...] = ()
    pod_routes: tuple[PodRoutes, ...] = ()
    pod_rules: tuple[PodRules, ...] = ()
    neighbours: tuple[Neighbours, ...] = ()
    sysctls: tuple[BaselineSysctl, ...] = ()
    modules: tuple[str, ...] = ()
    """Loaded network modules. They are shown with a failure, but never judged."""
    cni: BaselineCni = NO_CNI
    pod_ports: tuple[PodBridgePorts, ...] = ()
    tunnels: tuple[Tunnels, ...] = ()
    gateways: tuple[LinkGateway, ...] = ()
    addresses: tuple[str, ...] = ()
    """The node's own addresses. A change only produces a note."""
    node_ready: tuple[NodeReady, ...] = ()
    workloads: tuple[BaselineWorkload, ...] = ()
    running_pods: tuple[RunningPods, ...] = ()
    resources: tuple[ExtendedResource, ...] = ()
    devices: tuple[DeviceDriver, ...] = ()
    mounts: tuple[HostMount, ...] = ()
    raids: tuple[RaidMembers, ...] = ()
    kernel_health: tuple[AbsentKernelFault, ...] = ()
    policies: tuple[PolicyEnforcer, ...] = ()
    static_routes: tuple[NodeRoute, ...] = ()
    """Compared like `routes`."""
    virtual_functions: tuple[str, ...] = ()
    """The bus addresses of the links that are SR-IOV functions."""
    services: tuple[str, ...] = ()
    """The services that ran, and whose failure counts."""
    named_services: tuple[str, ...] = ()
    """Those whose failure is only named. A stored baseline without `daemons` has all here."""
    cards: tuple[NodeLink, ...] = ()
    """All network cards, also unused ones. Not an item: it shows which card is new."""
    known_losses: tuple[str, ...] = ()
    """The subjects of the items that a boot of the known-good has lacked. They fail no check."""


@dataclass(frozen=True, slots=True, kw_only=True)
class BaselineAmendments:
    """The operator's file: lines or patterns of lines."""

    STORED_AS: ClassVar[str] = "Amendments"
    pin: tuple[str, ...] = ()
    ignore: tuple[str, ...] = ()
    add: tuple[str, ...] = ()


NO_AMENDMENTS: Final = BaselineAmendments()

_PARTS: Final = tuple(part for check in CheckName for part in check.parts)
"""The fields of a baseline whose items are printed as lines."""

# --- learning -----------------------------------------------------------------------------------


def learn_baseline(
    network: Network,
    *,
    at: Timestamp,
    boot: str,
    kernel: str,
    cni: BaselineCni = NO_CNI,
    modules: tuple[str, ...] = (),
    young: frozenset[str] = frozenset(),
) -> Baseline | Unknown:
    """Return a baseline from a healthy sample; Unknown if any part of it could not be read.

    Nothing is learned from `young` links, because their pods may still be being set up.
    """
    static = find_static_destinations(network, has_cni=bool(cni.plugins or cni.agents))
    summary = summarize_network(with_static_protocol(network, static), young)
    parts: dict[str, Any] = {f.name: getattr(summary, f.name) for f in fields(summary)}
    for name, part in parts.items():
        if isinstance(part, Unknown):
            return Unknown(f"{_PART_LABELS.get(name, name)}: {part.why}")
    routes = parts.pop("routes")
    return Baseline(
        format=FORMAT,
        learned_at=at,
        boot=boot,
        kernel=kernel,
        cni=cni,
        modules=modules,
        routes=tuple(route for route in routes if route.destination not in static),
        static_routes=tuple(route for route in routes if route.destination in static),
        **parts,
    )


_PART_LABELS: Final = {"roles": "eBPF attachments", "pods": "links"}


def with_non_network_items(fresh: Baseline, seen: NodeSample, old: Baseline | None) -> Baseline:
    """Return the baseline with the items beyond the node's network.

    A part that cannot be read, as while the API server is away, keeps its lines from `old`.
    """
    virtual = {x.address for x in empty_if_unknown(seen.host.devices) if x.is_virtual_function}
    parts: dict[str, Any] = {
        "cards": tuple(sorted({*fresh.cards, *_list_cards_without_driver(seen.host)})),
        "virtual_functions": tuple(link.bus for link in fresh.links if link.bus in virtual),
        **learn_services(seen.services, (*old.services, *old.named_services) if old else ()),
        **learn_cluster_baseline(seen.cluster),
        "devices": learn_baseline_devices(seen.host),
        "mounts": learn_baseline_mounts(seen.host),
        "raids": learn_baseline_raids(seen.host),
        "kernel_health": learn_baseline_kernel_health(seen.host),
        "policies": seen.enforcers
        if isinstance(seen.enforcers, Unknown)
        else tuple(PolicyEnforcer(name=name) for name in seen.enforcers),
    }
    parts |= {name: getattr(old, name, ()) for name in parts if isinstance(parts[name], Unknown)}
    return replace(fresh, **parts)


def _list_cards_without_driver(host: HostState) -> Iterator[NodeLink]:
    """Yield the network cards that have no link. Another kernel may give them one."""
    for model, devices in group_devices_by_model(empty_if_unknown(host.devices)).items():
        for device in devices:
            if model.startswith("network ") and not device.driver:
                yield NodeLink(name=device.address, kind="", bus=device.address)


def identify_cni_if_agents_stable(cni: Cni) -> BaselineCni | Unknown:
    """Return which CNI runs; Unknown while an agent is too young for a baseline to be learned.

    A young agent may be about to change what it attached.
    """
    if isinstance(cni.agents, Unknown):
        return Unknown(f"CNI agents: {cni.agents.why}")
    fresh = {agent.name for agent in cni.agents if agent.age < STABLE_SECONDS}
    if fresh:
        minutes = f"{STABLE_SECONDS / 60:.0f} minutes"
        verb = "has" if len(fresh) == 1 else "have"
        return Unknown(f"{', '.join(sorted(fresh))} {verb} run for less than {minutes}")
    return identify_running_cni(cni)


def identify_running_cni(cni: Cni) -> BaselineCni:
    """Return which CNI runs. Fields that are not known are left empty."""
    agents = empty_if_unknown(cni.agents)
    item = BaselineCni(
        agents=tuple(sorted({agent.name for agent in agents})),
        images=tuple(sorted({(agent.name, agent.image) for agent in agents if agent.image})),
        pods=tuple(sorted({(agent.name, agent.pod) for agent in agents if agent.pod})),
        refusals=tuple(sorted({(a.name, one.kind) for a in agents for one in a.streaks})),
    )
    if not isinstance(cni.configuration, CniConfiguration):
        return item
    return replace(item, plugins=cni.configuration.plugins, digest=cni.configuration.digest)


def renew_baseline(old: Baseline, fresh: Baseline, pin: tuple[str, ...] = ()) -> Baseline:
    """Return the fresh baseline, plus the items of the old one that still apply.

    A class of pods that has no interface at the moment (a drained node) keeps its old items.
    Every line that the operator pinned is kept too.
    """
    present = {name for name, _ in fresh.pods}
    parts: dict[str, Any] = {}
    for part in _PARTS:
        kept = [
            item
            for item in getattr(old, part)
            if getattr(item, "pods", None) not in {None, *present}
            or item_matches_any_pattern(item, pin)
        ]
        parts[part] = _merge_items(getattr(fresh, part), kept)
    parts["services"] = tuple(sorted({*fresh.services, *select_services(old.services, pin)}))
    absent = (pods for pods in old.pods if pods[0] not in present)
    return replace(fresh, pods=tuple(sorted((*fresh.pods, *absent))), **parts)


def _merge_items(first: Iterable[Any], second: Iterable[Any]) -> tuple[Any, ...]:
    """Return the items of both, sorted. If both have the same subject, `first` wins."""
    return tuple(sorted({one.subject: one for one in (*second, *first)}.values()))


# --- the operator's amendments ------------------------------------------------------------------


def iter_baseline_items(baseline: Baseline | NetworkSummary) -> Iterator[BaselineItem]:
    """Yield every item that has a line, in the order in which they are printed."""
    for part in _PARTS:
        yield from empty_if_unknown(getattr(baseline, part, ()))


def baseline_lines_with_subjects(baseline: Baseline) -> tuple[tuple[str, str], ...]:
    """Return the subject and the line of each baseline item. Amendments refer to the subject."""
    names = (
        *(f"agent: {name}" for name in baseline.cni.agents),
        *(f"{SERVICE}{name}" for name in baseline.services),
    )
    items = ((one.subject, one.line) for one in iter_baseline_items(baseline))
    return (*items, *((line, line) for line in names))


def item_matches_any_pattern(item: BaselineItem, patterns: tuple[str, ...]) -> bool:
    """Return whether one of the operator's patterns matches this baseline item.

    A route or rule also matches without its extra attributes, as a stored pattern may lack them.
    """
    if not patterns:  # the usual case, and a large node has thousands of subjects to format
        return False
    if line_matches_any_pattern(item.subject, patterns):
        return True
    if not isinstance(item, NodeRoute | NodeRule):
        return False
    return line_matches_any_pattern(replace(item, more=()).subject, patterns)


def find_unmatched_patterns(
    baseline: Baseline, amendments: BaselineAmendments, others: Iterable[str] = ()
) -> list[tuple[str, str]]:
    """Return key and pattern of each `ignore` or `pin` that matches nothing, nor `others`.

    Applications move between nodes, so a pattern that ignores one is never returned.
    """
    whole = apply_amendments(baseline, BaselineAmendments(add=amendments.add))
    subjects = [*(subject for subject, _ in baseline_lines_with_subjects(whole)), *others]
    named = baseline.named_services
    return [
        (key, pattern)
        for key, patterns in (("ignore", amendments.ignore), ("pin", amendments.pin))
        for pattern in patterns
        if not (key == "ignore" and pattern.startswith("application: "))
        if not (key == "ignore" and select_services(named, (pattern,)))
        if not any(line_matches_any_pattern(subject, (pattern,)) for subject in subjects)
        if not any(item_matches_any_pattern(one, (pattern,)) for one in iter_baseline_items(whole))
    ]


def apply_amendments(baseline: Baseline, amendments: BaselineAmendments) -> Baseline:
    """Return the baseline without what the operator ignores, and with what the operator added.

    Raises `ValueError`, naming the line that cannot be parsed.
    """
    parts: dict[str, Any] = {
        part: tuple(
            i
            for i in getattr(baseline, part)
            if not item_matches_any_pattern(i, amendments.ignore)
        )
        for part in _PARTS
    }
    for item in map(parse_baseline_line, amendments.add):
        part = _PART_OF[type(item)]
        learned = parts[part]
        # The operator's sysctl value wins. A learned link wins, as it has more than a name.
        if isinstance(item, BaselineSysctl):
            parts[part] = _merge_items((item,), learned)
        else:
            parts[part] = _merge_items(learned, (item,))
    for part in ("services", "named_services"):
        names = getattr(baseline, part)
        parts[part] = tuple(sorted({*names} - select_services(names, amendments.ignore)))
    agents = tuple(
        name
        for name in baseline.cni.agents
        if not line_matches_any_pattern(f"agent: {name}", amendments.ignore)
    )
    return replace(baseline, cni=replace(baseline.cni, agents=agents), **parts)


_PART_OF: Final = {
    NodeBpfProgram: "roles",
    NodeLink: "links",
    NodeRoute: "routes",
    BaselineSysctl: "sysctls",
}
_FORMS: Final = (
    "role: PLACE|HOOK|DIRECTION|PROGRAM, link: NAME, "
    "route: DESTINATION [via GATEWAY] dev LINK [table N], sysctl: NAME = VALUE"
)


def parse_baseline_line(line: str) -> NodeBpfProgram | NodeLink | NodeRoute | BaselineSysctl:
    """Parse a line of the operator's `add`. Raises `ValueError`, listing the valid forms."""
    kind, _, rest = line.partition(": ")
    words = rest.split()
    match kind:
        case "role" if rest.count("|") == 3:  # noqa: PLR2004  place, hook, direction, program
            place, hook, direction, program = rest.split("|")
            return NodeBpfProgram(place=place, hook=hook, direction=direction, program=program)
        case "link" if len(words) == 1:
            return NodeLink(name=rest.strip(), kind="")
        case "route" if words:
            return _parse_route(line, words)
        case "sysctl" if len(words) == 3 and words[1] == "=":  # noqa: PLR2004  NAME = VALUE
            return BaselineSysctl(name=words[0], values=(words[2],))
        case _:
            raise ValueError(f"«{line}» is none of: {_FORMS}")


def _parse_route(line: str, words: list[str]) -> NodeRoute:
    destination, *rest = words
    keys = dict(zip(rest[::2], rest[1::2], strict=False))
    known = keys.keys() <= {"via", "dev", "table"} and len(rest) == 2 * len(keys)
    table = keys.get("table", "254")
    if not known or "dev" not in keys or not table.isdecimal():
        raise ValueError(f"«{line}» is none of: {_FORMS}")
    gateway = keys.get("via", "")
    return NodeRoute(
        family=INET6 if ":" in destination or ":" in gateway else INET,
        destination=destination,
        table=int(table),
        link=keys["dev"],
        gateway=gateway,
        kind="unicast",
    )
