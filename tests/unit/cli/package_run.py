"""The state of a host whose next-boot summary a package run may have outdated."""

from typing import Any

from tests.unit.report.states import next_boot, state, trial
from trialboot.core.status_enums import Phase
from trialboot.core.update.next_boot_change import Change

PACKAGE_RUN = "a package run is under way (apt)"


def seen(*changes: Change, outdated: str = "") -> dict[str, Any]:
    phase = Phase.ARMED if changes else Phase.STEADY
    return state(
        trial(phase),
        next_boot=next_boot(changes=changes),
        stale=bool(outdated),
        package_run="apt" if outdated == PACKAGE_RUN else "",
    )
