"""Shows what an armed node would have done with the changed boots of an observing one."""

from typing import Final

from trialboot.core.failure_cause import sort_cause_first
from trialboot.core.status_enums import Outcome
from trialboot.report.state.next_boot import is_same_boot_set
from trialboot.report.state.state_json_types import ObservedBootJson, StateJson

KEPT, ROLLED_BACK, NOT_TRIED, PENDING = "kept", "rolled-back", "not-tried", "pending"
PHRASES: Final = {
    KEPT: "would have kept",
    ROLLED_BACK: "would have rolled back",
    NOT_TRIED: "would not have tried",
}
"""The words for each result of the state file. A kernel follows them."""


def last_observed_boot(state: StateJson) -> ObservedBootJson | None:
    """Return the last changed boot that has a result; None on an armed node."""
    last = state["observed"]["last"]
    return last if last and state["mode"] == "observe" and last["result"] != PENDING else None


def find_running_update_never_sound(state: StateJson) -> ObservedBootJson | None:
    """Return the observed change that runs now and has never been sound; or None."""
    last, verdict = last_observed_boot(state), state["verdict"]
    if not last or not verdict or verdict["outcome"] == Outcome.SOUND:
        return None
    has_worked = is_same_boot_set(last, state["observed"]["good"])
    return last if is_same_boot_set(last, state["running"]) and not has_worked else None


def observed_boot_display_name(boot: ObservedBootJson) -> str:
    """Return the release of an observed boot, marked if the one before had the same."""
    is_twin = boot["release"] == boot["good"]["release"]
    return f"{'the changed ' * is_twin}{boot['release']}"


def describe_observed_boot(boot: ObservedBootJson) -> str:
    """Return what an armed node would have done, as a headline."""
    return f"an armed node {PHRASES[boot['result']]} {observed_boot_display_name(boot)}"


def observed_boot_failure_reasons(boot: ObservedBootJson) -> list[str]:
    """Return why a change would not have been kept, the cause first."""
    return [] if boot["result"] == KEPT else sort_cause_first(boot["reasons"] or [boot["why"]])
