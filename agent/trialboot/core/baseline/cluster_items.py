"""Defines the baseline's items of the cluster, and learns them from the API server's view."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import ClassVar, Final

from trialboot.core.baseline.network_items import BaselineItem
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.kubernetes.remembered_pods import CONTAINERS_START
from trialboot.core.sample.cluster_view import ClusterView, NodePod

STEADY_SECONDS: Final = 30.0
"""How long each container must have run. One that crashes early is ready for a moment."""
_LOOP_RESTARTS: Final = 3
_LOOP_SECONDS: Final = 120.0
"""A container younger than this, with `_LOOP_RESTARTS` restarts or more, is in a crash loop."""


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class NodeReady(BaselineItem):
    """The Node was Ready."""

    SKIPS_UNKNOWN: ClassVar[bool] = True
    SUBJECT: ClassVar[str] = "node: {0.condition}"

    condition: str = "Ready"


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class BaselineWorkload(BaselineItem):
    """A DaemonSet's pod or a static pod that was ready."""

    STORED_AS: ClassVar[str] = "Workload"
    SKIPS_UNKNOWN: ClassVar[bool] = True
    SUBJECT: ClassVar[str] = "workload: {0.name}"

    name: str
    revision: str


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class RunningPods(BaselineItem):
    """The pods of the pod network that were running. Containers must start for one of them."""

    SKIPS_UNKNOWN: ClassVar[bool] = True
    SUBJECT: ClassVar[str] = CONTAINERS_START

    uids: tuple[str, ...]


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class ExtendedResource(BaselineItem):
    """An extended resource that was allocatable, such as GPUs."""

    STORED_AS: ClassVar[str] = "Resource"
    SKIPS_UNKNOWN: ClassVar[bool] = True
    SUBJECT: ClassVar[str] = "resource: {0.name}"
    VALUE: ClassVar[str] = ": {0.amount}"

    name: str
    amount: int


def learn_cluster_baseline(
    view: ClusterView | Unknown | None,
) -> Mapping[str, tuple[BaselineItem, ...] | Unknown]:
    """Return what holds now, by the name of its field in a baseline."""
    if view is None:
        return {}
    if isinstance(view, Unknown) or not view.is_of_this_boot:
        unread = Unknown("the API server has no report of this boot")
        return dict.fromkeys(("node_ready", "workloads", "running_pods", "resources"), unread)
    steady = [
        pod
        for pod in view.pods
        if is_pod_up(pod) and not is_crash_looping(pod) and not has_recently_started_container(pod)
    ]
    workloads = {
        pod.workload: BaselineWorkload(name=pod.workload, revision=pod.revision)
        for pod in steady
        if pod.workload
    }
    uids = tuple(sorted(pod.uid for pod in steady if not pod.in_host_network))
    return {
        "node_ready": () if view.unready else (NodeReady(),),
        "workloads": tuple(sorted(workloads.values())),
        "running_pods": (RunningPods(uids=uids),) if uids else (),
        "resources": tuple(
            ExtendedResource(name=n, amount=amount) for n, amount in view.resources if amount
        ),
    }


def is_pod_up(pod: NodePod) -> bool:
    """Return whether a pod is ready, and all its containers run in this boot."""
    ages = [container.age for container in pod.containers if container.is_lasting]
    return pod.is_ready and bool(ages) and None not in ages


def has_recently_started_container(pod: NodePod) -> bool:
    """Return whether a container of the pod has only just started."""
    return any(one.age is not None and one.age < STEADY_SECONDS for one in pod.containers)


def is_crash_looping(pod: NodePod) -> bool:
    """Return whether a container of the pod keeps being restarted."""
    return any(
        one.restarts >= _LOOP_RESTARTS and one.age is not None and one.age < _LOOP_SECONDS
        for one in pod.containers
        if one.is_lasting
    )
