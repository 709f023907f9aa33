"""Shared by the network checks: a baseline paired with a sample, and which losses are excused.

A changed CNI is not blamed for what it no longer attaches. A renamed or replaced interface is
compared under its new name.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from operator import attrgetter
from typing import Final, TypeVar

from trialboot.core.baseline.baseline import (
    NO_AMENDMENTS,
    NO_CNI,
    Baseline,
    BaselineAmendments,
    BaselineCni,
    apply_amendments,
    item_matches_any_pattern,
    iter_baseline_items,
    parse_baseline_line,
)
from trialboot.core.baseline.network_items import (
    BaselineItem,
    BaselineSysctl,
    LinkGateway,
    NodeBpfProgram,
    NodeLink,
    NodeRoute,
    NodeRule,
    PodBpfProgram,
)
from trialboot.core.baseline.network_summary import TUNNEL, NetworkSummary, summarize_network
from trialboot.core.baseline.route_summary import OUTPUT
from trialboot.core.baseline.static_routes import with_static_protocol
from trialboot.core.baseline.sysctls import (
    links_with_newly_strict_rp_filter,
    rename_sysctl_interface,
)
from trialboot.core.basic_host_facts import empty_if_unknown
from trialboot.core.checks.network.replaced_cards import find_replaced_cards
from trialboot.core.sample.cni_profiles import (
    KUBELETS,
    PROFILES,
    SERVICE_PROXIES,
    CniProfile,
    bpf_program_owner,
    detect_cni_profiles,
    is_per_peer_link,
    is_same_image,
    is_temporary_link,
    owners_of_pod_network_programs,
)
from trialboot.core.sample.network_facts import MAIN, Network
from trialboot.core.verdict import SERVICE, BrokenItemFinding

CHANGED: Final = "the CNI itself was changed"
ITS_LINK: Final = "its link comes with pods, programs or other nodes"
SPARE: Final = "a spare link: it had no routable address"
_LOOPBACK: Final = "lo"
_BESIDE_THE_CNI: Final = (*SERVICE_PROXIES, *KUBELETS)
"""Agents whose upgrade changes nothing that the CNI attaches or routes."""
_P = TypeVar("_P", bound=BaselineItem)


@dataclass(frozen=True, slots=True, kw_only=True)
class ComparisonContext:
    """One baseline, one sample, and all that decides whether a difference is a fault."""

    baseline: Baseline
    network: Network
    """The sample itself."""
    now: NetworkSummary
    ignored: tuple[str, ...]
    """What the operator ignores."""
    pinned: tuple[str, ...]
    """Lines that must hold whatever changed: those that the operator pinned or added."""
    on_trial: bool
    """This boot may have broken something. Outside a trial, only the cluster can have changed."""
    may_get_pods: bool
    """A pod of the pod network is bound to this node, or that is not known."""
    has_peer: bool
    """Another node is known to be up."""
    owners: frozenset[str]
    """Profiles whose programs make the pod network."""
    changed: bool
    """The CNI was upgraded or reconfigured since the baseline was learned. Outside a trial, a
    rollout of its pods counts too."""
    profiles: tuple[CniProfile, ...]
    """The profiles of `owners`, with what they need on this node."""
    renames: tuple[tuple[str, str], ...]
    replaced: frozenset[str]
    """The old names among `renames` whose card was replaced."""
    expected_links: Mapping[str, NodeLink]
    """The links of the baseline by name: there may be thousands, and as many routes on them."""
    present_links: frozenset[str]
    default_links: frozenset[str]
    """The links of the baseline's default routes in the main table."""
    known_losses: frozenset[str]
    """Those of the baseline, unless the operator has pinned them since."""


