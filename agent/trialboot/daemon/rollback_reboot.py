"""Reboots into the known-good, once that would interrupt no other work."""

from collections.abc import Callable
from typing import Final

from trialboot.config import Mode, is_armed
from trialboot.core.errors import HostError, RebootDelayedError, RebootUnderWayError
from trialboot.core.trial.execution.armed_mode import PendingRebootAction, decide_whether_to_reboot
from trialboot.core.trial.execution.shutdown_inhibitors import PATIENCE, why_reboot_inhibited
from trialboot.daemon import journal_logging
from trialboot.daemon.bus import is_system_shutting_down
from trialboot.daemon.event_loop import DueTime
from trialboot.daemon.perform_actions import StillRunningError
from trialboot.daemon.scheduler import DaemonContext, Worker
from trialboot.daemon.snapshot_scheduler import SnapshotScheduler
from trialboot.writers import reboot

NODE_LIMIT: Final = 20.0
"""Seconds that a rollback waits for its reason to reach the API server."""
NOTIFY_LIMIT: Final = 10.0
"""Seconds that a rollback waits for the operator's programs."""


class RollbackRebooter:
    """Requests a reboot, again and again until it has happened."""

    def __init__(
        self,
        tools: DaemonContext,
        snapshots: SnapshotScheduler,
        mode: Callable[[], Mode],
        *,
        prepare: Callable[[], list[tuple[Worker, float]]],
        reload: DueTime,
    ) -> None:
        """`prepare` returns the workers that run just before the reboot, with their time limits.

        `reload` is when the configuration is read again.
        """
        self._host, self._bus, self._publisher, self._scheduler = tools
        self._snapshots = snapshots
        self._mode = mode
        self._prepare = prepare
        self._awaited: list[tuple[Worker, float]] = []
        """The workers that this attempt has started, each with its deadline."""
        self._reload = reload
        self._wanted_since = 0.0
        """When the reboot was first wanted, by `Host.monotonic`; 0 if none is wanted."""
        self.requested = False
        """logind has accepted a reboot."""

    @property
    def is_reporting(self) -> bool:
        """Whether the reboot waits for a worker that reports it."""
        now = self._host.monotonic()
        is_active = any(worker.is_active and now < until for worker, until in self._awaited)
        return is_active and not self._scheduler.is_stopping

    def request(self, why: str) -> None:
        """Reboot through logind. Always raises, except in observe mode.

        The first call of an attempt starts the reports, and raises `StillRunningError`. The second
        checks everything again, requests the reboot, and raises `RebootUnderWayError`.
        A shutdown can be cancelled, or fail after a delay. So the reboot stays in the decision
        until it has happened. If the system is already shutting down, nothing is requested.
        """
        awaited, self._awaited = self._awaited, []
        if self._is_cancelled_by_disarm(why):
            return
        if not is_system_shutting_down(self._bus):
            past_locks = self._raise_if_reboot_must_wait()
            if not awaited:
                journal_logging.log(f"rebooting into the known-good: {why}")
                for worker, limit in self._prepare():
                    worker.due.mark()
                    self._awaited.append((worker, self._host.monotonic() + limit))
                raise StillRunningError
            reboot.request_reboot_from_logind(self._host, past_locks=past_locks)
            was_cancelled, self.requested = self.requested, True
            self._publisher.increment_counter("reboots")
            if was_cancelled:
                raise HostError("the reboot into the known-good was cancelled, or has failed")
        raise RebootUnderWayError(
            "the machine is about to go down for a reboot into the known-good"
        )

    def _raise_if_reboot_must_wait(self) -> bool:
        """Raise `RebootDelayedError` while it must wait; return whether `PATIENCE` is over."""
        now = self._host.monotonic()
        self._wanted_since = self._wanted_since or now
        waited = now - self._wanted_since
        # Just after the daemon's start, a package run may be active whose notes are still unread.
        self._snapshots.process_hook_notes()
        locks = reboot.list_shutdown_inhibitors(self._host)
        if why := why_reboot_inhibited(locks, self._snapshots.runs.active_package_manager, waited):
            raise RebootDelayedError(f"the reboot into the known-good waits: {why}")
        return waited >= PATIENCE

    def _is_cancelled_by_disarm(self, why: str) -> bool:
        """Return whether the reboot is called off. Raises `HostError` if it must wait."""
        gate = decide_whether_to_reboot(
            stopping=self._scheduler.is_stopping,
            armed=self._mode() is Mode.ARMED,
            armed_on_disk=is_armed(self._host),
        )
        match gate:
            case PendingRebootAction.OPEN:
                return False
            case PendingRebootAction.CALLED_OFF:
                journal_logging.log(
                    f"not rebooting, because the operator chose to observe meanwhile: {why}"
                )
                self._wanted_since = 0.0
                return True
            case PendingRebootAction.STOPPING:
                raise HostError("trialbootd is being stopped: the next one reboots, if at all")
            case PendingRebootAction.RELOAD:
                self._reload.mark()
                raise HostError("not rebooting: the configuration says observe, and is read again")
