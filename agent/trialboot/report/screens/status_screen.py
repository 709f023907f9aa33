"""Builds the screen of `trialboot status`."""

from collections.abc import Iterator, Mapping
from typing import Final

from trialboot.core.status_enums import Outcome, Phase, ProtectionLevel
from trialboot.core.timestamp import seconds_between
from trialboot.report.advice.blocked_drain_advice import read_blockers
from trialboot.report.advice.blocked_drain_text import describe_blocker
from trialboot.report.advice.headline_and_advice import choose_most_urgent_status
from trialboot.report.advice.package_run_advice import (
    describe_hung_package_run,
    describe_lack_of_room,
)
from trialboot.report.layout.screen_layout import (
    Block,
    Cell,
    SuggestedCommand,
    Table,
    cell_with_max_lines,
    dimmed_text,
    error_text,
    success_text,
    warning_text,
)
from trialboot.report.rows.board_news import warning_rows
from trialboot.report.rows.common_screen_rows import (
    ANSWERS,
    AT_REST,
    Row,
    boot_set_display_name,
    boot_set_if_last_trial_failed,
    check_label,
    describe_cordon,
    format_month_day_time,
    labeled_rows,
    observed_boot_rows,
    probation_rows,
    rehearsal_warning_rows,
    rows_on_why_change_is_not_tried,
    second_trial_rows,
    truncate_value_list,
)
from trialboot.report.rows.package_failure_rows import suspect_rows
from trialboot.report.rows.waiting_package_rows import describe_waiting_packages
from trialboot.report.screens.next_screen import failed_firmware_rows, summarize_next_boot
from trialboot.report.screens.screen_frame import Screen
from trialboot.report.state.monitoring_summary import format_duration, list_known_losses_of_state
from trialboot.report.state.next_boot import format_boot_set, is_same_boot_set
from trialboot.report.state.state_json_types import BootSetJson, StateJson, VerdictJson
from trialboot.report.state.verification_progress import VerifyProgress
from trialboot.report.state.why_boot_failed import (
    failure_reasons,
    is_change_to_blame,
    verdict_reasons_and_evidence,
)

_UNTESTED: Final = "untested: no container has started since the last package run"
_TO_BE_TESTED: Final = (
    "untested: this node asks for a reboot, as one of the first with its upgrade"
)
_MAX_REASONS: Final = 3
_NOTABLY_BEHIND: Final = 3600.0
"""Seconds after which a waiting update gets a row of its own."""
_TOLD_ABOVE: Final = {
    "fleet": "the update waits for the rollout board",
    "hold": "the update is on hold",
    "refused": "the update failed a pre-check",
    "obstacle": "this host cannot try the update",
    "doubt": "the update waits for its second trial",
    "failed": "the update was rolled back",
    "recalled": "the update is recalled",
}
"""The reasons for being behind whose details have rows of their own."""
_OTHERS_FIRST: Final = ("broken_nodes", "control_plane", "board_away", "storage", "packages")
"""The holds of a reboot that no other row tells of."""
_CHECK_LINES: Final = 13
"""The lines that a console of 24 has left for the checks of a trial."""


