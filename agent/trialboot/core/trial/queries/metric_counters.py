"""Decides which metrics counter to increment when a trial ends."""

from collections.abc import Mapping
from types import MappingProxyType
from typing import Final

from trialboot.core.boot_set import BootSet
from trialboot.core.status_enums import Phase
from trialboot.core.trial.actions import ForgetOnce, Keep
from trialboot.core.trial.state import Decision

_COUNTERS: Final[Mapping[tuple[Phase, Phase], str]] = MappingProxyType(
    {
        (Phase.TRIAL, Phase.CONDEMNED): "condemned",
        (Phase.ARMED, Phase.CONDEMNED): "condemned",
        (Phase.CONDEMNED, Phase.RECOVERED): "recovered",
        (Phase.CONDEMNED, Phase.STRANDED): "stranded",
    }
)


def counter_to_increment(before: Decision, after: Decision) -> str:
    """Return the counter that increases between two decisions; empty for none.

    A candidate counts as blessed once it is kept, which may be later than its verdict, or never.
    """
    proven, trial = _boot_set_being_blessed(before), after.trial
    is_known_good = proven is not None and trial.pinned and trial.known_good == proven
    if is_known_good and not _will_copy_to_boot_store(after):
        return "blessed"
    return _COUNTERS.get((before.trial.phase, after.trial.phase), "")


def _boot_set_being_blessed(decision: Decision) -> BootSet | None:
    """Return the boot set on trial, or the one that is blessed and not kept yet."""
    trial = decision.trial
    if trial.phase is Phase.TRIAL:
        return trial.candidate.boot_set if trial.candidate else None
    # Only a blessing both keeps a boot set and deletes the remains of a consumed one-shot.
    is_blessing = _will_copy_to_boot_store(decision) and ForgetOnce(spent=True) in decision.todo
    return trial.known_good if is_blessing else None


def _will_copy_to_boot_store(decision: Decision) -> bool:
    return any(isinstance(action, Keep) for action in decision.todo)
