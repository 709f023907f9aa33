"""Reboots into the known-good, once that would interrupt no other work."""

from collections.abc import Callable

from trialboot.config import Mode, is_armed
from trialboot.core.errors import HostError, RebootDelayedError
from trialboot.core.trial.execution.inhibitors import PATIENCE, why_reboot_inhibited
from trialboot.core.trial.execution.mode import RebootGate, decide_whether_to_reboot
from trialboot.daemon import journal
from trialboot.daemon.jobs import DaemonContext
from trialboot.daemon.loop import Timer
from trialboot.daemon.snapshots import SnapshotScheduler
from trialboot.writers import power


class RollbackRebooter:
    """Requests a reboot, again and again until it has happened."""

    def __init__(
        self,
        tools: DaemonContext,
        snapshots: SnapshotScheduler,
        mode: Callable[[], Mode],
        stopping: Callable[[], bool],
        *,
        prepare: Callable[[], None],
        reload: Timer,
    ) -> None:
        """`prepare` is called just before the reboot, and may take some seconds.

        `reload` is the timer that reads the configuration again.
        """
        self._host, _, self._publisher, self._jobs = tools
        self._snapshots = snapshots
        self._mode = mode
        self._stopping = stopping
        self._prepare = prepare
        self._reload = reload
        self._wanted_since = 0.0
        """When the reboot was first wanted, by `Host.monotonic`; 0 if none is wanted."""
        self.requested = False
        """logind has accepted a reboot."""

    def request(self, why: str) -> None:
        """Reboot through logind. Always raises `HostError`, except in observe mode.

        A shutdown can be cancelled, or fail after a delay. So the reboot stays in the decision
        until it has happened. If the system is already shutting down, nothing is requested.
        """
        if self._is_cancelled_by_disarm(why):
            return
        if not self._jobs.is_system_going_down():
            self._raise_if_reboot_must_wait()
            journal.log(f"rebooting into the known-good: {why}")
            self._prepare()
            if self._is_cancelled_by_disarm(why):
                return
            # Check again: a package run may have begun meanwhile, and with `past_locks` nothing
            # else would stop the reboot.
            power.request_reboot_from_logind(
                self._host, past_locks=self._raise_if_reboot_must_wait()
            )
            self.requested = True
            self._publisher.increment_counter("reboots")
        raise HostError("the machine is about to go down for a reboot into the known-good")

    def _raise_if_reboot_must_wait(self) -> bool:
        """Raise `RebootDelayedError` while it must wait; return whether `PATIENCE` is over."""
        now = self._host.monotonic()
        self._wanted_since = self._wanted_since or now
        waited = now - self._wanted_since
        # Just after the daemon's start, a package run may be active whose notes are still unread.
        self._snapshots.process_hook_notes()
        locks = power.list_shutdown_inhibitors(self._host)
        if why := why_reboot_inhibited(locks, self._snapshots.runs.active_package_manager, waited):
            raise RebootDelayedError(f"the reboot into the known-good waits: {why}")
        return waited >= PATIENCE

    def _is_cancelled_by_disarm(self, why: str) -> bool:
        """Return whether the reboot is called off. Raises `HostError` if it must wait."""
        gate = decide_whether_to_reboot(
            stopping=self._stopping(),
            armed=self._mode() is Mode.ARMED,
            armed_on_disk=is_armed(self._host),
        )
        match gate:
            case RebootGate.OPEN:
                return False
            case RebootGate.CALLED_OFF:
                journal.log(
                    f"not rebooting, because the operator chose to observe meanwhile: {why}"
                )
                self._wanted_since = 0.0
                return True
            case RebootGate.STOPPING:
                raise HostError("trialbootd is being stopped: the next one reboots, if at all")
            case RebootGate.RELOAD:
                self._reload.set(0)
                raise HostError("not rebooting: the configuration says observe, and is read again")
