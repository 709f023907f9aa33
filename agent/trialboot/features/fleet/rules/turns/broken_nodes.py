"""Derives a node's report on a boot that is no trial, and finds the nodes that boots have broken.

A node reports such a reboot while it goes down, so that it counts even if it never returns.
"""

from collections.abc import Iterator
from typing import Final

from trialboot.core.rollout.board import Board
from trialboot.core.rollout.board_entries import REBOOT, Broken, Entry, Failed, Rebooting
from trialboot.core.timestamp import Timestamp, seconds_between
from trialboot.core.trial.checks_of_this_boot import is_boot_still_being_judged
from trialboot.core.trial.state import Trial
from trialboot.features.fleet.rules.board.board_format import boot_id_on_board

_SHUTDOWN_LASTS: Final = 600.0
"""Seconds after which a reboot that has not ended its boot counts as called off."""


def is_report_on_boot_without_trial(report: Entry) -> bool:
    """Return whether a report is about a boot that is no trial."""
    return isinstance(report, Rebooting | Broken)


def is_broken(report: Entry) -> bool:
    """Return whether a report says that its node is broken even on its known-good."""
    is_stranded = isinstance(report, Failed) and report.shared and not report.is_in_service
    return is_stranded or isinstance(report, Broken)


def build_boot_reports(
    board: Board, node: str, trial: Trial, now: Timestamp, *, goes_down: bool = False
) -> Iterator[Entry]:
    """Yield that a node is broken, and that it reboots. Only an armed node reports either.

    With `verify.cordon_after_boot = false` a broken node wants no cordon, and holds nobody back.
    """
    if not trial.is_of_armed_host:
        return
    own = board.reports_by(node)
    if trial.broken and trial.cordon:
        at = next((each.at for each in own if isinstance(each, Broken)), now)
        yield Broken(node=node, at=at, update=REBOOT, why=trial.broken)
    if goes_down:
        yield Rebooting(node=node, at=now, update=REBOOT, boot=boot_id_on_board(trial))
    else:
        yield from (e for e in own if isinstance(e, Rebooting) and _is_under_way(e, trial, now))


def _is_under_way(reboot: Rebooting, trial: Trial, now: Timestamp) -> bool:
    if reboot.boot == boot_id_on_board(trial):
        return seconds_between(reboot.at, now) < _SHUTDOWN_LASTS
    return is_boot_still_being_judged(trial)