def build_status_screen(
    state: StateJson, progress: VerifyProgress | None = None, *, verbose: bool = False
) -> Screen:
    """Return how this node is, its facts as rows, the checks that are running, and what to do."""
    situation = choose_most_urgent_status(state, progress)
    # A running trial leaves the room to its checks.
    live = None if state["verdict"] or state["phase"] in AT_REST else progress
    is_full = verbose or live is None
    holds = [why for name, why in state["may_reboot"]["holds"].items() if name in _OTHERS_FIRST]
    waits = state["fleet"]["package_waits"] if state["fleet"] else []
    waiting = state["waiting_packages"] or {"packages": [], "steps": []}
    lost = list_known_losses_of_state(state)
    rows = [
        *_boot_set_rows(state, verbose=verbose),
        *(() if live else _verdict_rows(state, progress, verbose=verbose)),
        *(suspect_rows(state, verbose=verbose) if is_full else ()),
        *(_failed_boot_set_rows(state, verbose=verbose) if is_full else ()),
        *(_next_boot_and_obstacle_rows(state, verbose=verbose) if is_full else ()),
        *failed_firmware_rows(state),
        *rehearsal_warning_rows(state),
        *(_behind_rows(state, verbose=verbose) if is_full else ()),
        *labeled_rows("lost", truncate_value_list(lost, _MAX_REASONS, verbose=verbose)),
        *_accepted_loss_rows(state, verbose=verbose),
        *_cluster_rows(state, verbose=verbose),
        *_new_pod_rows(state),
        *_failing_application_rows(state),
        *(warning_rows(state, verbose=verbose) if is_full else ()),
        *labeled_rows("no reboot", [why for why in holds if why != situation.text]),
        *labeled_rows("no upgrade", [x["why"] for x in waits if x["what"] == "upgrade"]),
        *_skipped_upgrade_rows(state),
        *describe_waiting_packages(waiting["packages"] if is_full else (), verbose=verbose),
        *labeled_rows("drain", [*map(describe_blocker, read_blockers(state))]),
        *(_mode_and_protection_rows(state, verbose=verbose) if is_full else ()),
        *trouble_rows(state, verbose=verbose),
    ]
    body: list[Block] = [
        Table(rows),
        "",
        Table([*_check_result_rows(state, live, verbose=verbose)]),
    ]
    steps = (SuggestedCommand(x["command"], x["text"]) for x in waiting["steps"] if is_full)
    return Screen(situation.headline, body, [*situation.advice_blocks("trialboot status"), *steps])


def _new_pod_rows(state: StateJson) -> Iterator[Row]:
    if state["fleet"] and state["fleet"]["tests_new_pods"]:
        yield "new pods", _TO_BE_TESTED
    elif state["new_pods_untested"]:
        yield "new pods", _UNTESTED


def _failing_application_rows(state: StateJson) -> Iterator[Row]:
    """Yield what the alerts name, also if no update is blamed for it."""
    if state["fleet"] and (names := state["fleet"]["failing_applications"]):
        yield "failing", f"applications that have worked before: {', '.join(names)}"


def _skipped_upgrade_rows(state: StateJson) -> Iterator[Row]:
    if skipped := state["skipped_upgrade"]:
        at = format_month_day_time(skipped["at"])
        yield "skipped", f"the automatic upgrade, at {at}: {skipped['why']}"


def _boot_set_rows(state: StateJson, *, verbose: bool) -> Iterator[Row]:
    running, known_good = state["running"], state["known_good"]
    are_twins = (
        running and known_good and boot_set_display_name(state, running) != running["release"]
    )

    def format_name(boot_set: BootSetJson) -> str:
        return format_boot_set(boot_set) if verbose or are_twins else boot_set["release"]

    yield "running", format_name(running) if running else warning_text("not known")
    if known_good:
        yield (
            "known-good",
            format_name(known_good) + _format_pin_status_suffix(state, verbose=verbose),
        )
    else:
        yield "known-good", _describe_missing_known_good(state)
    yield from probation_rows(state)
    before = state["previous"]
    has_failed = any(is_same_boot_set(before, each) for each in state["condemned"])
    if before and not has_failed and (verbose or state["probation"]):
        yield "previous", f"{format_name(before)}, kept for a rollback"


def _format_pin_status_suffix(state: StateJson, *, verbose: bool) -> str:
    if not state["pinned"]:
        return ", not the boot loader's default"
    # If the menu is not understood, it is not known whether the loader sees the known-good.
    if not verbose or (state["next"] and state["next"]["loads"] is None):
        return ""
    if (probation := state["probation"]) and probation["guarded"]:
        return ", kept; the loader's default is the previous one"
    return ", kept, and the loader's default"


def _describe_missing_known_good(state: StateJson) -> Cell:
    if state["report_only"]:
        return warning_text("not known")
    if state["mode"] == "observe":
        return "none in observe mode"
    if state["next"] and state["next"]["wanted"] and not state["running"]:
        return warning_text("none yet", ": the next boot becomes it if its checks pass")
    return warning_text("none yet", ": this boot becomes it when its checks next pass")


