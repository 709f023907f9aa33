"""Waits for due times, readable descriptors and signals."""

import os
import select
import signal
from collections.abc import Callable, Mapping
from math import inf
from typing import Final

from trialboot.host.host import Host

LONGEST_BURST: Final = 120.0


class DueTime:
    """When a piece of work has to begin: at the earliest mark, or at the planned time."""

    def __init__(self, host: Host) -> None:
        self._host = host
        self.clear()

    def clear(self) -> None:
        """Forget all times, because the work begins."""
        self._marked = self._planned = self._burst_began = inf

    @property
    def at(self) -> float:
        """The time by `Host.monotonic`; infinite if the work is not wanted."""
        return min(self._marked, self._planned)

    @property
    def has_come(self) -> bool:
        """Whether the work is due now."""
        return self.at <= self._host.monotonic()

    @property
    def is_planned(self) -> bool:
        """Whether it has a planned time."""
        return self._planned < inf

    def mark(self, seconds: float = 0.0) -> None:
        """Make the work due after `seconds` at the latest. Nothing postpones a mark."""
        self._marked = min(self._marked, self._host.monotonic() + seconds)

    def plan(self, seconds: float | None) -> None:
        """Replace the planned time; None deletes it."""
        self._planned = inf if seconds is None else self._host.monotonic() + seconds

    def debounce(self, quiet: float) -> None:
        """Plan it for when calls have paused for `quiet` seconds, or lasted `LONGEST_BURST`."""
        now = self._host.monotonic()
        self._burst_began = min(self._burst_began, now) if self.is_planned else now
        if now - self._burst_began < LONGEST_BURST:
            self.plan(quiet)


class Loop:
    """Sleeps until a descriptor is readable or a signal arrives; all in one thread."""

    def __init__(self) -> None:
        self._epoll = select.epoll()
        self._calls: dict[int, Callable[[], object]] = {}
        self._pipe: tuple[int, ...] = ()
        """The wakeup pipe, which becomes readable when a signal arrives."""

    def watch(self, descriptor: int, call: Callable[[], object]) -> None:
        """Call `call` whenever a descriptor is readable."""
        self._calls[descriptor] = call
        self._epoll.register(descriptor, select.EPOLLIN)

    def watch_signals(self, calls: Mapping[signal.Signals, Callable[[], object]]) -> None:
        """Wake up for signals. The calls run between two bytecodes, and may only set a value."""
        self._pipe = reading, writing = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)
        signal.set_wakeup_fd(writing)
        for number, call in calls.items():
            signal.signal(number, lambda *_, call=call: call())
        self.watch(reading, lambda: os.read(reading, 4096))

    def close(self) -> None:
        """Close the loop's own descriptors."""
        self._epoll.close()
        for each in self._pipe:
            os.close(each)

    def wait(self, seconds: float) -> None:
        """Wait for at most `seconds`; run the callbacks of the descriptors that are readable."""
        for descriptor, _ in self._epoll.poll(seconds):
            self._calls[descriptor]()
