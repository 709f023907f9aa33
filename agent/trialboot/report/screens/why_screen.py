"""Builds the screen of `trialboot why`: the last trial's cause, its result, and its timeline."""

import re
from collections.abc import Iterator, Mapping
from typing import Final

from trialboot.core.failure_cause import (
    extract_quoted_kernel_line,
    is_refused_probe,
    strip_count_of_other_findings,
)
from trialboot.core.status_enums import KnownGoodComparison, Outcome, Phase
from trialboot.core.timestamp import format_short_time
from trialboot.core.trial.timeline_tags import BLESSINGS, TimelineTag
from trialboot.report.advice.broken_node import describe_whether_cordoned
from trialboot.report.advice.headline_and_advice import choose_most_urgent_status
from trialboot.report.advice.repair_advice import RepairAdvice, list_advice_with_repair
from trialboot.report.advice.status_with_advice import (
    HELD,
    OBSERVING,
    OK,
    READY,
    RECOVERED,
    WAITING,
    WATCH,
    StatusWithAdvice,
)
from trialboot.report.layout.screen_layout import (
    Block,
    Cell,
    ColoredText,
    Table,
    TextColor,
    cell_with_max_lines,
    dimmed_text,
    error_text,
    success_text,
    warning_text,
)
from trialboot.report.rows.changed_package_rows import changed_package_rows
from trialboot.report.rows.common_screen_rows import (
    AT_REST,
    REST_IS_TRIED,
    Row,
    boot_set_display_name,
    boot_set_if_last_trial_failed,
    describe_cordon,
    describe_package_run,
    format_mm_ss,
    format_month_day_time,
    labeled_rows,
    last_trial_start_or_end_event,
    manual_rollback_rows,
    observed_boot_rows,
    probation_rows,
    rehearsal_warning_rows,
    rows_on_why_change_is_not_tried,
    second_trial_rows,
    truncate_value_list,
)
from trialboot.report.rows.package_failure_rows import package_failure_rows
from trialboot.report.screens.screen_frame import Screen
from trialboot.report.screens.status_screen import (
    format_passed_check_count,
    trouble_rows,
    undecided_check_reasons,
)
from trialboot.report.state.monitoring_summary import is_verdict_worse, list_known_losses_of_state
from trialboot.report.state.next_boot import is_same_boot_set
from trialboot.report.state.observe_mode import (
    describe_observed_boot,
    find_running_update_never_sound,
    last_observed_boot,
    observed_boot_failure_reasons,
)
from trialboot.report.state.state_json_types import (
    BlameJson,
    FailureJson,
    ObservedBootJson,
    StateJson,
    TimelineEntryJson,
)
from trialboot.report.state.verification_progress import VerifyProgress
from trialboot.report.state.why_boot_failed import (
    describe_retry_after_cni_upgrade,
    describe_what_ends_failure,
    failure_reasons,
    is_change_to_blame,
    verdict_reasons_and_evidence,
)

_MAX_MOMENTS: Final = 5
_NO_TRIAL: Final = "No trial has run on this host yet."
_STEPS: Final[Mapping[str, Cell]] = {
    TimelineTag.ARMED: "prepared",  # on screens, «armed» is only the mode
    TimelineTag.WITHDRAWN: "withdrawn",
    TimelineTag.POSTPONED: "postponed",
    TimelineTag.TRIAL: "trial",
    TimelineTag.UNSURE: warning_text("unsure"),
    TimelineTag.BLESSED: success_text("blessed"),
    TimelineTag.FAILED: error_text("failed"),
    TimelineTag.BLESSED_BY_HAND: success_text("blessed"),
    TimelineTag.RECOVERED: success_text("recovered"),
    TimelineTag.STRANDED: error_text("stranded"),
    TimelineTag.RETRY: "retry",
    TimelineTag.ALLOW: "allow",
    TimelineTag.GO_ALONE: "go-alone",
    TimelineTag.DRILL: "drill",
}
"""The word in the timeline for each tag of a moment."""
_NOISE: Final = re.compile(
    r"^The next boot |^verdict worse: |\.? \([0-9a-f]{12}\)(?=$|, for a )", re.DOTALL
)
"""What is past by now, repeats the step, or only `status --verbose` needs."""
_COMPARED: Final[Mapping[str | None, str]] = {
    KnownGoodComparison.DOUBTED: "the fault may lie elsewhere; the known-good will show that",
    KnownGoodComparison.NODE: "the known-good had the same fault, so the update is not to blame",
    KnownGoodComparison.ELSEWHERE: (
        "the known-good had the same fault; its cause may lie outside this node"
    ),
    KnownGoodComparison.OVER: "the known-good had the same fault, which is over now",
}


