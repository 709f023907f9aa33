"""Decides which lines of a baseline are extras: a node may well do its work without them."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from trialboot.core.baseline.baseline import Baseline, line_matches_any_pattern
from trialboot.core.check_table import ForWhichFailures, traits_of
from trialboot.core.checks.accepted_losses import (
    LostBaselineItems,
    list_losses_not_accepted,
    without_items_of_lost_links,
)
from trialboot.core.checks.network.baseline_comparison import ComparisonContext
from trialboot.core.checks.network.gateway_and_api_server import items_created_by_cni_agents
from trialboot.core.checks.network.pings import PingGroup, baseline_names_of_ping_groups
from trialboot.core.sample.network_facts import MAIN, empty_if_unknown
from trialboot.core.timestamp import Timestamp
from trialboot.core.verdict import Check, CheckAnswer, Verdict, names_of_broken_items

_MADE_BY_HAND: Final = frozenset(
    {"bridge", "dummy", "gre", "gretap", "ipvlan", "macvlan", "sit", "vlan", "vrf", "wireguard"}
)
"""Kinds of links that people add with ip(8)."""
_FILTERED: Final = baseline_names_of_ping_groups(
    PingGroup.DNS, PingGroup.EGRESS, PingGroup.FULL_SIZE
)


def list_optional_network_items(case: ComparisonContext) -> set[str]:
    """Return the links, routes and rules that are neither the uplink's, the CNI's, nor pinned."""
    baseline = case.baseline
    bridges = {link.name for link in baseline.links if not link.lasting}
    needed = {"lo", *bridges, *case.default_links}
    own = (
        *(link for link in baseline.links if link.name not in needed),
        *(r for r in baseline.routes if r.destination != "default" and r.link not in bridges),
        *baseline.rules,
    )
    subjects = {one.subject for one in own}.difference(items_created_by_cni_agents(baseline))
    return {one for one in subjects if not line_matches_any_pattern(one, case.pinned)}


def list_essential_baseline_items(baseline: Baseline) -> set[str]:
    """Return the lines of the uplink, of the root file system and of the kernel's health."""
    defaults = [
        one for one in baseline.routes if (one.destination, one.table) == ("default", MAIN)
    ]
    uplinks = {one.link for one in defaults}
    vital = (
        *defaults,
        *(one for one in baseline.links if uplinks & {one.name, one.master}),
        *(one for one in baseline.gateways if one.link in uplinks),
        *(one for one in baseline.mounts if one.place == "/"),
        *baseline.kernel_health,
    )
    return {one.subject for one in vital}


def mark_losses_of_manual_setup(
    checks: Sequence[Check], case: ComparisonContext
) -> tuple[Check, ...]:
    """Mark each check that lacks only what somebody may have set up by hand, until a reboot.

    That is an extra route or rule, a virtual link, or a link that nothing has brought up. A card
    that is gone or has no carrier is not: it may be broken.
    """
    broken = names_of_broken_items(checks)
    if not (case.on_trial and broken):
        return tuple(checks)
    down = {link.name for link in empty_if_unknown(case.network.links) if not link.up}
    links = [
        link.subject
        for link in case.baseline.links
        if link.subject in broken and link.name not in {"lo", *case.default_links}
        if link.kind in _MADE_BY_HAND
        or link.name in down
        or link.bus in case.baseline.virtual_functions
    ]
    routing = {one for one in list_optional_network_items(case) if not one.startswith("link: ")}
    serious = set(list_losses_not_accepted(broken - routing, links))
    serious |= {one for one in broken if line_matches_any_pattern(one, case.pinned)}
    return tuple(
        replace(check, is_runtime_only=serious.isdisjoint(names_of_broken_items([check])))
        if check.answer is CheckAnswer.FAIL
        else check
        for check in checks
    )


def collect_lost_baseline_items(
    verdict: Verdict, case: ComparisonContext, at: Timestamp
) -> LostBaselineItems:
    """Return what a worse verdict has found broken, and whether all of it may be intended."""
    broken = names_of_broken_items(verdict.checks)
    subjects, extras = (
        without_items_of_lost_links(broken),
        {*list_optional_network_items(case), *_FILTERED},
    )
    has_uplink = any(
        (route.destination, route.table) == ("default", MAIN) and route.link in case.present_links
        for route in empty_if_unknown(case.network.routes)
    )
    kinds = ("workload: ", "link: ") if has_uplink else ("workload: ",)
    never, sometimes = (
        names_of_broken_items(x for x in verdict.checks if traits_of(x.name).acceptable is when)
        for when in (ForWhichFailures.NEVER, ForWhichFailures.SOMETIMES)
    )
    needed = never | {one for one in sometimes - extras if not one.startswith(kinds)}
    return LostBaselineItems(
        at=at,
        subjects=subjects,
        may_be_intended=needed.isdisjoint(subjects)
        and broken.isdisjoint({"link: lo", "mount: /"})
        and not any(line_matches_any_pattern(one, case.pinned) for one in broken),
    )
