"""Formats a diagnosis for tools, and lays out the screens of `doctor` and `arm`."""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any, Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.failure_cause import summarize_cause
from trialboot.core.protection.protection_level import is_below_minimum_protection
from trialboot.core.status_enums import Outcome, ProtectionLevel
from trialboot.core.trial.execution.observe_mode import ObservedBoot
from trialboot.features.doctor.rules import recoverable_failures
from trialboot.features.doctor.rules.diagnosis import Diagnosis
from trialboot.features.doctor.rules.facts_and_rows import ARM, DoctorRow, Severity, note
from trialboot.features.doctor.rules.recoverable_failures import (
    FailureRecovery,
    RecoveryAnswer,
    assess_recovery_per_failure,
)
from trialboot.report.advice.status_with_advice import WATCH
from trialboot.report.layout.screen_layout import (
    Block,
    Cell,
    Headline,
    SuggestedCommand,
    Table,
    TextColor,
    dimmed_text,
    error_text,
    success_text,
    warning_text,
)
from trialboot.report.rows.common_screen_rows import WOULD, Row

_ANSWERS: Final[Mapping[RecoveryAnswer, Cell]] = {
    RecoveryAnswer.YES: success_text("yes"),
    RecoveryAnswer.ONCE_ARMED: success_text("once armed"),
    RecoveryAnswer.PARTLY: warning_text("partly"),
    RecoveryAnswer.NO: error_text("NO"),
    RecoveryAnswer.UNKNOWN: warning_text("unknown"),
}
_UNSOUND: Final[Mapping[Outcome | None, str]] = {
    Outcome.WORSE: "this boot fails its checks",
    Outcome.UNSURE: "the checks cannot tell whether this boot works",
}
RISKY: Final = "it would not be safe on this host"
ACCEPT_RISKS: Final = SuggestedCommand(f"{ARM} --accept-risks", "To arm it anyway:")
_MAX_STOPPED: Final = 3
_MARKS: Final[Mapping[Severity, str]] = {
    Severity.BLOCKS: "problem",
    Severity.LOWERS: "warning",
    Severity.UNKNOWN: "unknown",
    Severity.NOTE: "hint",
    Severity.FINE: "ok",
}
"""Part of the JSON: never rename one."""
_COLORS: Final[Mapping[str, Callable[[str], Cell]]] = {
    "problem": error_text,
    "risk": error_text,
    "warning": warning_text,
    "unknown": warning_text,
    "hint": str,
    "ok": success_text,
}


def diagnosis_to_json(diagnosis: Diagnosis) -> dict[str, Any]:
    """Return a diagnosis as plain JSON values."""
    return {
        "level": "unknown" if isinstance(diagnosis.level, Unknown) else str(diagnosis.level),
        "reasons": list(diagnosis.reasons),
        "notes": list(diagnosis.notes),
        "as_root": diagnosis.as_root,
        "rows": [
            {
                "subject": row.subject,
                "state": str(row.severity),
                "found": row.found,
                "remedy": row.remedy,
            }
            for row in diagnosis.rows
        ],
        "failures": [
            {"failure": each.failure, "recovers": str(each.recovers), "next_step": each.next_step}
            for each in _assess_recovery(diagnosis)
        ],
        "findings": [
            {
                "mark": _choose_mark(row, diagnosis.risks),
                "subject": row.subject,
                "found": row.found,
                "remedy": row.remedy,
            }
            for row in _rows_for_short_screen(diagnosis)
            if row.severity is not Severity.FINE
        ],
    }


def _assess_recovery(diagnosis: Diagnosis) -> tuple[FailureRecovery, ...]:
    """Return the answer for each failure, also on a host whose screen has no such table."""
    answers = assess_recovery_per_failure(diagnosis.rows, is_armed=diagnosis.is_armed)
    if _can_host_recover(diagnosis):
        return answers
    answer = RecoveryAnswer.NO if diagnosis.blocking_rows else RecoveryAnswer.UNKNOWN
    return tuple(FailureRecovery(each.failure, answer) for each in answers)


def _choose_mark(row: DoctorRow, risks: Sequence[DoctorRow]) -> str:
    if row in risks:
        return "risk"
    return _MARKS[Severity.LOWERS if row.is_warning else row.severity]


