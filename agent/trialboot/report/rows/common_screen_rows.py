"""Builds the names, times and rows that several screens show in the same way."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final, TypeAlias

from trialboot.core.failure_cause import strip_count_of_other_findings
from trialboot.core.status_enums import Outcome, Phase
from trialboot.core.trial.timeline_tags import BLESSINGS, TimelineTag
from trialboot.report.layout.screen_layout import (
    Cell,
    ColoredText,
    cell_with_max_lines,
    dimmed_text,
    error_text,
    success_text,
    warning_text,
)
from trialboot.report.state.next_boot import (
    describe_wait_for_baseline,
    is_delayed_by_foreign_one_shot,
    is_same_boot_set,
    list_rehearsal_warnings,
)
from trialboot.report.state.observe_mode import (
    KEPT,
    NOT_TRIED,
    PHRASES,
    ROLLED_BACK,
    last_observed_boot,
    observed_boot_display_name,
)
from trialboot.report.state.state_json_types import (
    BootSetJson,
    FailureJson,
    ObservedBootJson,
    StateJson,
    TimelineEntryJson,
)

Row: TypeAlias = tuple[Cell, ...]
ANSWERS: Final[Mapping[str, ColoredText]] = {
    "fail": error_text("FAIL"),
    "no_verdict": warning_text("open"),
    "pass": success_text("pass"),
}
"""The word for each answer of a check, the worst first."""
WOULD: Final[Mapping[str, ColoredText]] = {
    KEPT: success_text(PHRASES[KEPT]),
    ROLLED_BACK: error_text(PHRASES[ROLLED_BACK]),
    NOT_TRIED: warning_text(PHRASES[NOT_TRIED]),
}
AT_REST: Final = frozenset({Phase.STEADY, Phase.ARMED, Phase.RECOVERED})
REST_IS_TRIED: Final = "the update is tried again without its suspect firmware"
_AFTER_FAILURE: Final = frozenset({Phase.CONDEMNED, Phase.RECOVERED, Phase.STRANDED})
_TURNING_POINTS: Final = {TimelineTag.ARMED, TimelineTag.TRIAL, TimelineTag.FAILED, *BLESSINGS}
"""The tags of the moments that begin or end a trial."""


def boot_set_display_name(state: StateJson, boot_set: BootSetJson | None) -> str:
    """Return the release of a boot set, marked if the known-good is another one of that name."""
    if not boot_set:
        return "an unknown boot set"
    known_good, release = state["known_good"], str(boot_set["release"])
    is_twin = (
        known_good
        and known_good["release"] == release
        and not is_same_boot_set(known_good, boot_set)
    )
    return f"the changed {release}" if is_twin else release


def check_label(name: str) -> str:
    """Return the name of a check on screens. JSON and metrics keep the released one."""
    return {"roles": "ebpf", "proof": "pings"}.get(name, name)


def format_month_day_time(at: str) -> str:
    """Format a record's timestamp in UTC, without the year and the seconds."""
    return f"{at[5:10]} {at[11:16]}"


def format_mm_ss(seconds: float) -> str:
    """Format a duration as minutes and seconds."""
    return f"{int(seconds) // 60}:{int(seconds) % 60:02}"


def labeled_rows(label: Cell, values: Iterable[Cell]) -> Iterator[Row]:
    """Yield a row for each value; only the first has the label."""
    for place, value in enumerate(values):
        yield ("" if place else label, value)


def truncate_value_list(
    values: Sequence[Cell], most: int, *, verbose: bool, lines: int = 2
) -> list[Cell]:
    """Return the first values, cut after some lines, and a count of the rest; or all, whole."""
    if verbose:
        return [*values]
    left = len(values) - most
    more = [dimmed_text(f"… and {left} more (--verbose)")] if left > 0 else []
    return [*(cell_with_max_lines(value, lines) for value in values[:most]), *more]


def last_trial_start_or_end_event(state: StateJson) -> TimelineEntryJson | None:
    """Return the last moment that began or ended a trial; None if the story has none."""
    moments = reversed(state["story"])
    return next((each for each in moments if each["tag"] in _TURNING_POINTS), None)


def boot_set_if_last_trial_failed(state: StateJson) -> FailureJson | None:
    """Return the failed boot set if the last trial is the one that failed, or it was recalled."""
    if not state["condemned"]:
        return None
    failed: FailureJson = state["condemned"][-1]
    if state["rest_waits"]:
        return failed
    turn = last_trial_start_or_end_event(state)
    if failed["recalled"] or failed["in_soak"]:
        is_last = any(moment["at"] == failed["at"] for moment in state["story"])
        return failed if is_last and (not turn or turn["at"] <= failed["at"]) else None
    if turn:
        return failed if turn["tag"] == TimelineTag.FAILED else None
    return failed if state["phase"] in _AFTER_FAILURE else None


