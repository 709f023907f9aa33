"""Decides which lines of a contract are extras: a node may well do its work without them."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from trialboot.core.timestamp import Timestamp
from trialboot.core.verify.check_name import When, traits_of
from trialboot.core.verify.learned.contract import Contract, line_matches_any_pattern
from trialboot.core.verify.losses import Losses, fewest_subjects, uncovered_subjects
from trialboot.core.verify.network.comparison import ComparisonContext
from trialboot.core.verify.network.pings import Group, subjects_for_ping_groups
from trialboot.core.verify.network.reach import subjects_created_by_agents
from trialboot.core.verify.sample.facts import MAIN, empty_if_unknown
from trialboot.core.verify.verdict import Check, CheckAnswer, Verdict, broken_subjects

_MADE_BY_HAND: Final = frozenset(
    {"bridge", "dummy", "gre", "gretap", "ipvlan", "macvlan", "sit", "vlan", "vrf", "wireguard"}
)
"""Kinds of links that people add with ip(8)."""
_FILTERED: Final = subjects_for_ping_groups(Group.DNS, Group.EGRESS, Group.FULL_SIZE)


def extra_network_subjects(case: ComparisonContext) -> set[str]:
    """Return the links, routes and rules that are neither the uplink's, the CNI's, nor pinned."""
    contract = case.contract
    bridges = {link.name for link in contract.links if not link.lasting}
    needed = {"lo", *bridges, *case.default_links}
    own = (
        *(link for link in contract.links if link.name not in needed),
        *(r for r in contract.routes if r.destination != "default" and r.link not in bridges),
        *contract.rules,
    )
    subjects = {one.subject for one in own}.difference(subjects_created_by_agents(contract))
    return {one for one in subjects if not line_matches_any_pattern(one, case.pinned)}


def list_vital_subjects(contract: Contract) -> set[str]:
    """Return the lines of the uplink, of the root file system and of the kernel's health."""
    defaults = [
        one for one in contract.routes if (one.destination, one.table) == ("default", MAIN)
    ]
    uplinks = {one.link for one in defaults}
    vital = (
        *defaults,
        *(one for one in contract.links if uplinks & {one.name, one.master}),
        *(one for one in contract.gateways if one.link in uplinks),
        *(one for one in contract.mounts if one.place == "/"),
        *contract.kernel_health,
    )
    return {one.subject for one in vital}


def mark_runtime_only_losses(
    checks: Sequence[Check], case: ComparisonContext
) -> tuple[Check, ...]:
    """Mark each check that lacks only what somebody may have set up by hand, until a reboot.

    That is an extra route or rule, a virtual link, or a link that nothing has brought up. A card
    that is gone or has no carrier is not: it may be broken.
    """
    broken = broken_subjects(checks)
    if not (case.on_trial and broken):
        return tuple(checks)
    down = {link.name for link in empty_if_unknown(case.network.links) if not link.up}
    links = [
        link.subject
        for link in case.contract.links
        if link.subject in broken and link.name not in {"lo", *case.default_links}
        if link.kind in _MADE_BY_HAND
        or link.name in down
        or link.bus in case.contract.virtual_functions
    ]
    routing = {one for one in extra_network_subjects(case) if not one.startswith("link: ")}
    serious = set(uncovered_subjects(broken - routing, links))
    serious |= {one for one in broken if line_matches_any_pattern(one, case.pinned)}
    return tuple(
        replace(check, is_runtime_only=serious.isdisjoint(broken_subjects([check])))
        if check.answer is CheckAnswer.FAIL
        else check
        for check in checks
    )


def describe_losses(verdict: Verdict, case: ComparisonContext, at: Timestamp) -> Losses:
    """Return what a worse verdict has found broken, and whether all of it may be intended."""
    broken = broken_subjects(verdict.checks)
    subjects, extras = fewest_subjects(broken), {*extra_network_subjects(case), *_FILTERED}
    has_uplink = any(
        (route.destination, route.table) == ("default", MAIN) and route.link in case.present_links
        for route in empty_if_unknown(case.network.routes)
    )
    kinds = ("workload: ", "link: ") if has_uplink else ("workload: ",)
    never, sometimes = (
        broken_subjects(x for x in verdict.checks if traits_of(x.name).acceptable is when)
        for when in (When.NEVER, When.SOMETIMES)
    )
    needed = never | {one for one in sometimes - extras if not one.startswith(kinds)}
    return Losses(
        at=at,
        subjects=subjects,
        may_be_intended=needed.isdisjoint(subjects)
        and broken.isdisjoint({"link: lo", "mount: /"})
        and not any(line_matches_any_pattern(one, case.pinned) for one in broken),
    )
