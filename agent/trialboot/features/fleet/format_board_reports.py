"""Formats the board's reports on an update, for `trialboot fleet` and `kubectl trialboot`."""

from collections.abc import Iterable, Mapping
from typing import Final

from trialboot.core.status_enums import BoardReportKind
from trialboot.core.timestamp import format_short_time
from trialboot.core.update.part import Part, PartKind, parse_part
from trialboot.report.layout.screen_layout import (
    Block,
    Cell,
    ColoredText,
    Table,
    error_text,
    success_text,
    warning_text,
)
from trialboot.report.state.state_json_types import BoardEntryJson, FleetJson

MAX_REPORTS: Final = 10
_WORDS: Final[Mapping[str, ColoredText]] = {
    BoardReportKind.WORSE: error_text("failed"),
    BoardReportKind.REFUSED: error_text("refused"),
    BoardReportKind.TRYING: warning_text("trying"),
    BoardReportKind.NEXT: warning_text("next"),
    BoardReportKind.SOUND: success_text("passed"),
}
_SPECIAL: Final[Mapping[str, ColoredText]] = {
    "in_doubt": warning_text("inconclusive"),
    "shared": warning_text("undecided"),
    "silent": error_text("not reporting"),
    "soaking": warning_text("soaking"),
    "idle": warning_text("no load"),
}
"""The words for the flags of a report. Older state files lack these keys."""
_WITH_DIGEST: Final = (PartKind.KERNEL, PartKind.FIRMWARE, PartKind.INITRD, PartKind.MODULES)
"""Parts whose text after the name only distinguishes builds."""


def format_update_part(part: str) -> str:
    """Return a part of an update in readable form."""
    found = parse_part(part)
    if found.merged:
        return f"{found.merged} changes of kind {found.kind}"
    return str(Part(found.kind, found.subject)) if found.kind in _WITH_DIGEST else part


def format_change(parts: Iterable[str]) -> str:
    """Return all parts of an update in readable form, the kernel first."""
    ordered = sorted(parts, key=lambda part: parse_part(part).kind is not PartKind.KERNEL)
    return ", ".join(map(format_update_part, ordered))


def render_reports_table(fleet: FleetJson) -> list[Block]:
    """Return a table of the reports in the state's `fleet`, and a count of those not listed."""
    listed = fleet["entries"][:MAX_REPORTS]
    if not listed:
        return ["  No node has reported on it."]
    rest = dict(fleet["counts"])
    for entry in listed:
        rest[entry["says"]] -= 1
    more = ", ".join(
        f"{count} {_WORDS[reported].word}" for reported, count in rest.items() if count
    )
    rows = [_render_report_row(entry, fleet) for entry in listed]
    return [Table(rows, ("NODE", "REPORT", "SINCE", ""), most=10), more and f"  … and {more}"]


def render_board_error_rows(mistakes: Iterable[str]) -> list[tuple[Cell, Cell]]:
    """Return a row of a table for each mistake on the board."""
    return [(error_text("mistake"), f"on the board, {text}") for text in mistakes]


def _render_report_row(entry: BoardEntryJson, fleet: FleetJson) -> tuple[Cell, ...]:
    word = next((word for key, word in _SPECIAL.items() if entry.get(key)), _WORDS[entry["says"]])
    remarks = _format_report_remarks(entry, fleet)
    return entry["node"], word, format_short_time(entry["at"]), remarks


def _format_report_remarks(entry: BoardEntryJson, fleet: FleetJson) -> str:
    """Return an entry's reason, and how its update or kind of node differs from ours."""
    shorter, longer = sorted((entry["like"], fleet["like"]), key=len)
    common = [part for part in fleet["changes"] if part in entry["changes"]]
    is_partial = bool(common) and len(common) < len(fleet["changes"])
    remarks = (
        entry["why"],
        f"only {format_change(common)}" if is_partial else "",
        "another node group" if not longer.startswith(shorter) else "",
    )
    return "; ".join(filter(None, remarks))
