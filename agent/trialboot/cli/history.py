"""Implements `trialboot history`: past boots, and how long they took by kernel."""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from datetime import datetime, timedelta
from statistics import median
from typing import Any, Final

from trialboot.cli.terminal import print_json, print_screen
from trialboot.cli.verdict_screen import NO_PERMISSION
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import HostError
from trialboot.core.failure_cause import sort_cause_first
from trialboot.core.status_enums import Outcome, phase_display_name
from trialboot.core.timestamp import Timestamp
from trialboot.core.trial.how_boots_ended import BootEnd, BootEndKind
from trialboot.core.update.change_summary import format_count
from trialboot.features.history.history_file import read_history, read_package_runs
from trialboot.features.history.rules.boots import BootResult, History, PastBoot
from trialboot.features.history.rules.past_trial import last_unsound_verdict
from trialboot.features.history.timeline import TONES
from trialboot.host.host import Host
from trialboot.records import duration_and_counter_records, next_and_past_boot_records
from trialboot.report.layout.screen_layout import Block, ColoredText, Headline, Table, TextColor
from trialboot.report.rows.common_screen_rows import WOULD, Row, format_mm_ss
from trialboot.report.state.observe_mode import PENDING, observed_boot_failure_reasons
from trialboot.report.state.state_json_types import ObservedBootJson
from trialboot.report.to_json.probation_and_crashes_json import boot_end_to_json
from trialboot.report.to_json.state_json import observed_boot_to_json

DIGITS: Final = 4
"""The minimum number of boot id digits shown; `trialboot report --boot` accepts them."""
_RECENT: Final = timedelta(days=300)
"""Younger boots are shown with the time of day, older ones with the year."""
_TONES: Final = {"good": TextColor.GOOD, "bad": TextColor.BAD, "open": TextColor.WARNING}
EMPTY: Final = "No boot is recorded yet: that happens with its first verdict."


def history_command(host: Host, *, as_json: bool) -> int:
    """Print the history of this node. Raises `HostError` if it cannot be read."""
    boots = read_history_or_raise(host)
    record, runs = next_and_past_boot_records.load_boot_ends(host), read_package_runs(host)
    ends = record.ends[::-1] if record else ()
    observed = [
        observed_boot_to_json(each, runs)
        for each in duration_and_counter_records.load_observed_boots(host).boots
    ]
    if as_json:
        more = {"ends": [*map(boot_end_to_json, ends)], "observed": observed[::-1]}
        print_json({**history_to_json(boots), **more})
    else:
        print_screen(render_history_screen(boots, host.now(), observed, ends))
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


def render_history_screen(
    boots: History,
    now: datetime,
    observed: Sequence[ObservedBootJson] = (),
    ends: Sequence[BootEnd] = (),
) -> list[Block]:
    """Return the boots, the newest first, their duration by kernel, and those that crashed."""
    if not boots:
        return [EMPTY, "", *_render_abrupt_ends(ends, now)]
    digits, failed = _shortest_unique_id_length(boots), sum(bool(b.condemned_at) for b in boots)
    trials = format_count(sum(past.trial for past in boots), "trial")
    text = f"{format_count(len(boots), 'boot')}, {trials}, {failed} rolled back"
    results = {each["boot"]: each for each in observed if each["result"] != PENDING}
    rows = [
        row
        for past in reversed(boots)
        for row in _boot_rows(past, results.get(past.boot), now, digits)
    ]
    times = [
        (release, str(len(seconds)), format_mm_ss(median(seconds)))
        for release, seconds in _group_boot_durations_by_kernel(boots).items()
    ]
    return [
        Headline(TextColor.PLAIN, "HISTORY", text),
        "",
        Table(rows, header=("STARTED UTC", "BOOT", "KERNEL", "TOOK", "RESULT"), most=2),
        "",
        Table(times, header=("KERNEL", "BOOTS", "MEDIAN TO VERDICT")) if times else "",
        "",
        *_render_abrupt_ends(ends, now),
    ]


def _boot_rows(
    past: PastBoot, observed: ObservedBootJson | None, now: datetime, digits: int
) -> Iterator[Row]:
    """Yield the row of a boot, and below it what went wrong and for how long the node was away."""
    kind = " (trial)" if past.trial and past.end is not BootResult.ON_TRIAL else ""
    result = ColoredText(_TONES[TONES[past.end]], phase_display_name(past.end), kind)
    yield (
        _format_start_time(past.at, now),
        past.boot[:digits] or "-",
        past.release,
        "-" if past.seconds is None else format_mm_ss(past.seconds),
        WOULD[observed["result"]] if observed else result,
    )
    causes = observed_boot_failure_reasons(observed) if observed else []
    if cause := causes[0] if causes else _describe_trouble(past):
        yield "", cause
    if past.away is not None:
        yield "", f"back in service {format_mm_ss(past.away)} minutes after the trial's reboot"


def _render_abrupt_ends(ends: Sequence[BootEnd], now: datetime) -> list[Block]:
    rows = [
        (
            _format_start_time(end.at, now),
            end.boot[:DIGITS] or "-",
            end.release,
            f"{end.how}{', in a drill' if end.on_purpose else ''}",
        )
        for end in ends
        if end.how is not BootEndKind.ORDERLY
    ]
    title = f"{len(rows)} of {format_count(len(ends), 'boot')} ended without a shutdown:"
    return [title, Table(rows)] if rows else []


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


def _describe_trouble(past: PastBoot) -> str:
    """Return why a boot failed, what was wrong in it for a while, or its drill; often empty."""
    if past.why:
        return past.why.removeprefix(f"{past.release} ")
    if (bad := last_unsound_verdict(past)) is None:
        return past.drill
    cause = "".join(sort_cause_first((*bad.reasons, *bad.evidence))[:1])
    has_ended = past.verdicts[-1].verdict.outcome is Outcome.SOUND
    return f"{bad.outcome} before: {cause}" if has_ended else cause


def _group_boot_durations_by_kernel(boots: History) -> Mapping[str, Sequence[float]]:
    """Return the boot durations by kernel, starting with the kernel of the newest boot."""
    found: defaultdict[str, list[float]] = defaultdict(list)
    for past in reversed(boots):
        if past.seconds is not None:
            found[past.release].append(past.seconds)
    return found
