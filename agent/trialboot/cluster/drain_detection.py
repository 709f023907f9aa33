"""Detects whether somebody drains this node while it has trialboot's cordon.

kubectl finds such a node already cordoned and does not update it, but it evicts the pods, and each
kubelet may list its own pods. A pod can be gone within a second, so each check also reads all pod
events since the previous check. The API server remembers at least the last minute.

An eviction that a PodDisruptionBudget refuses leaves no trace that a kubelet may read. So a drain
that is held up looks like the eviction of single pods, until it ends.
"""

from collections.abc import Iterator, Mapping
from enum import Enum, auto
from typing import Any, Final, TypeAlias

from trialboot.cluster.api import ApiClient
from trialboot.cluster.pod_list import pods_path, read_pod_pages
from trialboot.core.errors import ClusterError, RefusedError
from trialboot.core.formats.json_tables import dict_or_empty, dicts_or_empty
from trialboot.core.kubernetes.pods_in_drain import does_drain_wait_for_pod
from trialboot.core.timestamp import Timestamp
from trialboot.records.node_object_records import LastPodCheck

_EVICTION: Final = "EvictionByEvictionAPI"
"""The reason of the condition `DisruptionTarget`, from Kubernetes 1.26 on."""
_Table: TypeAlias = Mapping[str, Any]


class DrainProgress(Enum):
    """How far a drain has come."""

    NONE = auto()
    BEGUN = auto()
    """Pods were evicted, and others are left. Our cordon waits for the end of the drain."""
    DONE = auto()


def check_pods_for_signs_of_drain(
    api: ApiClient, node: str, before: LastPodCheck | None, since: Timestamp
) -> LastPodCheck:
    """Check the pods of this node for signs of a drain. Raises `ClusterError`.

    `since` is used only for the first check, when `before` is None.
    """
    since = before.since if before else since
    selector, version = f"spec.nodeName={node}", None
    path = pods_path(selector)
    evicted, is_any_left = before is not None and before.evicted, False
    for page in read_pod_pages(api, selector):
        pods = dicts_or_empty(page["items"])
        version = dict_or_empty(page.get("metadata")).get("resourceVersion")
        evicted = evicted or any(is_evicted(pod, since) for pod in pods)
        is_any_left = is_any_left or any(map(is_pod_awaiting_eviction, pods))
    if not isinstance(version, str):
        raise ClusterError("what answered under the API server's address sent no list of pods")
    if before is not None and not evicted:
        changed = _watch_pod_changes(
            api, f"{path}&watch=1&timeoutSeconds=1&resourceVersion={before.version}"
        )
        evicted = any(is_evicted(pod, since) for pod in changed)
    drained = evicted and not is_any_left
    return LastPodCheck(since=since, version=version, evicted=evicted, drained=drained)


def _watch_pod_changes(api: ApiClient, path: str) -> Iterator[_Table]:
    """Yield the state of a pod after each change; for a deleted pod, its last state."""
    for event in api.watch(path):
        what = dict_or_empty(event.get("object"))
        if event.get("type") == "ERROR":
            raise RefusedError(f"the API server forgot what became of pods: {what.get('message')}")
        yield what


def is_evicted(pod: _Table, since: Timestamp) -> bool:
    """Return whether the pod was evicted through the API, as in a drain, at or after `since`."""
    conditions = dicts_or_empty(dict_or_empty(pod.get("status")).get("conditions"))
    return any(
        condition.get("reason") == _EVICTION
        and str(condition.get("lastTransitionTime") or "") >= since
        for condition in conditions
    )


def is_pod_awaiting_eviction(pod: _Table) -> bool:
    """Return whether a drain still has to evict the pod."""
    return does_drain_wait_for_pod(pod) and not dict_or_empty(pod.get("metadata")).get(
        "deletionTimestamp"
    )
