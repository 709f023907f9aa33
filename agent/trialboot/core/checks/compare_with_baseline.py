"""Compares one sample of the node with the baseline, and decides what fails.

Places and roles count, not mechanisms. Pods are judged by the share of those present that have a
program. All of the node's own routes must be present, but only some of the routes to other nodes.
A changed CNI is not blamed for what it no longer attaches. A part that could not be read leaves
its own check undecided.
"""

from collections import Counter
from collections.abc import Collection, Iterator
from dataclasses import replace
from fnmatch import fnmatchcase
from typing import Final

from trialboot.core.baseline.baseline import (
    Baseline,
    BaselineAmendments,
    identify_running_cni,
    item_matches_any_pattern,
)
from trialboot.core.baseline.cluster_items import RunningPods
from trialboot.core.baseline.line_patterns import line_matches_any_pattern
from trialboot.core.baseline.network_items import (
    BaselineSysctl,
    NodeLink,
    PodBridgePorts,
    PodMacAssignment,
)
from trialboot.core.baseline.network_summary import PAIR_KINDS, summarize_network
from trialboot.core.basic_host_facts import Unknown, empty_if_unknown
from trialboot.core.check_table import CheckName, list_baseline_fields_of_check
from trialboot.core.checks.cluster_checks import (
    build_cluster_checks,
    is_other_node_known_to_be_up,
    with_node_ready_item_if_unready,
)
from trialboot.core.checks.failed_earlier_in_boot import (
    BrokenItem,
    mark_undecided_if_failed_earlier,
    update_failures_of_this_boot,
)
from trialboot.core.checks.host_checks import build_host_checks
from trialboot.core.checks.network import gateway_and_api_server, routing
from trialboot.core.checks.network.agent_pods import list_blocked_agents, list_removed_agents
from trialboot.core.checks.network.baseline_comparison import (
    CHANGED,
    SPARE,
    ComparisonContext,
    build_comparison_context,
    can_check_item_now,
    drop_ignored_items,
    is_ephemeral_link,
    is_unused_network_device,
    split_failures_and_notes,
)
from trialboot.core.checks.network.ebpf_programs import (
    check_node_bpf_programs,
    check_pod_bpf_programs,
)
from trialboot.core.checks.network.network_policy import check_network_policy
from trialboot.core.checks.network.running_agents import check_cni_agents
from trialboot.core.checks.new_pods import add_failure_of_new_pods
from trialboot.core.checks.service_checks import check_services
from trialboot.core.packages.run_times_and_restarts import RunTimes
from trialboot.core.sample.network_facts import INET, INET6, Network, NodeSample
from trialboot.core.verdict import NOT_IN_BASELINE, NOT_TRIED, BrokenItemFinding, Check, make_check

_FORWARDING: Final = ("net.ipv4.ip_forward", "net.ipv?.conf.*.forwarding")
_BRIDGED: Final = "net.bridge.bridge-nf-call-*"
_STRICT: Final = "1"
"""Strict rp_filter: a reply must arrive on the link by which the request left."""
_EVERY_LINK: Final = "net.ipv4.conf.all.rp_filter"


