"""Finds what the cluster says about the pods of the CNI's agents."""

from trialboot.core.baseline.baseline import Baseline
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.checks.cluster_checks import why_pod_blocked_externally
from trialboot.core.sample.cluster_view import ClusterView, NodePod
from trialboot.core.sample.cni_profiles import AGENT_OF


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


def _list_agents_in_pod(pod: NodePod) -> list[str]:
    return [AGENT_OF[one.name] for one in pod.containers if one.name in AGENT_OF]
