"""Waits for timers, readable descriptors and signals."""

import os
import select
import signal
from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import Final

from trialboot.host.door import Host

LONGEST_BURST: Final = 120.0

Task = Callable[[], object]


class Timer:
    """A task of the loop that is due once, at a time that can be changed until then."""

    def __init__(self, host: Host, pending: dict["Timer", float], task: Task) -> None:
        self._host = host
        self._pending = pending
        self.task = task
        self._burst_began: float | None = None

    @property
    def is_set(self) -> bool:
        """Whether it is set, and `Loop.pop_due_timers` has not returned its task yet."""
        return self in self._pending

    def set(self, seconds: float) -> None:
        """Set or reset it, to be due after `seconds`."""
        self._pending[self] = self._host.monotonic() + seconds

    def debounce(self, quiet: float) -> None:
        """Set it to be due once this has not been called for `quiet` seconds.

        Repeated calls postpone it for `LONGEST_BURST` at most.
        """
        now = self._host.monotonic()
        if self._burst_began is None:
            self._burst_began = now
        if now - self._burst_began < LONGEST_BURST:
            self.set(quiet)

    def cancel(self) -> None:
        """Unset it, if it is set."""
        self._pending.pop(self, None)
        self._burst_began = None


class Loop:
    """Sleeps until the first timer is due or a descriptor is readable; all in one thread."""

    def __init__(self, host: Host) -> None:
        self._host = host
        self._pending: dict[Timer, float] = {}
        """When each timer is due. A signal handler may add one at any time: iterate a copy."""
        self._epoll = select.epoll()
        self._calls: dict[int, Callable[[], object]] = {}
        self._pipe: tuple[int, ...] = ()
        """The wakeup pipe, which becomes readable when a signal arrives."""

    def watch(self, descriptor: int, call: Callable[[], object]) -> None:
        """Call `call` whenever a descriptor is readable."""
        self._calls[descriptor] = call
        self._epoll.register(descriptor, select.EPOLLIN)

    def watch_and_drain(self, descriptor: int, call: Callable[[], object]) -> None:
        """Like `watch`, for a non-blocking descriptor whose content is irrelevant (inotify)."""

        def discard_and_call() -> None:
            self.drain_descriptor(descriptor)
            call()

        self.watch(descriptor, discard_and_call)

    @staticmethod
    def drain_descriptor(descriptor: int) -> None:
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
        self.watch_and_drain(reading, lambda: None)

    def close(self) -> None:
        """Close the loop's own descriptors."""
        self._epoll.close()
        for each in self._pipe:
            os.close(each)

    def create_timer(self, task: Task) -> Timer:
        """Return a new timer for a task. It is not set yet."""
        return Timer(self._host, self._pending, task)

    def pop_due_timers(self) -> list[Task]:
        """Unset the timers that are due; return their tasks, in the order in which they were set.

        A timer that is reset before it is due keeps its place.
        """
        now = self._host.monotonic()
        due = [timer for timer, at in self._pending.copy().items() if at <= now]
        for timer in due:
            timer.cancel()
        return [timer.task for timer in due]

    def wait_for_event_or_timer(self) -> None:
        """Wait for a descriptor or the next timer; then run the descriptor's callback."""
        now = self._host.monotonic()
        waits = [at - now for at in self._pending.copy().values()]
        self.wait(min(waits) if waits else None)

    def wait(self, seconds: float | None) -> None:
        """Like `wait_for_event_or_timer`, but for at most `seconds`, and without the timers."""
        for descriptor, _ in self._epoll.poll(seconds if seconds is None else max(0.0, seconds)):
            self._calls[descriptor]()
