"""Implements `trialboot history`: past boots, a line each, and how long they took by kernel."""

import sys
from collections import defaultdict
from collections.abc import Mapping, Sequence
from datetime import datetime, timedelta
from statistics import median
from typing import Any, Final

from trialboot.cli.terminal import print_text_or_json, terminal_width
from trialboot.cli.verdict_report import NO_PERMISSION
from trialboot.core.errors import HostError
from trialboot.core.facts import Unknown
from trialboot.core.timestamp import Timestamp
from trialboot.core.trial.boot_end import BootEnd, Ending
from trialboot.core.words import Outcome, phase_display_name
from trialboot.features.history.history_file import read_history
from trialboot.features.history.rules.boots import History, PastBoot
from trialboot.features.history.rules.past_trial import last_unsound_verdict
from trialboot.host.door import Host
from trialboot.report.crashes import boot_end_to_json
from trialboot.writers import store

NARROWEST: Final = 80
DIGITS: Final = 4
"""The minimum number of boot id digits shown; `trialboot report --boot` accepts them."""
_LONGEST_KERNEL: Final = 18
"""Columns for the name of a kernel; a wide terminal has more."""
_RECENT: Final = timedelta(days=300)
"""Younger boots are shown with the time of day, older ones with the year."""
_AWAY: Final = "Out of service for a trial, until the uncordon in this boot, in minutes:"
EMPTY: Final = "No boot is recorded yet: that happens with its first verdict."


def history_command(host: Host, *, as_json: bool) -> int:
    """Print the history of this node. Raises `HostError` if it cannot be read."""
    boots = read_history_or_raise(host)
    lines = format_history_lines(boots, host.now(), max(terminal_width(sys.stdout), NARROWEST))
    record = store.load_boot_ends(host)
    ends = record.ends[::-1] if record else ()
    values = {**history_to_json(boots), "ends": [boot_end_to_json(end) for end in ends]}
    print_text_or_json(
        [*lines, *format_abrupt_end_lines(ends, host.now())], values, for_tools=as_json
    )
    return 0


def read_history_or_raise(host: Host) -> History:
    """Return the history. Raises `HostError` that says what to do."""
    boots = read_history(host)
    if isinstance(boots, Unknown) and NO_PERMISSION in boots.why:
        raise HostError("only root may read the history: run it with sudo")
    if isinstance(boots, Unknown):
        why = "trialbootd sets it aside at the next event, and begins a new one"
        raise HostError(f"the history cannot be read: {boots.why}; {why}")
    return boots


def history_to_json(boots: History) -> dict[str, Any]:
    """Return the history as plain JSON values, the newest boot first."""
    return {
        "boots": [_boot_to_json(past) for past in reversed(boots)],
        "boot_times": [
            {"release": release, "boots": len(seconds), "median_seconds": median(seconds)}
            for release, seconds in _group_boot_durations_by_kernel(boots).items()
        ],
    }


def _boot_to_json(past: PastBoot) -> dict[str, Any]:
    return {
        "boot": past.boot,
        "at": past.at,
        "release": past.release,
        "boot_duration_seconds": past.seconds,
        "out_of_service_seconds": past.away,
        "trial": past.trial,
        "summary": past.summary,
        "end": str(past.end),
        "why": past.why,
        "drill": past.drill,
        "verdicts": [
            {
                "at": judged.at,
                "outcome": str(judged.verdict.outcome),
                "reasons": list(judged.verdict.reasons),
                "evidence": list(judged.verdict.evidence),
            }
            for judged in past.verdicts
        ],
        "story": [{"at": m.at, "boot": m.boot, "text": m.text} for m in past.story],
    }


def format_history_lines(boots: History, now: datetime, width: int) -> list[str]:
    """Return a line for each boot, the newest first, then how long they took by kernel."""
    if not boots:
        return [EMPTY]
    digits = _shortest_unique_id_length(boots)
    head = ("started UTC", "boot", "kernel", "took", "trial", "end", "why")
    rows = [head, *(_format_boot_row(past, now, digits, width) for past in reversed(boots))]
    widths = [max(len(row[column]) for row in rows) for column in range(len(head) - 1)]
    lines = [
        " ".join([*(cell.ljust(wide) for cell, wide in zip(row, widths, strict=False)), row[-1]])
        for row in rows
    ]
    away = [
        f"  {_format_start_time(past.at, now)}  {past.boot[:digits]}  "
        f"{_format_minutes_seconds(past.away)}"
        for past in reversed(boots)
        if past.away is not None
    ]
    return [
        *(_truncate_at_word(line.rstrip(), width) for line in lines),
        *_format_boot_duration_lines(boots),
        *(["", _AWAY, *away] if away else []),
    ]


