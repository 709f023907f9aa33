"""Checks whether a node does its work under load, for the soak. A loss only holds the fleet.

It relies on the kubelet's reports alone: at the end of a soak they are those of this boot.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import Final

from trialboot.core.boot_set import Fingerprint
from trialboot.core.timestamp import Timestamp
from trialboot.core.verify.cluster.cluster_checks import (
    NOT_CREATED,
    RUNTIME_REFUSES,
    describe_container_failure,
    find_resource_shortfalls,
    pending_containers,
    why_workload_excused,
)
from trialboot.core.verify.cluster.usual_work import (
    START_SECONDS,
    Application,
    UsualWork,
    group_applications,
)
from trialboot.core.verify.learned.cluster_promises import Resource, Workload
from trialboot.core.verify.learned.contract import promise_matches_any_pattern
from trialboot.core.verify.sample.cluster_view import ClusterView, NodePod
from trialboot.features.fleet.rules.soak import SoakObservation

MIN_APPLICATIONS: Final = 2
"""The fewest applications that must fail: a single one may be broken by itself."""
ENOUGH_APPLICATIONS: Final = 3
"""So many working applications, or half of those before, are a node's usual work."""
_MAX_NAMES: Final = 3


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
    usual: UsualWork | None = None,
    ignored: tuple[str, ...],
    soak: float,
    now: Timestamp,
) -> SoakObservation:
    """Compare a view with the contract, and with the `usual` work if that is known.

    `ignored` are the operator's patterns for lines of the contract.
    """
    if view.unready or not view.is_of_this_boot:
        return SoakObservation(out_of_service="its Node is not Ready")
    if view.is_cordoned:
        return SoakObservation(out_of_service="it is cordoned, and so gets no load")
    present = group_applications(view.pods, min(START_SECONDS, soak / 2), now)
    past = {one.name: one for one in usual.applications} if usual else {}
    resources = [
        one for one in baseline.resources if not promise_matches_any_pattern(one, ignored)
    ]
    # The contract of a trial lacks the workloads that it has left to the soak.
    promised = (*baseline.workloads, *(usual.workloads if usual else ()))
    workloads = [one for one in promised if not promise_matches_any_pattern(one, ignored)]
    troubles = (
        *(words for _, words in find_resource_shortfalls(resources, view)),
        *_describe_lost_workloads(workloads, view),
        *_describe_failing_applications(present, past),
    )
    return SoakObservation(
        trouble=next(iter(troubles), ""), missing_work=_describe_missing_work(present, usual)
    )


def _describe_lost_workloads(promises: Iterable[Workload], view: ClusterView) -> Iterator[str]:
    for promised in promises:
        pods = [pod for pod in view.pods if pod.workload == promised.name]
        if not any(pod.is_ready for pod in pods) and not why_workload_excused(promised, pods):
            yield (
                f"{promised.name} is not ready, it was before{describe_container_failure(pods[0])}"
            )


def _describe_missing_work(present: Collection[Application], usual: UsualWork | None) -> str:
    """Return which kind of its usual work a node does not do now; empty if it does all."""
    working = [one for one in present if one.works]
    if usual is None:
        return "" if working else "no application runs here"
    if len(working) < min(ENOUGH_APPLICATIONS, len(usual.applications) / 2):
        return "few applications run here" if working else "no application runs here"
    had_volumes = any(one.has_volumes for one in usual.applications)
    if had_volumes and not any(one.has_volumes for one in working):
        return "no application with a volume runs here"
    return ""


def _describe_failing_applications(
    present: Mapping[Application, list[NodePod]], past: Mapping[str, Application]
) -> Iterator[str]:
    """Yield a reason if several applications get no volume, or the share that works has halved."""
    failing = {
        one: pods
        for one, pods in present.items()
        if not one.works and (one.name not in past or past[one.name].works)
    }
    unmounted = [
        one
        for one, pods in failing.items()
        if one.has_volumes and all(map(_has_only_uncreated_containers, pods))
    ]
    if len(unmounted) >= MIN_APPLICATIONS:
        yield f"pods with volumes do not start: {_format_names(unmounted)}"
    cases = {
        one: case
        for one, pods in failing.items()
        if (case := _name_independent_case(one, pods, past.get(one.name)))
    }
    if len({*cases.values()}) >= MIN_APPLICATIONS:
        working = sum(one.works for one in present)
        if working / (working + len(cases)) <= _expect_working_share(past.values()) / 2:
            yield f"applications are not ready, or keep restarting: {_format_names(cases)}"


def _expect_working_share(past: Collection[Application]) -> float:
    """Return the share of applications that should work, judged by those that ran here before.

    The past is a single moment, and may have been a bad one. If nothing worked, it counts as
    empty. It never lowers the share below a half, or it would excuse any later failure.
    """
    working = sum(one.works for one in past)
    return max(working / len(past), 1 / 2) if working else 1


def _name_independent_case(
    application: Application, pods: list[NodePod], before: Application | None
) -> str:
    """Return a name for a failure, which is the same for all that one deployment could explain.

    It is empty if the application is known to have been deployed anew.
    """
    if all(map(_is_pod_stuck_starting, pods)):
        return application.name
    if before is None:
        return pods[0].release or application.name
    return "" if {*before.revisions}.isdisjoint(application.revisions) else application.name


def _is_pod_stuck_starting(pod: NodePod) -> bool:
    """Return whether no program of a pod was started, though its image is not what it lacks."""
    is_refused = any({one.trouble, one.last_end} & RUNTIME_REFUSES for one in pod.containers)
    return not pod.is_ready and (is_refused or _has_only_uncreated_containers(pod))


def _has_only_uncreated_containers(pod: NodePod) -> bool:
    pending = pending_containers(pod)
    return bool(pending) and all(one.trouble in NOT_CREATED for one in pending)


def _format_names(applications: Iterable[Application]) -> str:
    """Join the first names. A count would change the node's entry with each further one."""
    return ", ".join([one.name for one in applications][:_MAX_NAMES])
