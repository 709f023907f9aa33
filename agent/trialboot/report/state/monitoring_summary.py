"""Sums up a host's state for monitoring: an exit code, and one line."""

from collections.abc import Iterator
from typing import Final

from trialboot.core.status_enums import Outcome, Phase, phase_display_name
from trialboot.report.state.next_boot import is_waiting_for_fleet
from trialboot.report.state.state_json_types import StateJson
from trialboot.report.state.why_boot_failed import is_change_to_blame

FINE, LOOK, BAD, NOT_KNOWN = range(4)
"""Exit codes of `status --exit-code`, as used by monitoring plugins."""
_BAD_PHASES: Final = frozenset({Phase.CONDEMNED, Phase.STRANDED})


def is_verdict_worse(state: StateJson) -> bool:
    """Return whether the verdict on this boot is worse."""
    return state["verdict"] is not None and state["verdict"]["outcome"] == Outcome.WORSE


def list_known_losses_of_state(state: StateJson) -> list[str]:
    """Return what this boot lacks without being worse for it."""
    return state["verdict"]["known_losses"] if state["verdict"] else []


def has_excess_crashes_on_probation(state: StateJson) -> bool:
    """Return whether the known-good crashes more than usual on probation."""
    probation = state["probation"]
    return bool(probation and probation["holds_fleet"])


def is_rolled_back(state: StateJson) -> bool:
    """Return whether the node is back from a failed trial, and no fix has arrived since."""
    if state["rest_waits"]:
        last = state["condemned"][-1]
        return not (last["recalled"] or last["in_soak"])
    return state["phase"] == Phase.RECOVERED


def monitoring_exit_code(state: StateJson) -> int:
    """Return `BAD` if the node or the rollback is broken, `LOOK` for lesser problems."""
    damage = state["next"] and state["next"]["damage"]
    if state["phase"] in _BAD_PHASES or is_verdict_worse(state) or damage or state["broken"]:
        return BAD
    waits = (is_rolled_back(state), state["refused"], state["report_only"])
    stuck = (state["half_installed"], state["hung_package_run"], state["delayed_handback"])
    needs_look = any((*waits, *stuck, state["trouble"]))
    needs_look = (
        needs_look or has_excess_crashes_on_probation(state) or bool(state["wants_reboot"])
    )
    needs_look = needs_look or bool(
        state["cluster"]["blocked_drain"] or list_known_losses_of_state(state)
    )
    is_unsure = state["verdict"] is not None and state["verdict"]["outcome"] == Outcome.UNSURE
    return LOOK if needs_look or is_unsure else FINE


def format_one_line_status(state: StateJson) -> str:
    """Return the phase, the running release, its verdict and other notable facts in one line."""
    running, verdict = state["running"], state["verdict"]
    release = running["release"] if running else "what runs is not known"
    judged = verdict["outcome"] if verdict else "no verdict yet"
    if verdict and state["due_verdict"]:
        judged += " before, being checked"
    elif list_known_losses_of_state(state):
        judged += ", with a loss to restore or accept"
    return "; ".join(
        (
            f"{phase_display_name(state['phase'])}: {release}, {judged}",
            *_short_status_remarks(state),
        )
    )


def _short_status_remarks(state: StateJson) -> Iterator[str]:
    if state["mode"] == "observe":
        yield "only observed"
    if state["phase"] == Phase.ARMED and state["candidate"]:
        what = "waits" if is_waiting_for_fleet(state) else "is tried at the next boot"
        yield f"{state['candidate']['release']} {what}"
    if state["condemned"]:
        failed = state["condemned"][-1]
        yield (
            f"{failed['release']} {'has failed' if is_change_to_blame(failed) else 'did not pass'}"
        )
    if state["refused"]:
        yield f"{state['refused']['release']} is refused"
    remarks = {
        "updates are held": state["hold"],
        "the known-good stays the default": state["delayed_handback"],
        "packages are half installed": state["half_installed"],
        "a package run does not end": state["hung_package_run"],
        "trouble": state["trouble"],
    }
    yield from (remark for remark, is_true in remarks.items() if is_true)


def format_duration(seconds: float) -> str:
    """Return a duration in its largest sensible unit."""
    minutes = int(seconds // 60)
    if minutes < 1:  # or the clock was set back
        return "less than a minute"
    if minutes < 2 * 60:
        return f"{minutes} minute{'' if minutes == 1 else 's'}"
    hours = minutes // 60
    return f"{hours} hours" if hours < 2 * 24 else f"{hours // 24} days"
