"""Lays out the packages that wait because a version is stopped, for a node and for the plugin."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, Final

from trialboot.report.rows.common_screen_rows import format_month_day_time

_ROWS: Final = {
    ("upgrade", "failed"): ("left out", ""),
    ("upgrade", "kept_back"): ("kept back", "; needs a stopped version"),
    ("upgrade", "freed"): ("left out", "; no longer stopped: due at the next upgrade"),
    ("reboot", "failed"): ("not booted", ""),
}
"""The label and the end of a row, by `what` and `cause`."""


def describe_waiting_packages(
    packages: Iterable[Mapping[str, Any]], *, verbose: bool = False
) -> Iterator[tuple[str, str]]:
    """Yield a row for each cause and day. A version is named once, with its longest wait."""
    first = {
        (x["what"], x["cause"], x["version"]): x["since"]
        for x in sorted(packages, key=lambda x: x["since"], reverse=True)
    }
    for kind, (label, end) in _ROWS.items():
        days: dict[str, list[tuple[str, str]]] = {}
        for since, version in sorted((at, x[2]) for x, at in first.items() if x[:2] == kind):
            days.setdefault(since[:10], []).append((since, version))
        for day in days.values():
            names = join_names([version for _, version in day], len(day) if verbose else 16)
            yield label, f"{names}, since {format_month_day_time(day[0][0])}{end}"


def join_names(names: Sequence[str], most: int = 8) -> str:
    """Return the first names, and how many more there are."""
    return ", ".join(names[:most]) + (f" and {len(names) - most} more" if names[most:] else "")
