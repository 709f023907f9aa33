"""Stores a drill's order to fail, next to the trial, for the boot that has to carry it out.

Without a drill there is no file, and no boot starts a process for it.
"""

from typing import Final

from trialboot.core.daemon_paths import STATE
from trialboot.core.errors import StoreError
from trialboot.core.trial.state import Trial
from trialboot.core.trial.state_machine.drill import DrillOrder
from trialboot.host.files import reraise_oserror_as
from trialboot.host.host import Host
from trialboot.host.records import Record

ORDER: Final = Record(f"{STATE}/drill.json", DrillOrder)


@reraise_oserror_as(StoreError)
def save_drill_order(host: Host, trial: Trial) -> None:
    """Store the order for the trial's drill, or delete it if there is none. Raises `StoreError`.

    Call it before the boot loader gets the one-shot.
    """
    drill = trial.drill
    if drill is None:
        if host.exists(ORDER):
            ORDER.remove(host)
    elif read_drill_order(host, trial) is None:
        ORDER.save(host, DrillOrder(at=drill.at, boot=drill.boot))


def read_drill_order(host: Host, trial: Trial) -> DrillOrder | None:
    """Return the order for the trial's drill, with the boot that obeyed it, if any; or None."""
    drill = trial.drill
    order = ORDER.load(host) if drill else None
    if drill is None or not isinstance(order, DrillOrder):
        return None
    return order if (order.at, order.boot) == (drill.at, drill.boot) else None
