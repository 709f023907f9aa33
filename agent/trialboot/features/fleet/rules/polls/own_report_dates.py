"""Keeps the ages of a node's own reports true when the API server's clock steps.

Reports are dated by that clock, and a soak, a trouble or a turn lasts from such a date. So a node
remembers at which uptime each of its dates was. If the clock steps, it moves the dates along, and
every reader of the board, of any release, gets the age that the node's uptime has measured.

No clock runs through a reboot. A date from before it is taken as it is, but as no later than now.
A soak begins anew in each boot anyway.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace

from trialboot.core.rollout.board import Board
from trialboot.core.rollout.board_entries import (
    ApplicationComparisonReport,
    Entry,
    PackageReport,
    Passed,
    Rejected,
    list_reports,
)
from trialboot.core.status_enums import short_fingerprint
from trialboot.core.timestamp import NEVER, Timestamp, add_seconds, seconds_between
from trialboot.core.trial.clock_trust import JUMP
from trialboot.core.trial.state import Trial
from trialboot.features.fleet.rules.own_node_facts import OwnNodeFacts
from trialboot.package_rollout.turn.upgrade_turn import UpgradeTurn


@dataclass(frozen=True, slots=True, kw_only=True)
class OwnDates:
    """Where the dates of a node's reports lie in this boot."""

    booted_at: Timestamp = NEVER
    """When this boot began, by the API server's clock as it is now."""
    uptimes: tuple[tuple[Timestamp, float], ...] = ()
    """Each date with its uptime. A date that was moved stays, as its write may have failed."""

    def move(self, date: Timestamp, now: Timestamp) -> Timestamp:
        """Return a date by the clock as it is now."""
        uptime = dict(self.uptimes).get(date)
        return min(now, date if uptime is None else add_seconds(self.booted_at, uptime))


def follow_server_clock(dates: OwnDates, now: Timestamp, uptime: float) -> OwnDates:
    """Return the dates after a reading of both clocks. A slow answer is no step."""
    booted_at = add_seconds(now, -uptime)
    has_stepped = abs(seconds_between(dates.booted_at, booted_at)) > JUMP
    return replace(dates, booted_at=booted_at) if has_stepped or not dates.booted_at else dates


def with_true_dates(
    board: Board, this: OwnNodeFacts, dates: OwnDates, now: Timestamp
) -> tuple[Board, OwnNodeFacts]:
    """Return the board and a node's facts with its own dates by the clock as it is now.

    That includes the reset which has led to this boot, since reports are compared with it.
    """
    own = board.reports_by(this.node)
    moved = [_move(x, dates, now) if _is_aged_by_date(x, this.trial) else x for x in own]
    if moved != [*own]:
        board = board.with_entry(this.node, replace(moved[0], earlier=tuple(moved[1:])))
    if turn := this.packages.turn:
        soak = turn.soak and _move(turn.soak, dates, now)
        turn = replace(turn, soak=soak, server_time=dates.move(turn.server_time, now))
    ends = (replace(x, at=dates.booted_at) if x == this.reset else x for x in this.ends)
    return board, replace(this, packages=replace(this.packages, turn=turn), ends=tuple(ends))


def remember_dates(
    dates: OwnDates,
    read: Entry | None,
    turn: UpgradeTurn | None,
    written: Iterable[Entry | None],
    now: Timestamp,
) -> OwnDates:
    """Return the uptimes of the dates that a poll has read, and of those that it has written.

    A date that is both keeps its uptime: a report that is never moved may share it with a soak.
    """
    soak = turn.soak if turn else None
    old = (*_list_dates((read, soak)), turn.server_time if turn else NEVER)
    true = {x: x for x in _list_dates(written)} | {x: dates.move(x, now) for x in old}
    uptimes = ((date, seconds_between(dates.booted_at, at)) for date, at in true.items() if date)
    return replace(dates, uptimes=tuple(uptimes))


def _is_aged_by_date(report: Entry, trial: Trial) -> bool:
    """Return whether a report's date is the start of a duration, and not the name of a failure.

    Only a fault in the soak of the known-good has no record that such a name could refer to.
    """
    good = trial.known_good and short_fingerprint(trial.known_good.fingerprint)
    is_named = isinstance(report, Rejected | PackageReport | ApplicationComparisonReport)
    return report.boot_set == good or not is_named


def _move(report: Entry, dates: OwnDates, now: Timestamp) -> Entry:
    if isinstance(report, Passed):
        report = replace(report, since=dates.move(report.since, now))
    return replace(report, at=dates.move(report.at, now))


def _list_dates(entries: Iterable[Entry | None]) -> Iterator[Timestamp]:
    for report in (each for entry in entries for each in list_reports(entry)):
        yield report.at
        yield report.to_stored_form().since
