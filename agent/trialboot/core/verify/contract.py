"""The contract: what this node's network promises. Learned while healthy, renewed, and amended.

The operator's amendments are lines as `trialboot contract` prints them, or patterns of such lines
(fnmatch): `pin` what must stay even if the CNI changed, `ignore` what may go, `add` what was not
learned.
"""

from collections.abc import Iterable, Iterator
from dataclasses import fields, replace
from fnmatch import fnmatchcase
from typing import Any, ClassVar, Final

from trialboot.core.dataclass import dataclass
from trialboot.core.facts import Unknown
from trialboot.core.timestamp import Timestamp
from trialboot.core.verify.checkname import CheckName
from trialboot.core.verify.facts import INET, INET6, Cni, CniConfiguration, Network, or_empty
from trialboot.core.verify.network_summary import NetworkSummary, summary_of
from trialboot.core.verify.promises import (
    LinkGateway,
    MacOrigins,
    Neighbours,
    NodeLink,
    NodeRoute,
    NodeRule,
    PodPorts,
    PodRole,
    PodRoutes,
    PodRules,
    Promise,
    PromisedSysctl,
    RemoteRoutes,
    Role,
    Tunnels,
)

FORMAT: Final = 2
"""1 had no CNI, neighbours, sysctls, pod routes and MACs; its files can still be read."""
STABLE_SECONDS: Final = 300.0
"""A CNI's agent must have run this long before a contract is learned."""


@dataclass(frozen=True, slots=True, kw_only=True)
class CniPromise:
    """The CNI that ran when the contract was learned."""

    SKIPS_UNKNOWN: ClassVar[bool] = True

    plugins: tuple[str, ...] = ()
    digest: str = ""
    """Of its configuration file."""
    agents: tuple[str, ...] = ()
    """Names of its processes that had run for a while."""
    images: tuple[tuple[str, str], ...] = ()
    """Agent and its image, where the container runtime shows it."""
    pods: tuple[tuple[str, str], ...] = ()
    """Agent and the UID of its pod: a rollout makes another pod."""


NO_CNI: Final = CniPromise()
"""One of which nothing is known."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Contract:
    """All promises. Versioned on disk; the last three are kept.

    A boot is compared with as much of a newer release's contract as this release knows.
    """

    SKIPS_UNKNOWN: ClassVar[bool] = True

    format: int
    learned_at: Timestamp
    boot: str
    kernel: str
    roles: tuple[Role, ...]
    pods: tuple[tuple[str, int], ...]
    """Interfaces present, by class of pod: no promise itself, only the base of `carried`."""
    pod_roles: tuple[PodRole, ...]
    links: tuple[NodeLink, ...]
    routes: tuple[NodeRoute, ...]
    remote_routes: tuple[RemoteRoutes, ...]
    rules: tuple[NodeRule, ...]
    ways: tuple[tuple[str, str], ...] = ()
    mac_origins: tuple[MacOrigins, ...] = ()
    pod_routes: tuple[PodRoutes, ...] = ()
    pod_rules: tuple[PodRules, ...] = ()
    neighbours: tuple[Neighbours, ...] = ()
    sysctls: tuple[PromisedSysctl, ...] = ()
    modules: tuple[str, ...] = ()
    """Loaded modules that carry the network: shown beside a failure, never judged."""
    cni: CniPromise = NO_CNI
    pod_ports: tuple[PodPorts, ...] = ()
    tunnels: tuple[Tunnels, ...] = ()
    gateways: tuple[LinkGateway, ...] = ()
    addresses: tuple[str, ...] = ()
    """The node's own addresses: a note says if they are others."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Amendments:
    """The operator's file: lines or patterns of lines."""

    pin: tuple[str, ...] = ()
    ignore: tuple[str, ...] = ()
    add: tuple[str, ...] = ()


NO_AMENDMENTS: Final = Amendments()

_PARTS: Final = tuple(part for check in CheckName for part in check.parts)
"""Fields of a contract whose promises have a line each."""

# --- learning -----------------------------------------------------------------------------------


def learn(
    network: Network,
    *,
    at: Timestamp,
    boot: str,
    kernel: str,
    cni: CniPromise = NO_CNI,
    modules: tuple[str, ...] = (),
    young: frozenset[str] = frozenset(),
) -> Contract | Unknown:
    """Return a contract from a healthy sample; Unknown if any part of that could not be read.

    Nothing is learned from `young` links: a pod that is being made is no model.
    """
    summary = summary_of(network, young)
    parts: dict[str, Any] = {f.name: getattr(summary, f.name) for f in fields(summary)}
    for name, part in parts.items():
        if isinstance(part, Unknown):
            return Unknown(f"{_PART_WORDS.get(name, name.replace('_', ' '))}: {part.why}")
    return Contract(
        format=FORMAT,
        learned_at=at,
        boot=boot,
        kernel=kernel,
        cni=cni,
        modules=modules,
        **parts,
    )


_PART_WORDS: Final = {"roles": "eBPF attachments", "pods": "links"}


