"""Sums up how the applications on a node fare. The soak compares that with the node's past."""

from collections.abc import Collection, Iterable
from dataclasses import replace
from typing import Final

from trialboot.core.boot_set import Fingerprint
from trialboot.core.known_work import Application, KnownWork, ReadyWorkload, UsualWork
from trialboot.core.timestamp import Timestamp, seconds_between
from trialboot.core.verify.sample.cluster_view import ClusterView, NodePod

START_SECONDS: Final = 300.0
"""How long a pod may take to start."""
_KEPT_SECONDS: Final = 30 * 24 * 3600
"""How long an empty node remembers its applications. Evicted pods do not return by themselves."""


def update_known_work(
    known: KnownWork,
    view: ClusterView | None,
    running: Fingerprint,
    given_up: Collection[Fingerprint],
    now: Timestamp,
) -> KnownWork:
    """Return what is known after one more view of the node; `view` is None during a trial."""
    if known.fingerprint in given_up:  # what failed there must not be excused under the next one
        known = replace(known, usual=known.earlier)
    if view is None or view.is_cordoned or running in given_up:  # a drain begins with a cordon
        return known
    usual = learn_usual_work(view, now, known.usual)
    return replace(known, fingerprint=running, usual=usual, earlier=known.before(running))


def learn_usual_work(
    view: ClusterView, now: Timestamp, before: UsualWork | None = None
) -> UsualWork:
    """Return the work of a node in service. An empty node keeps the applications of `before`."""
    workloads = tuple(
        ReadyWorkload(name=pod.workload, revision=pod.revision)
        for pod in view.pods
        if pod.workload
        and _is_working(pod, START_SECONDS, now)
        and not any(one.is_gate for one in pod.containers)
    )
    applications = tuple(group_applications(view.pods, START_SECONDS, now))
    if before and not applications and seconds_between(before.at, now) < _KEPT_SECONDS:
        # A failure that is no longer seen may be over, or be another kernel's: it excuses nothing.
        kept = (one if one.works else replace(one, revisions=()) for one in before.applications)
        return replace(before, applications=tuple(kept), workloads=workloads)
    return UsualWork(at=now, applications=applications, workloads=workloads)


def group_applications(
    pods: Iterable[NodePod], patience: float, now: Timestamp
) -> dict[Application, list[NodePod]]:
    """Return the applications that have had a pod here for `patience` seconds, with their pods."""
    by_revision: dict[tuple[str, str], list[NodePod]] = {}
    for pod in pods:
        if not pod.workload:
            by_revision.setdefault((pod.application, pod.revision), []).append(pod)
    return {
        Application(
            name=name,
            revisions=(revision,),
            works=any(_is_working(pod, patience, now) for pod in own),
            has_volumes=any(pod.has_volumes for pod in own),
        ): own
        for (name, revision), own in sorted(by_revision.items())
        if any(seconds_between(pod.bound_at, now) >= patience for pod in own)
    }


def _is_working(pod: NodePod, patience: float, now: Timestamp) -> bool:
    """Return whether a pod is ready, and has not been restarted again in twice `patience`."""
    is_restarting = pod.restarted_at and seconds_between(pod.restarted_at, now) < 2 * patience
    return pod.is_ready and not is_restarting
