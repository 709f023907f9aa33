"""Waits for named timers, readable descriptors and signals."""

import os
import select
import signal
from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import Final

from trialboot.host.door import Host

LONGEST_BURST: Final = 120.0


class Loop:
    """Sleeps until the first timer is due or a descriptor is readable; all in one thread."""

    def __init__(self, host: Host) -> None:
        self._host = host
        self._timers: dict[str, float] = {}
        """When each timer is due. A signal handler may add one at any time: iterate a copy."""
        self._bursts: dict[str, float] = {}
        """For each timer that is set by a burst: the time of the burst's first request."""
        self._epoll = select.epoll()
        self._calls: dict[int, Callable[[], object]] = {}
        self._pipe: tuple[int, ...] = ()
        """The wakeup pipe, which becomes readable when a signal arrives."""

    def watch(self, descriptor: int, call: Callable[[], object]) -> None:
        """Call `call` whenever a descriptor is readable."""
        self._calls[descriptor] = call
        self._epoll.register(descriptor, select.EPOLLIN)

    def drain(self, descriptor: int, call: Callable[[], object]) -> None:
        """Like `watch`, for a non-blocking descriptor whose content is irrelevant (inotify)."""

        def discard_and_call() -> None:
            self.discard(descriptor)
            call()

        self.watch(descriptor, discard_and_call)

    @staticmethod
    def discard(descriptor: int) -> None:
        """Read and drop all pending data of a drained descriptor, without its callback."""
        with suppress(BlockingIOError):
            while os.read(descriptor, 65536):
                pass

    def watch_signals(self, calls: Mapping[signal.Signals, Callable[[], object]]) -> None:
        """Wake up for signals. The calls run between two bytecodes, and may only set a value."""
        self._pipe = reading, writing = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)
        signal.set_wakeup_fd(writing)
        for number, call in calls.items():
            signal.signal(number, lambda *_, call=call: call())
        self.drain(reading, lambda: None)

    def close(self) -> None:
        """Close the loop's own descriptors."""
        self._epoll.close()
        for each in self._pipe:
            os.close(each)

    def set_timer(self, name: str, seconds: float) -> None:
        """Set or reset a timer, to be due after `seconds`."""
        self._timers[name] = self._host.monotonic() + seconds

    def set_timer_after_burst(self, name: str, quiet: float) -> None:
        """Set a timer that is due once it has not been requested for `quiet` seconds.

        Repeated requests postpone it for `LONGEST_BURST` at most.
        """
        now = self._host.monotonic()
        if now - self._bursts.setdefault(name, now) < LONGEST_BURST:
            self.set_timer(name, quiet)

    def cancel(self, name: str) -> None:
        """Delete a timer, if it is set."""
        self._timers.pop(name, None)
        self._bursts.pop(name, None)

    def is_set(self, name: str) -> bool:
        """Return whether a timer is set, and `take_due` has not returned it yet."""
        return name in self._timers

    def take_due(self) -> list[str]:
        """Delete the timers that are due, and return their names."""
        now = self._host.monotonic()
        due = [name for name, at in self._timers.copy().items() if at <= now]
        for name in due:
            self.cancel(name)
        return due

    def sleep(self) -> None:
        """Wait for a descriptor or the next timer; then run the descriptor's callback."""
        now = self._host.monotonic()
        waits = [at - now for at in self._timers.copy().values()]
        self.wait(min(waits) if waits else None)

    def wait(self, seconds: float | None) -> None:
        """Like `sleep`, but wait for at most `seconds` and ignore the timers."""
        for descriptor, _ in self._epoll.poll(seconds if seconds is None else max(0.0, seconds)):
            self._calls[descriptor]()