def render_doctor_screen(diagnosis: Diagnosis, *, verbose: bool = False) -> list[Block]:
    """Return the screen of `doctor`: may I arm, what this host survives, and what to type."""
    headline, command = _headline_and_next_command(
        diagnosis, diagnosis.rows if verbose else _rows_for_short_screen(diagnosis)
    )
    body = _render_verbose_findings(diagnosis) if verbose else render_findings(diagnosis)
    return [headline, "", *body, "", command]


def _headline_and_next_command(
    diagnosis: Diagnosis, shown: Sequence[DoctorRow]
) -> tuple[Headline, Block]:
    """Return whether this host can be armed, and the command to type next, if there is one."""
    if not diagnosis.as_root and not diagnosis.blocking_rows:
        text = "only root can tell whether this host can be armed"
        return Headline(TextColor.WARNING, "UNKNOWN", text), SuggestedCommand(
            "sudo trialboot doctor"
        )
    obstacle, command = _arming_obstacle_and_command(diagnosis)
    obstacle = obstacle or _UNSOUND.get(diagnosis.outcome, "")
    if obstacle and diagnosis.is_armed:
        return Headline(TextColor.BAD, "NEEDS YOU", f"this host is armed, but {obstacle}"), command
    if obstacle:
        return Headline(TextColor.BAD, "NOT READY TO ARM", obstacle), command
    if diagnosis.is_armed:
        return _make_protection_level_headline(diagnosis, "ARMED", shown), ""
    if diagnosis.outcome is None:
        text = f"protection {diagnosis.level_once_armed}, but this boot is still being checked"
        return Headline(TextColor.WARNING, "WAITING", text), SuggestedCommand(WATCH, "More:")
    return _make_protection_level_headline(diagnosis, "READY TO ARM", shown), SuggestedCommand(ARM)


def _arming_obstacle_and_command(diagnosis: Diagnosis) -> tuple[str, Block]:
    """Return why `arm` would refuse, and the command that helps; empty if it would not."""
    level = diagnosis.level if diagnosis.is_armed else diagnosis.level_once_armed
    if diagnosis.blocking_rows:
        return "a failed trial could not be undone", ""
    if isinstance(level, Unknown):
        return "it is not known whether a failed trial could be undone", ""
    if diagnosis.is_invalid:
        return "the configuration has a mistake", SuggestedCommand("trialboot config --check")
    if not diagnosis.has_daemon:
        return "trialbootd does not answer", ""
    return _acceptable_obstacle_and_command(diagnosis, level)


def _acceptable_obstacle_and_command(
    diagnosis: Diagnosis, level: ProtectionLevel
) -> tuple[str, Block]:
    if diagnosis.risks:
        return RISKY, ""
    if is_below_minimum_protection(level, diagnosis.least):
        text = f"protection {level} is below boot.least_protection «{diagnosis.least}»"
        return text, command_to_lower_min_protection(level)
    return "", ""


def make_armed_host_headline(diagnosis: Diagnosis) -> Headline:
    """Return the first line for a host that is armed."""
    return _make_protection_level_headline(diagnosis, "ARMED", _rows_for_short_screen(diagnosis))


def command_to_lower_min_protection(level: ProtectionLevel) -> SuggestedCommand:
    """Return the command that lowers `boot.least_protection` to a level."""
    return SuggestedCommand(f"{ARM} --accept-protection {level}", "Or accept this level:")


def _make_protection_level_headline(
    diagnosis: Diagnosis, state: str, shown: Sequence[DoctorRow]
) -> Headline:
    """Return the first line for a host without an obstacle. It counts the warnings below it."""
    text = f"protection {diagnosis.level if diagnosis.is_armed else diagnosis.level_once_armed}"
    if count := sum(r.is_warning or r.severity is Severity.LOWERS for r in shown):
        return Headline(
            TextColor.WARNING, state, f"{text}, with {_format_count_with_noun(count, 'warning')}"
        )
    return Headline(TextColor.GOOD, state, text)


