"""Builds the rows on the failures of packages that a node reports on the board."""

from collections.abc import Iterator, Sequence
from typing import Final

from trialboot.core.packages.version_text import describe_versions
from trialboot.core.timestamp import seconds_between
from trialboot.report.layout.screen_layout import cell_with_max_lines
from trialboot.report.rows.common_screen_rows import (
    Row,
    boot_set_if_last_trial_failed,
    describe_package_run,
    format_month_day_time,
    labeled_rows,
)
from trialboot.report.state.state_json_types import PackageFailureJson, SourceChangeJson, StateJson
from trialboot.report.state.why_boot_failed import failure_reasons

NO_SUSPECT: Final = "no package is a suspect for this fault"
_MAX_SOURCES: Final = 6
_MAX_IN_STATUS: Final = 2
_DOUBT_IS_NEWS: Final = 7 * 86400.0
"""Seconds for which `status` shows an inconclusive failure, which alone stops nothing."""


def package_failure_rows(state: StateJson, *, verbose: bool) -> Iterator[Row]:
    """Yield each failure with its suspects, for `why`."""
    failures = _list_current_failures(state, verbose=verbose)
    of_work = [each for each in failures if each["lasts"] and not each["applications"]]
    for each in failures:
        is_cause_shown = bool(state["verdict"]) and of_work == [each]
        if is_cause_shown:
            yield "packages", "suspected of this fault:" if each["suspects"] else NO_SUSPECT
        else:
            yield (
                "packages",
                cell_with_max_lines(_describe_failure(state, each), 3 * (not verbose)),
            )
        lines = list_sources(each["suspects"], each["suspect_count"], verbose=verbose)
        yield from labeled_rows("", [*lines, *describe_gap(each["unknown"])])
        yield from _run_rows(each, verbose=verbose)


def suspect_rows(state: StateJson, *, verbose: bool) -> Iterator[Row]:
    """Yield the suspects of each failure in few lines, for `status`."""
    for each in _list_current_failures(state, verbose=verbose):
        is_old = each["in_doubt"] and seconds_between(each["at"], state["at"]) > _DOUBT_IS_NEWS
        if verbose or not is_old:
            shown = each["suspects"][: None if verbose else _MAX_IN_STATUS]
            more = each["suspect_count"] - len(shown)
            names = [*map(_describe_source, shown), *([f"and {more} more"] if more else [])]
            yield "suspects", ", ".join(names) or "none"
            if each["applications"] or not each["lasts"]:
                yield "", cell_with_max_lines(_describe_failure(state, each), 2 * (not verbose))
            yield from _run_rows(each, verbose=verbose)


def _run_rows(failure: PackageFailureJson, *, verbose: bool) -> Iterator[Row]:
    """Yield the run that failing applications count against, because it may be days older."""
    if (run := failure["run"]) and failure["applications"] and failure["lasts"]:
        text = describe_package_run(run["command"], run["user"], run["time"])
        yield "came with", cell_with_max_lines(text, 2 * (not verbose))


def list_sources(shown: Sequence[SourceChangeJson], count: int, *, verbose: bool) -> Iterator[str]:
    """Yield the first of so many source packages, each with its old and its new version."""
    shown = shown[: None if verbose else _MAX_SOURCES]
    for each in shown:
        yield _describe_source(each) + ", likely" * each["likely"]
    if left := count - len(shown):
        yield f"… and {left} more{'' if verbose else ' (--verbose)'}"


def describe_gap(why_incomplete: str) -> list[str]:
    """Return a line if a list of packages is incomplete."""
    return [f"this list is incomplete: {why_incomplete}"] if why_incomplete else []


def _list_current_failures(state: StateJson, *, verbose: bool) -> list[PackageFailureJson]:
    """Return the failures, the newest first, unless newer versions have left them behind."""
    failures = reversed(state["package_failures"])
    return [each for each in failures if verbose or each["lasts"] or not each["superseded"]]


def _describe_failure(state: StateJson, failure: PackageFailureJson) -> str:
    """Return when a failure began, and its cause unless a failed trial has had the same."""
    at = f"{format_month_day_time(failure['at'])} UTC"
    trial = boot_set_if_last_trial_failed(state)
    is_told = trial and any(why in failure["why"] for why in failure_reasons(trial))
    cause = "" if is_told else f": {failure['why']}"
    if not failure["suspects"]:
        return f"no suspect for the fault of {at}{cause}"
    if failure["lasts"]:
        return f"suspected since {at}{cause}"
    how = "may have caused" if failure["in_doubt"] else "blamed for"
    return f"{how} a fault of {at}, which is over{cause}"


def _describe_source(source: SourceChangeJson) -> str:
    if source["after"] and not (source["before"] or source["packages"]):
        return f"{source['name']} {source['after']}"  # its package run is not remembered
    return describe_versions(source["name"], source["before"], source["after"], source["packages"])
