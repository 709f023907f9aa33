"""A function in a child process: only its answer comes back."""

import os
import signal
import time
from pathlib import Path

import psutil
import pytest

from tests.unit.privileges import require_sys_admin
from trialboot.core.errors import HostError
from trialboot.host import child_process

ROOM = 2 << 30
NETWORK = Path("/proc/self/ns/net")


def test_empty_short_and_long_results_are_returned() -> None:
    for answer in (b"", b"yes", bytes(300_000)):
        assert (
            child_process.call_in_child_process(
                lambda answer=answer: answer, seconds=20, memory=ROOM
            )
            == answer
        )  # type: ignore[misc]


def test_function_runs_in_separate_process() -> None:
    there = child_process.call_in_child_process(
        lambda: str(os.getpid()).encode(), seconds=20, memory=ROOM
    )
    assert int(there) != os.getpid()


def _raise() -> bytes:
    raise ValueError("so it was")


def _die() -> bytes:
    os.kill(os.getpid(), signal.SIGKILL)
    return b""


def _leave() -> bytes:
    os._exit(3)


def _sleep() -> bytes:
    time.sleep(60)
    return b""


def _grow() -> bytes:
    return bytes(4 << 30)


@pytest.mark.parametrize(
    ("function", "seconds", "why"),
    [
        (_raise, 20, "so it was"),
        (_die, 20, "it was ended by SIGKILL"),
        (_leave, 20, "it exited without a result"),
        (_sleep, 0.2, "it took more than 0 s"),
        (_grow, 20, "it exceeded its memory limit"),
        (lambda: bytes(3 << 20), 20, "its result is too large"),
    ],
)
def test_child_failure_raises_error_with_cause(
    function: child_process.Function, seconds: float, why: str
) -> None:
    with pytest.raises(HostError, match=why):
        child_process.call_in_child_process(function, seconds=seconds, memory=ROOM)


def test_child_that_ignores_sigalrm_is_killed(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def deaf() -> bytes:
        signal.signal(signal.SIGALRM, signal.SIG_IGN)
        return _sleep()

    monkeypatch.setattr(child_process, "_GRACE", 0.1)
    with pytest.raises(HostError, match="it took more than 0 s"):
        child_process.call_in_child_process(deaf, seconds=0.1, memory=ROOM)


def test_child_gets_its_own_network_namespace() -> None:
    require_sys_admin("for a network namespace")
    here = str(NETWORK.readlink())

    def look() -> bytes:
        return str(NETWORK.readlink()).encode()

    there = child_process.call_in_child_process(
        look, seconds=20, memory=ROOM, namespaces=child_process.NEW_NETWORK
    )
    assert there.decode() != here
    assert str(NETWORK.readlink()) == here


def test_finished_call_leaves_no_child_process() -> None:
    before = psutil.Process().children()  # of other tests
    child_process.call_in_child_process(lambda: b"", seconds=20, memory=ROOM)
    assert set(psutil.Process().children()) <= set(before)