def build_why_screen(
    state: StateJson,
    progress: VerifyProgress | None = None,
    repair: RepairAdvice | None = None,
    *,
    verbose: bool = False,
) -> Screen:
    """Return the result of the last trial, its cause and what to do, and then its timeline."""
    situation, failed, turn = (
        choose_most_urgent_status(state, progress),
        boot_set_if_last_trial_failed(state),
        last_trial_start_or_end_event(state),
    )
    rows: list[Row] = []
    observed = last_observed_boot(state)
    if _is_fault_newer_than_last_trial(state):
        failed = observed = None
    if observed and (not turn or turn["at"] <= observed["at"]):
        return _build_observed_boot_screen(state, observed, situation, repair, verbose=verbose)
    if failed:
        situation = _with_failure_as_headline(situation, state, failed)
        rows += _failure_and_origin_rows(state, failed, situation, verbose=verbose)
        rows += changed_package_rows(
            state, verbose=verbose, is_beside_update=True, has_repair=bool(repair)
        )
    elif turn and (tag := turn["tag"]) in BLESSINGS and _is_calm(state, situation):
        how = "was blessed by hand" if tag == TimelineTag.BLESSED_BY_HAND else "passed its trial"
        name = boot_set_display_name(state, state["known_good"])
        situation = StatusWithAdvice(
            OK, f"{name} {how} at {format_month_day_time(turn['at'])} UTC"
        )
        rows += _passed_trial_rows(state, turn, verbose=verbose)
    else:
        rows += _main_cause_and_other_reason_rows(
            verdict_reasons_and_evidence(state["verdict"]), verbose=verbose
        )
        rows += changed_package_rows(
            state, verbose=verbose, is_beside_update=False, has_repair=bool(repair)
        )
    rows += [
        *package_failure_rows(state, verbose=verbose),
        *(repair.rows if repair else ()),
        *_crash_rows(state, verbose=verbose),
        *second_trial_rows(state, verbose=verbose),
        *rehearsal_warning_rows(state),
        *probation_rows(state),
        *_downtime_and_cordon_rows(state),
    ]
    if state["condemned"] and not failed:
        earlier = state["condemned"][-1]
        rows.append(
            (
                "earlier",
                f"{_describe_how_trial_ended(earlier['release'], earlier)} («trialboot history»)",
            )
        )
        if earlier["applies"] and (ends := _describe_what_gives_new_trial(state, earlier)):
            rows.append(("", f"it is tried again {ends}"))
    rows += [
        *rows_on_why_change_is_not_tried(state, verbose=verbose),
        *trouble_rows(state, verbose=verbose),
    ]
    advice = [*list_advice_with_repair(situation, repair)]
    if not state["story"]:
        return Screen(situation.headline, [_NO_TRIAL, "", Table(rows)], advice)
    lines = 0 if verbose else 1 if rows else 2
    return Screen(situation.headline, [Table(rows)], advice, [_timeline_table(state, lines)])


def _is_fault_newer_than_last_trial(state: StateJson) -> bool:
    """Return whether the node has a fault that no earlier trial explains."""
    came_later = state["was_sound"] and verdict_reasons_and_evidence(state["verdict"])
    is_at_rest = state["phase"] in AT_REST and not find_running_update_never_sound(state)
    return is_at_rest and bool(state["broken"] or came_later)


def _is_calm(state: StateJson, situation: StatusWithAdvice) -> bool:
    """Return whether the node is sound, lacks nothing, and waits at most for routine work."""
    if list_known_losses_of_state(state):
        return False
    verdict = state["verdict"]
    is_sound = state["phase"] == Phase.STEADY and verdict and verdict["outcome"] == Outcome.SOUND
    is_routine = situation.word == WAITING and situation.command == WATCH and not state["refused"]
    return situation.word == OK or bool(is_sound and is_routine)


def _build_observed_boot_screen(
    state: StateJson,
    boot: ObservedBootJson,
    situation: StatusWithAdvice,
    repair: RepairAdvice | None,
    *,
    verbose: bool,
) -> Screen:
    """Return what an armed node would have done with the last changed boot, and why."""
    is_broken = find_running_update_never_sound(state)
    if situation.word == OBSERVING:
        situation = situation._replace(text=describe_observed_boot(boot))
    # A fault that came later is not blamed on the change.
    later = [] if is_broken else verdict_reasons_and_evidence(state["verdict"])
    rows = [
        *labeled_rows("now", truncate_value_list(later, 2, verbose=verbose)),
        *_main_cause_and_other_reason_rows(observed_boot_failure_reasons(boot), verbose=verbose),
        *observed_boot_rows(state),
        *(
            [("", "inconclusive, so a second trial would have followed")]
            if boot["in_doubt"]
            else ()
        ),
        *_package_change_rows(boot, situation, verbose=verbose),
        *(manual_rollback_rows(state, boot) if is_broken else ()),
        *package_failure_rows(state, verbose=verbose),
        *(repair.rows if repair else ()),
        *_crash_rows(state, verbose=verbose),
        *rows_on_why_change_is_not_tried(state, verbose=verbose),
        *trouble_rows(state, verbose=verbose),
    ]
    return Screen(situation.headline, [Table(rows)], [*list_advice_with_repair(situation, repair)])


