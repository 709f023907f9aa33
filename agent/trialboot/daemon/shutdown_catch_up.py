"""Finishes a due snapshot and its decisions while the system goes down, so an update is tried.

The daemon stops before trialboot-ask.service and trialboot-take.service, so they find the update
armed as in any other reboot. The shutdown has cancelled the workers that were running; they are
repeated, as after a power cut. If this does not succeed, the known-good boots.
"""

from typing import Final

from trialboot.config import Mode
from trialboot.core.trial.execution.shutdown_catch_up import (
    may_delay_shutdown,
    why_no_trial_is_prepared,
)
from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.daemon import journal_logging
from trialboot.daemon.bus import is_system_shutting_down
from trialboot.daemon.scheduler import DaemonContext
from trialboot.daemon.snapshot_scheduler import SnapshotScheduler
from trialboot.daemon.trial_runner import TrialRunner
from trialboot.readers.package_hook_notes import is_package_database_locked

LIMIT: Final = 300.0
"""The longest delay of a shutdown, in seconds."""
ATTEMPTS: Final = 3
"""How often the work is begun. The shutdown may cancel one attempt, and a change spoil another."""
_TIME_TO_EXIT: Final = 30.0


class ShutdownCatchUp:
    """Keeps a daemon that has got SIGTERM running for as long as the next boot needs it."""

    def __init__(
        self, tools: DaemonContext, snapshots: SnapshotScheduler, runner: TrialRunner
    ) -> None:
        self._host, self._bus, _, self._scheduler = tools
        self._snapshots, self._runner = snapshots, runner
        self._end = self._scheduler.add_task(self._end_at_limit)
        self._has_looked = self._is_under_way = self._is_too_late = False
        self._attempts = 0

    def continue_work(self) -> bool:
        """Make the next step due; return whether the daemon must stay. Call it after SIGTERM."""
        if not self._has_looked:
            self._has_looked = True
            self._begin_if_due()
        if self._is_under_way:
            self._advance()
        return self._is_under_way or (self._runner.pin.is_active and not self._is_too_late)

    def accept_snapshot(self, next_boot: NextBoot) -> bool:
        """Return whether a snapshot may lead to decisions. If not, the shutdown goes on."""
        if not self._is_under_way:
            return True
        locked = is_package_database_locked(self._host)
        if why := why_no_trial_is_prepared(next_boot.condition, locked=locked):
            self._finish(f"no trial is prepared: {why}")
        return not why

    @property
    def _may_delay(self) -> bool:
        return may_delay_shutdown(
            self._runner.decision,
            armed=self._runner.mode is Mode.ARMED,
            package_run=self._snapshots.runs.active_package_manager,
        )

    @property
    def _is_behind(self) -> bool:
        """Whether a change is not decided yet, or a decision not performed."""
        runner = self._runner
        is_unfinished = runner.is_busy or bool(runner.decision.todo)
        return is_unfinished or self._snapshots.stale or runner.next_boot is None

    def _begin_if_due(self) -> None:
        if not is_system_shutting_down(self._bus):
            return  # the next daemon takes a snapshot
        self._snapshots.process_hook_notes()
        if not (self._may_delay and self._is_behind):
            return
        journal_logging.log("the system goes down: first the next boot is prepared")
        journal_logging.notify_systemd(f"EXTEND_TIMEOUT_USEC={(LIMIT + _TIME_TO_EXIT) * 1e6:.0f}")
        self._is_under_way = True
        self._end.mark(LIMIT)
        self._scheduler.needed_at_shutdown = (self._runner.pin, self._snapshots.worker)

    def _advance(self) -> None:
        """Wait for a worker, begin another attempt without the usual pauses, or finish."""
        runner, snapshots = self._runner, self._snapshots
        snapshots.drop_notice()
        if not self._may_delay:
            self._finish("no trial is prepared: a package run, a trial or a rollback is under way")
        elif not self._is_behind:
            self._finish("the next boot is prepared")
        elif runner.pin.is_active or snapshots.worker.is_active:
            return
        elif self._attempts == ATTEMPTS:
            self._finish(f"the next boot is not prepared after {ATTEMPTS} attempts")
        else:
            self._attempts += 1
            runner.finish_pending_actions()
            snapshots.due.mark()

    def _end_at_limit(self) -> None:
        """Leave even a pin worker behind: the unit's `ExecStopPost` stops it."""
        self._is_too_late = True
        self._finish(f"the next boot is not prepared after {LIMIT:.0f} s")

    def _finish(self, words: str) -> None:
        journal_logging.log(words)
        self._is_under_way = False
        self._scheduler.needed_at_shutdown = (self._runner.pin,)
