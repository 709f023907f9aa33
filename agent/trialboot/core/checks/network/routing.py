"""Checks of routes, policy routing rules and the permanent neighbours of overlays.

All of the node's own routes must be present, but only some of the routes to other nodes. A route
that comes and goes with pods, with the cloud's interfaces or with other nodes is excused.
"""

from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator
from dataclasses import replace
from typing import Final, TypeVar

from trialboot.core.baseline.baseline import Baseline, item_matches_any_pattern
from trialboot.core.baseline.network_items import (
    NOT_LEARNED,
    OWN_PODS,
    Neighbours,
    NodeRoute,
    NodeRule,
    PodRules,
    RemoteRoutes,
    Tunnels,
    address_family_name,
)
from trialboot.core.baseline.network_summary import NetworkSummary
from trialboot.core.baseline.route_summary import (
    TO,
    UNREAD,
    count_local_pod_cidr_routes,
    is_in_local_pod_cidr,
    kernel_routes_for_virtual_ips,
    links_in_rule,
)
from trialboot.core.basic_host_facts import Unknown, empty_if_unknown
from trialboot.core.check_table import CheckName
from trialboot.core.checks.network.baseline_comparison import (
    CHANGED,
    ITS_LINK,
    SPARE,
    ComparisonContext,
    drop_ignored_items,
    is_missing_link_excused,
    is_unused_network_device,
    split_failures_and_notes,
)
from trialboot.core.checks.network.ebpf_programs import judge_pod_routing
from trialboot.core.sample.cni_profiles import is_inter_node_link
from trialboot.core.sample.network_facts import INET, INET6, MAIN, Route
from trialboot.core.verdict import BrokenItemFinding, Check, make_check

_NEW_SUBNET: Final = "this node's pods have another subnet now"
_NEW_PREFIX: Final = "its router may advertise another prefix at any time"
_NEW_ADDRESS: Final = "this node has another address among its pods now"
_NEW_MTU: Final = "it is there with another MTU"
_EACH_ITS_OWN: Final = "each pod has a route of its own now"
_PASSES_ON: Final = "such a route only passes on to the next rule"
_LEFT: Final = "it leads to another node, which may have left"
_BOOT: Final = 3
"""RTPROT_BOOT: the protocol of a route that was added without one."""
_ADVERTISED: Final = 9
"""RTPROT_RA: routes that any router on the local network may advertise, to any destination."""
_KUBE_VIP: Final = 248
"""The protocol of kube-vip's routes, which move between nodes with their addresses."""
_POD_LINK_KINDS: Final = frozenset({"veth", "openvswitch"})
"""Kinds of devices, besides pod bridges, through which a node reaches its own pods."""
_HOST: Final = frozenset({"32", "128"})
"""Prefix lengths of a single address."""
_DEFAULT_TABLES: Final = frozenset({253, 254, 255})
_IPV6_LOOPBACK: Final = ("lo", "::1/128")
"""Link and destination of a route that only some kernels make, and only with IPv6."""
_MTU: Final = "mtu "
_Own = TypeVar("_Own", NodeRoute, NodeRule)
_ENTRY_NAMES: Final[dict[type, str]] = {
    Neighbours: "permanent neighbour",
    Tunnels: "entry of the forwarding table",
}


def check_routes(case: ComparisonContext) -> Check:
    """Check the node's own routes, those to other nodes, and those of the pods present now."""
    now = case.now.routes
    if isinstance(now, Unknown):
        return make_check(CheckName.ROUTES, undecided=[f"routes: {now.why}"])
    # An older baseline may have the routes of virtual addresses.
    moving = kernel_routes_for_virtual_ips(case.network)
    lost, new = _find_lost_and_new_entries(case.baseline.routes, now)
    lost = [route for route in lost if (route.link, route.destination) not in moving]
    lost = [route for route in lost if (route.link, route.destination) != _IPV6_LOOPBACK]
    lost.sort(key=lambda route: not _is_main_default(route))
    siblings: dict[tuple[str, int, int], list[NodeRoute]] = {}
    for route in now:
        if route.destination != OWN_PODS:
            siblings.setdefault(_route_grouping_key(route), []).append(route)
    missing = [
        (
            route,
            f"route {route} is gone",
            _why_missing_route_excused(case, route, siblings.get(_route_grouping_key(route), ())),
        )
        for route in lost
    ]
    failed, notes = split_failures_and_notes(case, missing)
    # An older baseline may lack the route to the node's own pods.
    new = [route for route in new if route.destination != OWN_PODS]
    notes += [f"new route {route}" for route in drop_ignored_items(case, new)]
    to_others = [*_find_lost_remote_routes(case), *_find_links_without_peer_routes(case, now)]
    none_left, at_rest, undecided = _judge_lost_routes_or_neighbours(case, to_others)
    uncovered, excused = judge_pod_routing(case, case.baseline.pod_routes, case.now.pod_routes)
    defaults = {route.subject for route in lost if _is_main_default(route)}
    needed = defaults if lacks_route_out(case) else set()
    check = make_check(
        CheckName.ROUTES,
        [*failed, *none_left, *uncovered],
        [*notes, *at_rest, *excused],
        undecided,
        known=case.known_losses - needed,
    )
    return replace(check, stops_work=tuple(sorted(needed.intersection(check.broken))))