def render_findings(diagnosis: Diagnosis) -> list[Block]:
    """Return what the host recovers from, the rows that matter, and a count of the others."""
    shown, can_recover = _rows_for_short_screen(diagnosis), _can_host_recover(diagnosis)
    rows = diagnosis.rows
    passed = sum(row.severity is Severity.FINE for row in rows)
    others = len(diagnosis.notes) + sum(
        row.severity is not Severity.FINE
        for row in rows
        if row not in shown and not (can_recover and row.subject in recoverable_failures.SUBJECTS)
    )
    counts = f"{_format_count_with_noun(passed, 'check')} passed"
    if others:
        counts += (
            f", {_format_count_with_noun(others, 'hint' if can_recover else 'other finding')}"
        )
    return [
        _render_recovery_table(diagnosis, with_steps=True),
        "",
        _render_findings_table(shown, diagnosis.risks),
        *_render_long_commands(shown),
        "",
        _render_stopped_boots(diagnosis.stopped[:_MAX_STOPPED] if can_recover else (), lines=2),
        "",
        dimmed_text(f"{counts}: «trialboot doctor --verbose»"),
    ]


def _render_verbose_findings(diagnosis: Diagnosis) -> list[Block]:
    return [
        _render_recovery_table(diagnosis, with_steps=False),
        "",
        _render_findings_table(_all_rows_worst_first(diagnosis), diagnosis.risks),
        *_render_long_commands(diagnosis.rows),
        "",
        _render_stopped_boots(diagnosis.stopped, lines=0),
    ]


def _render_stopped_boots(boots: Sequence[ObservedBoot], *, lines: int) -> Table:
    rows: list[Row] = []
    for boot in boots:
        result = WOULD[boot.result]._replace(rest=f" {boot.target.boot_set.release}")
        rows += [(boot.at[:10], result), ("", summarize_cause(boot.reasons or [boot.why]))]
    return Table(rows, most=lines)


def _all_rows_worst_first(diagnosis: Diagnosis) -> list[DoctorRow]:
    """Return all rows, the worst first, with the boot loader's notes among the hints."""
    notes = (note(text, subject="boot loader") for text in diagnosis.notes)
    return sorted((*diagnosis.rows, *notes), key=lambda row: [*Severity].index(row.severity))


def _can_host_recover(diagnosis: Diagnosis) -> bool:
    return not diagnosis.blocking_rows and not isinstance(diagnosis.level, Unknown)


def _rows_for_short_screen(diagnosis: Diagnosis) -> list[DoctorRow]:
    """Return the rows that the short screen shows below the table of failures."""
    unknown = [r for r in diagnosis.rows if r.severity is Severity.UNKNOWN and diagnosis.as_root]
    if not _can_host_recover(diagnosis) or diagnosis.risks:
        # Most other findings follow from these, or can wait.
        causes = diagnosis.blocking_rows or diagnosis.risks or unknown[:1]
        return [*causes, *(row for row in diagnosis.rows if row.is_urgent)]
    return [
        row
        for row in diagnosis.rows
        if (row.is_prominent or _is_shown_unasked(row, unknown))
        and (diagnosis.is_armed or row.remedy != ARM)
    ]


def _is_shown_unasked(row: DoctorRow, unknown: Sequence[DoctorRow]) -> bool:
    is_in_table = row.subject in recoverable_failures.SUBJECTS
    return not is_in_table and (row.severity is Severity.LOWERS or row in unknown)


def _format_count_with_noun(number: int, noun: str) -> str:
    return f"{number} {noun}{'s' * (number != 1)}"


def _render_recovery_table(diagnosis: Diagnosis, *, with_steps: bool) -> Block:
    if not _can_host_recover(diagnosis):
        return ""
    rows = [
        (each.failure, _ANSWERS[each.recovers], each.next_step if with_steps else "")
        for each in assess_recovery_per_failure(diagnosis.rows, is_armed=diagnosis.is_armed)
    ]
    return Table(rows, header=("FAILURE", "RECOVERS", ""))


def _render_findings_table(rows: Iterable[DoctorRow], risks: Sequence[DoctorRow]) -> Table:
    cells: list[tuple[Cell, str]] = []
    for row in rows:
        mark = _choose_mark(row, risks)
        cells.append((_COLORS[mark](mark), f"{row.subject}: {row.found}"))
        if row.remedy and not row.label:
            cells.append(("", f"→ {row.remedy}"))
    return Table(cells)


def _render_long_commands(rows: Iterable[DoctorRow]) -> Iterator[Block]:
    for row in rows:
        yield from ("", SuggestedCommand(row.remedy, row.label)) if row.label else ()
