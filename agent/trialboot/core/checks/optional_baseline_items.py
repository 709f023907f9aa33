"""Decides which lines of a baseline are extras: a node may well do its work without them."""

from typing import Final

from trialboot.core.baseline.baseline import Baseline, baseline_lines_with_subjects
from trialboot.core.baseline.line_patterns import line_matches_any_pattern
from trialboot.core.baseline.systemd_services import is_vital_service
from trialboot.core.basic_host_facts import empty_if_unknown
from trialboot.core.check_table import ForWhichFailures, traits_of
from trialboot.core.checks.accepted_losses import (
    LostBaselineItems,
    without_items_of_lost_links,
)
from trialboot.core.checks.failed_work import list_failed_work
from trialboot.core.checks.network.baseline_comparison import ComparisonContext
from trialboot.core.checks.network.gateway_and_api_server import items_created_by_cni_agents
from trialboot.core.checks.network.pings import OWED_ONCE, PingGroup, baseline_names_of_ping_groups
from trialboot.core.sample.network_facts import MAIN
from trialboot.core.timestamp import Timestamp
from trialboot.core.verdict import SERVICE, Verdict, does_work_fail, names_of_broken_items

_NEVER_INTENDED: Final = ("containers: ", "kernel: ", "node: ")
_FILTERED: Final = baseline_names_of_ping_groups(
    PingGroup.DNS, PingGroup.EGRESS, PingGroup.FULL_SIZE, *OWED_ONCE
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
    """Return the lines of the uplink, the root file system, vital services and kernel faults."""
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
    services = (f"{SERVICE}{name}" for name in baseline.services if is_vital_service(name))
    return {*(one.subject for one in vital), *services}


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
    if not (does_work_fail(verdict) or any(map(list_failed_work, verdict.checks))):
        # The node works, so any line may be one that it no longer needs.
        lines = (subject for subject, _ in baseline_lines_with_subjects(case.baseline))
        needed -= {one for one in lines if not one.startswith(_NEVER_INTENDED)}
    return LostBaselineItems(
        at=at,
        subjects=subjects,
        may_be_intended=needed.isdisjoint(subjects)
        and broken.isdisjoint({"link: lo", "mount: /"})
        and not any(line_matches_any_pattern(one, case.pinned) for one in broken),
    )
