"""Decides which lost routes, rules, virtual links and services stop no update.

Such a loss is *mere* while all work goes on. It becomes *known* if a boot of the known-good has it
from its start: each boot builds these things anew, so the kernel before it cannot have destroyed
them. A known loss fails no check. It stays in the baseline and keeps its alert, until it is back
or accepted.
"""

from collections.abc import Iterable
from dataclasses import replace
from glob import escape

from trialboot.core.baseline.baseline import Baseline, item_matches_any_pattern, renew_baseline
from trialboot.core.baseline.systemd_services import select_services
from trialboot.core.check_table import CheckName
from trialboot.core.checks.failed_work import list_failed_work
from trialboot.core.checks.network.baseline_comparison import (
    ComparisonContext,
    build_comparison_context,
    rename_links_in_baseline,
)
from trialboot.core.checks.network.ebpf_programs import list_programs_of_absent_virtual_links
from trialboot.core.checks.network.gateway_and_api_server import items_created_by_cni_agents
from trialboot.core.sample.network_facts import Network
from trialboot.core.status_enums import Outcome
from trialboot.core.verdict import (
    SERVICE,
    CheckAnswer,
    Verdict,
    does_work_fail,
    is_verdict_without_api_server,
    list_known_losses,
    names_of_broken_items,
)


def is_mere_loss(verdict: Verdict, case: ComparisonContext) -> bool:
    """Return whether only routes, rules, virtual links or services are lost, and work goes on."""
    broken = names_of_broken_items(verdict.checks)
    if verdict.outcome is not Outcome.WORSE or verdict.kernel_errors or not broken:
        return False
    works = not (does_work_fail(verdict) or any(map(list_failed_work, verdict.checks)))
    is_seen_to_work = works and not is_verdict_without_api_server(verdict)
    return is_seen_to_work and broken <= _list_items_that_may_go(verdict, case)


def _list_items_that_may_go(verdict: Verdict, case: ComparisonContext) -> set[str]:
    """Return what a boot builds anew. Only the pings show that a CNI can do without its own."""
    baseline, programs = case.baseline, list_programs_of_absent_virtual_links(case)
    items = (
        *(link for link in baseline.links if link.kind),
        *baseline.routes,
        *baseline.rules,
        *baseline.remote_routes,
        *baseline.neighbours,
        *baseline.tunnels,
        *(role for role in baseline.roles if role.subject in programs),
    )
    subjects = {x.subject for x in items if not item_matches_any_pattern(x, case.pinned)}
    services = {*baseline.services} - select_services(baseline.services, case.pinned)
    subjects.update(f"{SERVICE}{name}" for name in services)
    do_pings_pass = any(
        check.name == CheckName.PROOF and check.answer is CheckAnswer.PASS
        for check in verdict.checks
    )
    return subjects if do_pings_pass else subjects - {*items_created_by_cni_agents(baseline)}


def with_known_losses(baseline: Baseline, lost: Iterable[str], network: Network) -> Baseline:
    """Return the baseline with more known losses, which are named by today's links."""
    baseline = _with_present_link_names(baseline, network)
    return replace(baseline, known_losses=tuple(sorted({*baseline.known_losses, *lost})))


def keep_known_losses(
    fresh: Baseline, old: Baseline, verdict: Verdict, network: Network
) -> Baseline:
    """Return a fresh baseline with the old one's lines that its sound verdict still lacks."""
    known = list_known_losses(verdict)
    if not known:
        return fresh
    old = _with_present_link_names(old, network)
    return replace(renew_baseline(old, fresh, tuple(map(escape, known))), known_losses=known)


def _with_present_link_names(baseline: Baseline, network: Network) -> Baseline:
    renames = build_comparison_context(baseline, network).renames
    return rename_links_in_baseline(baseline, dict(renames))
