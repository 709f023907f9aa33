"""Checks whether anything answers in this boot: the default gateway, and the API server.

A silent gateway may be down itself, if the node still reaches the API server. A silent API server
may be down too. If it answered just before the reboot, the node goes back and compares; otherwise
the verdict is unsure. A host in observe mode sets no cordon that would show this, so it records
worse if the server has known the node.
"""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace
from typing import Final

from trialboot.core.baseline.baseline import Baseline
from trialboot.core.basic_host_facts import ApiServerContact, Unknown, empty_if_unknown
from trialboot.core.check_table import CheckName, ForWhichFailures, traits_of
from trialboot.core.checks.failed_work import list_failed_work
from trialboot.core.checks.network.agent_pods import has_cni_started, is_pod_network_starting
from trialboot.core.checks.network.baseline_comparison import (
    ComparisonContext,
    build_comparison_context,
)
from trialboot.core.checks.network.pings import (
    OTHER_NODES,
    PingGroup,
    baseline_names_of_ping_groups,
    is_ping_failure_possibly_external,
)
from trialboot.core.sample.cluster_view import ClusterView
from trialboot.core.sample.network_facts import NodeSample
from trialboot.core.status_enums import Outcome
from trialboot.core.verdict import (
    SERVICE,
    BrokenItemFinding,
    Check,
    CheckAnswer,
    Verdict,
    make_check,
    names_of_broken_items,
)

_NODE_LINK_KINDS: Final = frozenset({"", "bond", "team", "vlan", "macvlan", "ipvlan"})
"""Kinds of links that no CNI makes to connect nodes or pods."""
_PINGS: Final = frozenset(baseline_names_of_ping_groups(*PingGroup))
_OWN_PATHS: Final = frozenset(baseline_names_of_ping_groups(PingGroup.PODS, PingGroup.API))
"""Pings whose other end is known to be up, so that only this node can have lost them."""


def check_gateways(case: ComparisonContext) -> Check:
    """Check that the default gateways that answered before still answer.

    A gateway that has not been asked in this boot is ignored.
    """
    now = case.now.gateways
    if isinstance(now, Unknown):
        undecided = [f"gateways: {now.why}"] if case.baseline.gateways else []
        return make_check(CheckName.GATEWAY, undecided=undecided)
    silent = {(one.family, one.link): one for one in now if not one.answers}
    failed = []
    for expected in case.baseline.gateways:
        lost = silent.get((expected.family, expected.link))
        if expected.answers and lost:
            names = " and ".join(lost.addresses)
            words = f"gateway {names} does not answer on {expected.link}, it did before"
            failed.append(BrokenItemFinding(expected.subject, words))
    return make_check(CheckName.GATEWAY, failed)


def check_api_server(
    server: ApiServerContact | Unknown | None, *, answered_before: bool = False
) -> Check:
    """Check that the API server has answered in this boot; `server` is None if it is not asked.

    `answered_before` means that it answered during the shutdown for this trial.
    """
    if isinstance(server, Unknown):
        why = f"it is not known whether the API server has answered in this boot: {server.why}"
        return make_check(CheckName.CLUSTER, undecided=[why])
    if server is None or server.answered:
        return make_check(CheckName.CLUSTER)
    if answered_before:
        words = f"{_describe_silent_api_server(server)}, it did just before the reboot"
        return make_check(CheckName.CLUSTER, [BrokenItemFinding(CheckName.CLUSTER, words)])
    return make_check(CheckName.CLUSTER, undecided=[_describe_silent_api_server(server)])


def _describe_silent_api_server(server: ApiServerContact) -> str:
    return f"the API server {server.address} has not answered in this boot"


def excuse_control_plane_outage(
    verdict: Verdict,
    server: ApiServerContact | Unknown | None,
    baseline: Baseline,
    seen: NodeSample,
) -> Verdict:
    """Turn `worse` into `unsure` if everything that is missing depends on the control plane.

    An agent that cannot reach its API server, or the etcd next to it, creates no device, route or
    program. That says nothing about the kernel, unless the kernel refused the agent something, or
    the API server runs on this node. Other nodes that do not answer may be down like the server.
    """
    if verdict.outcome is not Outcome.WORSE or not isinstance(server, ApiServerContact):
        return verdict
    if server.answered or server.is_own:
        return verdict
    broken = names_of_broken_items(x for x in verdict.checks if x.name != CheckName.SERVICES)
    if not broken <= _subjects_needing_api_server(baseline, seen):
        return verdict
    why = f"{_describe_silent_api_server(server)}; what is missing may wait for it"
    return replace(
        verdict, outcome=Outcome.UNSURE, reasons=(why, *verdict.reasons), in_doubt=False
    )


def mark_if_cause_may_be_external(
    verdict: Verdict,
    server: ApiServerContact | Unknown | None,
    baseline: Baseline,
    seen: NodeSample,
) -> Verdict:
    """Mark a worse verdict if all that is broken may have its cause outside this node."""
    if verdict.outcome is not Outcome.WORSE:
        return verdict
    return replace(
        verdict, elsewhere=not list_faults_local_to_node(verdict.checks, server, baseline, seen)
    )