def compare_with_baseline(
    baseline: Baseline,
    seen: NodeSample,
    amendments: BaselineAmendments,
    failures: tuple[BrokenItem, ...] = (),
    *,
    on_trial: bool,
    passed: Collection[str] = (),
    follows_package_run: bool = False,
    package_runs: RunTimes = (),
) -> tuple[tuple[Check, ...], tuple[BrokenItem, ...]]:
    """Compare a sample with the baseline.

    Also return what has failed in this boot and has not been seen intact since. `failures` is that
    result for the previous sample. What the `passed` checks lack was removed from a running node,
    and is only noted, unless the sample `follows_package_run`.
    """
    case = build_comparison_context(
        with_node_ready_item_if_unready(baseline, seen.cluster) if on_trial else baseline,
        seen.network,
        amendments,
        young=seen.young,
        cni=identify_running_cni(seen.cni),
        on_trial=on_trial,
        may_get_pods=seen.cni.bound_pods != 0,
        has_peer=is_other_node_known_to_be_up(seen.cluster),
    )
    agents = check_cni_agents(
        case.baseline.cni,
        seen.cni,
        amendments.pin,
        removed=list_removed_agents(baseline, seen.cluster),
        blocked=list_blocked_agents(seen.cluster),
    )
    strict = {
        name for name in CheckName if follows_package_run or (on_trial and name not in passed)
    }
    for_policy = replace(case, on_trial=CheckName.POLICY in strict)
    policy = [check_network_policy(for_policy, seen.enforcers)] if case.baseline.policies else []
    checks = (*build_network_checks(case), agents, *policy)
    services = check_services(
        case,
        seen.services,
        is_strict=CheckName.SERVICES in strict,
        broken_before={each.subject for each in failures},
    )
    failures = update_failures_of_this_boot(failures, (*checks, services), case, seen.cni)
    node, pods, resources = build_cluster_checks(
        case.baseline, seen.cluster, strict=strict, pinned=case.pinned
    )
    if not line_matches_any_pattern(RunningPods.SUBJECT, amendments.ignore):
        pods = add_failure_of_new_pods(pods, baseline, seen.cluster, package_runs)
    work = node, pods, resources
    host = build_host_checks(case.baseline, seen.host, strict=strict, pinned=case.pinned)
    if baseline.services or baseline.named_services:
        host += (services,)
    return (*mark_undecided_if_failed_earlier(checks, failures), *work, *host), failures


def build_network_checks(case: ComparisonContext) -> tuple[Check, ...]:
    """Compare the network of a sample: one check for each kind of baseline item."""
    checks = (
        check_node_bpf_programs(case),
        check_pod_bpf_programs(case),
        _check_links(case),
        routing.check_routes(case),
        routing.check_rules(case),
        routing.check_neighbours(case),
        _check_sysctls(case),
        gateway_and_api_server.check_gateways(case),
    )
    return tuple(_mark_idle_or_untried(check, case) for check in checks)


def _mark_idle_or_untried(check: Check, case: ComparisonContext) -> Check:
    """Mark the check as idle or untried, with the reason, if it had nothing to compare."""
    learned = (
        one
        for part in list_baseline_fields_of_check(check.name)
        for one in getattr(case.baseline, part)
    )
    # A gateway that was silent before need not answer.
    items = [item for item in learned if getattr(item, "answers", True)]
    if not items:
        return replace(check, idle=NOT_IN_BASELINE)
    if any(can_check_item_now(item, case) for item in items):
        return check
    why = "nothing is there now of what the baseline has"
    if check.name == CheckName.PODS:  # otherwise it waits, and reports the missing pods
        why = "none of the pod network is bound to this node"
    return replace(check, untried=(f"{NOT_TRIED}{check.name}: {why}",))


# --- links, routes, rules, neighbours -----------------------------------------------------------


def _check_links(case: ComparisonContext) -> Check:
    now = case.now.links
    if isinstance(now, Unknown):
        return make_check(CheckName.LINKS, undecided=[f"links: {now.why}"])
    present = {link.name: link for link in now}
    failed = []
    notes = [
        f"new link {new} has replaced {old}"
        if old in case.replaced
        else f"link {old} is now {new}"
        for old, new in case.renames
    ]
    for expected in case.baseline.links:
        link = present.get(expected.name)
        if link is None or not _is_of_expected_kind(link, expected):
            words = f"link {expected.name} ({expected.kind or 'device'}) is gone or has no carrier"
            if is_ephemeral_link(case, expected) and not item_matches_any_pattern(
                expected, case.pinned
            ):
                why = "it comes with pods, programs or other nodes"
                notes.append(
                    f"{words} ({SPARE if is_unused_network_device(case, expected.name) else why})"
                )
            else:
                failed.append(BrokenItemFinding(expected.subject, words))
        elif expected.master and not link.master:
            failed.append(
                BrokenItemFinding(expected.subject, f"link {link.name} has left {expected.master}")
            )
        else:
            notes += _describe_mtu_and_mac_changes(expected, link)
    known = {link.name for link in case.baseline.links}
    new = drop_ignored_items(case, [link for link in now if link.name not in known])
    notes += [f"new link {link.name} ({link.kind or 'device'})" for link in new]
    changed, excused = split_failures_and_notes(
        case, [*_find_changed_origins_of_pod_macs(case), *_find_pods_detached_from_bridge(case)]
    )
    notes += _describe_lost_addresses(case)
    # All else follows from a dead uplink, and no agent or pod will bring it back.
    uplinks = {link.subject for link in case.baseline.links if link.name in case.default_links}
    failed.sort(key=lambda finding: finding.subject not in uplinks)
    needed = uplinks if routing.lacks_route_out(case) else set()
    check = make_check(
        CheckName.LINKS, [*failed, *changed], [*notes, *excused], known=case.known_losses - needed
    )
    clear = tuple(one for one in check.broken if one in uplinks)
    # A switch can take the carrier away, but not the device.
    devices = {link.name for link in empty_if_unknown(case.network.links)}
    is_gone = any(x.subject in clear and x.name not in devices for x in case.baseline.links)
    return replace(check, clear=clear, is_proof=is_gone, stops_work=clear if needed else ())