def _verdict_rows(
    state: StateJson, progress: VerifyProgress | None, *, verbose: bool
) -> Iterator[Row]:
    verdict, due = state["verdict"], state["due_verdict"]
    if not verdict or (due and verdict["outcome"] == Outcome.SOUND):
        checks = progress.checks if progress else {}
        awaited = ", ".join(
            check_label(name) for name, (said, _) in checks.items() if said != "pass"
        )
        none = "none since the last package run or boot" if verdict else "none yet"
        yield "verdict", f"{none}; waiting for {awaited}" if awaited else none
        reasons = due["failing"] if due else []
        yield from labeled_rows(
            "so far", truncate_value_list(reasons, _MAX_REASONS, verbose=verbose)
        )
        return
    again = "; checking again" if state["verifying"] or due else ""
    if verdict["outcome"] == Outcome.SOUND:
        yield "verdict", success_text("sound", f": {format_passed_check_count(verdict)}{again}")
        reasons = undecided_check_reasons(verdict)
    else:
        failed = ", ".join(
            check_label(name) for name, said in verdict["checks"].items() if said == "fail"
        )
        word = error_text if verdict["outcome"] == Outcome.WORSE else warning_text
        yield "verdict", word(verdict["outcome"], f"{f': {failed}' if failed else ''}{again}")
        reasons = verdict_reasons_and_evidence(verdict)
    yield from labeled_rows("", truncate_value_list(reasons, _MAX_REASONS, verbose=verbose))


def format_passed_check_count(verdict: VerdictJson) -> str:
    """Return how many checks of a verdict passed."""
    passed = [*verdict["checks"].values()].count("pass")
    return f"{passed} check{'s' * (passed != 1)} passed"


def undecided_check_reasons(verdict: VerdictJson) -> list[str]:
    """Return what a sound verdict could not try."""
    return [reason for reasons in verdict["undecided"].values() for reason in reasons]


def _check_result_rows(
    state: StateJson, progress: VerifyProgress | None, *, verbose: bool
) -> Iterator[Row]:
    """Yield a row for each check, the worst first. Passing ones share a row if room is short."""
    verdict = state["verdict"]
    checks: Mapping[str, tuple[str, str]] = progress.checks if progress else {}
    if verdict and verbose and not state["due_verdict"]:
        idle = verdict["idle"]
        checks = {name: (said, "") for name, said in verdict["checks"].items() if name not in idle}
    passing = [name for name, (said, _) in checks.items() if said == "pass"]
    room = _CHECK_LINES - 2 * (len(checks) - len(passing))
    folded = passing[max(0, room - 1) :] if len(passing) > max(room, 1) and not verbose else []
    early = {"fail": warning_text("wait")} if progress and progress.is_in_grace_period else {}
    for answer, word in {**ANSWERS, **early}.items():
        for name, (said, reason) in checks.items():
            if said == answer and name not in folded:
                yield (
                    f"{check_label(name):<10}",
                    word,
                    cell_with_max_lines(reason, 0 if verbose else 2),
                )
    if folded:
        yield (
            f"{len(folded)} others",
            ANSWERS["pass"],
            cell_with_max_lines(", ".join(map(check_label, folded)), 1),
        )


def _failed_boot_set_rows(state: StateJson, *, verbose: bool) -> Iterator[Row]:
    """Yield the boot set of the last trial if it failed; with `verbose`, earlier ones too."""
    last, reasons = (
        boot_set_if_last_trial_failed(state),
        verdict_reasons_and_evidence(state["verdict"]),
    )
    for failed in state["condemned"] if verbose else filter(None, [last]):
        label = "failed" if is_change_to_blame(failed) else "not passed"
        yield (
            "recalled" if failed["recalled"] else label,
            f"{failed['release']}, {format_month_day_time(failed['at'])} UTC",
        )
        cause = failure_reasons(failed)[0]
        if cause not in reasons and failed["why"] != state["wants_reboot"]:
            yield "", cell_with_max_lines(cause, 0 if verbose else 2)
    yield from second_trial_rows(state, verbose=verbose)
    yield from observed_boot_rows(state)


def _behind_rows(state: StateJson, *, verbose: bool) -> Iterator[Row]:
    """Yield for how long this node has had an update that it does not run, and why."""
    if not (behind := state["behind"]):
        return
    seconds = seconds_between(behind["since"], state["at"])
    if verbose or seconds >= _NOTABLY_BEHIND:
        why = _TOLD_ABOVE.get(behind["reason"], behind["why"])
        cell = warning_text(format_duration(seconds), f": {why}")
        yield "behind", cell_with_max_lines(cell, 2 * (not verbose))