def list_faults_local_to_node(
    checks: Sequence[Check],
    server: ApiServerContact | Unknown | None,
    baseline: Baseline,
    seen: NodeSample,
) -> set[str]:
    """Return the broken subjects whose cause cannot lie outside this node."""
    remote = (mount for mount in baseline.mounts if mount.is_remote)
    outside = {*(one.subject for one in (*baseline.workloads, *remote)), *OTHER_NODES}
    outside.update(one.subject for one in baseline.running_pods)
    if isinstance(seen.cluster, ClusterView):  # the uplink works
        outside.update(one.subject for one in baseline.gateways)
    work = {subject for check in checks for subject in list_failed_work(check)}
    outside -= work
    if isinstance(server, ApiServerContact) and not server.answered:
        outside |= {CheckName.CLUSTER, *_subjects_needing_api_server(baseline, seen)}
    outside -= {subject for check in checks for subject in check.clear}
    never, sometimes = (
        names_of_broken_items(check for check in checks if traits_of(check.name).elsewhere is when)
        for when in (ForWhichFailures.NEVER, ForWhichFailures.SOMETIMES)
    )
    external = set(filter(is_ping_failure_possibly_external, sometimes)) - work
    # Beside an outage, a service may only lack its server. It counts once the outage is over.
    services = {subject for subject in sometimes if subject.startswith(SERVICE)}
    if names_of_broken_items(checks) - services:
        outside |= services
    return never | (sometimes - outside - external)


def mark_ping_loss_as_clear_failure(
    slow: Sequence[Check],
    others: Sequence[Check],
    absent: Collection[str] = OTHER_NODES,
    view: ClusterView | Unknown | None = None,
) -> tuple[Check, ...]:
    """Return the slow checks, with lost packets marked as clear unless the CNI may be starting.

    `absent` are the groups whose members may all be down themselves. The other groups that no
    outside cause can silence are failed work, whatever else fails. A pod network that is still
    starting has until the deadline.
    """
    is_in_place = all(check.answer is CheckAnswer.PASS or check.waits for check in others)
    is_clear = has_cni_started(others, view) or (is_in_place and not is_pod_network_starting(view))

    def mark(check: Check) -> Check:
        lost = tuple(one for one in check.broken if one not in absent)
        own = (one for one in lost if one in _PINGS and not is_ping_failure_possibly_external(one))
        return replace(
            check,
            stops_work=(*own, *check.stops_work),
            clear=lost if is_clear else (),
            is_proof=is_in_place and not _OWN_PATHS.isdisjoint(check.broken),
        )

    return tuple(
        mark(x) if x.name == CheckName.PROOF and x.answer is CheckAnswer.FAIL else x for x in slow
    )


def list_subjects_awaiting_api_server(
    server: ApiServerContact | Unknown | None, baseline: Baseline | None, seen: NodeSample
) -> set[str]:
    """Return the subjects that do not show failed work, because the API server is away."""
    is_silent = isinstance(server, ApiServerContact) and not server.answered
    if not (is_silent or isinstance(seen.cluster, Unknown)):
        return set()
    agents = {f"agent: {agent.name}" for agent in empty_if_unknown(seen.cni.agents)}
    return agents | (_subjects_set_up_by_agents(baseline, seen) if baseline else set())


def _subjects_needing_api_server(baseline: Baseline, seen: NodeSample) -> set[str]:
    """Return the subjects that may be broken only because the control plane is away."""
    if any(agent.refusals or agent.unit for agent in empty_if_unknown(seen.cni.agents)):
        return set()
    return _subjects_set_up_by_agents(baseline, seen)


def _subjects_set_up_by_agents(baseline: Baseline, seen: NodeSample) -> set[str]:
    """Return what the agents create, set and forward. k3s even turns forwarding on itself."""
    renamed = build_comparison_context(baseline, seen.network).baseline
    sysctls = (one.subject for one in renamed.sysctls)
    return {*items_created_by_cni_agents(renamed), *sysctls, *_PINGS}


def items_created_by_cni_agents(baseline: Baseline) -> Iterator[str]:
    """Yield the subjects of all that the CNI's agents create once they reach the cluster."""
    yield from (f"agent: {name}" for name in baseline.cni.agents)
    for part in (
        baseline.roles, baseline.pod_roles, baseline.remote_routes, baseline.pod_routes,
        baseline.pod_rules, baseline.neighbours, baseline.tunnels, baseline.pod_ports,
        baseline.policies,
    ):  # fmt: skip
        yield from (item.subject for item in part)
    masters = {link.master for link in baseline.links}
    links = (link for link in baseline.links if link.kind not in _NODE_LINK_KINDS)
    made = {link.name for link in links if link.name not in masters}
    yield from (link.subject for link in baseline.links if link.name in made)
    yield from (route.subject for route in baseline.routes if route.link in made)
    subnets = {route.destination for route in baseline.routes if route.link in made}
    yield from (x.subject for x in baseline.rules if x.mark or x.source in subnets)
