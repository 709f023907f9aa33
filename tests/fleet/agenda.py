"""The clock of a simulated cluster: it jumps from one thing that happens to the next."""

import heapq
from collections.abc import Callable
from itertools import count

from tests.fakes.folder import Clock
from tests.fleet.recording import Recording
from trialboot.core.timestamp import NEVER, Timestamp, to_timestamp

MINUTE, HOUR, DAY = 60.0, 3600.0, 86400.0
WEEK = 7 * DAY


class Agenda(Clock):
    """What is to happen at which second."""

    def __init__(self) -> None:
        super().__init__()
        self._entries: list[tuple[float, int, Callable[[], object]]] = []
        self._numbers = count()
        self._stamp = -1.0, NEVER
        self.recording: Recording | None = None

    def record(self, name: str, what: str, value: object) -> None:
        """Add an event to the recording, if one is being made."""
        if self.recording:
            self.recording.add(self.seconds, name, what, value)

    def timestamp(self) -> Timestamp:
        if self._stamp[0] != self.seconds:
            self._stamp = self.seconds, to_timestamp(self.now())
        return self._stamp[1]

    def after(self, seconds: float, call: Callable[[], object]) -> None:
        """Call this after so many seconds; of two at the same time, the first that was set."""
        heapq.heappush(self._entries, (self.seconds + seconds, next(self._numbers), call))

    def every(self, period: float, offset: float, call: Callable[[], object]) -> None:
        """Call this whenever the time is `offset` plus a multiple of `period`."""

        def repeat() -> None:
            call()
            self.after(period, repeat)

        self.after((offset - self.seconds) % period, repeat)

    def run_for(self, seconds: float) -> None:
        until = self.seconds + seconds
        self.run(until, lambda: False)
        self.seconds = until

    def run(self, until: float, is_done: Callable[[], bool]) -> None:
        """Let it happen until this time, or until nothing is left to wait for."""
        while self._entries and self._entries[0][0] <= until and not is_done():
            self.seconds, _, call = heapq.heappop(self._entries)
            call()
