"""Formats verdicts and baselines for people."""

import errno
import os
from collections.abc import Iterator, Mapping
from typing import Final

from trialboot.core.baseline.baseline import (
    STABLE_SECONDS,
    Baseline,
    BaselineAmendments,
    apply_amendments,
    baseline_lines_with_subjects,
    find_unmatched_patterns,
    iter_baseline_items,
)
from trialboot.core.baseline.line_patterns import line_matches_any_pattern
from trialboot.core.basic_host_facts import Unknown, empty_if_unknown
from trialboot.core.checks.network.pings import (
    PingGroup,
    baseline_lines_for_pings,
    baseline_names_of_ping_groups,
)
from trialboot.core.failure_cause import sort_cause_first
from trialboot.core.status_enums import Outcome
from trialboot.core.update.change_summary import format_count
from trialboot.core.verdict import Check, CheckAnswer, Verdict, had_nothing_to_check
from trialboot.report.layout.screen_layout import Block, Headline, Table, TextColor, dimmed_text
from trialboot.report.rows.common_screen_rows import (
    ANSWERS,
    Row,
    check_label,
    labeled_rows,
    truncate_value_list,
)

NO_PERMISSION: Final = os.strerror(errno.EACCES)
_OUTCOMES: Final = {
    Outcome.SOUND: (TextColor.GOOD, "SOUND"),
    Outcome.WORSE: (TextColor.BAD, "WORSE"),
    Outcome.UNSURE: (TextColor.WARNING, "UNSURE"),
}
_MAX_REASONS: Final = 3


def render_verdict_screen(verdict: Verdict, *, verbose: bool = False) -> list[Block]:
    """Return the outcome, a row for each check with its reasons, and the evidence."""
    active = [check for check in verdict.checks if not had_nothing_to_check(check)]
    failed = sum(check.answer is CheckAnswer.FAIL for check in active)
    passed = sum(check.answer is CheckAnswer.PASS for check in active)
    count = f"{format_count(passed, 'check')} passed"
    if failed:
        count = f"{failed} of {format_count(len(active), 'check')} failed"
    checked = {text for check in verdict.checks for text in (*check.reasons, *check.notes)}
    reasons = () if verdict.outcome is Outcome.SOUND else verdict.reasons
    notes = [note for note in verdict.notes if note not in checked]
    idle = (
        [] if verbose else [check_label(c.name) for c in verdict.checks if had_nothing_to_check(c)]
    )
    ranked = sorted(active, key=lambda check: [*ANSWERS].index(check.answer))
    if verbose:
        ranked += filter(had_nothing_to_check, verdict.checks)
    cause = sort_cause_first([*reasons, *verdict.evidence])[:1] if failed > 1 else []
    rows = [
        *labeled_rows("cause", cause),
        *labeled_rows("reason", (reason for reason in reasons if reason not in checked)),
        *(row for check in ranked for row in _render_check_rows(check, verbose=verbose)),
        *labeled_rows("idle", [dimmed_text(", ".join(idle))] if idle else ()),
        *labeled_rows(
            "evidence", truncate_value_list(verdict.evidence, _MAX_REASONS, verbose=verbose)
        ),
        *labeled_rows("note", notes),
    ]
    return [Headline(*_OUTCOMES[verdict.outcome], count if active else ""), "", Table(rows)]


def _render_check_rows(check: Check, *, verbose: bool) -> Iterator[Row]:
    notes = [dimmed_text(f"note: {note}") for note in check.notes] if verbose else []
    reasons = truncate_value_list(
        sort_cause_first(check.reasons), _MAX_REASONS, verbose=verbose, lines=0
    )
    first, *others = [*reasons, *notes] or [""]
    yield (
        check_label(check.name),
        dimmed_text("idle") if had_nothing_to_check(check) else ANSWERS[check.answer],
        first,
    )
    yield from (("", "", other) for other in others)


def format_baseline_lines(
    baseline: Baseline | Unknown | None,
    amendments: BaselineAmendments,
    reached: tuple[str, ...] | Unknown | None = None,
    accepted: tuple[str, ...] = (),
) -> list[str]:
    """Return a line for each item of the baseline, in the syntax of the operator's file.

    `reached` is what answered the node's packets on the last sound boot. `accepted` are the
    patterns of the accepted losses.
    """
    if baseline is None:
        minutes = f"{STABLE_SECONDS / 60:.0f} minutes"
        return [
            "Nothing was learned yet. A baseline is learned from a sound verdict,",
            f"once the kubelet and the CNI's agents have run for {minutes}.",
        ]
    if isinstance(baseline, Unknown):
        if NO_PERMISSION in baseline.why:
            return ["Only root may read the baseline: run it with sudo."]
        return [
            f"The baseline cannot be read: {baseline.why}.",
            "«trialboot contract --forget» sets it aside; the next sound verdict learns another.",
        ]
    cni = baseline.cni
    known = {item.subject for item in iter_baseline_items(baseline)}
    added = [
        p
        for p in iter_baseline_items(apply_amendments(baseline, amendments))
        if p.subject not in known
    ]
    pings = baseline_lines_for_pings(empty_if_unknown(reached or ()))
    marks = {"ignored": amendments.ignore, "accepted": accepted, "pinned": amendments.pin}
    lines = [
        f"# learned {baseline.learned_at} in boot {baseline.boot}, kernel {baseline.kernel}",
        f"# CNI: {', '.join(cni.plugins) or 'no configuration seen'}",
        *(f"# image: {agent} {image}" for agent, image in cni.images),
        *(
            f"{line}{_format_mark(subject, marks)}"
            for subject, line in (*baseline_lines_with_subjects(baseline), *pings)
        ),
        *(f"{item.line}  (added)" for item in added),
    ]
    if isinstance(reached, Unknown):
        lines.append(f"# What answered this node's pings cannot be read: {reached.why}.")
    return lines


def _format_mark(subject: str, marks: Mapping[str, tuple[str, ...]]) -> str:
    """Return what the operator has changed about one baseline item."""
    found = (mark for mark, lines in marks.items() if line_matches_any_pattern(subject, lines))
    return next((f"  ({mark})" for mark in found), "")


def describe_unmatched_patterns(
    baseline: Baseline | Unknown | None, amendments: BaselineAmendments
) -> list[str]:
    """Return a warning for each pattern without effect. It is no error: nodes may share a file."""
    if not isinstance(baseline, Baseline):
        return []
    # Pings that are ignored are never sent, and so never learned.
    unmatched = find_unmatched_patterns(
        baseline, amendments, baseline_names_of_ping_groups(*PingGroup)
    )
    return [
        f"warning: «{pattern}» in «{key}» matches no line of this node's baseline"
        for key, pattern in unmatched
    ]
