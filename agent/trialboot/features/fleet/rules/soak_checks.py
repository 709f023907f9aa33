"""Checks whether a node does its work under load, for the soak. A loss only holds the fleet.

It relies on the kubelet's reports alone: at the end of a soak they are those of this boot.
"""

from collections.abc import Iterable, Iterator
from typing import Final

from trialboot.core.boot_set import Fingerprint
from trialboot.core.dataclass import dataclass
from trialboot.core.timestamp import Timestamp, seconds_between
from trialboot.core.verify.cluster_checks import (
    RUNTIME_REFUSES,
    describe_container_failure,
    find_resource_shortfalls,
    why_workload_excused,
)
from trialboot.core.verify.cluster_promises import Resource, Workload
from trialboot.core.verify.cluster_view import ClusterView, NodePod
from trialboot.core.verify.contract import promise_matches_any_pattern
from trialboot.features.fleet.rules.soak import SoakObservation

START_SECONDS: Final = 300.0
"""How long a pod may take to start, or half the soak if that is less."""
MIN_APPLICATIONS: Final = 2
"""The fewest applications that must be stuck: a single one may be broken by itself."""
_NOT_CREATED: Final = frozenset({"ContainerCreating", "PodInitializing", "Unknown"})
"""The kubelet's reasons while it sets up a pod's volumes and sandbox; the last after a reboot."""


@dataclass(frozen=True, slots=True, kw_only=True)
class SoakBaseline:
    """What the contract promised when the soak began. Later contracts forget what is lost."""

    fingerprint: Fingerprint
    workloads: tuple[Workload, ...] = ()
    resources: tuple[Resource, ...] = ()


def check_workloads_during_soak(
    view: ClusterView,
    baseline: SoakBaseline,
    *,
    ignored: tuple[str, ...],
    soak: float,
    now: Timestamp,
) -> SoakObservation:
    """Judge a view; `ignored` are the operator's patterns for lines of the contract."""
    if view.unready or not view.is_of_this_boot:
        return SoakObservation(out_of_service="its Node is not Ready")
    if view.is_cordoned:
        return SoakObservation(out_of_service="it is cordoned, and so gets no load")
    patience = min(START_SECONDS, soak / 2)
    resources = [
        one for one in baseline.resources if not promise_matches_any_pattern(one, ignored)
    ]
    workloads = [
        one for one in baseline.workloads if not promise_matches_any_pattern(one, ignored)
    ]
    troubles = (
        *(words for _, words in find_resource_shortfalls(resources, view)),
        *_describe_lost_workloads(workloads, view),
        *_describe_stuck_applications(view.pods, patience, now),
    )
    return SoakObservation(trouble=next(iter(troubles), ""))


def _describe_lost_workloads(promises: Iterable[Workload], view: ClusterView) -> Iterator[str]:
    for promised in promises:
        pods = [pod for pod in view.pods if pod.workload == promised.name]
        if not any(pod.is_ready for pod in pods) and not why_workload_excused(
            promised, pods, view
        ):
            yield (
                f"{promised.name} is not ready, it was before{describe_container_failure(pods[0])}"
            )


def _describe_stuck_applications(
    pods: Iterable[NodePod], patience: float, now: Timestamp
) -> Iterator[str]:
    """Yield a reason if several applications with volumes, or most of all, start no pod here."""
    own = [pod for pod in pods if not pod.workload]
    started = {pod.application for pod in own if not _is_pod_stuck_starting(pod)}
    old = (pod for pod in own if seconds_between(pod.bound_at, now) >= patience)
    stuck = {pod.application: pod for pod in old if pod.application not in started}
    with_volumes = [
        pod for pod in stuck.values() if pod.has_volumes and _has_only_uncreated_containers(pod)
    ]
    if len(with_volumes) >= MIN_APPLICATIONS:
        yield f"pods with volumes do not start: {_format_pod_names(with_volumes)}"
    elif len(stuck) >= MIN_APPLICATIONS and len(stuck) > len(started):
        yield f"most pods do not start: {_format_pod_names([*stuck.values()])}"


def _is_pod_stuck_starting(pod: NodePod) -> bool:
    """Return whether no program of a pod was started, though its image is not what it lacks."""
    is_refused = any({one.trouble, one.last_end} & RUNTIME_REFUSES for one in pod.containers)
    return not pod.is_ready and (is_refused or _has_only_uncreated_containers(pod))


def _has_only_uncreated_containers(pod: NodePod) -> bool:
    pending = [one for one in pod.containers if one.is_lasting or one.last_end != "Completed"]
    return bool(pending) and all(one.trouble in _NOT_CREATED for one in pending)


def _format_pod_names(pods: list[NodePod]) -> str:
    """Name two pods. A count would change the node's entry with each further one."""
    return ", ".join(sorted(pod.name for pod in pods)[:MIN_APPLICATIONS])
