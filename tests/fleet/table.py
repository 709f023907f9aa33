"""Plays many years, and sums them up as a table."""

from collections.abc import Iterable, Iterator, Sequence
from math import ceil, inf
from typing import Final

from tests.fleet.agenda import DAY, WEEK
from tests.fleet.faults import Fault
from tests.fleet.rebooters import SUNDAY, WITH_WINDOW, Rebooter
from tests.fleet.year import IN_DOUBT, STRAY, WITH_PROOF, Fate, Report, Year, draw_plans

_ROW: Final = "{:>5} {:17}{:>6}{:>12}{:>7}{:>8}{:>7}{:>9}{:>9}{:>8}"
HEAD: Final = "\n".join(
    (
        _ROW.format("", "", "", "stopped by", "by", "days:", "", "", "", "silent"),
        _ROW.format(
            "nodes",
            "who reboots",
            "years",
            "1 accident",
            "more",
            "median",
            "95 %",
            "windows",
            "trials",
            "days",
        ),
    )
)
NOTES: Final = """\
All is simulated. Stopped: good updates that needed a person, of those that met one accident at
most, and of those that met more. Days: until a good kernel or a later one ran on all nodes.
Windows: the same for 95 % of those without an accident / of all.
Trials: the most of a kernel that fails conclusively / inconclusively / only under load. Silent
days: behind without an alert."""


def play_year(nodes: int, rebooter: Rebooter, seed: int) -> Report:
    return Year(nodes, rebooter, seed).run(list(draw_plans(seed, nodes)), STRAY)


def broken_laws(report: Report) -> Iterator[str]:
    """Yield what must not happen in any year whose last update is good."""
    if report.left_behind:
        yield f"the last update does not reach {', '.join(report.left_behind[:3])}"
    if report.overlaps:
        yield f"{report.overlaps} times a server went down while another was not back"
    if report.silent_days > 14:
        yield f"a node was behind for {report.silent_days:.0f} days without an alert"
    for fate in report.fates:
        name = f"kernel {fate.number}"
        if fate.fault is None:
            if fate.is_stopped and len(fate.accidents) <= 1:
                yield f"{name} needs a person after: {''.join(fate.accidents) or 'no accident'}"
        elif fate.trials > _most_trials(fate.fault, report.pools) or fate.most_at_once > 1:
            yield f"{name} had {fate.trials} trials, {fate.most_at_once} at once: {fate.fault}"


def _most_trials(fault: Fault, pools: int) -> int:
    """Return the trials that a bad kernel may have. A DaemonSet may fail in one pool alone."""
    if fault in WITH_PROOF:
        return 1
    if fault is Fault.APPS_CRASH:
        return 4  # two nodes go back after inconclusive failures, and each may try again
    return 3 if fault is Fault.BACKEND_DOWN and pools > 1 else 2


def format_row(nodes: int, rebooter: Rebooter, reports: Sequence[Report]) -> str:
    fates = [fate for report in reports for fate in report.fates]
    good = [fate for fate in fates if fate.fault is None]
    days = sorted(fate.days for fate in good)
    median, most = _quantile(days, 0.5), _quantile(days, 0.95)
    smooth = _quantile(sorted(fate.days for fate in good if not fate.accidents), 0.95)
    has_windows = rebooter in WITH_WINDOW and max(most, smooth) < inf
    trials = (
        max((fate.trials for fate in fates if fate.fault in kind), default="-")
        for kind in (WITH_PROOF, IN_DOUBT, (Fault.APPS_CRASH,))
    )
    return _ROW.format(
        nodes,
        rebooter,
        len(reports),
        _share_stopped(fate for fate in good if len(fate.accidents) <= 1),
        _share_stopped(fate for fate in good if len(fate.accidents) > 1),
        f"{median:.1f}",
        f"{most:.1f}",
        f"{_windows(smooth)}/{_windows(most)}" if has_windows else "-",
        "/".join(map(str, trials)),
        f"{max(report.silent_days for report in reports):.1f}",
    )


def _quantile(ordered: Sequence[float], share: float) -> float:
    return ordered[ceil(share * len(ordered)) - 1]


def _windows(days: float) -> int:
    return 1 + round((days * DAY - SUNDAY) / WEEK)


def _share_stopped(fates: Iterable[Fate]) -> str:
    stopped = [fate.is_stopped for fate in fates]
    return f"{sum(stopped)}/{len(stopped)}"
