"""Starts rehearsals of the next kernel, when this host has nothing more important to do."""

from collections.abc import Callable
from typing import Final

from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.daemon.event_loop import DueTime
from trialboot.daemon.scheduler import DaemonContext, Worker

REHEARSE: Final = "trialboot-rehearse.service"
_PAUSE: Final = 60.0
"""Seconds to wait after the snapshot that saw a change, because more package runs may follow."""
_TRY_AGAIN: Final = 3600.0
"""Seconds after which a rehearsal that failed, or had to wait, is started again."""


class RehearsalScheduler:
    """Schedules the rehearsal worker."""

    def __init__(
        self, tools: DaemonContext, must_wait: Callable[[], bool], snapshot: DueTime
    ) -> None:
        """`must_wait` returns whether this boot lacks its verdict, or a package run is active."""
        self._host, _, self._publisher, scheduler = tools
        self._due, self._snapshot = DueTime(self._host), snapshot
        scheduler.add_worker(Worker(REHEARSE, self._due, self._on_worker_ended, must_wait))

    def schedule_if_needed(self, next_boot: NextBoot) -> None:
        """Plan a rehearsal if the kernel of the next boot has not had one yet."""
        if not next_boot.unrehearsed:
            self._due.plan(None)
            self._publisher.clear_trouble("rehearse", REHEARSE)
        elif not self._due.is_planned:
            self._due.plan(_PAUSE)

    def _on_worker_ended(self, result: str) -> None:
        """Report a failed rehearsal, and request the snapshot that reads a result."""
        self._snapshot.mark()
        self._due.plan(None if result == "done" else _TRY_AGAIN)
        if result == "done":
            self._publisher.clear_trouble("rehearse")
        else:
            self._publisher.add_worker_trouble("rehearse", result, None)
