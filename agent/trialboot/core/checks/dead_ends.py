"""Brings the deadline forward for a boot in which nothing is under way that could still help.

Each dead end is also a normal step of a boot, so it counts only after `STANDING` seconds without a
break. The verdict is then made as at the deadline: it is no more conclusive for coming early, and
visible work still puts it off.

What may only wait for others is no dead end: a silent API server, a missing DHCP lease, a
DaemonSet that is not ready, or pods that wait for a CNI whose own pods have started.
"""

from collections.abc import Collection, Sequence
from dataclasses import astuple, replace
from operator import gt
from typing import Final

from trialboot.core.baseline.baseline import Baseline, BaselineAmendments
from trialboot.core.baseline.cluster_items import is_pod_up
from trialboot.core.basic_host_facts import Unknown, empty_if_unknown
from trialboot.core.check_table import CheckName
from trialboot.core.checks.network.baseline_comparison import build_comparison_context
from trialboot.core.checks.pod_state import (
    is_stopped_by_runtime,
    lacks_sandbox,
    list_pods_of_pod_network,
)
from trialboot.core.checks.started_templates import list_pods_of_baseline
from trialboot.core.checks.verdict_from_samples import (
    SLOWER_THAN_USUAL,
    STANDING,
    SampledChecks,
    VerdictTimeLimits,
    list_lasting,
)
from trialboot.core.sample.cluster_view import ClusterView
from trialboot.core.sample.network_facts import Network, NodeSample
from trialboot.core.update.suspects import mentions_word
from trialboot.core.verdict import Check, CheckAnswer, Verdict, is_verdict_without_api_server

_CONFIRMED_FOR: Final = 20.0
"""A neighbour that is asked after one sample and answers is sure to show that for this long."""
_FORGOTTEN_AFTER: Final = 30.0
"""Seconds without an answer after which a gateway's remembered address no longer counts."""


def find_mute_uplinks(
    baseline: Baseline, amendments: BaselineAmendments, seen: NodeSample, pause: float
) -> frozenset[str]:
    """Return the uplinks with a carrier on which nobody answers, though their gateway did before.

    `pause` is the time since the last sample. After a long one an answer may have come and expired
    unseen, so only a gateway whose lookup has failed counts then.
    """
    if isinstance(seen.cluster, ClusterView):
        return frozenset()
    links = {one.name for one in empty_if_unknown(seen.network.links) if one.carrier}
    links &= set(seen.network.unanswered_links)
    if pause > _CONFIRMED_FOR:
        links -= {one.link for one in empty_if_unknown(seen.network.gateways) if one.answers}
    if not links:
        return frozenset()
    expected = build_comparison_context(baseline, seen.network, amendments).baseline.gateways
    return frozenset(one.link for one in expected if one.answers and one.link in links)


def without_remembered_gateways(network: Network, earlier: Sequence[SampledChecks]) -> Network:
    """Return the network with the gateways of uplinks that have long been mute as silent.

    A card that cannot send still hears its gateway ask for it, and the kernel notes that address.
    """
    mute = list_lasting(earlier, _FORGOTTEN_AFTER, lambda one: one.mute_uplinks)
    mute &= set(network.unanswered_links)
    if isinstance(network.gateways, Unknown):
        return network
    gateways = (replace(x, answers=False) if x.link in mute else x for x in network.gateways)
    return replace(network, gateways=tuple(gateways))


def find_stuck_checks(
    checks: Sequence[Check], baseline: Baseline, view: ClusterView | Unknown | None
) -> frozenset[str]:
    """Return the failing checks for which the kubelet has all that it needs from the cluster."""
    if not (isinstance(view, ClusterView) and view.is_of_this_boot):
        return frozenset()
    failed = {check.name: check for check in checks if check.answer is CheckAnswer.FAIL}
    stuck = set()
    if CheckName.WORKLOADS in failed and _does_runtime_start_nothing(
        failed[CheckName.WORKLOADS], baseline, view
    ):
        stuck.add(CheckName.WORKLOADS)
    if (
        CheckName.NODE in failed
        and CheckName.AGENTS not in failed
        and _have_host_pods_started(baseline, view)
    ):
        stuck.add(CheckName.NODE)
    return frozenset(stuck)


def _does_runtime_start_nothing(workloads: Check, baseline: Baseline, view: ClusterView) -> bool:
    """Return whether no pod gets a sandbox, or no container of the pod network is created.

    With CRI-O, a pod that pulls its image looks like one without a sandbox.
    """
    if workloads.refusals:
        pods = (pod for pod in view.pods if pod.in_host_network and not pod.is_shut_down)
        return not view.hides_sandboxes and any(
            lacks_sandbox(pod) and not pod.awaits_mounts for pod in pods
        )
    ran = list_pods_of_baseline(baseline, view)
    return bool(workloads.stops_work) and any(
        is_stopped_by_runtime(pod, ran) for pod in list_pods_of_pod_network(view)
    )


def _have_host_pods_started(baseline: Baseline, view: ClusterView) -> bool:
    """Return whether no pod is still to come or to start that could make the Node Ready."""
    present = {pod.workload for pod in view.pods}
    return all(one.name in present for one in baseline.workloads) and all(
        is_pod_up(pod) for pod in view.pods if pod.in_host_network
    )


def has_reached_dead_end(
    samples: Sequence[SampledChecks], firmware_errors: Collection[str], *, counts_uplink: bool
) -> bool:
    """Return whether the same dead end has stood in all samples of the last two minutes.

    A lost device is one only if one of the kernel's `firmware_errors` names it.
    """
    devices = list_lasting(samples, STANDING, lambda one: one.lost_devices)
    return (
        bool(list_lasting(samples, STANDING, lambda one: one.stuck))
        or (counts_uplink and bool(list_lasting(samples, STANDING, lambda one: one.mute_uplinks)))
        or any(mentions_word(line, name) for line in firmware_errors for name in devices)
    )


def may_boot_be_slow(
    limits: VerdictTimeLimits,
    at: float,
    *,
    usual: float,
    server_delay: float,
    before: Verdict | None,
) -> bool:
    """Return whether something says that a boot may need more time than it has had `at` a sample.

    That is an operator who has raised a limit, the `usual` time of this node's good boots, or an
    outage of the API server, after which the kubelet's retries may be minutes apart. An
    outage shows in this verification's `server_delay`, or in the verdict `before` it.
    """
    is_raised = any(map(gt, astuple(limits), astuple(VerdictTimeLimits())))
    had_outage = server_delay > STANDING or (
        before is not None and is_verdict_without_api_server(before)
    )
    return is_raised or had_outage or at < SLOWER_THAN_USUAL * usual