def build_comparison_context(
    baseline: Baseline,
    network: Network,
    amendments: BaselineAmendments = NO_AMENDMENTS,
    *,
    young: frozenset[str] = frozenset(),
    cni: BaselineCni = NO_CNI,
    on_trial: bool = True,
    may_get_pods: bool = True,
    has_peer: bool = False,
) -> ComparisonContext:
    """Return baseline and sample ready to be compared, with the operator's amendments applied.

    `young` are links that no earlier sample had: a CNI takes a moment to attach to a new pod.
    `cni` is the one that runs now; its unknown fields count as unchanged. Raises `ValueError`,
    naming the amendment that cannot be parsed.
    """
    static = {route.destination for route in baseline.static_routes}
    routes = (*baseline.routes, *baseline.static_routes)
    baseline = apply_amendments(replace(baseline, routes=routes, static_routes=()), amendments)
    now = summarize_network(
        with_static_protocol(network, static),
        young,
        frozenset(link.name for link in baseline.links),
    )
    replaced = find_replaced_cards(baseline, now, network)
    renames = _detect_link_renames(baseline.links, empty_if_unknown(now.links), replaced)
    programs = [role.program for role in (*baseline.roles, *(p.role for p in baseline.pod_roles))]
    profiles = detect_cni_profiles(baseline.cni.plugins, baseline.cni.agents)
    owners = owners_of_pod_network_programs(programs, (profile.name for profile in profiles))
    if renames:  # verdicts use the new names, so the operator may do that too
        renamed = rename_links_in_baseline(baseline, renames)
        baseline = apply_amendments(renamed, BaselineAmendments(ignore=amendments.ignore))
    defaults = [r for r in baseline.routes if r.destination == "default" and r.table == MAIN]
    uplinks = frozenset(route.link for route in defaults)
    strict = _uplinks_with_strict_rp_filter(baseline, now, uplinks)
    pinned = (*amendments.pin, *(parse_baseline_line(line).subject for line in amendments.add))
    return ComparisonContext(
        baseline=baseline,
        network=network,
        now=now,
        ignored=amendments.ignore,
        pinned=pinned,
        on_trial=on_trial,
        may_get_pods=may_get_pods,
        has_peer=has_peer,
        owners=owners,
        changed=has_cni_changed(baseline.cni, cni)
        or (not on_trial and _were_all_agent_pods_replaced(baseline.cni, cni)),
        profiles=tuple(
            replace(p, reverse_path_off=(*p.reverse_path_off, *strict))
            for p in PROFILES
            if p.name in owners
        ),
        renames=tuple(renames.items()),
        replaced=frozenset(replaced),
        expected_links={link.name: link for link in baseline.links},
        present_links=frozenset(link.name for link in empty_if_unknown(now.links)),
        default_links=uplinks,
        known_losses=frozenset(baseline.known_losses).difference(
            x.subject for x in iter_baseline_items(baseline) if item_matches_any_pattern(x, pinned)
        ),
    )


def _uplinks_with_strict_rp_filter(
    baseline: Baseline, now: NetworkSummary, uplinks: frozenset[str]
) -> tuple[str, ...]:
    """Return the uplinks that now drop requests to pods which reply over another link.

    If a CNI gives pods their own rules and gives a second link its own default route, requests
    arrive on the node's uplink and replies leave by the second link (AWS, Cilium on ENIs).
    """
    ways_out = {route.link for route in baseline.routes if route.destination == "default"}
    if not baseline.pod_rules or ways_out == uplinks:
        return ()
    return links_with_newly_strict_rp_filter(
        baseline.sysctls, empty_if_unknown(now.sysctls), sorted(uplinks)
    )


def has_cni_changed(expected: BaselineCni, now: BaselineCni) -> bool:
    """Return whether the CNI was upgraded or reconfigured. Unknown fields count as unchanged."""
    if expected.digest and now.digest and expected.digest != now.digest:
        return True
    before, after = dict(expected.images), dict(now.images)
    return any(
        not is_same_image(image, after[name])
        for name, image in before.items()
        if name in after and name not in _BESIDE_THE_CNI
    )


def _were_all_agent_pods_replaced(expected: BaselineCni, now: BaselineCni) -> bool:
    """Return whether a CNI's agent has only new pods, as after a change of its ConfigMap.

    On trial a new pod excuses nothing. A kubelet that shuts down gracefully (KEP-2000) ends its
    pods, so each reboot creates new ones. So does an operator who deletes a failing agent's pod.
    """
    before, after = {one for one in expected.pods if one[0] not in _BESIDE_THE_CNI}, set(now.pods)
    in_both = {agent for agent, _ in before} & {agent for agent, _ in after}
    return in_both != {agent for agent, _ in before & after}