def lacks_route_out(case: ComparisonContext) -> bool:
    """Return whether no default route is left over a link with a carrier, with any gateway.

    If the node had one for IPv4, only IPv4 counts: a router may give or take one for IPv6.
    """
    baseline = case.baseline
    had = {route.family for route in baseline.routes if _is_main_default(route)}
    dead = {link.name for link in baseline.links} - case.present_links
    has = {
        route.family
        for route in empty_if_unknown(case.network.routes)
        if route.destination == "default" and route.kind == "unicast"
        if not (route.link in dead or _link_has_local_pod_subnet(case, route.link))
    }
    return (INET if INET in had else INET6) not in has


def _is_main_default(route: NodeRoute) -> bool:
    return (route.destination, route.table) == ("default", MAIN)


def list_families_of_pods(case: ComparisonContext) -> set[int]:
    """Return the address families in which the node routes pods; if none, those in which it did.

    A cluster may give up its second family.
    """

    def list_families(state: Baseline | NetworkSummary) -> set[int]:
        routes = empty_if_unknown(state.routes)
        own = (one.family for one in routes if _link_has_local_pod_subnet(case, one.link))
        remote = (one.family for one in state.remote_routes if one.protocol != _ADVERTISED)
        return {*own, *remote, *(one.family for one in state.pod_routes)}

    return list_families(case.now) or list_families(case.baseline)


def _route_grouping_key(route: NodeRoute) -> tuple[str, int, int]:
    return route.link, route.family, route.table


def _find_lost_and_new_entries(
    expected: Collection[_Own], now: Collection[_Own]
) -> tuple[list[_Own], list[_Own]]:
    """Return the expected routes or rules that are gone, and those that are new."""
    present, known = _index_extra_attributes(now), _index_extra_attributes(expected)
    lost = [
        one
        for one in expected
        if not any(
            _attributes_match(one.more, more) for more in present.get(_without_attributes(one), ())
        )
    ]
    new = [
        one
        for one in now
        if not any(
            _attributes_match(more, one.more) for more in known.get(_without_attributes(one), ())
        )
    ]
    return lost, new


def _without_attributes(one: _Own) -> _Own:
    """Return a route or rule without its extra attributes (`more`)."""
    return replace(one, more=()) if one.more else one


def _index_extra_attributes(items: Iterable[_Own]) -> dict[_Own, list[tuple[str, ...]]]:
    found: dict[_Own, list[tuple[str, ...]]] = {}
    for item in items:
        found.setdefault(_without_attributes(item), []).append(item.more)
    return found


def _attributes_match(before: tuple[str, ...], now: tuple[str, ...]) -> bool:
    """Return whether the extra attributes of a route or rule are equivalent.

    A newer kernel may show more attributes, so those that are new and not understood are ignored.
    """
    if before == NOT_LEARNED:
        return True
    new = set(now) - set(before)
    return set(before) <= set(now) and all(words.startswith(UNREAD) for words in new)


def _why_missing_route_excused(
    case: ComparisonContext, route: NodeRoute, siblings: Collection[NodeRoute]
) -> str:
    """Return why a route of the node may be missing; empty if it must be present.

    `siblings` are the current routes with the same link, family and table.
    """
    if is_unused_network_device(case, route.link):
        return SPARE
    if is_missing_link_excused(case, route.link):
        return ITS_LINK
    if is_inter_node_link(route.link):
        return _LEFT  # `_find_links_without_peer_routes` judges whether any is left
    if route.kind == "throw":
        return _PASSES_ON
    if case.changed and (route.kind == "local" or route.destination == OWN_PODS):
        return CHANGED
    return _why_route_counts_as_replaced(case, route, siblings)


