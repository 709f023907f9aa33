"""Reports that records are only in memory, and stores them as soon as the disk takes them."""

from contextlib import suppress
from typing import Final

from trialboot.core.daemon_paths import STATE
from trialboot.core.errors import StoreError
from trialboot.daemon.event_loop import DueTime
from trialboot.daemon.scheduler import DaemonContext
from trialboot.host.records import store_unstored
from trialboot.host.unstored_records import list_unstored

TRY_AGAIN: Final = 60.0
"""Seconds between two attempts to store them."""
_TROUBLE: Final = (
    f"{STATE} is full or read-only, so this node keeps its records in memory and takes no "
    "update; make room or repair the file system, before a reboot if you can"
)


class UnstoredRecords:
    """Follows the records that this process, a worker or an earlier daemon could not store."""

    def __init__(self, tools: DaemonContext, catch_up: DueTime) -> None:
        """`catch_up` is marked once all is stored: the decisions that need the disk are due."""
        self._host, _, self._publisher, scheduler = tools
        self._catch_up = catch_up
        self._due = scheduler.add_task(self.try_to_store)
        self._is_waiting = False
        scheduler.reconcilers.append(self._follow_records)

    def try_to_store(self) -> None:
        """Store as many of them as the disk takes."""
        with suppress(StoreError):
            store_unstored(self._host)

    def _follow_records(self) -> None:
        was_waiting, self._is_waiting = self._is_waiting, bool(list_unstored(self._host))
        if self._is_waiting:
            self._due.mark(TRY_AGAIN)
        if self._is_waiting != was_waiting:
            self._publisher.set_trouble("disk", _TROUBLE if self._is_waiting else "")
        if was_waiting and not self._is_waiting:
            self._catch_up.mark()
