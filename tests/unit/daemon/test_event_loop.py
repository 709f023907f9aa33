"""The daemon's loop: what is due, what wakes it, and what it sleeps for."""

import os
import signal
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from trialboot.daemon.event_loop import LONGEST_BURST, DueTime, Loop
from trialboot.host.host import Host


@dataclass
class Clock:
    now: float = 100.0

    def __call__(self) -> float:
        return self.now


@pytest.fixture
def clock() -> Clock:
    return Clock()


@pytest.fixture
def loop() -> Iterator[Loop]:
    made = Loop()
    yield made
    made.close()


@pytest.fixture
def due(tmp_path: Path, clock: Clock) -> DueTime:
    return DueTime(Host(root=tmp_path, monotonic=clock))


def test_nothing_postpones_a_mark(due: DueTime, clock: Clock) -> None:
    due.mark(5)
    due.mark(600)
    due.debounce(10)
    due.plan(None)
    assert not due.has_come
    clock.now += 5
    assert due.has_come
    due.clear()
    assert not due.has_come


def test_plan_replaces_the_one_before(due: DueTime, clock: Clock) -> None:
    due.plan(5)
    due.plan(10)
    assert due.at == clock.now + 10
    due.plan(None)
    assert not due.is_planned


def test_each_burst_postpones_work_only_up_to_a_limit(due: DueTime, clock: Clock) -> None:
    for _ in range(2):
        for _ in range(int(LONGEST_BURST)):
            due.debounce(5)
            clock.now += 1
            assert not due.has_come
        clock.now += 4
        due.debounce(5)
        assert due.has_come
        due.plan(None)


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
