"""Stores the durations, counters and observations that screens and metrics show."""

from typing import Final

from trialboot.core.basic_host_facts import BootId
from trialboot.core.daemon_paths import RUN, STATE
from trialboot.core.trial.execution.observe_mode import ObservedBoots
from trialboot.core.trial.queries.downtime import Downtime
from trialboot.core.trial.queries.pending_update import PendingUpdate
from trialboot.host.host import Host
from trialboot.host.records import Record

BOOT_DURATION: Final = Record(f"{RUN}/boot-duration.json", float)
"""Seconds from power-on to the first verdict on this boot."""
ABSENCE: Final = Record(f"{STATE}/absence.json", Downtime)
"""How long the last trial has kept this node out of service."""
BEHIND: Final = Record(f"{STATE}/behind.json", PendingUpdate)
"""Since when this node has had an update that it does not run. No file: it has none."""
OBSERVED: Final = Record(f"{STATE}/observed.json", ObservedBoots)
"""What an armed node would have done with the changed boots of observe mode."""
COUNTERS: Final = Record(f"{STATE}/counters.json", tuple[tuple[str, int], ...])


def load_pending_update(host: Host) -> PendingUpdate | None:
    """Return the update that this node does not run; None without a readable record."""
    behind = BEHIND.load(host)
    return behind if isinstance(behind, PendingUpdate) else None


def load_observed_boots(host: Host) -> ObservedBoots:
    """Return the observed boots; an empty record if none can be read."""
    observed = OBSERVED.load(host)
    return observed if isinstance(observed, ObservedBoots) else ObservedBoots()


def load_downtime_seconds(host: Host, boot: BootId) -> float | None:
    """Return the seconds out of service for the trial that ended in this boot, or None."""
    absence = ABSENCE.load(host)
    return absence.seconds if isinstance(absence, Downtime) and absence.boot == boot else None
