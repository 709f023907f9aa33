"""Defines what a node remembers of its pods. The daemon reads it, so it imports no check."""

from dataclasses import dataclass
from hashlib import sha256
from typing import ClassVar, Final

from trialboot.core.boot_set import Fingerprint
from trialboot.core.timestamp import NEVER, Timestamp, seconds_between

CONTAINERS_START: Final = "containers: start"
"""The subject that a node has lost if it starts no pod."""
MOVE_LASTS: Final = 3600.0
"""Seconds in which an application that has left a node fails on its next one, and is reported."""


def digest_text(text: str) -> str:
    """Return the short form in which nodes ask each other about an application or a loss."""
    return sha256(text.encode(errors="replace")).hexdigest()[:8]


@dataclass(frozen=True, slots=True, kw_only=True)
class ReadyWorkload:
    """A DaemonSet's pod or a static pod that was ready."""

    STORED_AS: ClassVar[str] = "Workload"
    SKIPS_UNKNOWN: ClassVar[bool] = True

    name: str
    revision: str


@dataclass(frozen=True, slots=True, kw_only=True)
class WorkingAgent:
    """An agent of this node that has worked."""

    name: str
    """`NAMESPACE/NAME` of its pod."""
    kind: str
    """`NAMESPACE/KIND` of its owner, which a successor shares."""
    revision: str


@dataclass(frozen=True, slots=True, kw_only=True)
class Application:
    """The pods of one revision of a Deployment, StatefulSet or other owner on this node."""

    name: str
    revisions: tuple[str, ...]
    """One at most. If a record has several, it is not known which of them worked."""
    works: bool
    """One of its pods is ready, and does not keep restarting."""
    has_volumes: bool
    is_task: bool = False
    """Its pods never restart."""
    is_steady: bool | None = None
    """Whether it runs for hours without a crash; None until that is known."""
    has_just_crashed: bool = False

    @property
    def digest(self) -> str:
        """Its name and revision in a short form that is the same on all nodes."""
        return digest_text(" ".join((self.name, *self.revisions)))

    @property
    def crash_digest(self) -> str:
        """The digest under which nodes ask whether it is steady, and not only whether it works."""
        return digest_text(f"{self.digest} is steady")


@dataclass(frozen=True, slots=True, kw_only=True)
class UsualApplicationHealth:
    """What a node ran while it was in service.

    A record may have a node's agents among its applications.
    """

    STORED_AS: ClassVar[str] = "UsualWork"

    at: Timestamp
    """When the applications were seen."""
    applications: tuple[Application, ...] = ()
    workloads: tuple[ReadyWorkload, ...] = ()
    """The DaemonSets' and static pods that were ready, except those that wait for trialboot."""
    agents: tuple[WorkingAgent, ...] = ()
    """The node's agents that worked, or that may still come back from a drain or a reboot."""
    remembered: tuple[tuple[str, Timestamp], ...] = ()
    """The digests that had a good result and have none now, each with the time when that ended."""
    left_failing: tuple[tuple[str, Timestamp], ...] = ()
    """The digests that failed here until their pods left, each with the time of that."""
    failures_changed_at: Timestamp = NEVER
    """When an application has last begun to fail here, or a failing one has left."""


@dataclass(frozen=True, slots=True, kw_only=True)
class KnownWorkloads:
    """What the verifications have seen of this node's pods."""

    STORED_AS: ClassVar[str] = "KnownWork"

    fingerprint: Fingerprint | None = None
    """The last boot set that was in service."""
    usual: UsualApplicationHealth | None = None
    earlier: UsualApplicationHealth | None = None
    """The work under the boot set before that one."""
    worked: tuple[str, ...] = ()
    """The digests that have ever had a good result here. No failure removes one."""
    worked_under_boot_set: tuple[str, ...] = ()
    """Those that were seen with a good result under `fingerprint`. `usual` may be older."""
    good_starts: tuple[tuple[str, Timestamp], ...] = ()
    """The applications that have worked here, each with the start of its newest working pod."""
    started_settings: tuple[str, ...] = ()
    """The `NodePod.settings` with which pods have started here. They outlast a drain."""
    last_start: Timestamp = NEVER
    """When a container last started here."""
    left_to_soak: tuple[str, ...] = ()
    agents_awaited_until: Timestamp = NEVER
    """When `usual` forgets its missing agents; empty if none is missing."""

    def before(self, fingerprint: Fingerprint) -> UsualApplicationHealth | None:
        """Return the work from before a boot set ran; None if it is not known."""
        return self.earlier if fingerprint == self.fingerprint else self.usual

    @property
    def has_failing_application(self) -> bool:
        """Whether an application failed, or had just crashed, when it was last seen."""
        return bool(list_failing_applications(self.usual))

    @property
    def failures_changed_at(self) -> Timestamp:
        """As in `UsualApplicationHealth`."""
        return self.usual.failures_changed_at if self.usual else NEVER


def list_failing_applications(work: UsualApplicationHealth | None) -> set[str]:
    """Return the digests of what failed, or had just crashed, when the node's pods were seen."""
    present = [one for one in work.applications if one.revisions] if work else []
    return {
        *(one.digest for one in present if not one.works),
        *(one.crash_digest for one in present if one.has_just_crashed),
    }


def list_recent_failures(work: UsualApplicationHealth | None, now: Timestamp) -> set[str]:
    """Return the digests with a bad result here, and those that a drain has just taken away."""
    left = work.left_failing if work else ()
    return {
        *(digest for digest, is_good in list_application_results(work).items() if not is_good),
        *(digest for digest, at in left if abs(seconds_between(at, now)) < MOVE_LASTS),
    }


def list_application_results(work: UsualApplicationHealth | None) -> dict[str, bool]:
    """Return whether each application has worked, and whether it was steady, by the digests."""
    results = {digest: True for digest, _ in work.remembered} if work else {}
    for one in work.applications if work else ():
        results[one.digest] = one.works
        if one.is_steady is not None:
            results[one.crash_digest] = one.is_steady
    return results