def _is_of_expected_kind(link: NodeLink, expected: NodeLink) -> bool:
    # A link from the operator's `add` has neither a kind nor an MTU.
    is_added = not expected.kind and not expected.mtu
    return is_added or link.kind == expected.kind or {link.kind, expected.kind} == PAIR_KINDS


def _find_pods_detached_from_bridge(
    case: ComparisonContext,
) -> Iterator[tuple[PodBridgePorts, str, str]]:
    """Yield the classes of pods that were all on a working bridge, and now mostly are not."""
    had, present = (
        Counter(dict(case.baseline.pods)),
        Counter(dict(empty_if_unknown(case.now.pods))),
    )
    now = Counter({ports.pods: ports.carried for ports in case.now.pod_ports})
    for expected in case.baseline.pod_ports:
        pods, on = present[expected.pods], now[expected.pods]
        # A single interface may belong to another program: the names prove little.
        if expected.carried >= had[expected.pods] and pods - on > on:
            words = (
                f"{pods - on} of {pods} pod interfaces {expected.pods} are down, or on no bridge "
                "that is up; none was before"
            )
            yield expected, words, CHANGED if case.changed else ""


def _describe_lost_addresses(case: ComparisonContext) -> Iterator[str]:
    """Yield a note for each family in which the node has none of its earlier addresses."""
    for family in (".", ":"):
        before = [address for address in case.baseline.addresses if family in address]
        now = [address for address in case.now.addresses if family in address]
        if before and now and not set(before) & set(now):
            yield f"the node's address is {' and '.join(now)}, was {' and '.join(before)}"


def _describe_mtu_and_mac_changes(before: NodeLink, now: NodeLink) -> Iterator[str]:
    if before.mtu > now.mtu:
        yield f"MTU of {now.name} is {now.mtu}, was {before.mtu}"
    if not now.kind and before.mac and now.mac and before.mac != now.mac:
        yield f"MAC of {now.name} is {now.mac}, was {before.mac}"


def _find_changed_origins_of_pod_macs(
    case: ComparisonContext,
) -> Iterator[tuple[PodMacAssignment, str, str]]:
    """Yield the items on pods whose MACs are no longer assigned as they were.

    Something other than the CNI sets them, and the pods' static neighbours still have the MAC that
    the CNI chose. Each baseline item comes with its sentence and its excuse.
    """
    if not any(profile.sets_macs for profile in case.profiles):
        return
    before = {macs.pods: macs for macs in case.baseline.mac_origins}
    for macs in case.now.mac_origins:
        expected = before.get(macs.pods, macs)
        fresh = sorted(set(macs.origins) - set(expected.origins))
        if fresh:
            words = (
                f"MACs of pod interfaces {macs.pods} are {' and '.join(fresh)} now, "
                f"were {' and '.join(expected.origins)}: something else names or sets them"
            )
            yield expected, words, CHANGED if case.changed else ""


# --- sysctls ------------------------------------------------------------------------------------


