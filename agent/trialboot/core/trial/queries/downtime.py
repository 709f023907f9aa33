"""Computes how long a trial keeps a node out of service: from the reboot request to the uncordon.

The times come from the API server, because a host's own clock may be wrong after a boot. If the
server was unreachable, the duration is unknown.
"""

from dataclasses import dataclass, replace
from typing import ClassVar

from trialboot.core.basic_host_facts import BootId
from trialboot.core.timestamp import Timestamp, seconds_between
from trialboot.core.trial.desired_node_state import DesiredNodeState
from trialboot.core.trial.execution.reboot_cordon import AHEAD


@dataclass(frozen=True, slots=True, kw_only=True)
class Downtime:
    """The most recent period in which a node was out of service."""

    STORED_AS: ClassVar[str] = "Absence"

    boot: BootId
    """The boot before the trial; once the absence is over, the boot in which it ended."""
    since: Timestamp
    earlier: float = 0.0
    """Seconds from the reboot request to `since`, in which pods may have been shutting down."""
    seconds: float | None = None
    """The duration; None while the absence lasts."""


def update_downtime(
    before: Downtime | None,
    desired: DesiredNodeState,
    *,
    cordoned: bool,
    now: Timestamp,
    earlier: float = 0.0,
    late: bool = False,
) -> Downtime | None:
    """Return the absence after a desired state was delivered; None if none is known.

    `cordoned` is the node's state after the delivery. `earlier` is `Downtime.earlier` for the
    reboot under way. `late` means that somebody else may have uncordoned the node long before this
    check.
    """
    boot = BootId(desired.boot)
    if desired.reason == AHEAD:
        return Downtime(boot=boot, since=now, earlier=earlier)
    if before is None or before.seconds is not None or cordoned:
        return before
    seconds = before.earlier + seconds_between(before.since, now)
    was_called_off = before.boot == boot
    if was_called_off or late or seconds < 0:
        return None
    return replace(before, boot=boot, seconds=seconds)