# --- interfaces that were renamed ---------------------------------------------------------------


def _detect_link_renames(
    expected: tuple[NodeLink, ...], present: tuple[NodeLink, ...], replaced: Mapping[str, str]
) -> dict[str, str]:
    """Map old device names to new ones. Devices are matched by MAC, then by bus address.

    `replaced` cards are matched already. If a device has taken the name of a lost one, nothing is
    mapped, because that would hide the loss.
    """
    same = dict(replaced)
    for address in (attrgetter("mac"), attrgetter("bus")):
        before = _index_links_by_address(
            address, [link for link in expected if link.name not in same]
        )
        now = _index_links_by_address(
            address, [link for link in present if link.name not in same.values()]
        )
        same |= {link.name: now[key].name for key, link in before.items() if key in now}
    renames = {old: new for old, new in same.items() if new != old}
    lost = {link.name for link in expected} - same.keys()
    return renames if lost.isdisjoint(renames.values()) else {}


def _index_links_by_address(
    address: Callable[[NodeLink], str], links: Iterable[NodeLink]
) -> dict[str, NodeLink]:
    """Index devices by an address, leaving out those that have none or share one.

    Only plain devices: a bond or a VLAN has the MAC of the device below it.
    """
    plain = [(address(link), link) for link in links if not link.kind]
    count = Counter(key for key, _ in plain)
    return {key: link for key, link in plain if key and count[key] == 1}


def rename_links_in_baseline(baseline: Baseline, names: Mapping[str, str]) -> Baseline:
    """Return the baseline as if its devices had always had their new names."""
    places = {f"dev:{old}": f"dev:{new}" for old, new in names.items()}
    renamed = replace(
        baseline,
        roles=tuple(replace(r, place=places.get(r.place, r.place)) for r in baseline.roles),
        links=tuple(replace(x, name=names.get(x.name, x.name)) for x in baseline.links),
        routes=tuple(replace(r, link=names.get(r.link, r.link)) for r in baseline.routes),
        static_routes=tuple(
            replace(r, link=names.get(r.link, r.link)) for r in baseline.static_routes
        ),
        rules=tuple(_rename_links_in_rule(rule, names) for rule in baseline.rules),
        neighbours=tuple(replace(n, link=names.get(n.link, n.link)) for n in baseline.neighbours),
        gateways=tuple(replace(g, link=names.get(g.link, g.link)) for g in baseline.gateways),
        sysctls=tuple(
            replace(s, name=rename_sysctl_interface(s.name, names)) for s in baseline.sysctls
        ),
    )
    pairs = zip(iter_baseline_items(baseline), iter_baseline_items(renamed), strict=True)
    known = [new.subject for old, new in pairs if old.subject in baseline.known_losses]
    known += (subject for subject in baseline.known_losses if subject.startswith(SERVICE))
    return replace(renamed, known_losses=tuple(sorted(known)))


def _rename_links_in_rule(rule: NodeRule, names: Mapping[str, str]) -> NodeRule:
    leaving = {f"{OUTPUT}{old}": f"{OUTPUT}{new}" for old, new in names.items()}
    return replace(
        rule,
        input_link=names.get(rule.input_link, rule.input_link),
        more=tuple(leaving.get(words, words) for words in rule.more),
    )


# --- for all checks ------------------------------------------------------------------------------


def split_failures_and_notes(
    case: ComparisonContext, missing: Iterable[tuple[BaselineItem, str, str]]
) -> tuple[list[BrokenItemFinding], list[str]]:
    """Split missing items, each with its sentence and excuse, into failures and notes.

    An excuse turns a failure into a note, unless the operator pinned the item.
    """
    failed, notes = [], []
    for item, words, excuse in missing:
        if excuse and not item_matches_any_pattern(item, case.pinned):
            notes.append(f"{words} ({excuse})")
        else:
            failed.append(BrokenItemFinding(item.subject, words))
    return failed, notes