def _check_sysctls(case: ComparisonContext) -> Check:
    now = case.now.sysctls
    if isinstance(now, Unknown):
        undecided = [f"sysctls: {now.why}"] if case.baseline.sysctls else []
        return make_check(CheckName.SYSCTLS, undecided=undecided)
    values = {sysctl.name: sysctl.values for sysctl in now}
    failed, notes = [], []
    for expected in case.baseline.sysctls:
        current = values.get(expected.name, ())
        # A sysctl that disappeared with its link is left to the check of links.
        if set(current) <= set(expected.values) and (current or ".conf." in expected.name):
            continue
        is_, was = " or ".join(current), " or ".join(expected.values)
        words = f"sysctl {expected.name} is {is_ or 'not there'}, was {was}"
        strict = _STRICT in current and _STRICT not in expected.values
        if (
            _is_sysctl_required(case, expected)
            or (strict and _must_disable_rp_filter(case, expected.name))
            or item_matches_any_pattern(expected, case.pinned)
        ):
            failed.append(BrokenItemFinding(expected.subject, words))
        else:
            notes.append(words)
    known = {expected.name for expected in case.baseline.sysctls}
    failed += [
        BrokenItemFinding(new.subject, f"sysctl {new.name} is {_STRICT}, and the CNI needs it off")
        for new in now
        if new.name not in known
        and _STRICT in new.values
        and _must_disable_rp_filter(case, new.name)
    ]
    needed = _list_switches_for_forwarding_of_pods(case)
    off = {one.subject for one in now if one.name in needed and one.values == ("0",)}
    check = make_check(
        CheckName.SYSCTLS, sorted(failed, key=lambda x: x.subject not in off), notes
    )
    return replace(check, stops_work=tuple(one for one in check.broken if one in off))


def _list_switches_for_forwarding_of_pods(case: ComparisonContext) -> set[str]:
    """Return the sysctls without which the pods' packets have no route out.

    No ping shows that they are off, because the node does not forward its own packets.
    """
    uplinks = (name.replace(".", "/") for name in case.default_links)
    switches = {
        INET: ("net.ipv4.ip_forward", *(f"net.ipv4.conf.{name}.forwarding" for name in uplinks)),
        INET6: ("net.ipv6.conf.all.forwarding",),
    }
    return {name for family in routing.list_families_of_pods(case) for name in switches[family]}


def _is_sysctl_required(case: ComparisonContext, expected: BaselineSysctl) -> bool:
    """Return whether the CNI needs this value: forwarding, rp_filter off, or br_netfilter."""
    name, values = expected.name, expected.values
    if values == ("1",) and any(fnmatchcase(name, pattern) for pattern in _FORWARDING):
        return True
    if values == ("1",) and fnmatchcase(name, _BRIDGED):
        return any(profile.sees_bridged for profile in case.profiles)
    return values == ("0",) and _must_disable_rp_filter(case, name)


def _must_disable_rp_filter(case: ComparisonContext, name: str) -> bool:
    """Return whether a reverse path filter of this name breaks the CNI if it is strict."""
    devices = [device for profile in case.profiles for device in profile.reverse_path_off]
    names = (f"net.ipv4.conf.{device}.rp_filter" for device in devices)
    # The kernel uses the larger of a device's own value and the value for `all`.
    return any(fnmatchcase(name, p) for p in names) or (bool(devices) and name == _EVERY_LINK)


# --- outside the comparison ---------------------------------------------------------------------


def find_missing_network_modules(
    baseline: Baseline, loaded: tuple[str, ...] | Unknown
) -> tuple[str, ...]:
    """Return modules that carried the network and are not loaded now: evidence for a failure."""
    if isinstance(loaded, Unknown):
        return ()
    return tuple(name for name in baseline.modules if name not in set(loaded))


def check_basic_network_health(network: Network) -> Check:
    """Check whether this network is worth learning from, if nothing was learned yet.

    The minimum is a default route through a link that has carrier.
    """
    now = summarize_network(network)
    for name in ("links", "routes", "rules", "roles"):
        part = getattr(now, name)
        if isinstance(part, Unknown):
            return make_check(CheckName.HEALTHY, undecided=[f"network: {name}: {part.why}"])
    links, routes = empty_if_unknown(now.links), empty_if_unknown(now.routes)
    up = {link.name for link in links}
    if not any(r.destination == "default" and r.link in up for r in routes):
        why = "there is no default route through a link with carrier to learn from"
        return make_check(CheckName.HEALTHY, undecided=[why])
    # The counts make two samples differ while the network is still being built.
    seen = (
        f"{len(empty_if_unknown(now.roles))} eBPF roles, {len(links)} links, "
        f"{len(routes)} routes and {len(empty_if_unknown(now.rules))} rules to learn from"
    )
    return make_check(CheckName.HEALTHY, notes=[seen], state=seen)