def _next_boot_and_obstacle_rows(state: StateJson, *, verbose: bool) -> Iterator[Row]:
    """Yield the next boot, and what keeps a change from being tried."""
    following = summarize_next_boot(state)
    # These reasons are in the headline, or have a row of their own.
    is_told = boot_set_if_last_trial_failed(state) or state["refused"] or state["hold"]
    is_plain = state["phase"] == Phase.TRIAL or (is_told and following.is_held_back)
    yield "next boot", following.boots
    if following.why and not is_plain:
        yield "", cell_with_max_lines(following.why, 3 * (not verbose))
    if outdated := state["next"] and state["next"]["outdated"]:
        yield "", warning_text("not up to date", f": {outdated}")
    yield from rows_on_why_change_is_not_tried(state, verbose=verbose)
    if hold := state["hold"]:
        until = f"until {format_month_day_time(hold['until'])} UTC: " if hold["until"] else ""
        yield "hold", f"{until}{hold['why']}"
    if drill := state["drill"]:
        yield "drill", drill["text"]
    elif drilled := state["drilled"]:
        word = success_text if drilled["survived"] else error_text
        yield "last drill", word(drilled["at"][:10], f": {drilled['text']}")


def _accepted_loss_rows(state: StateJson, *, verbose: bool) -> Iterator[Row]:
    losses = state["losses"]
    accepted = losses["accepted"] if losses else []
    return labeled_rows("accepted", truncate_value_list(accepted, _MAX_REASONS, verbose=verbose))


def _cluster_rows(state: StateJson, *, verbose: bool) -> Iterator[Row]:
    cluster = state["cluster"]
    # Until the node worker has run once, it is not known whether this host has a cluster.
    if cluster["waiting"] and (cluster["cordon_wished"] or cluster["cordoned"] is not None):
        wish = "the state of this boot"
        if cluster["cordon_wished"] or cluster["cordoned"]:
            wish = "the cordon" if cluster["cordon_wished"] else "the uncordon"
        yield "cluster", warning_text("waiting", f" for the API server to confirm {wish}")
    elif cluster["cordoned"] is not None:
        yield "cluster", describe_cordon(state)
        seen_at = cluster["seen_at"]  # empty before the first check
        if seen_at and (verbose or cluster["foreign_cordon"]):
            yield "", f"seen {format_month_day_time(seen_at)} UTC"


def _mode_and_protection_rows(state: StateJson, *, verbose: bool) -> Iterator[Row]:
    yield "mode", state["mode"]
    if not state["next"]:
        return
    protection = state["next"]["protection"]
    level, reasons = protection["level"], [*protection["reasons"], *protection["notes"]]
    if level == ProtectionLevel.FULL:
        yield "protection", success_text(level)
    else:
        word = error_text if level == ProtectionLevel.NONE else warning_text
        yield "protection", word(level, " (see «trialboot doctor»)")
    yield from labeled_rows("", reasons if verbose else ())
    kept = state["kept_entry"]
    if kept and not kept["ever_booted"]:
        yield "rollback", "never tested; «trialboot drill» tests it, with two reboots"
    elif kept and not kept["booted"]:
        yield "rollback", dimmed_text("not tested yet with this known-good")


def trouble_rows(state: StateJson, *, verbose: bool) -> Iterator[Row]:
    """Yield what is wrong with trialboot itself, the known-good or the packages."""
    damage = state["next"]["damage"] if state["next"] else []
    others = [text for text in state["trouble"] if not text.startswith("known-good: ")]
    hung = describe_hung_package_run(state)
    rows = {
        "record": [state["report_only"]] if state["report_only"] else [],
        "damage": damage,
        "packages": [row["what"] for row in state["half_installed"]] or [*filter(None, [hung])],
        "/boot": [*filter(None, [describe_lack_of_room(state)])],
        "trouble": others if damage else state["trouble"],
    }
    for label, texts in rows.items():
        yield from labeled_rows(
            error_text(label), truncate_value_list(texts, _MAX_REASONS, verbose=verbose, lines=5)
        )
