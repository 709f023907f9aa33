"""Builds the short notice that is shown at login and after a package run."""

from collections.abc import Iterable, Iterator
from typing import Final

from trialboot.core.failure_cause import summarize_cause
from trialboot.core.status_enums import Exposure, Phase, phase_display_name
from trialboot.report.advice.package_run_advice import describe_hung_package_run
from trialboot.report.layout.text_wrapping import WIDTH, wrap_text
from trialboot.report.rows.board_news import (
    describe_age_if_old,
    find_failed_versions,
    list_warnings,
)
from trialboot.report.rows.common_screen_rows import AT_REST, format_month_day_time
from trialboot.report.state.monitoring_summary import (
    is_rolled_back,
    is_verdict_worse,
    list_known_losses_of_state,
)
from trialboot.report.state.next_boot import (
    describe_next_boot,
    describe_wait_for_baseline,
    failure_that_boots_next,
    format_boot_set,
    is_delayed_by_foreign_one_shot,
    is_waiting_for_fleet,
    list_rehearsal_warnings,
)
from trialboot.report.state.observe_mode import (
    describe_observed_boot,
    find_running_update_never_sound,
)
from trialboot.report.state.state_json_types import StateJson, require_present
from trialboot.report.state.why_boot_failed import (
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
    return state["next"]["protection"]["reasons"]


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
    is_calm = state["phase"] in {Phase.STEADY, Phase.ARMED} and not is_rolled_back(state)
    more = "next" if is_calm else "why"
    lacks_something = is_verdict_worse(state) or list_known_losses_of_state(state)
    is_passive = state["report_only"] or state["delayed_handback"]
    if [*_warnings(state)] or (
        is_calm and (is_passive or lacks_something or state["due_verdict"])
    ):
        more = "status"
    return _format_notice(state, _notices_by_urgency(state), more)


def build_warning_lines(state: StateJson) -> list[str]:
    """Return what the end of any package run says of other nodes; usually nothing."""
    age = describe_age_if_old(state)
    old = [f"The rollout board was {age}, so a failure on another node may be missing."]
    return _format_notice(state, [*_warnings(state)] or old * bool(age), "status")


def _format_notice(state: StateJson, texts: Iterable[str], more: str) -> list[str]:
    """Return the first lines. They may be shown much later, so news get their time."""
    width, news = WIDTH - len(_PREFIX), state["board_news"]
    lines = [line for text in texts for line in wrap_text(text, width, others="  ", most=2)]
    end = f"more: trialboot {more}"
    if news and [*_warnings(state)]:
        end += f" (the board was read {format_month_day_time(news['at'])} UTC)"
    return [f"{_PREFIX}{line}" for line in (*lines[:MAX_NOTICE], end) if lines]


def _warnings(state: StateJson) -> Iterator[str]:
    """Yield the news. A reboot may also be held for a version that has failed on this node."""
    waits = state["fleet"]["package_waits"] if state["fleet"] else []
    if not (state["next"] and state["next"]["outdated"]) and not find_failed_versions(
        state, Exposure.UNBOOTED
    ):
        held = (x["why"] for x in waits if x["stopped"] and x["what"] == "reboot")
        yield from (f"No reboot: {why}" for why in held)
    yield from (f"Warning: {text}." for text in list_warnings(state))


def _due_verdict_notices(state: StateJson) -> Iterator[str]:
    if hung := describe_hung_package_run(state):
        yield f"A package run does not end: {hung}."
    elif (due := state["due_verdict"]) and due["failing"]:
        yield f"This node is being checked, and so far fails: {summarize_cause(due['failing'])}"
    elif due and state["phase"] in AT_REST:
        yield "This node is being checked: wait for its verdict before you go on."


def _notices_by_urgency(state: StateJson) -> Iterator[str]:
    """Yield what everybody at this host should know, the worst first."""
    next_boot, refused = state["next"], state["refused"]
    is_calm = state["phase"] in {Phase.STEADY, Phase.ARMED}
    yield from (f"No reboot yet: {row['what']}." for row in state["half_installed"])
    yield from _due_verdict_notices(state)
    if is_calm and is_verdict_worse(state):
        yield _describe_worse_verdict(state)
    # A rollback may be weeks old, but one that is under way comes first.
    yield from _warnings(state) if state["phase"] in AT_REST else ()
    yield from (
        _notices_when_steady_or_armed(state) if is_calm else _notices_during_or_after_trial(state)
    )
    yield from () if state["phase"] in AT_REST else _warnings(state)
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
    for lost in list_known_losses_of_state(state)[:1]:
        yield f"This node works, but has lost {lost}"


def _describe_worse_verdict(state: StateJson) -> str:
    cause = summarize_cause(verdict_reasons_and_evidence(state["verdict"]))
    bad = find_running_update_never_sound(state)
    return f"{describe_observed_boot(bad) if bad else 'this node is worse than before'}: {cause}"


def _notices_when_steady_or_armed(state: StateJson) -> Iterator[str]:
    if state["report_only"]:
        yield "the record could not be read: only reports are made"
    if is_rolled_back(state):
        yield _describe_last_failure(state)
    if state["delayed_handback"]:
        yield "This host only observes, but its known-good stays the default."
    if failed := failure_that_boots_next(state):
        yield f"No reboot: it would load {failed['release']}, which has failed here."


def _notices_during_or_after_trial(state: StateJson) -> Iterator[str]:
    yield f"{phase_display_name(state['phase'])}: {state['meaning']}"
    if state["phase"] == Phase.TRIAL:
        good = format_boot_set(state["known_good"])
        yield f"wait for the verdict: a reboot before it would load the known-good {good}"
    elif state["condemned"]:
        yield _describe_last_failure(state)


def _describe_last_failure(state: StateJson) -> str:
    failed = state["condemned"][-1]
    how = "failed" if is_change_to_blame(failed) else "not passed"
    return f"{how}: {failed['release']}: {summarize_cause(failure_reasons(failed))}"
