"""The table of what puts a node at risk. Such a node has a place in the budget."""

from collections.abc import Callable
from typing import Any, Final, NamedTuple

from trialboot.core.python_compat import TextEnum
from trialboot.core.rollout.board import Board, is_soak_confirmation_overdue
from trialboot.core.rollout.board_entries import (
    Entry,
    Failed,
    PackagesFailed,
    Proven,
    Soaking,
    Stalled,
    Trying,
    Upgrading,
)
from trialboot.core.timestamp import Timestamp, seconds_between
from trialboot.core.update.update_on_board import BoardUpdate
from trialboot.features.fleet.rules.board.evidence_on_update import (
    DAY,
    RECENT_DAYS,
    count_days_with_update,
    do_all_applications_fail,
    is_confirmed_success,
    is_entry_about_any_part,
)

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


class ReportOfNode(NamedTuple):
    """A report, as a node sees it that asks for a turn with `update`."""

    board: Board
    report: Entry
    update: BoardUpdate
    now: Timestamp

    @property
    def age(self) -> float:
        """The seconds since the report's time."""
        return seconds_between(self.report.at, self.now)

    @property
    def is_recent(self) -> bool:
        """Whether the report is younger than `RECENT_DAYS`."""
        return self.age < RECENT_DAYS * DAY

    @property
    def is_down(self) -> bool:
        """Whether its author's Node is not Ready."""
        return self.report.node in self.board.nodes.down


class RiskRule(NamedTuple):
    """One row of the table. A `reason` of None says that the node is not at risk."""

    kinds: tuple[type[Entry], ...]
    label: str
    applies: Callable[[Any, ReportOfNode], object]
    """Gets a report of one of these kinds, and its surroundings."""
    reason: AtRiskReason | None


def _always(_report: Entry, _seen: ReportOfNode) -> bool:
    return True


def _is_old_stall(report: Stalled, _seen: ReportOfNode) -> bool:
    return report.days >= RECENT_DAYS and not report.blamed


def _is_overdue(report: Entry, seen: ReportOfNode) -> bool:
    return is_node_report_overdue(seen.board, report, seen.now)


def _is_not_rolled_back(report: Failed, _seen: ReportOfNode) -> bool:
    return report.is_unhealthy


def _may_still_soak(report: Soaking, seen: ReportOfNode) -> bool:
    """Return whether a soak has begun or may yet. Otherwise the node is cordoned for good."""
    return bool(report.boot) or seen.is_recent


def _may_update_be_the_cause(report: Proven, seen: ReportOfNode) -> bool:
    """Return whether a node's trouble after its soak counts for the node that asks.

    The node may be off for another reason. So its trouble counts only before its second good day,
    or if it names a fault; and against other updates only for two days.
    """
    lasts = is_entry_about_any_part(report, seen.update.parts) or seen.is_recent
    is_suspect = bool(report.why) or count_days_with_update(report, seen.now) < RECENT_DAYS
    return lasts and is_suspect


def _is_down_on_update(report: Proven, seen: ReportOfNode) -> bool:
    return seen.is_down and _may_update_be_the_cause(report, seen)


def _is_unhealthy_on_update(report: Proven, seen: ReportOfNode) -> bool:
    return report.is_unhealthy and _may_update_be_the_cause(report, seen)


def _has_other_trouble(report: Proven, seen: ReportOfNode) -> bool:
    return report.is_unhealthy or seen.is_down


def _is_younger_than_soak(report: Proven, seen: ReportOfNode) -> bool:
    return not is_confirmed_success(report, seen.board.rules, seen.now)


def _could_not_show_fault(report: Proven, seen: ReportOfNode) -> bool:
    """Return whether all its applications fail. They may never work, so a day is the limit."""
    return do_all_applications_fail(report) and seen.age < DAY


def _do_applications_blame_packages(report: PackagesFailed, seen: ReportOfNode) -> bool:
    return report.is_unhealthy and bool(report.blamed) and seen.is_recent


_R = AtRiskReason
RISK_RULES: Final = (
    RiskRule((Stalled,), "after two good days, and it blames nothing", _is_old_stall, None),
    RiskRule((Trying, Soaking), "its result is overdue", _is_overdue, _R.SILENT),
    RiskRule((Stalled,), "it does not do its work", _always, _R.UNHEALTHY),
    RiskRule((Failed,), "it has not rolled back yet", _is_not_rolled_back, _R.UNHEALTHY),
    RiskRule((Trying,), "it has no result yet", _always, _R.TRYING),
    RiskRule((Upgrading,), "always", _always, _R.UPGRADING),
    RiskRule((Soaking,), "unless it is cordoned for two days", _may_still_soak, _R.SOAKING),
    RiskRule((Proven,), "not Ready, perhaps by the update", _is_down_on_update, _R.SILENT),
    RiskRule((Proven,), "unhealthy, perhaps by the update", _is_unhealthy_on_update, _R.UNHEALTHY),
    RiskRule((Proven,), "not Ready or unhealthy, by another cause", _has_other_trouble, None),
    RiskRule((Proven,), "younger than the soak", _is_younger_than_soak, _R.SOAKING),
    RiskRule((Proven,), "all applications fail, for a day", _could_not_show_fault, _R.IDLE),
    RiskRule(
        (PackagesFailed,),
        "applications blame them, for two days",
        _do_applications_blame_packages,
        _R.UNHEALTHY,
    ),
)
"""The first row that applies to a report decides. `Stalled` is a kind of `Soaking`.

A broken node is at risk before any row, and a plain reboot after them: see `find_nodes_at_risk`.
"""


def find_risk(seen: ReportOfNode) -> AtRiskReason | None:
    """Return why a report puts its author at risk; None if it does not."""
    rules = (each for each in RISK_RULES if isinstance(seen.report, each.kinds))
    return next((each.reason for each in rules if each.applies(seen.report, seen)), None)


def is_node_report_overdue(board: Board, report: Entry, now: Timestamp) -> bool:
    """Return whether the result of a node's trial or soak is overdue."""
    is_down = report.node in board.nodes.down
    if isinstance(report, Trying):
        return seconds_between(report.at, now) >= (OVERDUE if is_down else LONGEST_TRIAL)
    return isinstance(report, Soaking) and (
        is_down or is_soak_confirmation_overdue(report, board.rules.soak, now)
    )
