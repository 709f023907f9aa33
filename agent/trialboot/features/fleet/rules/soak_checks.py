"""Checks whether a node does its work under load, for the soak.

It relies on the kubelet's reports alone: at the end of a soak they are those of this boot.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, replace
from typing import ClassVar, Final

from trialboot.core.boot_set import Fingerprint
from trialboot.core.known_work import Application, UsualWork, list_results
from trialboot.core.timestamp import Timestamp
from trialboot.core.verify.cluster.cluster_checks import (
    NOT_CREATED,
    describe_container_failure,
    find_resource_shortfalls,
    pending_containers,
    why_workload_excused,
)
from trialboot.core.verify.cluster.usual_work import START_SECONDS, group_applications
from trialboot.core.verify.learned.cluster_promises import Resource, Workload
from trialboot.core.verify.learned.contract import promise_matches_any_pattern
from trialboot.core.verify.sample.cluster_view import ClusterView, NodePod
from trialboot.features.fleet.rules.soak import FailingApplication, SoakObservation

_MAX_PASSED: Final = 256


@dataclass(frozen=True, slots=True, kw_only=True)
class SoakBaseline:
    """What the contract promised when the soak began. Later contracts forget what is lost."""

    LEFT_OUT: ClassVar[frozenset[str]] = frozenset({"passed"})

    fingerprint: Fingerprint
    workloads: tuple[Workload, ...] = ()
    resources: tuple[Resource, ...] = ()
    passed: tuple[str, ...] = ()
    """The digests of the applications that have worked here after the soak's time."""


def add_passed_applications(baseline: SoakBaseline, seen: SoakObservation) -> SoakBaseline:
    """Return the baseline with the applications that work now. The oldest make room."""
    new = (digest for digest in seen.working if digest not in baseline.passed)
    return replace(baseline, passed=(*baseline.passed, *new)[-_MAX_PASSED:])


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
    resources = [
        one for one in baseline.resources if not promise_matches_any_pattern(one, ignored)
    ]
    # The contract of a trial lacks the workloads that it has left to the soak.
    ready = usual.workloads if usual else ()
    promised = (*baseline.workloads, *(Workload(name=e.name, revision=e.revision) for e in ready))
    workloads = [one for one in promised if not promise_matches_any_pattern(one, ignored)]
    troubles = (
        *(words for _, words in find_resource_shortfalls(resources, view)),
        *_describe_lost_workloads(workloads, view),
    )
    return SoakObservation(
        trouble=next(iter(troubles), ""),
        missing_work=_describe_missing_work(present, usual),
        working=tuple(one.digest for one in present if one.works),
        failing=tuple(_list_new_failures(present, usual, baseline.passed)),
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
    if not working and (usual is None or usual.applications):
        return "no application runs here"
    had_volumes = usual is not None and any(one.has_volumes for one in usual.applications)
    if had_volumes and not any(one.has_volumes for one in working):
        return "no application with a volume runs here"
    return ""


def _list_new_failures(
    present: Mapping[Application, list[NodePod]], usual: UsualWork | None, passed: Collection[str]
) -> Iterator[FailingApplication]:
    """Yield the applications that fail, unless they did so on this node before the update."""
    before = list_results(usual)
    for one, pods in present.items():
        if one.works or before.get(one.digest) is False:
            continue
        lack = why_workload_excused(Workload(name=one.name, revision=pods[0].revision), pods)
        yield FailingApplication(
            name=one.name,
            digest=one.digest,
            worked_before=one.digest in before,
            has_other_cause=bool(lack) or one.digest in passed,
            awaits_volume=one.has_volumes and all(map(_has_only_uncreated_containers, pods)),
        )


def _has_only_uncreated_containers(pod: NodePod) -> bool:
    pending = pending_containers(pod)
    return bool(pending) and all(one.trouble in NOT_CREATED for one in pending)
