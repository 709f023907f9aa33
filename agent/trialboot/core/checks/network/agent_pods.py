"""Finds what the cluster says about the pods of the CNI's agents."""

from collections.abc import Sequence

from trialboot.core.baseline.baseline import Baseline
from trialboot.core.baseline.cluster_items import is_pod_up
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.check_table import CheckName
from trialboot.core.checks.pod_state import (
    has_crashed,
    is_first_sandbox_awaited,
    list_pods_of_pod_network,
    why_pod_blocked_externally,
)
from trialboot.core.sample.cluster_view import ClusterView, NodePod
from trialboot.core.sample.cni_profiles import AGENT_OF
from trialboot.core.verdict import Check, CheckAnswer


def list_removed_agents(baseline: Baseline, view: ClusterView | Unknown | None) -> set[str]:
    """Return the agents that ran in a pod, and have no pod on this node any more.

    An agent may also be a service of the host. It had a pod if the host showed one, or if a
    DaemonSet had its name.
    """
    if not (isinstance(view, ClusterView) and view.is_of_this_boot):
        return set()
    names = {one.name.rpartition("/")[2] for one in baseline.workloads}
    had_pod = names.union(dict(baseline.cni.pods)).intersection(AGENT_OF.values())
    return had_pod - {name for pod in view.pods for name in _list_agents_in_pod(pod)}


def list_blocked_agents(view: ClusterView | Unknown | None) -> set[str]:
    """Return the agents whose pod waits for a registry, a ConfigMap or a Secret."""
    pods = view.pods if isinstance(view, ClusterView) else ()
    blocked = filter(why_pod_blocked_externally, pods)
    return {name for pod in blocked for name in _list_agents_in_pod(pod)}


def is_pod_network_starting(view: ClusterView | Unknown | None) -> bool:
    """Return whether an agent's pod is not ready yet, or the CNI has yet to connect any pod."""
    if not isinstance(view, ClusterView):
        return False
    agents = (pod for pod in view.pods if _list_agents_in_pod(pod) and not pod.is_shut_down)
    return not all(map(is_pod_up, agents)) or is_first_sandbox_awaited(view)


def has_cni_started(checks: Sequence[Check], view: ClusterView | Unknown | None) -> bool:
    """Return whether nothing is still starting that could bring back a broken pod network.

    `checks` have their pods marked as awaited. Without a pod in the pod network, nothing shows
    that an unknown CNI has started, so any pod that starts in the host's network may be its agent.
    """
    if not (isinstance(view, ClusterView) and view.is_of_this_boot):
        return False
    may_start = not list_pods_of_pod_network(view) and any(
        pod.workload and not (is_pod_up(pod) or has_crashed(pod)) for pod in view.pods
    )
    parts = (x for x in checks if x.name in {CheckName.AGENTS, CheckName.WORKLOADS})
    is_due = any(x.answer is not CheckAnswer.PASS and not x.waits for x in parts)
    return not (may_start or is_due or is_pod_network_starting(view))


def has_cni_just_started(checks: Sequence[Check], view: ClusterView | Unknown | None) -> bool:
    """Return whether the CNI has started, but its agents have yet to show that they stay up."""
    young = [
        x
        for x in checks
        if x.name == CheckName.AGENTS and x.answer is CheckAnswer.NO_VERDICT and x.may_recover
    ]
    return bool(young) and has_cni_started([x for x in checks if x not in young], view)


def _list_agents_in_pod(pod: NodePod) -> list[str]:
    return [AGENT_OF[one.name] for one in pod.containers if one.name in AGENT_OF]
