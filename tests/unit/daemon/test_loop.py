"""The daemon's loop: what is due, what wakes it, and what it sleeps for."""

import os
import signal
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from trialboot.daemon.loop import LONGEST_BURST, Loop, Timer
from trialboot.host.door import Host


@dataclass
class Clock:
    now: float = 100.0

    def __call__(self) -> float:
        return self.now


@pytest.fixture
def clock() -> Clock:
    return Clock()


@pytest.fixture
def loop(tmp_path: Path, clock: Clock) -> Iterator[Loop]:
    made = Loop(Host(root=tmp_path, monotonic=clock))
    yield made
    made.close()


def run_due(loop: Loop) -> list[object]:
    return [task() for task in loop.pop_due_timers()]


def test_timer_fires_once_after_its_delay(loop: Loop, clock: Clock) -> None:
    first, second = loop.create_timer(lambda: "a"), loop.create_timer(lambda: "b")
    first.set(5)
    second.set(10)
    assert run_due(loop) == []
    clock.now += 7
    assert run_due(loop) == ["a"]
    assert (first.is_set, second.is_set) == (False, True)
    clock.now += 7
    assert run_due(loop) == ["b"]
    assert run_due(loop) == []


def test_rescheduled_timer_fires_later_and_cancelled_timer_never_fires(
    loop: Loop, clock: Clock
) -> None:
    first, second = loop.create_timer(lambda: "a"), loop.create_timer(lambda: "b")
    first.set(5)
    second.set(5)
    first.set(10)
    second.cancel()
    loop.create_timer(lambda: "never set").cancel()
    clock.now += 7
    assert run_due(loop) == []
    clock.now += 7
    assert run_due(loop) == ["a"]


def test_due_timers_run_in_order_of_first_scheduling(loop: Loop, clock: Clock) -> None:
    first, second = loop.create_timer(lambda: "a"), loop.create_timer(lambda: "b")
    second.set(300)
    first.set(0)
    second.set(5)
    clock.now += 5
    assert run_due(loop) == ["b", "a"]


def test_timers_with_the_same_task_are_independent(loop: Loop) -> None:
    first, second = loop.create_timer(str), loop.create_timer(str)
    first.set(0)
    second.set(0)
    first.cancel()
    assert loop.pop_due_timers() == [str]


def test_event_burst_postpones_timer_only_up_to_a_limit(loop: Loop, clock: Clock) -> None:
    timer = loop.create_timer(lambda: "a")
    for _ in range(2):
        timer.set(300)
        for _ in range(int(LONGEST_BURST)):
            timer.debounce(5)
            clock.now += 1
            assert run_due(loop) == []
        clock.now += 4
        timer.debounce(5)
        assert run_due(loop) == ["a"]


def test_cancelling_timer_resets_its_debounce_limit(loop: Loop, clock: Clock) -> None:
    timer = loop.create_timer(print)
    timer.debounce(5)
    timer.cancel()
    clock.now += LONGEST_BURST
    timer.debounce(5)
    assert timer.is_set


def test_loop_sleeps_only_until_next_timer(loop: Loop) -> None:
    loop.create_timer(print).set(0.05)
    loop.create_timer(print).set(60)
    started = time.monotonic()
    loop.wait_for_event_or_timer()
    loop.wait(0.0)
    assert 0.04 < time.monotonic() - started < 5


def test_wait_lasts_its_full_timeout_even_if_a_timer_is_overdue(loop: Loop) -> None:
    loop.create_timer(print).set(0)
    started = time.monotonic()
    loop.wait(0.05)
    assert time.monotonic() - started > 0.04


def test_readable_descriptor_wakes_loop_and_runs_callback(loop: Loop) -> None:
    reading, writing = os.pipe()
    heard: list[bytes] = []
    loop.watch(reading, lambda: heard.append(os.read(reading, 10)))
    os.write(writing, b"x")
    loop.wait(60)
    assert heard == [b"x"]
    loop.wait(0.0)
    assert heard == [b"x"]
    for descriptor in (reading, writing):
        os.close(descriptor)


def test_drained_descriptor_wakes_loop_only_once(loop: Loop) -> None:
    reading, writing = os.pipe()
    os.set_blocking(reading, False)
    heard: list[bool] = []
    loop.watch_and_drain(reading, lambda: heard.append(True))
    os.write(writing, b"many events")
    loop.wait(60)
    loop.wait(0.0)
    assert heard == [True]
    os.write(writing, b"our own doing")
    loop.drain_descriptor(reading)
    loop.wait(0.0)
    assert heard == [True]
    for descriptor in (reading, writing):
        os.close(descriptor)


def test_signal_handler_can_set_timer_while_loop_iterates_over_timers(
    loop: Loop, clock: Clock
) -> None:
    by_signals: list[Timer] = []

    def handle_signal() -> None:
        by_signals.append(loop.create_timer(print))
        by_signals[-1].set(5)

    class Interrupted(float):
        """A time that does what the handler of SIGHUP does, whenever it is used."""

        def __ge__(self, other: float) -> bool:
            handle_signal()
            return float(self) >= other

        def __rsub__(self, other: float) -> float:
            handle_signal()
            return other - float(self)

    loop.create_timer(lambda: "due").set(0)
    clock.now = Interrupted(clock.now)
    loop.wait_for_event_or_timer()
    assert run_due(loop) == ["due"]
    assert by_signals[0].is_set


def test_signal_wakes_loop_and_runs_handler(loop: Loop) -> None:
    before = signal.getsignal(signal.SIGUSR1)
    heard: list[bool] = []
    try:
        loop.watch_signals({signal.SIGUSR1: lambda: heard.append(True)})
        os.kill(os.getpid(), signal.SIGUSR1)
        loop.wait(60)
        assert heard == [True]
    finally:
        signal.set_wakeup_fd(-1)
        signal.signal(signal.SIGUSR1, before)