def rows_on_why_change_is_not_tried(
    state: StateJson, *, verbose: bool, lines: int = 3
) -> Iterator[Row]:
    """Yield why a change is not tried, unless it only waits."""
    refused = state["refused"]
    if (
        refused
        and not describe_wait_for_baseline(state)
        and not is_delayed_by_foreign_one_shot(state)
    ):
        reasons = [*refused["obstacles"], *refused["objections"]]
        label = "not tried" if state["pinned"] else "pre-check"
        yield from labeled_rows(
            label, truncate_value_list(reasons, 3, verbose=verbose, lines=lines)
        )


def probation_rows(state: StateJson) -> Iterator[Row]:
    """Yield until when the known-good is on probation, and what has happened in it."""
    if not (probation := state["probation"]):
        return
    until = f"until {format_month_day_time(probation['until'])} UTC"
    crashes, others = probation["crashes"], probation["abrupt_ends"] - probation["crashes"]
    counts = [
        f"{crashes} crash{'es' * (crashes > 1)}" if crashes else "",
        f"{others} unexplained reset{'s' * (others > 1)}" if others else "",
    ]
    if so_far := ", ".join(filter(None, counts)):
        yield "probation", warning_text(so_far, f"; {until}")
    else:
        yield "probation", f"{until}; no crash so far"


def second_trial_rows(state: StateJson, *, verbose: bool) -> Iterator[Row]:
    """Yield why the candidate is tried again, if it is."""
    second, lines = state["second_trial"], 2 * (not verbose)
    if second and not second["at"]:
        text = f"the first was inconclusive: {second['why']}"
        yield "2nd trial", cell_with_max_lines(text, lines)
    elif why := state["failed_before"]:
        cause = strip_count_of_other_findings(why).removeprefix("verdict worse: ")
        cells: list[Cell] = [
            cell_with_max_lines(warning_text("it has failed here before", f": {cause}"), lines)
        ]
        if reason := state["retried_with"]:
            cells.insert(0, f"it gets a new trial with {reason}")
        yield from labeled_rows("retry", cells)


def rehearsal_warning_rows(state: StateJson) -> Iterator[Row]:
    """Yield what a rehearsal has seen refused, while its kernel waits for a trial."""
    cautions = list_rehearsal_warnings(state) if state["phase"] == Phase.ARMED else []
    return labeled_rows(warning_text("caution"), truncate_value_list(cautions, 2, verbose=False))


def describe_package_run(command: str, user: str, at: str) -> str:
    """Return the package run that brought a change, to follow «came with»."""
    return f"{command}{f', by {user}' if user else ''}, {format_month_day_time(at)} UTC"


def text_if_in_cluster(state: StateJson, text: str) -> str:
    """Return a text about the Node object; empty on a host without Kubernetes."""
    cluster = state["cluster"]
    return text if cluster["waiting"] or cluster["cordoned"] is not None else ""


def label_after_drain(state: StateJson) -> str:
    """Return the label of a command that reboots; empty on a host without Kubernetes."""
    return text_if_in_cluster(state, "After the drain, run:")


def is_fit_for_pods(state: StateJson) -> bool:
    """Return whether the node is known to work, and has nothing to finish before an uncordon."""
    is_sound = state["verdict"] and state["verdict"]["outcome"] == Outcome.SOUND
    against = ("due_verdict", "broken", "wants_reboot", "half_installed")
    return state["phase"] in AT_REST and bool(is_sound) and not any(map(state.get, against))


def describe_cordon(state: StateJson) -> Cell:
    """Return who has cordoned the node, or that nobody has."""
    cluster = state["cluster"]
    if cluster["foreign_cordon"]:
        whose = cluster["whose_cordon"] or "cordoned by somebody else; left alone"
        if not is_fit_for_pods(state):
            whose = whose.partition("; «kubectl uncordon ")[0]
        word, blank, rest = whose.partition(" ")
        return warning_text(word, blank + rest)
    return warning_text("cordoned", " by trialboot") if cluster["cordoned"] else "not cordoned"


def observed_boot_rows(state: StateJson) -> Iterator[Row]:
    """Yield the result of the last changed boot."""
    if last := last_observed_boot(state):
        rest = f" {observed_boot_display_name(last)}, {format_month_day_time(last['at'])} UTC"
        yield "dry run", WOULD[last["result"]]._replace(rest=rest)


def manual_rollback_rows(state: StateJson, boot: ObservedBootJson) -> Iterator[Row]:
    """Yield the last kernel that worked, and how to boot it by hand."""
    good, entry = boot["good"]["release"], state["observed"]["entry"]
    if good == boot["release"]:
        yield "last good", f"{good} before this update, which observe mode kept no copy of"
        yield "fallback", "undo the update, and reboot"
        return
    yield "last good", good
    if entry:
        yield "fallback", f'reboot, and choose "{entry}" in the boot menu'
    else:
        yield "fallback", f"install {good} again: the boot menu no longer has it"
