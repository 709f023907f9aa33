"""Stores the durations, counters and observations that screens and metrics show."""

from typing import Final

from trialboot.core.facts import BootId
from trialboot.core.places import RUN, STATE
from trialboot.core.trial.execution.observed import Observed
from trialboot.core.trial.queries.behind import Behind
from trialboot.core.trial.queries.downtime import Absence
from trialboot.host.door import Host
from trialboot.host.records import Record

BOOT_DURATION: Final = Record(f"{RUN}/boot-duration.json", float)
"""Seconds from power-on to the first verdict on this boot."""
ABSENCE: Final = Record(f"{STATE}/absence.json", Absence)
"""How long the last trial has kept this node out of service."""
BEHIND: Final = Record(f"{STATE}/behind.json", Behind)
"""Since when this node has had an update that it does not run. No file: it has none."""
OBSERVED: Final = Record(f"{STATE}/observed.json", Observed)
"""What an armed node would have done with the changed boots of observe mode."""
COUNTERS: Final = Record(f"{STATE}/counters.json", tuple[tuple[str, int], ...])


def load_behind(host: Host) -> Behind | None:
    """Return the update that this node does not run; None without a readable record."""
    behind = BEHIND.load(host)
    return behind if isinstance(behind, Behind) else None


def load_observed(host: Host) -> Observed:
    """Return the observed boots; an empty record if none can be read."""
    observed = OBSERVED.load(host)
    return observed if isinstance(observed, Observed) else Observed()


def load_downtime_seconds(host: Host, boot: BootId) -> float | None:
    """Return the seconds out of service for the trial that ended in this boot, or None."""
    absence = ABSENCE.load(host)
    return absence.seconds if isinstance(absence, Absence) and absence.boot == boot else None
