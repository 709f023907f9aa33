"""Words the warnings about other nodes, which all screens and the package notice share."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from trialboot.core.status_enums import Exposure
from trialboot.core.timestamp import seconds_between
from trialboot.report.layout.screen_layout import cell_with_max_lines, warning_text
from trialboot.report.rows.common_screen_rows import Row, labeled_rows
from trialboot.report.state.monitoring_summary import format_duration
from trialboot.report.state.state_json_types import FailedVersionsJson, StateJson

_OLD: Final = 600.0
"""Seconds from which news are shown with their age."""
_CHECKS_LAST: Final = 3600.0
"""Seconds after which a node that was being checked has long had its verdict."""
_MAX_NAMES: Final = 2
_HERE: Final[Mapping[str, str]] = {
    Exposure.UNBOOTED: "this node has {}, which",
    Exposure.PLANNED: "an upgrade would install {}, which",
    Exposure.POSSIBLE: "an upgrade may install {}, which",
    Exposure.BOOTED: "this node has booted with {}, which",
}


def find_failed_versions(state: StateJson, *exposures: Exposure) -> list[FailedVersionsJson]:
    """Return the failures on other nodes that concern this node in one of these ways."""
    news = state["board_news"]
    return [x for x in news["failures"] if x["here"] in exposures] if news else []


def describe_failed_versions(failure: FailedVersionsJson) -> str:
    """Return which versions have failed where, and what they are to this node."""
    versions = failure["versions"]
    has = "may have" if failure["in_doubt"] else "have" if versions[1:] else "has"
    here = _HERE.get(failure["here"], "{}, which").format(_list_names(versions))
    return f"{here} {has} failed on {failure['node']}"


def list_warnings(state: StateJson, *, with_causes: bool = False) -> Iterator[str]:
    """Yield the failed versions that concern this node, then the nodes that are not well."""
    if not (news := state["board_news"]):
        return
    for failure in news["failures"][:_MAX_NAMES]:
        cause = f": {failure['why']}" if with_causes and failure["why"] else ""
        yield f"{describe_failed_versions(failure)}{cause}"
    checking = news["checking"] if seconds_between(news["at"], state["at"]) < _CHECKS_LAST else []
    groups = ((news["broken"], "broken"), (checking, "still being checked"))
    if told := [f"{_name_nodes(x)} {what}" for x, what in groups if x]:
        yield "; ".join(told)


def describe_age_if_old(state: StateJson) -> str:
    """Return how long ago the board was read; empty if that was recently, or never."""
    news = state["board_news"]
    age = seconds_between(news["at"], state["at"]) if news else 0
    return f"last read {format_duration(age)} ago" if age >= _OLD else ""


def warning_rows(state: StateJson, *, verbose: bool) -> Iterator[Row]:
    """Yield the warnings, and the age of an old view of the board."""
    texts = list_warnings(state, with_causes=True)
    cells = (cell_with_max_lines(text, 3 * (not verbose)) for text in texts)
    yield from labeled_rows(warning_text("warning"), cells)
    yield from labeled_rows("board", filter(None, [describe_age_if_old(state)]))


def _name_nodes(names: Sequence[str]) -> str:
    return f"nodes {_list_names(names)} are" if names[1:] else f"node {names[0]} is"


def _list_names(names: Sequence[str]) -> str:
    more = len(names) - _MAX_NAMES
    return ", ".join(names[:_MAX_NAMES]) + (f" and {more} more" if more > 0 else "")
