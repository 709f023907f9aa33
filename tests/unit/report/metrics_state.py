"""The state from which the tests make a metrics page."""

from typing import Any, Final

from tests.unit.report.states import GOOD, change, next_boot
from tests.unit.report.states import state as known
from trialboot.core.protection.protection_level import Protection
from trialboot.core.status_enums import ChangeArea, ProtectionLevel
from trialboot.core.trial.state import Trial


def state(trial: Trial | None = None, **other: Any) -> dict[str, Any]:
    return known(trial or Trial(), **{"next_boot": None, "counters": {}, **other})


NEXT_BOOT: Final = next_boot(
    *(change(ChangeArea.FIRMWARE, name, "x", "y") for name in "abc"),
    wanted=GOOD,
    protection=Protection(level=ProtectionLevel.FULL),
)