def _why_route_counts_as_replaced(
    case: ComparisonContext, route: NodeRoute, siblings: Collection[NodeRoute]
) -> str:
    """Return why a lost route counts as replaced by an equivalent one; empty if it does not."""
    if route.destination == OWN_PODS:
        pods = Counter(dict(empty_if_unknown(case.now.pods)))
        of_family = (routes for routes in case.now.pod_routes if routes.family == route.family)
        return _EACH_ITS_OWN if any(r.carried >= pods[r.pods] for r in of_family) else ""
    if any(_without_mtu(other) == _without_mtu(route) for other in siblings):
        return _NEW_MTU
    if _is_route_to_advertised_ipv6_subnet(case, route):
        return _NEW_PREFIX
    if not siblings or not _link_has_local_pod_subnet(case, route.link):
        return ""
    address, _, length = route.destination.partition("/")
    is_alone = length in _HOST and is_in_local_pod_cidr(case.network, address)
    return _NEW_ADDRESS if is_alone else _NEW_SUBNET


def _is_route_to_advertised_ipv6_subnet(case: ComparisonContext, route: NodeRoute) -> bool:
    """Return whether a route leads to an IPv6 subnet on a link with router-advertised subnets."""

    def is_subnet(one: NodeRoute | Route) -> bool:
        return one.family == INET6 and one.destination != "default" and not one.gateway

    return is_subnet(route) and any(
        one.expires and one.link == route.link and is_subnet(one)
        for one in empty_if_unknown(case.network.routes)
    )


def _without_mtu(route: NodeRoute) -> NodeRoute:
    return replace(route, more=tuple(w for w in route.more if not w.startswith(_MTU)))


def _link_has_local_pod_subnet(case: ComparisonContext, name: str) -> bool:
    """Return whether a link has the subnet of this node's pods, which a cluster may replace."""
    link = case.expected_links.get(name)
    if link is None or name in case.default_links:
        return False
    return link.kind in _POD_LINK_KINDS or not link.lasting


def _find_lost_remote_routes(case: ComparisonContext) -> Iterator[tuple[RemoteRoutes, str, bool]]:
    """Yield the expected kinds of routes to other nodes that are gone."""
    own = count_local_pod_cidr_routes(case.network)
    left = {
        (r.family, r.protocol)
        for r in case.now.remote_routes
        if r.count > own[r.family, r.protocol]
    }
    families = {family for family, _ in left}
    for expected in case.baseline.remote_routes:
        key = (expected.family, expected.protocol)
        before = expected.count - own[key]
        if before > 0 and key not in left and expected.protocol not in {_ADVERTISED, _KUBE_VIP}:
            kind = f"{address_family_name(expected.family)} route of protocol {expected.protocol}"
            words = f"no {kind} {'to another node ' if own[key] else ''}is left"
            yield replace(expected, count=before), words, expected.family in families


def _find_links_without_peer_routes(
    case: ComparisonContext, now: Iterable[NodeRoute]
) -> Iterator[tuple[RemoteRoutes, str, bool]]:
    """Yield the devices over which no route to another node is left."""
    served = {(route.link, route.family) for route in now}
    expected = Counter(
        (route.link, route.family)
        for route in case.baseline.routes
        if is_inter_node_link(route.link)
    )
    for (link, family), count in expected.items():
        if (link, family) not in served:
            routes_of = RemoteRoutes(family=family, protocol=_BOOT, count=count)
            yield routes_of, f"no {address_family_name(family)} route over {link} is left", False


def _judge_lost_routes_or_neighbours(
    case: ComparisonContext, lost: Iterable[tuple[RemoteRoutes | Neighbours | Tunnels, str, bool]]
) -> tuple[list[BrokenItemFinding], list[str], list[str]]:
    """Return failures, notes and undecided sentences for routes or neighbours of other nodes.

    `lost` lists the items with no entry left, each with its sentence and whether it was
    replaced. It counts as replaced if its link, or another route of its family, is still there,
    because a changed CNI may need no more than that.

    Each other node has one entry. If there was only one, that node may have left the cluster,
    unless it is known to be up. So on trial the check is undecided. Outside a trial the node is
    taken to have left, because no boot can have broken anything.
    """
    failed, notes, undecided = [], [], []
    for expected, sentence, replaced in lost:
        words = f"{sentence}, {expected.count} before"
        if item_matches_any_pattern(expected, case.pinned):
            failed.append(BrokenItemFinding(expected.subject, words))
        elif case.changed and replaced:
            notes.append(f"{words} ({CHANGED})")
        elif expected.count > 1 or (case.has_peer and not replaced):
            failed.append(BrokenItemFinding(expected.subject, words))
        elif case.on_trial:
            undecided.append(f"{words}: the only other node may be gone")
        else:
            notes.append(f"{words}: the only other node is gone")
    return failed, notes, undecided