def why_missing_program_excused(
    case: ComparisonContext, item: NodeBpfProgram | PodBpfProgram
) -> str:
    """Return why a missing program is not this boot's fault; empty if it is."""
    owner = bpf_program_owner(
        item.program if isinstance(item, NodeBpfProgram) else item.role.program
    )
    if owner not in case.owners:
        return "not the CNI's"
    if isinstance(item, NodeBpfProgram) and is_missing_link_excused(
        case, item.place.removeprefix("dev:")
    ):
        return ITS_LINK
    if case.changed and _owner_has_other_programs(case, item, owner):
        return CHANGED
    return ""


def _owner_has_other_programs(
    case: ComparisonContext, item: NodeBpfProgram | PodBpfProgram, owner: str
) -> bool:
    """Return whether the owner still attaches other programs, as when one feature is disabled.

    For a program of pods, the others must be on the same class of pods, and the program itself
    must be on none of those pods.
    """
    on_pods = empty_if_unknown(case.now.pod_roles)
    if isinstance(item, PodBpfProgram):
        attached = [p.role for p in on_pods if p.pods == item.pods]
        if item.role in attached:
            return False
    else:
        attached = [*empty_if_unknown(case.now.roles), *(p.role for p in on_pods)]
    return any(bpf_program_owner(role.program) == owner for role in attached)


def is_unused_network_device(case: ComparisonContext, name: str) -> bool:
    """Return whether a device carried nothing of this host, like the USB link to a BMC."""
    link = case.expected_links.get(name)
    return link is not None and not link.kind and not link.lasting


def is_ephemeral_link(case: ComparisonContext, link: NodeLink) -> bool:
    """Return whether a link comes and goes while the node is healthy."""
    if is_unused_network_device(
        case, link.name
    ):  # unless it has taken the name of a card that is lost
        devices = empty_if_unknown(case.now.links)
        needed = (one for one in devices if not is_unused_network_device(case, one.name))
        return not any((one.mac, one.bus) == (link.mac, link.bus) for one in needed if one.bus)
    if not link.lasting or is_per_peer_link(link.name) or is_temporary_link(link.name):
        return True
    if link.kind or not any(profile.attaches_nics for profile in case.profiles):
        return False
    return link.name not in {_LOOPBACK, *case.default_links}


def is_missing_link_excused(case: ComparisonContext, name: str) -> bool:
    """Return whether a link is gone and allowed to be, which excuses its routes and programs.

    A VPN's tunnel excuses them even while it exists, because the VPN removes its routes itself.
    """
    link = case.expected_links.get(name)
    if link is None or not is_ephemeral_link(case, link):
        return False
    return name not in case.present_links or link.kind == TUNNEL


def drop_ignored_items(case: ComparisonContext, new: Sequence[_P]) -> list[_P]:
    """Return the new items, except those that the operator ignores."""
    return [item for item in new if not item_matches_any_pattern(item, case.ignored)]


def can_check_item_now(item: BaselineItem, case: ComparisonContext) -> bool:
    """Return whether there is anything now that can show whether a baseline item holds.

    A baseline item about pods needs a pod of its class; a baseline item tied to devices needs one
    of them.
    """
    pods = getattr(item, "pods", None)
    if pods is not None:
        return pods in dict(empty_if_unknown(case.now.pods))
    match item:
        case LinkGateway():
            return item.subject in {one.subject for one in empty_if_unknown(case.now.gateways)}
        case BaselineSysctl():
            return item.subject in {one.subject for one in empty_if_unknown(case.now.sysctls)}
        case NodeBpfProgram(place=place) if place.startswith("dev:"):
            links = {place.removeprefix("dev:")}
        case NodeLink(name=link) | NodeRoute(link=link) | NodeRule(input_link=link) if link:
            links = {link}
        case NodeRule(table=table):  # it depends on the links of its table's routes
            links = {route.link for route in case.baseline.routes if route.table == table} - {""}
        case _:
            links = set()
    return not links or not links.isdisjoint(case.present_links)
