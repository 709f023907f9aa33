"""Starts the workers as systemd jobs, and collects the results of those jobs."""

from collections.abc import Callable
from typing import Final, NamedTuple

from trialboot.core.errors import HostError
from trialboot.daemon import journal
from trialboot.daemon.bus import Bus
from trialboot.daemon.loop import Loop
from trialboot.daemon.state import StatePublisher
from trialboot.host.door import Host

CANCELED: Final = "canceled"
"""The result of a job that another job replaced: the unit, or the whole system, is stopped."""
_MASKED: Final = " is masked."
"""The end of systemd's error message for a masked unit (src/core/transaction.c)."""


class Jobs:
    """The jobs that the daemon has started, and the results of all jobs that have ended."""

    def __init__(self, host: Host, bus: Bus, loop: Loop, publisher: StatePublisher) -> None:
        self._host = host
        self._bus = bus
        self._loop = loop
        self._publisher = publisher
        self._started: dict[str, str] = {}
        """The path of the last job of each unit."""
        self.ended: dict[str, str] = {}
        """The results of the jobs that have ended, by unit. The consumer deletes them."""

    def start_collecting_results(self) -> None:
        """Collect the results of jobs from now on."""
        self._bus.watch_jobs(self._record_job_result)

    def _record_job_result(self, job: str, unit: str, result: str) -> None:
        # Stopping a worker is a job, too. It ends with «done» just after the worker's own job has
        # ended with «canceled», and says nothing about the worker's result. For units that are not
        # ours, any job counts.
        if not unit.startswith("trialboot-") or job == self._started.get(unit):
            self.ended[unit] = result

    def start(self, unit: str, *, may_be_masked: bool = False) -> bool:
        """Queue the start of a unit. Return False, and report a trouble, if systemd refuses.

        With `may_be_masked`, a masked unit is not a trouble: the operator has switched it off.
        """
        try:
            self._started[unit] = self._bus.start_unit(unit)
        except HostError as error:
            is_switched_off = may_be_masked and str(error).endswith(_MASKED)
            self._publisher.set_trouble(unit, "" if is_switched_off else str(error))
            return False
        self._publisher.clear_trouble(unit)
        return True

    def run(self, unit: str, limit: float) -> str:
        """Start a unit, wait at most `limit` seconds for its end, and return the job's result.

        If the unit still runs for an earlier daemon, that run has to end first: systemd would
        merge our start into the job of that run, which does not do what is needed now. While it
        waits, the daemon keeps its own watchdog alive. Raises `HostError` if systemd refuses.
        """
        until = self._host.monotonic() + limit
        self.ended.pop(unit, None)
        if job := self._bus.unit_job_path(unit):
            self._started[unit] = job
            self._wait_for_job_result(unit, until)
        self._started[unit] = self._bus.start_unit(unit)
        return self._wait_for_job_result(unit, until) or f"timed out after {limit:.0f} s"

    def _wait_for_job_result(self, unit: str, until: float) -> str:
        """Return the result of a unit's job, or an empty string if it does not end in time."""
        while unit not in self.ended:
            self._bus.dispatch_messages()
            if self._host.monotonic() > until:
                return ""
            if unit not in self.ended:
                self._loop.wait(1.0)
            journal.notify_systemd("WATCHDOG=1")
        return self.ended.pop(unit)

    def is_running(self, unit: str) -> bool:
        """Return whether a unit has a job, ours or not. True if systemd does not answer."""
        return _query_systemd_or_default(
            lambda: bool(self._bus.unit_job_path(unit)), f"{unit} runs", otherwise=True
        )

    def is_system_going_down(self) -> bool:
        """Return whether the system shuts down or enters rescue mode, which ends all jobs.

        False if systemd does not answer: then results count as usual, so no verdict is lost.
        """
        return _query_systemd_or_default(
            self._bus.is_system_going_down, "the system goes down", otherwise=False
        )

    def is_system_starting(self) -> bool:
        """Return whether the system is still starting. False if systemd does not answer."""
        return _query_systemd_or_default(
            lambda: not self._bus.has_startup_finished(), "the system has started", otherwise=False
        )


def _query_systemd_or_default(question: Callable[[], bool], what: str, *, otherwise: bool) -> bool:
    try:
        return question()
    except HostError as error:
        journal.log(f"not known whether {what}: {error}")
        return otherwise


class DaemonContext(NamedTuple):
    """The objects that all parts of the daemon share."""

    host: Host
    loop: Loop
    publisher: StatePublisher
    jobs: Jobs
