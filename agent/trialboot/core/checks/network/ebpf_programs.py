"""Checks of the datapath: eBPF programs at the node's places, and on the pods present now."""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace
from typing import TypeVar

from trialboot.core.baseline.baseline import item_matches_any_pattern
from trialboot.core.baseline.network_items import (
    PodBpfProgram,
    PodRoutes,
    PodRules,
    address_family_name,
)
from trialboot.core.basic_host_facts import Unknown, empty_if_unknown
from trialboot.core.check_table import CheckName
from trialboot.core.checks.network.baseline_comparison import (
    CHANGED,
    ComparisonContext,
    drop_ignored_items,
    split_failures_and_notes,
    why_missing_program_excused,
)
from trialboot.core.sample.cni_profiles import PROFILES, bpf_program_owner
from trialboot.core.verdict import BrokenItemFinding, Check, make_check

_OfPods = TypeVar("_OfPods", PodBpfProgram, PodRoutes, PodRules)


def check_node_bpf_programs(case: ComparisonContext) -> Check:
    """Check that every program of the node itself is where it was."""
    now = case.now.roles
    if isinstance(now, Unknown):
        return make_check(CheckName.ROLES, undecided=[f"eBPF attachments: {now.why}"])
    present, known = set(now), set(case.baseline.roles)
    missing = [
        (
            role,
            f"eBPF {role.program} is missing at {role.place} {role.direction} ({role.hook})",
            why_missing_program_excused(case, role),
        )
        for role in case.baseline.roles
        if role not in present
    ]
    failed, notes = split_failures_and_notes(case, missing)
    new = [role for role in now if role not in known]
    notes += [
        f"new eBPF {role.program} at {role.place} {role.direction}"
        for role in drop_ignored_items(case, new)
    ]
    # Kernels and CNI versions differ in how they attach. That is healthy: one note per change.
    ways = dict(case.baseline.ways)
    changed = Counter((ways[r], way) for r, way in case.now.ways if ways.get(r, way) != way)
    notes += [
        f"{count} eBPF roles are attached by {way}, were by {old}"
        for (old, way), count in sorted(changed.items())
    ]
    # A CNI that still attaches and detaches has not settled, whatever is expected.
    state = ", ".join(str(role) for role in new if bpf_program_owner(role.program) in case.owners)
    excused = case.known_losses & list_programs_of_absent_virtual_links(case)
    check = make_check(CheckName.ROLES, failed, notes, state=state, known=excused)
    programs = {role.subject: role.program for role in case.baseline.roles}
    has_none = case.owners.isdisjoint(bpf_program_owner(role.program) for role in now)
    return _mark_if_cni_has_not_attached(check, case, programs) if has_none else check


def list_programs_of_absent_virtual_links(case: ComparisonContext) -> set[str]:
    """Return the subjects of the programs that have gone with their link, such as a tunnel."""
    absent = (x for x in case.baseline.links if x.kind and x.name not in case.present_links)
    places = {f"dev:{link.name}" for link in absent}
    return {role.subject for role in case.baseline.roles if role.place in places}


def _mark_if_cni_has_not_attached(
    check: Check, case: ComparisonContext, programs: Mapping[str, str]
) -> Check:
    """Return the check with the lost programs of the CNI as failed work.

    It is called only where the CNI has attached nothing: single programs go with a setting.
    """
    lost = (one for one in check.broken if bpf_program_owner(programs[one]) in case.owners)
    return replace(check, stops_work=tuple(lost))


def check_pod_bpf_programs(case: ComparisonContext) -> Check:
    """Check that programs are on as large a share of the pods as when the baseline was learned."""
    now, present = case.now.pod_roles, case.now.pods
    if isinstance(now, Unknown):
        return make_check(CheckName.PODS, undecided=[f"eBPF attachments: {now.why}"])
    if isinstance(present, Unknown):
        return make_check(CheckName.PODS, undecided=[f"links: {present.why}"])
    partial = {profile.name for profile in PROFILES if profile.partial}
    missing = [
        (expected, words, why_missing_program_excused(case, expected))
        for expected, words in _find_reduced_pod_coverage(case, case.baseline.pod_roles, now)
        if bpf_program_owner(expected.role.program) not in partial
        or item_matches_any_pattern(expected, case.pinned)
    ]
    failed, notes = split_failures_and_notes(case, missing)
    # A node that was drained, or where no pod has started yet, shows nothing of its pods.
    # Pods with rules also have routes, so routes are enough here.
    items = (case.baseline.pod_roles, case.baseline.pod_routes, case.baseline.pod_ports)
    expected = {item.pods for part in items for item in part}
    absent = [
        f"no pod interface {name} now, {had} before"
        for name, had in case.baseline.pods
        if name in expected and not dict(present).get(name)
    ]
    # On a drained node, waiting until the deadline would bring no pod either.
    check = make_check(
        CheckName.PODS, failed, notes, absent if case.may_get_pods else (), waits=True
    )
    programs = {one.subject: one.role.program for one in case.baseline.pod_roles}
    has_none = case.owners.isdisjoint(
        bpf_program_owner(one.role.program) for one in now if one.subject not in check.broken
    )
    return _mark_if_cni_has_not_attached(check, case, programs) if has_none else check


def judge_pod_routing(
    case: ComparisonContext, items: Iterable[_OfPods], now: Iterable[_OfPods] | Unknown
) -> tuple[list[BrokenItemFinding], list[str]]:
    """Return failures and notes on pods that lost their own route, or the rule that names them."""
    if isinstance(now, Unknown):
        return [], []  # rules of pods are unknown where routes are: the check of routes reports it
    # A CNI that was changed may route by its programs now.
    programmed = {p.pods for p in empty_if_unknown(case.now.pod_roles)} if case.changed else set()
    missing = [
        (expected, words, CHANGED if expected.pods in programmed else "")
        for expected, words in _find_reduced_pod_coverage(case, items, now)
    ]
    return split_failures_and_notes(case, missing)


def _find_reduced_pod_coverage(
    case: ComparisonContext, items: Iterable[_OfPods], now: Iterable[_OfPods]
) -> Iterator[tuple[_OfPods, str]]:
    """Yield each item that holds for a smaller share of pods than before, with a sentence."""
    carried = {one.subject: one.carried for one in now}
    present, before = dict(empty_if_unknown(case.now.pods)), dict(case.baseline.pods)
    for expected in items:
        has, there = carried.get(expected.subject, 0), present.get(expected.pods, 0)
        # A pod that starts between the reads of links and programs appears in only one.
        base = max(before.get(expected.pods, expected.carried), expected.carried)
        # Another engine's containers never have it, and their share grows after a drain.
        bare = there - has
        are_others = bare <= base - expected.carried and (has > bare or not case.may_get_pods)
        if has * base < expected.carried * there and not are_others:
            what, where = _describe_pod_item(expected)
            share = f"{what} is on {has} of {there} pod interfaces {where}"
            yield expected, f"{share}, was on {expected.carried} of {base}"


def _describe_pod_item(expected: PodBpfProgram | PodRoutes | PodRules) -> tuple[str, str]:
    """Return the two parts of the sentence: what the pods should have, and on which pods."""
    if isinstance(expected, PodBpfProgram):
        return f"eBPF {expected.role.program}", f"{expected.pods} {expected.role.direction}"
    what = "a route"
    if isinstance(expected, PodRules):
        what = f"a rule «{expected.way}»" if expected.way else "a rule"
    return f"{what} of {address_family_name(expected.family)}", expected.pods