def cni_promise(cni: Cni) -> CniPromise | Unknown:
    """Return which CNI runs; Unknown while an agent is too young for a contract to be learned.

    It may be about to change what it attached.
    """
    if isinstance(cni.agents, Unknown):
        return Unknown(f"CNI agents: {cni.agents.why}")
    fresh = {agent.name for agent in cni.agents if agent.age < STABLE_SECONDS}
    if fresh:
        minutes = f"{STABLE_SECONDS / 60:.0f} minutes"
        return Unknown(f"{', '.join(sorted(fresh))} has run for less than {minutes}")
    return cni_seen(cni)


def cni_seen(cni: Cni) -> CniPromise:
    """Return which CNI runs; what is not known of it is empty."""
    agents = or_empty(cni.agents)
    promise = CniPromise(
        agents=tuple(sorted({agent.name for agent in agents})),
        images=tuple(sorted({(agent.name, agent.image) for agent in agents if agent.image})),
        pods=tuple(sorted({(agent.name, agent.pod) for agent in agents if agent.pod})),
    )
    if not isinstance(cni.configuration, CniConfiguration):
        return promise
    return replace(promise, plugins=cni.configuration.plugins, digest=cni.configuration.digest)


def renewed(old: Contract, fresh: Contract, pin: tuple[str, ...] = ()) -> Contract:
    """Return a fresh contract, with what still holds of the old one.

    A class of pods that has no interface just now (a drained node) keeps its old promises; so does
    every line that the operator pinned.
    """
    present = {name for name, _ in fresh.pods}
    parts: dict[str, Any] = {}
    for part in _PARTS:
        kept = [
            item
            for item in getattr(old, part)
            if getattr(item, "pods", None) not in {None, *present} or is_named(item, pin)
        ]
        parts[part] = _merged(getattr(fresh, part), kept)
    absent = (pods for pods in old.pods if pods[0] not in present)
    return replace(fresh, pods=tuple(sorted((*fresh.pods, *absent))), **parts)


def _merged(first: Iterable[Any], second: Iterable[Any]) -> tuple[Any, ...]:
    """Return all promises, sorted; where both have one of the same subject, only the first's."""
    return tuple(sorted({one.subject: one for one in (*second, *first)}.values()))


# --- the operator's amendments ------------------------------------------------------------------


def promises_of(contract: Contract | NetworkSummary) -> Iterator[Promise]:
    """Yield every promise that has a line, in the order in which they are printed."""
    for part in _PARTS:
        yield from or_empty(getattr(contract, part))


def lines_of(contract: Contract) -> tuple[tuple[str, str], ...]:
    """Return the subject of each promise, by which it is amended, and its line."""
    agents = ((f"agent: {name}", f"agent: {name}") for name in contract.cni.agents)
    return (*((one.subject, one.line) for one in promises_of(contract)), *agents)


def is_named(promise: Promise, patterns: tuple[str, ...]) -> bool:
    """Return whether one of the operator's patterns matches this promise.

    For a route or rule also the line without its further words counts, as 0.2.0 printed it.
    """
    if is_line_named(promise.subject, patterns):
        return True
    if not isinstance(promise, NodeRoute | NodeRule):
        return False
    return is_line_named(replace(promise, more=()).subject, patterns)


def is_line_named(line: str, patterns: tuple[str, ...]) -> bool:
    """Return whether one of the operator's patterns matches, or is, this line."""
    return any(line == pattern or fnmatchcase(line, pattern) for pattern in patterns)


def amended(contract: Contract, amendments: Amendments) -> Contract:
    """Return the contract without what the operator ignores, and with what the operator added.

    Raises `ValueError` that names the line which cannot be understood.
    """
    parts: dict[str, Any] = {
        part: tuple(i for i in getattr(contract, part) if not is_named(i, amendments.ignore))
        for part in _PARTS
    }
    for item in map(parse_line, amendments.add):
        part = _PART_OF[type(item)]
        learned = parts[part]
        # The operator knows which value is right; of a link, more was learned than its name.
        if isinstance(item, PromisedSysctl):
            parts[part] = _merged((item,), learned)
        else:
            parts[part] = _merged(learned, (item,))
    agents = tuple(
        name
        for name in contract.cni.agents
        if not is_line_named(f"agent: {name}", amendments.ignore)
    )
    return replace(contract, cni=replace(contract.cni, agents=agents), **parts)


_PART_OF: Final = {
    Role: "roles",
    NodeLink: "links",
    NodeRoute: "routes",
    PromisedSysctl: "sysctls",
}
_FORMS: Final = (
    "role: PLACE|HOOK|DIRECTION|PROGRAM, link: NAME, "
    "route: DESTINATION [via GATEWAY] dev LINK [table N], sysctl: NAME = VALUE"
)


def parse_line(line: str) -> Role | NodeLink | NodeRoute | PromisedSysctl:
    """Parse a line of the operator's `add`. Raises `ValueError` that lists the possible forms."""
    kind, _, rest = line.partition(": ")
    words = rest.split()
    match kind:
        case "role" if rest.count("|") == 3:  # noqa: PLR2004  place, hook, direction, program
            place, hook, direction, program = rest.split("|")
            return Role(place=place, hook=hook, direction=direction, program=program)
        case "link" if len(words) == 1:
            return NodeLink(name=rest.strip(), kind="")
        case "route" if words:
            return _parse_route(line, words)
        case "sysctl" if len(words) == 3 and words[1] == "=":  # noqa: PLR2004  NAME = VALUE
            return PromisedSysctl(name=words[0], values=(words[2],))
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
