"""The state of a host whose outlook a package run may have outdated."""

from typing import Any

from tests.unit.report.states import outlook, state, trial
from trialboot.core.nextboot.change import Change
from trialboot.core.words import Phase

PACKAGE_RUN = "a package run is under way (apt)"


def seen(*changes: Change, outdated: str = "") -> dict[str, Any]:
    phase = Phase.ARMED if changes else Phase.STEADY
    return state(
        trial(phase),
        outlook=outlook(changes=changes),
        outdated=outdated,
        awaits_package_run=outdated == PACKAGE_RUN,
    )
