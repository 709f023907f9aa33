"""Sums up a host's state for monitoring: an exit code, and one line."""

from collections.abc import Iterator, Mapping
from typing import Any, Final

from trialboot.core.words import Outcome, Phase, phase_display_name
from trialboot.report.blame import is_change_to_blame
from trialboot.report.next_boot import is_waiting_for_fleet

FINE, LOOK, BAD, NOT_KNOWN = range(4)
"""Exit codes of `status --exit-code`, as used by monitoring plugins."""
_BAD_PHASES: Final = frozenset({Phase.CONDEMNED, Phase.STRANDED})


def is_verdict_worse(state: Mapping[str, Any]) -> bool:
    """Return whether the verdict on this boot is worse."""
    return bool(state["verdict"]) and state["verdict"]["outcome"] == Outcome.WORSE


def has_excess_crashes_on_probation(state: Mapping[str, Any]) -> bool:
    """Return whether the known-good crashes more than usual on probation."""
    return bool((state.get("probation") or {}).get("holds_fleet"))  # not in older states


def monitoring_exit_code(state: Mapping[str, Any]) -> int:
    """Return `BAD` if the node or the rollback is broken, `LOOK` for lesser problems."""
    outlook = state["next"] or {}
    if state["phase"] in _BAD_PHASES or is_verdict_worse(state) or outlook.get("damage"):
        return BAD
    waits = (state["phase"] == Phase.RECOVERED, state["refused"], state["report_only"])
    needs_look = any((*waits, state["trouble"], state.get("half_installed")))
    needs_look = (
        needs_look or has_excess_crashes_on_probation(state) or bool(state.get("wants_reboot"))
    )
    is_unsure = bool(state["verdict"]) and state["verdict"]["outcome"] == Outcome.UNSURE
    return LOOK if needs_look or is_unsure else FINE


def format_one_line_status(state: Mapping[str, Any]) -> str:
    """Return the phase, the running release, its verdict and other notable facts in one line."""
    running, verdict = state["running"], state["verdict"]
    release = running["release"] if running else "what runs is not known"
    judged = verdict["outcome"] if verdict else "no verdict yet"
    return "; ".join(
        (
            f"{phase_display_name(state['phase'])}: {release}, {judged}",
            *_short_status_remarks(state),
        )
    )


def _short_status_remarks(state: Mapping[str, Any]) -> Iterator[str]:
    if state["mode"] == "observe":
        yield "only observed"
    if state["phase"] == Phase.ARMED:
        what = "waits" if is_waiting_for_fleet(state) else "is tried at the next boot"
        yield f"{state['candidate']['release']} {what}"
    if state["condemned"]:
        failed = state["condemned"][-1]
        yield (
            f"{failed['release']} "
            f"{'has failed' if is_change_to_blame(failed) else 'is not proven'}"
        )
    if state["refused"]:
        yield f"{state['refused']['release']} is refused"
    if state.get("hold"):  # an older version's state file has none
        yield "changes are held"
    if state.get("half_installed"):
        yield "packages are half installed"
    if state["trouble"]:
        yield "trouble"


def format_duration(seconds: float) -> str:
    """Return a duration in its largest sensible unit."""
    minutes = int(seconds // 60)
    if minutes < 1:  # or the clock was set back
        return "less than a minute"
    if minutes < 2 * 60:
        return f"{minutes} minute{'' if minutes == 1 else 's'}"
    hours = minutes // 60
    return f"{hours} hours" if hours < 2 * 24 else f"{hours // 24} days"
