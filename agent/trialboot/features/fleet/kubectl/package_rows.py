"""Lays out failures of packages in the plugin: the suspects, and the nodes that have them."""

import re
import shlex
from collections.abc import Iterator, Sequence
from typing import Final

from trialboot.core.rollout.board import Board
from trialboot.core.rollout.board_entries import PackagesFailed
from trialboot.core.rollout.package_results import get_source
from trialboot.core.timestamp import Timestamp, seconds_between
from trialboot.features.fleet.rules.evidence_on_update import DAY
from trialboot.features.fleet.rules.package_reports import (
    digest_version,
    find_failures_by_version,
    is_version_stopped,
    list_package_failures,
)
from trialboot.features.fleet.rules.rollout_overview import NodeRolloutStatus
from trialboot.report.screen_layout import Block, Headline, SuggestedCommand, Table, TextColor

_SHOWN_FOR: Final = 7 * DAY
"""Seconds for which a failure is shown although no node is known to wait because of it."""
_MAX_NAMES: Final = 8
_MAX_HELD: Final = 3
_GOES_ON: Final = "nothing: other nodes try them, and a second failure stops them"
_SOURCE: Final = re.compile(r"[a-z0-9][-a-z0-9+.]+")


def _list_current_failures(
    found: Sequence[NodeRolloutStatus], board: Board, now: Timestamp
) -> list[PackagesFailed]:
    """Return the failures of packages that are recent, or that a node waits for."""
    return [
        each
        for each in list_package_failures(board)
        if seconds_between(each.at, now) < _SHOWN_FOR or any(_find_affected_nodes(found, each))
    ]


def find_package_headlines(
    found: Sequence[NodeRolloutStatus], board: Board, now: Timestamp
) -> Iterator[Headline]:
    """Yield a headline for each failure that keeps a node from an upgrade or a reboot."""
    for each in _list_current_failures(found, board, now):
        if (stopped := _list_stopped(board, each)) and any(_find_affected_nodes(found, each)):
            yield Headline(TextColor.BAD, "STOPPED", f"{_join(stopped, 2)} failed on {each.node}")


def render_package_failures(
    found: Sequence[NodeRolloutStatus], board: Board, now: Timestamp
) -> Iterator[Block]:
    """Yield the rows of the failures, with what to do. The same suspects are shown once."""
    failures = _list_current_failures(found, board, now)
    for each in {x.suspects: x for x in failures}.values():
        same = [x for x in failures if x.suspects == each.suspects]
        stopped, (having, waiting) = _list_stopped(board, each), _find_affected_nodes(found, each)
        rows = (
            ("suspects", _join(each.suspects, 2 * _MAX_NAMES)),
            *(("inconclusive" if x.doubts else "failed", f"on {x.node}: {x.why}") for x in same),
            ("have them", having and f"{_join(having)}: not rebooted since"),
            ("waiting", waiting and f"{_join(waiting)}: would install them"),
            ("to do", _advise(board, same) if stopped else _GOES_ON),
        )
        yield ""
        yield Table([(label, text) for label, text in rows if text], most=4)
        sources = [*map(get_source, stopped)]
        if 0 < len(sources) <= _MAX_HELD and all(map(_SOURCE.fullmatch, sources)):
            names = (re.sub(r"[+.]", r"[\g<0>]", source) for source in sources)
            command = ["apt-mark", "hold", *(f"?installed?source-package(^{x}$)" for x in names)]
            yield SuggestedCommand(
                shlex.join(command), "To let other updates go on, on nodes with apt that lack it:"
            )
        for failure in same if stopped else ():
            retry = f"kubectl trialboot retry {failure.node}"
            yield SuggestedCommand(retry, "If it is harmless now:")


def _advise(board: Board, same: Sequence[PackagesFailed]) -> str:
    """Return what to do about stopped versions that all these failures suspect."""
    nodes = sorted({each.node for each in same if not each.doubts} - board.nodes.gone)
    if nodes and len(same[0].suspects) > 1:
        return (
            f"the others get each of these versions once it works on {_join(nodes)}. "
            "Downgrade and hold the culprit there, or wait for its fix. "
            "If the fault came with a boot, reboot there after the next upgrade"
        )
    return "wait for a newer version; or downgrade and hold it where it is installed"


def _list_stopped(board: Board, failure: PackagesFailed) -> list[str]:
    found = find_failures_by_version(board, failure.suspects)
    return [version for version, failures in found.items() if is_version_stopped(failures)]


def _find_affected_nodes(
    found: Sequence[NodeRolloutStatus], failure: PackagesFailed
) -> tuple[list[str], list[str]]:
    """Return the nodes that have a suspect and have not booted it, and those that want one."""
    digests = set(map(digest_version, failure.suspects))
    summaries = {each.node.name: each.node.summary for each in found if each.node.summary}
    return (
        [name for name, x in summaries.items() if not digests.isdisjoint(x.unbooted.split())],
        [name for name, x in summaries.items() if not digests.isdisjoint(x.planned.split())],
    )


def _join(names: Sequence[str], most: int = _MAX_NAMES) -> str:
    return ", ".join(names[:most]) + (f" and {len(names) - most} more" if names[most:] else "")
