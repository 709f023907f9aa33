"""Starts rehearsals of the next kernel, when this host has nothing more important to do."""

from collections.abc import Callable
from typing import Final

from trialboot.core.trial.outlook import Outlook
from trialboot.daemon.jobs import DaemonContext

REHEARSE: Final = "trialboot-rehearse.service"
_PAUSE: Final = 60.0
"""Seconds to wait after the snapshot that saw a change, because more package runs may follow."""
_TRY_AGAIN: Final = 3600.0
"""Seconds after which a rehearsal that failed, or had to wait, is started again."""


class RehearsalScheduler:
    """Schedules the rehearsal worker."""

    def __init__(self, tools: DaemonContext, may_begin: Callable[[], bool]) -> None:
        """`may_begin` returns whether this boot has its verdict, and no package run is active."""
        self._host, loop, self._publisher, self._jobs = tools
        self._next = loop.create_timer(self.start)
        self._may_begin = may_begin
        self._not_before = 0.0
        """The earliest time of the next rehearsal, by `Host.monotonic`."""

    def schedule_if_needed(self, outlook: Outlook) -> None:
        """Set the timer if the kernel of the next boot has not been rehearsed yet."""
        if not outlook.unrehearsed:
            self._next.cancel()
            self._publisher.clear_trouble("rehearse", REHEARSE)
        elif not self._next.is_set:
            wait = self._not_before - self._host.monotonic()
            self._next.set(max(_PAUSE, wait))

    def start(self) -> None:
        """Start a rehearsal, or wait for a better moment."""
        if not self._may_begin():
            self._next.set(_PAUSE)
            return
        self._not_before = self._host.monotonic() + _TRY_AGAIN
        self._jobs.start(REHEARSE)

    def on_worker_ended(self, result: str) -> None:
        """Report a failed rehearsal. The next snapshot reads the result of a finished one."""
        if result == "done":
            self._not_before = 0.0
            self._publisher.clear_trouble("rehearse")
        else:
            self._publisher.add_worker_trouble("rehearse", result, None)