def format_abrupt_end_lines(ends: Sequence[BootEnd], now: datetime) -> list[str]:
    """Return a line for each boot that ended without a shutdown, and the number of the others."""
    if not ends:
        return []
    abrupt = [end for end in ends if end.how is not Ending.ORDERLY]
    orderly = f"Of the last {len(ends)} boots, {len(ends) - len(abrupt)} ended with a shutdown"
    rows = (
        f"  {_format_start_time(end.at, now)}  {end.boot[:DIGITS] or '-':{DIGITS}}  {end.release} "
        f" {end.how}"
        f"{', in a drill' if end.on_purpose else ''}"
        for end in abrupt
    )
    return ["", f"{orderly}; the others:" if abrupt else f"{orderly}.", *rows]


def _format_boot_row(past: PastBoot, now: datetime, digits: int, width: int) -> tuple[str, ...]:
    return (
        _format_start_time(past.at, now),
        past.boot[:digits] or "-",
        _truncate_at_word(past.release, max(_LONGEST_KERNEL, width // 7)),
        _format_minutes_seconds(past.seconds).rjust(len("took")),
        "trial" if past.trial else "",
        phase_display_name(past.end),
        _first_reason_for_boot_outcome(past),
    )


def _shortest_unique_id_length(boots: History) -> int:
    ids = {past.boot for past in boots}
    lengths = range(DIGITS, max(map(len, ids)) + 1)
    return next((n for n in lengths if len({each[:n] for each in ids}) == len(ids)), DIGITS)


def _format_start_time(at: Timestamp, now: datetime) -> str:
    """Return a time in UTC as `ls --time-style=iso` does."""
    day, _, time = at.partition("T")
    try:
        is_recent = now - datetime.fromisoformat(at.replace("Z", "+00:00")) < _RECENT
    except (ValueError, TypeError):  # a damaged record, or a time without a zone
        return at[:10]
    return f"{day[5:]} {time[:5]}" if is_recent else day


def _format_minutes_seconds(seconds: float | None) -> str:
    return "-" if seconds is None else f"{int(seconds) // 60}:{int(seconds) % 60:02}"


def _truncate_at_word(text: str, width: int) -> str:
    """Cut a text after the last whole word that fits; a single long word is cut in the middle."""
    if len(text) <= width:
        return text
    words, _, rest = text[: width - 1].rpartition(" ")
    return f"{words} …" if words.strip() and rest else f"{text[: width - 1]}…"


def _first_reason_for_boot_outcome(past: PastBoot) -> str:
    """Return the first reason for the end of a boot, or for what was wrong in it before."""
    if past.why:
        return past.why.removeprefix(f"{past.release} ")
    if not past.verdicts:
        return ""
    last, bad = past.verdicts[-1].verdict, last_unsound_verdict(past)
    if past.drill and bad is None:
        return past.drill
    reason = "".join((bad or last).reasons[:1])
    return f"{bad.outcome} before: {reason}" if bad and last.outcome is Outcome.SOUND else reason


def _format_boot_duration_lines(boots: History) -> Sequence[str]:
    by_kernel = _group_boot_durations_by_kernel(boots)
    if not by_kernel:
        return []
    wide = max(map(len, by_kernel))
    lines = ["", "From power-on to the first verdict, in minutes:"]
    for release, seconds in by_kernel.items():
        number = f"{len(seconds)} boot{'' if len(seconds) == 1 else 's'}"
        lines.append(
            f"  {release.ljust(wide)}  median {_format_minutes_seconds(median(seconds))} "
            f"of {number}"
        )
    return lines


def _group_boot_durations_by_kernel(boots: History) -> Mapping[str, Sequence[float]]:
    """Return the boot durations by kernel, starting with the kernel of the newest boot."""
    found: defaultdict[str, list[float]] = defaultdict(list)
    for past in reversed(boots):
        if past.seconds is not None:
            found[past.release].append(past.seconds)
    return found