def _with_failure_as_headline(
    situation: StatusWithAdvice, state: StateJson, failed: FailureJson
) -> StatusWithAdvice:
    """Return the situation with the failure as its subject."""
    word = RECOVERED if situation.word in {OK, READY, OBSERVING, HELD} else situation.word
    return situation._replace(
        word=word, text=_describe_how_trial_ended(boot_set_display_name(state, failed), failed)
    )


def _describe_how_trial_ended(name: str, failed: FailureJson) -> str:
    at = f"{format_month_day_time(failed['at'])} UTC"
    if failed["recalled"]:
        return f"{name} was recalled at {at}"
    return (
        f"{name} failed at {at}" if is_change_to_blame(failed) else f"{name} did not pass at {at}"
    )


def _failure_and_origin_rows(
    state: StateJson, failed: FailureJson, situation: StatusWithAdvice, *, verbose: bool
) -> Iterator[Row]:
    """Yield a failure with either what earns it a new trial or how to remove its kernel."""
    brought = state["brought"]
    removal = brought["undo"] if brought and brought["removes_kernel"] else None
    is_removed = situation.command == removal
    yield from _failed_trial_rows(state, failed, is_removed=is_removed, verbose=verbose)
    may_undo = not _is_new_trial_promised(state, failed, removal)
    yield from _package_change_rows(state, situation, may_undo=may_undo, verbose=verbose)


def _is_new_trial_promised(state: StateJson, failed: FailureJson, removal: str | None) -> bool:
    """Return whether the screen announces a trial that advice on undoing would contradict."""
    if state["rest_waits"] or failed["caused_by_verifier"]:
        return True
    differences = state["differences"]
    items = (
        failed["in_doubt"],
        describe_retry_after_cni_upgrade(failed["depends_on"]),
        differences and differences["undo"],  # the kernel is tried without an argument
    )
    return bool(removal) and any(items)


def _failed_trial_rows(
    state: StateJson, failed: FailureJson, *, is_removed: bool, verbose: bool
) -> Iterator[Row]:
    reasons = failure_reasons(failed)
    yield from _main_cause_and_other_reason_rows(reasons, verbose=verbose)
    yield "result", _describe_rollback_result(state)
    if state["rest_waits"]:
        yield "next", REST_IS_TRIED
    elif not is_removed and (ends := _describe_what_gives_new_trial(state, failed)):
        yield "new trial", ends
    if compared := _COMPARED.get(failed["control"]):
        yield "compared", compared
    if _is_known_good_running(state):
        own = [why for why in verdict_reasons_and_evidence(state["verdict"]) if why not in reasons]
        yield from labeled_rows("now", truncate_value_list(own, 1, verbose=verbose))


def _describe_what_gives_new_trial(state: StateJson, failed: FailureJson) -> str:
    return describe_what_ends_failure(failed) if state["mode"] == "armed" else ""


def _main_cause_and_other_reason_rows(reasons: list[str], *, verbose: bool) -> Iterator[Row]:
    """Yield the cause, which is never cut, and the first of the other findings."""
    yield from labeled_rows(ColoredText(TextColor.STRONG, "cause"), reasons[:1])
    others = [
        why
        for why in reasons[1:]
        if not (extract_quoted_kernel_line(why) or is_refused_probe(why))
    ]
    yield from labeled_rows("also", truncate_value_list(others, 1, verbose=verbose, lines=1))
    probes = [why.removeprefix("load test: ") for why in reasons[1:] if is_refused_probe(why)]
    yield from labeled_rows("load test", truncate_value_list(probes, 1, verbose=verbose, lines=3))
    quotes = list(filter(None, map(extract_quoted_kernel_line, reasons[1:])))
    yield from labeled_rows("kernel log", truncate_value_list(quotes, 1, verbose=verbose))


def _is_known_good_running(state: StateJson) -> bool:
    return is_same_boot_set(state["known_good"], state["running"])


