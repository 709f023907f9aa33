"""Sums up how the applications on a node fare. The soak compares that with the node's past."""

from collections.abc import Collection, Iterable
from dataclasses import dataclass, replace
from hashlib import sha256
from typing import Final

from trialboot.core.boot_set import Fingerprint
from trialboot.core.timestamp import Timestamp, seconds_between
from trialboot.core.verify.learned.cluster_promises import Workload
from trialboot.core.verify.sample.cluster_view import ClusterView, NodePod

START_SECONDS: Final = 300.0
"""How long a pod may take to start."""
_KEPT_SECONDS: Final = 30 * 24 * 3600
"""How long an empty node remembers its applications. Evicted pods do not return by themselves."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Application:
    """The pods of one revision of a Deployment, StatefulSet or other owner on this node."""

    name: str
    revisions: tuple[str, ...]
    """One at most. Releases up to 0.6.0 stored several, without saying which of them worked."""
    works: bool
    """One of its pods is ready, and does not keep restarting."""
    has_volumes: bool

    @property
    def digest(self) -> str:
        """Its name and revision in a short form that is the same on all nodes."""
        text = " ".join((self.name, *self.revisions))
        return sha256(text.encode()).hexdigest()[:8]


@dataclass(frozen=True, slots=True, kw_only=True)
class UsualWork:
    """What a node ran while it was in service."""

    at: Timestamp
    """When the applications were seen."""
    applications: tuple[Application, ...] = ()
    workloads: tuple[Workload, ...] = ()
    """The DaemonSets' and static pods that were ready, except those that wait for trialboot."""


@dataclass(frozen=True, slots=True, kw_only=True)
class KnownWork:
    """What the verifications have seen of this node's pods."""

    fingerprint: Fingerprint | None = None
    """The last boot set that was in service."""
    usual: UsualWork | None = None
    earlier: UsualWork | None = None
    """The work under the boot set before that one."""
    left_to_soak: tuple[str, ...] = ()

    def before(self, fingerprint: Fingerprint) -> UsualWork | None:
        """Return the work from before a boot set ran; None if it is not known."""
        return self.earlier if fingerprint == self.fingerprint else self.usual

    @property
    def has_failing_application(self) -> bool:
        """Whether an application failed when the node was last seen in service."""
        present = self.usual.applications if self.usual else ()
        return any(one.revisions and not one.works for one in present)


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


def list_results(work: UsualWork | None) -> dict[str, bool]:
    """Return whether each application has worked, by its digest."""
    return {one.digest: one.works for one in work.applications} if work else {}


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
