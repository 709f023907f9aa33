"""Tracks since when this node has had an update that it does not run, and why."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import ClassVar, Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.python_compat import TextEnum
from trialboot.core.timestamp import Timestamp
from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.core.trial.queries.wait_reasons import WaitKind, list_reasons_why_update_waits
from trialboot.core.trial.queries.wait_sentences import describe_why_update_is_pending
from trialboot.core.trial.state import Trial
from trialboot.core.trial.state_types import BootSetWithEntry


class PendingUpdateReason(TextEnum):
    """Why a node does not run its update. Records and metrics use these names: keep them."""

    REBOOT = "reboot"
    """Nothing holds it back, but nobody has rebooted the node."""
    FLEET = "fleet"
    HOLD = "hold"
    REFUSED = "refused"
    """A pre-check has failed."""
    OBSTACLE = "obstacle"
    """This host cannot try it."""
    TRIAL = "trial"
    """A trial or its rollback is under way."""
    DOUBT = "doubt"
    """It waits for its second trial."""
    FAILED = "failed"
    RECALLED = "recalled"
    STRANDED = "stranded"
    UNKNOWN = "unknown"
    """What runs, or what would boot, is not known."""


_LABELS: Final[Mapping[WaitKind, PendingUpdateReason]] = {
    WaitKind.REPORT_ONLY: PendingUpdateReason.OBSTACLE,
    WaitKind.STRANDED: PendingUpdateReason.STRANDED,
    WaitKind.STRANDED_OFF_KNOWN_GOOD: PendingUpdateReason.STRANDED,
    WaitKind.TRIAL: PendingUpdateReason.TRIAL,
    WaitKind.ROLLBACK: PendingUpdateReason.TRIAL,
    WaitKind.HOLD: PendingUpdateReason.HOLD,
    WaitKind.SECOND_TRIAL: PendingUpdateReason.DOUBT,
    WaitKind.RECALLED: PendingUpdateReason.RECALLED,
    WaitKind.FAILED: PendingUpdateReason.FAILED,
    WaitKind.OBSTACLE: PendingUpdateReason.OBSTACLE,
    WaitKind.REFUSED: PendingUpdateReason.REFUSED,
    WaitKind.DISARMED: PendingUpdateReason.FAILED,
    WaitKind.FLEET: PendingUpdateReason.FLEET,
}
"""The released name of each reason that can keep a node from a known update."""


@dataclass(frozen=True, slots=True, kw_only=True)
class PendingUpdate:
    """An update that is installed and does not run."""

    STORED_AS: ClassVar[str] = "Behind"
    SKIPS_UNKNOWN: ClassVar[bool] = True

    since: Timestamp
    """When the node fell behind. Neither a newer update nor a failed trial changes it."""
    release: str
    """The kernel release of the newest update; empty if it is not known."""
    reason: PendingUpdateReason
    why: str


def track_pending_update(
    before: PendingUpdate | None,
    trial: Trial,
    next_boot: NextBoot,
    *,
    no_permission: str = "",
    clock_is_right: bool = True,
) -> PendingUpdate | None:
    """Return the record after a snapshot or a decision; None if the node is up to date."""
    wanted, running = next_boot.wanted, next_boot.running
    since = before.since if before else next_boot.taken_at
    if clock_is_right:  # it may have been ahead when the node fell behind
        since = min(since, next_boot.taken_at)
    release = wanted.boot_set.release if isinstance(wanted, BootSetWithEntry) else ""
    if isinstance(wanted, Unknown) or isinstance(running, Unknown):
        why = next(each.why for each in (wanted, running) if isinstance(each, Unknown))
        unknown = PendingUpdate(
            since=since, release=release, reason=PendingUpdateReason.UNKNOWN, why=why
        )
        return unknown if before or trial.pinned or next_boot.evidence else None
    # Under a pin, the next reboot leaves whatever is not the known-good.
    stays = not trial.pinned or trial.known_good == running.boot_set
    if wanted.boot_set == running.boot_set and stays:
        return None
    for wait in list_reasons_why_update_waits(trial, wanted, no_permission):
        why = describe_why_update_is_pending(wait)
        return PendingUpdate(since=since, release=release, reason=_LABELS[wait.kind], why=why)
    return PendingUpdate(
        since=since,
        release=release,
        reason=PendingUpdateReason.REBOOT,
        why="it waits for a reboot",
    )