def _describe_rollback_result(state: StateJson) -> Cell:
    """Return what trialboot has done about a failure, and how far that has got."""
    name, verdict = boot_set_display_name(state, state["known_good"]), state["verdict"]
    if not state["known_good"]:
        return error_text("no rollback", ": there is no known-good")
    if not _is_known_good_running(state):
        if state["phase"] == Phase.STRANDED:
            stays = describe_whether_cordoned(state)
            return error_text("no rollback", f": {name} does not run{stays}")
        return warning_text("rollback pending", f": {name} boots next")
    if not verdict:
        return warning_text("rolled back", f" to {name}, which is being checked")
    if verdict["outcome"] == Outcome.SOUND:
        return success_text("rolled back", f" to {name}, which is sound")
    how = "fails too" if verdict["outcome"] == Outcome.WORSE else "did not pass"
    return error_text("rolled back", f" to {name}, which {how}")


def _package_change_rows(
    blame: BlameJson, situation: StatusWithAdvice, *, may_undo: bool = True, verbose: bool
) -> Iterator[Row]:
    """Yield what differed, what brought it and what undoes it."""
    todo = f"{situation.todo} {situation.command}"
    differences = blame["differences"] or {"names": [], "undo": "", "only_kernel": False}
    names = differences["names"]
    if verbose or not differences["only_kernel"]:  # the headline has that
        yield from labeled_rows("changed", truncate_value_list(names, 3, verbose=verbose))
    undo = [differences["undo"]] if differences["undo"] not in todo else []
    if brought := blame["brought"]:
        command = brought["command"] or brought["manager"]
        run = describe_package_run(command, brought["user"], brought["time"])
        yield "came with", cell_with_max_lines(run, 2 * (not verbose))
        if earlier := brought["earlier_runs"]:
            yield "", f"and {earlier} earlier package run{'s' * (earlier > 1)}"
    # Commands without their advice would stop kernel updates.
    if brought and brought["advice"]:
        is_due = brought["undo"] in brought["advice"] and brought["undo"] not in todo
        undo += [f"«{brought['undo']}»"] if brought["undo"] and (verbose or is_due) else []
    yield from labeled_rows("undo", undo if may_undo else ())
    if verbose and brought and brought["advice"] and brought["hold"]:
        yield "hold", f"«{brought['hold']}»"


def _passed_trial_rows(
    state: StateJson, blessed: TimelineEntryJson, *, verbose: bool
) -> Iterator[Row]:
    yield "result", "it is the known-good"
    # Later verdicts of this boot replace that of the trial, and a later boot's is not about it.
    if blessed["boot"] == state["boot"] and state["verdict"]:
        untried = truncate_value_list(
            undecided_check_reasons(state["verdict"]), 3, verbose=verbose
        )
        yield from labeled_rows(
            "now", [success_text("sound", f": {format_passed_check_count(state['verdict'])}")]
        )
        yield from labeled_rows("", untried)


def _crash_rows(state: StateJson, *, verbose: bool) -> Iterator[Row]:
    """Yield the last crash with its first lines, if it happened since the story began."""
    last = state["crashes"]["last"]
    if not last or (state["story"] and last["at"] < state["story"][0]["at"]):
        return
    how = "a panic" if last["how"] == "panic" else "a reset by the watchdog"
    yield (
        "last crash",
        (
            f"{how} of {last['release'] or 'an unknown kernel'}, "
            f"{format_month_day_time(last['at'])} UTC"
        ),
    )
    yield from labeled_rows("", truncate_value_list(last["lines"], 3, verbose=verbose, lines=1))


def _downtime_and_cordon_rows(state: StateJson) -> Iterator[Row]:
    seconds = state["out_of_service_seconds"]
    if seconds is not None:
        yield (
            "downtime",
            f"{format_mm_ss(seconds)} minutes, from the reboot to the uncordon",
        )
    cluster = state["cluster"]
    is_worse = state["phase"] in AT_REST and is_verdict_worse(state)
    has_fault = state["phase"] == Phase.STRANDED or state["broken"] or is_worse
    if cluster["foreign_cordon"] or (has_fault and cluster["cordoned"] is not None):
        yield "cluster", describe_cordon(state)


def _timeline_table(state: StateJson, lines: int) -> Block:
    """Return the last moments, each cut after `lines`; with 0, all moments, whole."""
    rows: list[Row] = []
    for moment in state["story"][-_MAX_MOMENTS if lines else 0 :]:
        tag, rest = moment["tag"], moment["text"].partition(": ")[2]
        step, text = (_STEPS[tag], rest) if tag in _STEPS else ("", moment["text"])
        if (
            tag == TimelineTag.FAILED
            and state["condemned"]
            and not is_change_to_blame(state["condemned"][-1])
        ):
            step = warning_text("ended")
        rows.append(
            (
                dimmed_text(format_short_time(moment["at"])),
                step,
                _NOISE.sub("", strip_count_of_other_findings(text)),
            )
        )
    if not any(step for _, step, _ in rows):
        rows = [(at, text) for at, _, text in rows]
    return Table(rows, most=lines)
