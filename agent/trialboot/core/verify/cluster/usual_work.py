"""Sums up how the applications on a node fare. The soak compares that with the node's past."""

from collections.abc import Iterable
from dataclasses import dataclass, replace
from typing import Final

from trialboot.core.timestamp import Timestamp, seconds_between
from trialboot.core.verify.learned.cluster_promises import Workload
from trialboot.core.verify.sample.cluster_view import ClusterView, NodePod

START_SECONDS: Final = 300.0
"""How long a pod may take to start."""
_KEPT_SECONDS: Final = 30 * 24 * 3600
"""How long an empty node remembers its applications. Evicted pods do not return by themselves."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Application:
    """The pods of one Deployment, StatefulSet or other owner on this node."""

    name: str
    revisions: tuple[str, ...]
    works: bool
    """One of its pods is ready, and does not keep restarting."""
    has_volumes: bool


@dataclass(frozen=True, slots=True, kw_only=True)
class UsualWork:
    """What a node ran while it was in service."""

    at: Timestamp
    """When the applications were seen."""
    applications: tuple[Application, ...] = ()
    workloads: tuple[Workload, ...] = ()
    """The DaemonSets' and static pods that were ready, except those that wait for trialboot."""


def learn_usual_work(
    view: ClusterView, now: Timestamp, before: UsualWork | None = None
) -> UsualWork:
    """Return the work of a node in service. An empty node keeps the applications of `before`."""
    workloads = tuple(
        Workload(name=pod.workload, revision=pod.revision)
        for pod in view.pods
        if pod.workload
        and _is_working(pod, START_SECONDS, now)
        and not any(one.is_gate for one in pod.containers)
    )
    applications = tuple(group_applications(view.pods, START_SECONDS, now))
    if before and not applications and seconds_between(before.at, now) < _KEPT_SECONDS:
        return replace(before, workloads=workloads)
    return UsualWork(at=now, applications=applications, workloads=workloads)


def group_applications(
    pods: Iterable[NodePod], patience: float, now: Timestamp
) -> dict[Application, list[NodePod]]:
    """Return the applications that have had a pod here for `patience` seconds, with their pods."""
    by_name: dict[str, list[NodePod]] = {}
    for pod in pods:
        if not pod.workload:
            by_name.setdefault(pod.application, []).append(pod)
    return {
        Application(
            name=name,
            revisions=tuple(sorted({pod.revision for pod in own})),
            works=any(_is_working(pod, patience, now) for pod in own),
            has_volumes=any(pod.has_volumes for pod in own),
        ): own
        for name, own in sorted(by_name.items())
        if any(seconds_between(pod.bound_at, now) >= patience for pod in own)
    }


def _is_working(pod: NodePod, patience: float, now: Timestamp) -> bool:
    """Return whether a pod is ready, and has not been restarted again in twice `patience`."""
    is_restarting = pod.restarted_at and seconds_between(pod.restarted_at, now) < 2 * patience
    return pod.is_ready and not is_restarting