def check_rules(case: ComparisonContext) -> Check:
    """Check the node's policy routing rules, and those that name the pods present now."""
    now = case.now.rules
    if isinstance(now, Unknown):
        return make_check(CheckName.RULES, undecided=[f"rules: {now.why}"])
    lost, new = _find_lost_and_new_entries(case.baseline.rules, now)
    # The kernel's own rules come and go with their family. A single one was deleted by somebody.
    families = {rule.family for rule in now}
    lost = [rule for rule in lost if rule.family in families or not _is_default_rule(rule)]
    excuse = _make_missing_rule_explainer(case, now)
    missing = [(rule, f"rule {rule} is gone", excuse(rule)) for rule in lost]
    failed, notes = split_failures_and_notes(case, missing)
    notes += [f"new rule {rule}" for rule in drop_ignored_items(case, new)]
    uncovered, excused = judge_pod_routing(
        case, case.baseline.pod_rules, _select_pod_rules_to_compare(case)
    )
    return make_check(
        CheckName.RULES, [*failed, *uncovered], [*notes, *excused], known=case.known_losses
    )


def _is_default_rule(rule: NodeRule) -> bool:
    """Return whether the kernel makes a rule by itself: `from all lookup main` and the like."""
    selectors = (rule.source, rule.destination, rule.mark, rule.input_link)
    return rule.table in _DEFAULT_TABLES and not any(selectors) and rule.more in {(), NOT_LEARNED}


def _select_pod_rules_to_compare(case: ComparisonContext) -> tuple[PodRules, ...] | Unknown:
    """Return the rules of pods, without `from` rules where the baseline has `to` rules."""
    now = case.now.pod_rules
    if isinstance(now, Unknown):
        return now
    led = {(rules.pods, rules.family) for rules in case.baseline.pod_rules if rules.way == TO}
    return tuple(r for r in now if r.way == TO or (r.pods, r.family) not in led)


def _make_missing_rule_explainer(
    case: ComparisonContext, present: Iterable[NodeRule]
) -> Callable[[NodeRule], str]:
    """Return a function that explains why a rule may be missing; "" if it must be present.

    A rule may disappear with its interface, with all routes of the table that it looks up, or with
    the subnet that it names.
    """
    there = set(map(_without_attributes, empty_if_unknown(case.now.routes)))
    lasting, tables, subnets = set(), set(), set()
    for route in case.baseline.routes:
        tables.add(route.table)
        if not is_missing_link_excused(case, route.link):
            lasting.add(route.table)
        if _without_attributes(route) not in there and _link_has_local_pod_subnet(
            case, route.link
        ):
            subnets.add(route.destination)
    gone = tables - lasting
    elsewhere = {replace(rule, source="", more=()) for rule in present if rule.source}

    def find_excuse(rule: NodeRule) -> str:
        if case.changed:
            return CHANGED
        if rule.table in gone or any(
            is_missing_link_excused(case, link) for link in links_in_rule(rule)
        ):
            return ITS_LINK
        moved = rule.source in subnets and replace(rule, source="", more=()) in elsewhere
        return _NEW_SUBNET if moved else ""

    return find_excuse


def check_neighbours(case: ComparisonContext) -> Check:
    """Check that each overlay still has neighbour and tunnel entries for other nodes."""
    now, tunnels = case.now.neighbours, case.now.tunnels
    items: tuple[Neighbours | Tunnels, ...]
    items = (*case.baseline.neighbours, *case.baseline.tunnels)
    for part in (now, tunnels):
        if isinstance(part, Unknown):
            undecided = [f"neighbours: {part.why}"] if items else []
            return make_check(CheckName.NEIGHBOURS, undecided=undecided)
    links = {link.name for link in empty_if_unknown(case.now.links)}
    known = {one.subject for one in (*empty_if_unknown(now), *empty_if_unknown(tunnels))}
    lost = [
        (one, f"no {_ENTRY_NAMES[type(one)]} of {one.link} is left", one.link in links)
        for one in items
        if one.subject not in known
    ]
    return make_check(
        CheckName.NEIGHBOURS,
        *_judge_lost_routes_or_neighbours(case, lost),
        known=case.known_losses,
    )
