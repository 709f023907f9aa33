"""Tells the other nodes that volumes do not attach here, so that no drain takes more of them down.

One application may be stuck by its own fault. So unless a package is suspect, it holds drains only
for a day.
"""

from collections.abc import Iterable
from dataclasses import replace

from trialboot.core.rollout.board import ENOUGH, Board, BoardUpdate
from trialboot.core.rollout.board_entries import (
    ApplicationComparisonReport,
    Entry,
    Failed,
    PackagesFailed,
    Passed,
    Trying,
)
from trialboot.core.timestamp import NEVER, Timestamp, seconds_between
from trialboot.features.fleet.rules.board.evidence_on_update import (
    DAY,
    list_blamed_applications,
    list_reports_on_parts,
)
from trialboot.features.fleet.rules.soaks.soak import FailingApplication
from trialboot.package_rollout.failures.package_results import MAX_FAILING


def with_unmounted_applications(
    report: ApplicationComparisonReport,
    board: Board,
    unmounted: Iterable[FailingApplication],
    retried_at: Timestamp,
) -> ApplicationComparisonReport:
    """Add the applications that wait for a volume, unless a kernel is to blame for them."""
    kernels = (x for x in board.reports_by(report.node) if isinstance(x, Passed | Failed))
    blamed = {digest for each in kernels for digest in list_blamed_applications(each)}
    own = [one for one in unmounted if one.digest not in blamed and one.bound_at > retried_at]
    others = [each for each in _list_reports(board) if each.node != report.node]
    told = own if len(others) < ENOUGH else []
    return replace(
        report,
        unmounted=tuple(sorted({one.digest for one in told}))[:MAX_FAILING],
        unmounted_at=max((one.bound_at for one in told), default=NEVER),
    )


def find_node_whose_volumes_hold_drains(board: Board, now: Timestamp) -> str:
    """Return a node on which the next drain's volumes would probably get stuck too; or empty."""
    reports = _list_reports(board)
    are_several = len({digest for each in reports for digest in each.unmounted}) > 1
    for each in reports:
        is_new = seconds_between(each.unmounted_at, now) < DAY
        if are_several or is_new or _is_package_suspect(board, each):
            return each.node
    return ""


def _is_package_suspect(board: Board, report: ApplicationComparisonReport) -> bool:
    failures = (x for x in board.reports_by(report.node) if isinstance(x, PackagesFailed))
    return any(x.is_unhealthy and not {*x.failing}.isdisjoint(report.unmounted) for x in failures)


def do_volumes_fail_without(board: Board, node: str, update: BoardUpdate) -> bool:
    """Return whether volumes do not attach on another node that lacks an update."""
    having = {x.node for x in list_reports_on_parts(board, update.parts) if _runs_update(x)}
    return any(each.node not in {node, *having} for each in _list_reports(board))


def _runs_update(report: Entry) -> bool:
    return isinstance(report, Trying | Passed) or (
        isinstance(report, Failed) and report.is_unhealthy
    )


def _list_reports(board: Board) -> list[ApplicationComparisonReport]:
    """Return those of living nodes. A dead one could not say that its volumes are back."""
    notes = (each for each in board.reports if isinstance(each, ApplicationComparisonReport))
    dead = board.nodes.gone | board.nodes.down
    return [each for each in notes if each.unmounted and each.node not in dead]
