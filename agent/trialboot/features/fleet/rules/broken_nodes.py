"""Derives a node's report on a boot that is no trial, and finds the nodes that boots have broken.

A node reports such a reboot while it goes down, so that it counts even if it never returns.
"""

from typing import Final

from trialboot.core.rollout.board import Board
from trialboot.core.rollout.board_entries import REBOOT, Broken, Entry, Failed, Rebooting
from trialboot.core.timestamp import Timestamp, seconds_between
from trialboot.core.trial.checks_of_this_boot import is_boot_still_being_judged
from trialboot.core.trial.state import Trial
from trialboot.features.fleet.rules.soak import boot_id_on_board

_SHUTDOWN_LASTS: Final = 600.0
"""Seconds after which a reboot that has not ended its boot counts as called off."""


def is_report_on_boot_without_trial(report: Entry) -> bool:
    """Return whether a report is about a boot that is no trial."""
    return isinstance(report, Rebooting | Broken)


def is_broken(report: Entry) -> bool:
    """Return whether a report says that its node is broken even on its known-good."""
    is_stranded = isinstance(report, Failed) and report.shared and not report.serves
    return is_stranded or isinstance(report, Broken)


def build_boot_report(
    board: Board, node: str, trial: Trial, now: Timestamp, *, goes_down: bool = False
) -> Entry | None:
    """Return a node's report on its boot; None if all is well. Only an armed node writes one.

    With `verify.cordon_after_boot = false` a broken node wants no cordon, and holds nobody back.
    """
    if not trial.pinned:
        return None
    own = next(filter(is_report_on_boot_without_trial, board.reports_by(node)), None)
    if trial.broken and trial.cordon:
        at = own.at if isinstance(own, Broken) else now
        return Broken(node=node, at=at, candidate=REBOOT, why=trial.broken)
    if goes_down:
        return Rebooting(node=node, at=now, candidate=REBOOT, boot=boot_id_on_board(trial))
    if not isinstance(own, Rebooting):
        return None
    if own.boot == boot_id_on_board(trial):
        return own if seconds_between(own.at, now) < _SHUTDOWN_LASTS else None
    return own if is_boot_still_being_judged(trial) else None
