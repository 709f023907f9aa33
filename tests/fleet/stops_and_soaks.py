"""Checks that a stop stands and that a soak lasts, whatever the clocks and the board say."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from tests.fleet import figures
from tests.fleet.agenda import HOUR, MINUTE
from tests.fleet.apt import Versions
from tests.fleet.figures import Score
from tests.fleet.good_updates import name_versions
from tests.fleet.hosts import Host
from tests.fleet.mishaps import Occasion
from trialboot.core.rollout.board import Board
from trialboot.core.rollout.board_entries import (
    ApplicationComparisonReport,
    Entry,
    Failed,
    PackagesFailed,
    Proven,
    Soaking,
    Stalled,
)
from trialboot.core.status_enums import BoardAnswer
from trialboot.features.fleet.rules.packages.package_reports import digest_version
from trialboot.features.fleet.rules.packages.package_turns import find_upgrade_stops
from trialboot.features.fleet.rules.trials.turn_decision import decide_permission

if TYPE_CHECKING:
    from tests.fleet.mixed_world import MixedWorld

_ROUNDING: Final = 2.0
"""Dates have whole seconds."""
_LONGEST_PACKAGE_SOAK: Final = 3 * HOUR


class StopsAndSoaks:
    def __init__(self, world: MixedWorld, score: Score) -> None:
        self._world, self._score = world, score
        self._stopped_starts = self._short_soaks = 0
        self._written: dict[str, tuple[Entry, ...]] = {}
        """What each node itself has written last."""
        self._began: dict[tuple[str, object], float] = {}
        """When a node began to soak a kernel's update, or installed a version with a digest."""

    # --- stops ----------------------------------------------------------------------------------

    def _find_true_board(self) -> Board:
        """Return the board with the entries that a restore has taken, until their nodes poll."""
        board = self._world.api.board
        for name, entry in self._world.api.lost.items():
            board = board.with_entry(name, entry)
        return board

    def check_turn(self, host: Host, plan: Versions) -> None:
        stops = find_upgrade_stops(self._find_true_board())
        if stopped := {*name_versions(plan)}.intersection(stops.versions if stops else ()):
            self._count_stopped_start(f"{host.name} installs {min(stopped)}")

    def check_trial(self, host: Host) -> None:
        """Count only what a lost board allows. A turn that was reserved before a stop is valid."""
        api, wanted = self._world.api, host.node._candidate()
        if not (wanted and (api.lost or not host.node.membership.seen)):
            return
        own = api.board.entry_for_node(host.name)
        board = self._find_true_board().with_entry(host.name, own)
        answer = decide_permission(board, host.name, wanted, now=api.clock.timestamp())
        if answer.answer is BoardAnswer.FAILED:
            self._count_stopped_start(f"{host.name} tries a kernel, although {answer.why}")

    def _count_stopped_start(self, how: str) -> None:
        self._stopped_starts += 1
        self._score.break_law("stopped", how)

    # --- soaks ----------------------------------------------------------------------------------

    def note_install(self, host: Host, versions: Versions) -> None:
        for version in name_versions(versions):
            self._began[host.name, digest_version(version)] = self._world.agenda.seconds

    def note_write(self, name: str) -> None:
        """Compare a node's new reports with its last ones, and aim mishaps at what begins."""
        world = self._world
        before, reports = self._written.get(name, ()), world.api.board.reports_by(name)
        if world.api.is_restoring:  # a success that comes back has had its soak
            for report in (one for one in reports if isinstance(one, Proven)):
                self._began.pop((name, report.update), None)
            return
        self._written[name] = reports
        for report in reports:
            last = [one for one in before if one.update == report.update]
            if occasion := self._follow_report(report, last):
                host = next(one for one in world.installed if one.name == name)
                world.added_mishaps.aim_at(occasion, host)

    def _follow_report(self, report: Entry, last: list[Entry]) -> Occasion | None:
        soak = self._world.api.board.rules.soak
        soaked_in = {one.boot for one in last if isinstance(one, Soaking)}
        match report:
            case Failed() | PackagesFailed():
                is_known = any(isinstance(one, type(report)) for one in last)
                return None if is_known else Occasion.FAILURE
            case Stalled(since=since) if since:  # it takes back a success, and is no new soak
                self._began.pop((report.node, report.update), None)
            case Soaking(boot=boot) if boot and boot not in soaked_in:
                self._began[report.node, report.update] = self._world.agenda.seconds
                return Occasion.SOAK
            case Proven() if soaked_in:
                self._check_soak(report.node, report.update, soak, "a kernel")
            case ApplicationComparisonReport(proven=proven):
                for digest in {*proven}.difference(*(one.proven for one in last)):
                    length = min(soak, _LONGEST_PACKAGE_SOAK)
                    self._check_soak(report.node, digest, length, "a package")
        return None

    def _check_soak(self, name: str, subject: object, length: float, kind: str) -> None:
        began = self._began.pop((name, subject), None)
        if (
            began is not None
            and (lasted := self._world.agenda.seconds - began) < length - _ROUNDING
        ):
            self._short_soaks += 1
            how = f"{name} confirms {kind} after {lasted / MINUTE:.0f} minutes"
            self._score.break_law("soak", how)

    def conclude(self) -> None:
        self._score.answer(figures.STOPPED_STARTS, self._stopped_starts)
        self._score.answer(figures.SHORT_SOAKS, self._short_soaks)
