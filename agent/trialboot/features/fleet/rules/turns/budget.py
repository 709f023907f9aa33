"""Determines the budget, and which nodes count against it, over all changes together."""

from collections.abc import Mapping
from typing import Final

from trialboot.core.python_compat import TextEnum
from trialboot.core.rollout.board import Board, is_soak_confirmation_overdue
from trialboot.core.rollout.board_entries import (
    ControlPlaneTurn,
    Entry,
    Failed,
    PackagesFailed,
    Proven,
    Rebooting,
    Soaking,
    Stalled,
    Trying,
    Upgrading,
)
from trialboot.core.timestamp import Timestamp, seconds_between
from trialboot.core.update.update_on_board import BoardUpdate
from trialboot.features.fleet.rules.board.board_format import NOTE_PREFIX
from trialboot.features.fleet.rules.board.board_settings import SHIPPED_BUDGET
from trialboot.features.fleet.rules.board.evidence_on_update import (
    DAY,
    RECENT_DAYS,
    count_days_with_update,
    do_all_applications_fail,
    is_confirmed_success,
    is_entry_about_any_part,
)
from trialboot.features.fleet.rules.turns.broken_nodes import is_broken

OVERDUE: Final = 900.0
"""Seconds from its permission after which a node that is not Ready counts as silent."""
LONGEST_TRIAL: Final = 3600.0
"""The same for any node without a result: nodes may lack the right to read Nodes."""


class AtRiskReason(TextEnum):
    """Why a node is at risk."""

    BROKEN = "broken"
    SILENT = "not reporting"
    UNHEALTHY = "unhealthy"
    FAILED = "has failed with it"
    TRYING = "trying"
    REBOOTING = "rebooting"
    UPGRADING = "upgrading"
    SOAKING = "soaking"
    IDLE = "without load"
    REQUESTED = "to be rebooted"


OUT_OF_ORDER: Final = frozenset({AtRiskReason.BROKEN, AtRiskReason.UNHEALTHY})
"""The reboot of such a node adds no risk, and may bring its fix."""


def budget_size(board: Board) -> int:
    """Return how many nodes may be at risk. If Nodes cannot be listed, entries are counted."""
    return (board.rules.budget or SHIPPED_BUDGET).of(board.nodes.count or len(board.entries))


def is_node_report_overdue(board: Board, report: Entry, now: Timestamp) -> bool:
    """Return whether the result of a node's trial or soak is overdue."""
    is_down = report.node in board.nodes.down
    if isinstance(report, Trying):
        return seconds_between(report.at, now) >= (OVERDUE if is_down else LONGEST_TRIAL)
    return isinstance(report, Soaking) and (
        is_down or is_soak_confirmation_overdue(report, board.rules.soak, now)
    )


def find_nodes_at_risk(
    board: Board, update: BoardUpdate, now: Timestamp, *, with_reboots: bool = False
) -> dict[str, AtRiskReason]:
    """Return the nodes that count against the budget for a node with this candidate.

    Reboots without an update count `with_reboots`, or once a node is broken.
    """
    broken = find_broken_nodes(board, now)
    found = dict(broken)
    reports = [each for each in board.reports if each.node not in board.nodes.gone]
    for report in reports:
        is_node = not report.node.startswith(NOTE_PREFIX)
        if is_node and (exposure := _find_exposure(board, report, update, now)):
            found.setdefault(report.node, exposure)
    for report in reports if broken or with_reboots else ():
        is_away = isinstance(report, ControlPlaneTurn) and not report.is_in_service
        if is_away or isinstance(report, Rebooting):
            found.setdefault(report.node, AtRiskReason.REBOOTING)
    return found


def find_broken_nodes(board: Board, now: Timestamp) -> dict[str, AtRiskReason]:
    """Return the nodes that have come up broken, or have not come back from a reboot."""
    found: dict[str, AtRiskReason] = {}
    for report in board.reports:
        if report.node in board.nodes.gone or report.node.startswith(NOTE_PREFIX):
            continue
        if is_broken(report):
            found[report.node] = AtRiskReason.BROKEN
        elif _is_not_back(board, report, now):
            found.setdefault(report.node, AtRiskReason.SILENT)
    return found


def _is_not_back(board: Board, report: Entry, now: Timestamp) -> bool:
    if isinstance(report, Rebooting) and board.nodes.count is None:
        return seconds_between(report.at, now) >= LONGEST_TRIAL
    return report.node in board.nodes.down and is_reboot_overdue(report, now)


def is_reboot_overdue(report: Entry, now: Timestamp) -> bool:
    """Return whether a report is of a reboot or upgrade after which a node should be Ready now."""
    is_reboot = report.is_under_way or isinstance(report, Rebooting | Upgrading)
    return is_reboot and seconds_between(report.at, now) >= OVERDUE


def describe_nodes_at_risk(users: Mapping[str, AtRiskReason], most: int = 3) -> str:
    """Return the first nodes at risk with their reasons, the most urgent first."""
    names = sorted(users, key=lambda name: ([*AtRiskReason].index(users[name]), name))
    more = f" and {len(names) - most} more" if len(names) > most else ""
    return ", ".join(f"{name} ({users[name]})" for name in names[:most]) + more


def _find_exposure(
    board: Board, report: Entry, update: BoardUpdate, now: Timestamp
) -> AtRiskReason | None:
    exposure: AtRiskReason | None
    match report:
        case Stalled() if report.days >= RECENT_DAYS and not report.blamed:
            exposure = None
        case Trying() | Soaking() if is_node_report_overdue(board, report, now):
            exposure = AtRiskReason.SILENT
        case Stalled() | Failed(is_unhealthy=True):
            exposure = AtRiskReason.UNHEALTHY
        case Trying():
            exposure = AtRiskReason.TRYING
        case Upgrading():
            exposure = AtRiskReason.UPGRADING
        case Soaking() if report.boot or _is_recent(report, now):  # or it is cordoned for good
            exposure = AtRiskReason.SOAKING
        case Proven():
            exposure = _find_exposure_after_soak(board, report, update, now)
        case _:
            is_blamed = (
                isinstance(report, PackagesFailed) and report.is_unhealthy and report.blamed
            )
            exposure = AtRiskReason.UNHEALTHY if is_blamed and _is_recent(report, now) else None
    return exposure


def _find_exposure_after_soak(
    board: Board, report: Proven, update: BoardUpdate, now: Timestamp
) -> AtRiskReason | None:
    """Return why a node that has confirmed its soak is at risk; None if it is not.

    One that fell silent on a recent change counts against that change for good. It may be off for
    another reason, so it does not starve later changes.
    """
    if report.is_unhealthy or report.node in board.nodes.down:
        lasts = is_entry_about_any_part(report, update.parts) or _is_recent(report, now)
        exposure = (
            AtRiskReason.SILENT if report.node in board.nodes.down else AtRiskReason.UNHEALTHY
        )
        is_suspect = report.why or count_days_with_update(report, now) < RECENT_DAYS
        return exposure if lasts and is_suspect else None
    if not is_confirmed_success(report, board.rules, now):
        return AtRiskReason.SOAKING
    # Such a node could not show a fault. Its applications may never work, so a day is the limit.
    is_blind = do_all_applications_fail(report) and seconds_between(report.at, now) < DAY
    return AtRiskReason.IDLE if is_blind else None


def _is_recent(report: Entry, now: Timestamp) -> bool:
    return seconds_between(report.at, now) < RECENT_DAYS * DAY
