"""The state from which the tests make a metrics page."""

from typing import Any, Final

from tests.unit.report.states import GOOD, change, outlook
from tests.unit.report.states import state as known
from trialboot.core.protection import Protection
from trialboot.core.trial.state import Trial
from trialboot.core.words import Area, Level


def state(trial: Trial | None = None, **other: Any) -> dict[str, Any]:
    return known(trial or Trial(), **{"outlook": None, "counters": {}, **other})


OUTLOOK: Final = outlook(
    *(change(Area.FIRMWARE, name, "x", "y") for name in "abc"),
    wanted=GOOD,
    protection=Protection(level=Level.FULL),
)
