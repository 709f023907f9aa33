"""Tells when containers and new pods have last started on a node."""

from trialboot.core.checks.pod_state import has_run
from trialboot.core.sample.cluster_view import ClusterView, NodePod
from trialboot.core.timestamp import NEVER, Timestamp


def find_last_container_start(view: ClusterView) -> Timestamp:
    """Return when a container has last started, in a new pod or in an old one."""
    starts = (
        max(pod.started_at, pod.bound_at if pod.is_ready or has_run(pod) else NEVER)
        for pod in _list_pods_that_may_have_started(view)
    )
    return max(starts, default=NEVER)


def has_container_started_since(view: ClusterView, since: Timestamp) -> bool:
    """Return whether a container has started since a time."""
    return find_last_container_start(view) >= since


def has_new_pod_started_since(view: ClusterView, since: Timestamp) -> bool:
    """Return whether a pod has come and started since a time, which tests the CNI as well."""
    return any(
        pod.started_at and pod.bound_at >= since
        for pod in _list_pods_that_may_have_started(view)
        if not pod.in_host_network
    )


def _list_pods_that_may_have_started(view: ClusterView) -> tuple[NodePod, ...]:
    return (*view.pods, *view.tasks, *view.agents, *(view.jobs.started if view.jobs else ()))
