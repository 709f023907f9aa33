"""Builds the short notice that is shown at login and after a package run."""

from collections.abc import Iterator
from typing import Final

from trialboot.core.failure_cause import summarize_cause
from trialboot.core.status_enums import Phase, phase_display_name
from trialboot.report.monitoring_summary import is_rolled_back, is_verdict_worse
from trialboot.report.next_boot import (
    describe_next_boot,
    describe_wait_for_baseline,
    failure_that_boots_next,
    format_boot_set,
    is_delayed_by_foreign_one_shot,
    is_waiting_for_fleet,
    list_rehearsal_warnings,
)
from trialboot.report.observe_mode import describe_observed_boot, find_running_update_never_sound
from trialboot.report.state_json_types import StateJson, require_present
from trialboot.report.text_wrapping import WIDTH, wrap_text
from trialboot.report.why_boot_failed import (
    failure_reasons,
    is_change_to_blame,
    verdict_reasons_and_evidence,
)

MAX_NOTICE: Final = 4
"""The maximum number of lines. The scripts that print the notice stop after one more."""
_PREFIX: Final = "trialboot: "
_UNPINNED: Final = "A pre-check failed, and nothing holds it back here"


def trial_protection_gaps(state: StateJson) -> list[str]:
    """Return what the next boot would not recover from, if it is a trial."""
    if state["phase"] != Phase.ARMED or not state["next"] or is_waiting_for_fleet(state):
        return []
    protection = state["next"]["protection"]
    return [why for why in protection["reasons"] if why not in protection["this_boot_only"]]


def protection_warning_lines(state: StateJson) -> list[str]:
    """Return, before a trial, which failure this host would not undo by itself."""
    if not (reasons := trial_protection_gaps(state)):
        return []
    first, *others = reasons
    more = f" (and {len(others)} more: trialboot doctor)" if others else ""
    return [
        f"Protection is {require_present(state['next'])['protection']['level']}: {first}{more}."
    ]


def _known_good_damage_lines(state: StateJson) -> list[str]:
    """Return the known-good's damage, unless the sentence about the next boot mentions it."""
    next_boot = state["next"]
    if not next_boot:
        return []
    shown = describe_next_boot(state)
    return [f"The known-good is not whole: {w}." for w in next_boot["damage"] if w not in shown]


def _previous_failure_lines(state: StateJson) -> list[str]:
    """Return a line if the candidate has failed here before."""
    why = state["failed_before"]
    if reason := state["retried_with"]:
        return [f"It has failed here before, and gets a new trial with {reason}."]
    return [f"It has failed here before: {why}."] if why else []


def build_login_notice_lines(state: StateJson) -> list[str]:
    """Return a few lines for the login screen and the end of a package run; often none.

    They are wrapped here, because nothing wraps them later. Each text is cut after two lines.
    """
    width = WIDTH - len(_PREFIX)
    lines = [
        line
        for text in _notices_by_urgency(state)
        for line in wrap_text(text, width, others="  ", most=2)
    ]
    if not lines:
        return []
    is_calm = state["phase"] in {Phase.STEADY, Phase.ARMED}
    more = "status" if state["report_only"] or is_verdict_worse(state) else "next"
    end = f"more: trialboot {more if is_calm and not is_rolled_back(state) else 'why'}"
    return [f"{_PREFIX}{line}" for line in (*lines[:MAX_NOTICE], end)]


def _notices_by_urgency(state: StateJson) -> Iterator[str]:
    """Yield what everybody at this host should know, the worst first."""
    next_boot, refused = state["next"], state["refused"]
    is_calm = state["phase"] in {Phase.STEADY, Phase.ARMED}
    yield from (f"No reboot yet: {row['what']}." for row in state["half_installed"])
    yield from (
        _notices_when_steady_or_armed(state) if is_calm else _notices_during_or_after_trial(state)
    )
    if next_boot and (next_boot["changes"] != [] or next_boot["damage"]) and (is_calm or refused):
        yield describe_next_boot(state)
    yield from _known_good_damage_lines(state)
    if state["phase"] == Phase.ARMED:
        yield from (f"Caution: {text}." for text in list_rehearsal_warnings(state))
        yield from _previous_failure_lines(state)
    if (
        refused
        and not is_delayed_by_foreign_one_shot(state)
        and not describe_wait_for_baseline(state)
    ):
        head = "It is not tried" if state["pinned"] or refused["obstacles"] else _UNPINNED
        yield from (f"{head}: {x}" for x in [*refused["obstacles"], *refused["objections"]][:1])
    yield from protection_warning_lines(state)


def _notices_when_steady_or_armed(state: StateJson) -> Iterator[str]:
    if state["report_only"]:
        yield "the record could not be read: only reports are made"
    if is_verdict_worse(state):
        cause = summarize_cause(verdict_reasons_and_evidence(state["verdict"]))
        bad = find_running_update_never_sound(state)
        what = describe_observed_boot(bad) if bad else "this node is worse than before"
        yield f"{what}: {cause}"
    if is_rolled_back(state):
        yield _describe_last_failure(state)
    if failed := failure_that_boots_next(state):
        yield f"No reboot: it would load {failed['release']}, which has failed here."


def _notices_during_or_after_trial(state: StateJson) -> Iterator[str]:
    yield f"{phase_display_name(state['phase'])}: {state['meaning']}"
    if state["phase"] == Phase.TRIAL:
        yield (f"a reboot now rolls back to the known-good {format_boot_set(state['known_good'])}")
    elif state["condemned"]:
        yield _describe_last_failure(state)


def _describe_last_failure(state: StateJson) -> str:
    failed = state["condemned"][-1]
    how = "failed" if is_change_to_blame(failed) else "not passed"
    return f"{how}: {failed['release']}: {summarize_cause(failure_reasons(failed))}"
