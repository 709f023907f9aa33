"""Shows what an armed node would have done with the changed boots of an observing one."""

from collections.abc import Iterator, Mapping
from typing import Any, Final

from trialboot.core.cause import sort_cause_first
from trialboot.core.words import Outcome
from trialboot.report.layout import ColoredText, error_text, success_text, warning_text
from trialboot.report.next_boot import is_same_boot_set
from trialboot.report.rows import Row, format_month_day_time

KEPT, ROLLED_BACK, NOT_TRIED, PENDING = "kept", "rolled-back", "not-tried", "pending"
WOULD: Final[Mapping[str, ColoredText]] = {
    KEPT: success_text("would have kept"),
    ROLLED_BACK: error_text("would have rolled back"),
    NOT_TRIED: warning_text("would not have tried"),
    PENDING: warning_text("has no verdict on"),
}
"""The words for each result of the state file. A kernel follows them."""


def last_observed_boot(state: Mapping[str, Any]) -> Mapping[str, Any] | None:
    """Return the last changed boot that has a result; None on an armed node."""
    last = (state.get("observed") or {}).get("last")  # not in older states
    return last if last and state["mode"] == "observe" and last["result"] != PENDING else None


def bad_change_that_runs(state: Mapping[str, Any]) -> Mapping[str, Any] | None:
    """Return the observed change that runs now and has never been sound; or None."""
    last, verdict = last_observed_boot(state), state["verdict"]
    if not last or not verdict or verdict["outcome"] == Outcome.SOUND:
        return None
    has_worked = is_same_boot_set(last, state["observed"]["good"])
    return last if is_same_boot_set(last, state["running"]) and not has_worked else None


def observed_name(boot: Mapping[str, Any]) -> str:
    """Return the release of an observed boot, marked if the one before had the same."""
    is_twin = boot["release"] == boot["good"]["release"]
    return f"{'the changed ' * is_twin}{boot['release']}"


def describe_observed_boot(boot: Mapping[str, Any]) -> str:
    """Return what an armed node would have done, as a headline."""
    return f"an armed node {WOULD[boot['result']].word} {observed_name(boot)}"


def observed_reasons(boot: Mapping[str, Any]) -> list[str]:
    """Return why a change would not have been kept, the cause first."""
    return [] if boot["result"] == KEPT else sort_cause_first(boot["reasons"] or [boot["why"]])


def observed_rows(state: Mapping[str, Any]) -> Iterator[Row]:
    """Yield the result of the last changed boot."""
    if last := last_observed_boot(state):
        rest = f" {observed_name(last)}, {format_month_day_time(last['at'])} UTC"
        yield "dry run", WOULD[last["result"]]._replace(rest=rest)


def way_back_rows(state: Mapping[str, Any], boot: Mapping[str, Any]) -> Iterator[Row]:
    """Yield the last kernel that worked, and how to boot it by hand."""
    good, entry = boot["good"]["release"], state["observed"]["entry"]
    if good == boot["release"]:
        yield "last good", f"{good} before this change, which observe mode kept no copy of"
        yield "way back", "undo the change, and reboot"
        return
    yield "last good", good
    if entry:
        yield "way back", f'reboot, and choose "{entry}" in the boot menu'
    else:
        yield "way back", f"install {good} again: the boot menu no longer has it"
