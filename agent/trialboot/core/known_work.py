"""Defines what a node remembers of its pods. The daemon reads it, so it imports no check."""

from dataclasses import dataclass
from hashlib import sha256
from typing import ClassVar

from trialboot.core.boot_set import Fingerprint
from trialboot.core.timestamp import Timestamp


@dataclass(frozen=True, slots=True, kw_only=True)
class ReadyWorkload:
    """A DaemonSet's pod or a static pod that was ready."""

    STORED_AS: ClassVar[str] = "Workload"
    SKIPS_UNKNOWN: ClassVar[bool] = True

    name: str
    revision: str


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
    workloads: tuple[ReadyWorkload, ...] = ()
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


def list_results(work: UsualWork | None) -> dict[str, bool]:
    """Return whether each application has worked, by its digest."""
    return {one.digest: one.works for one in work.applications} if work else {}
