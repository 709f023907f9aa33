"""Calls a function in a child process that may hang, use much memory or die.

The child has time and memory limits, and optionally its own namespaces. It dies
with its parent. This is for calls that pass untrusted input to the kernel.
"""

import ctypes
import os
import resource
import select
import signal
from collections.abc import Callable
from typing import Final, NoReturn, TypeAlias

from trialboot.core.errors import HostError
from trialboot.host.c_library import LIBC

Function: TypeAlias = Callable[[], bytes]

NEW_NETWORK: Final = 0x40000000
"""CLONE_NEWNET: an empty network namespace."""

_GRACE: Final = 5.0
"""Extra seconds after the time limit, for a child that hangs in the kernel."""
_MAX_ANSWER: Final = 1 << 20  # bytes of an answer
_CHUNK: Final = 1 << 16
_PARENT_DEATH: Final = 1  # PR_SET_PDEATHSIG
_FAILED: Final = 1
_GOOD, _BAD = b"+", b"-"


def call_in_child_process(
    function: Function, *, seconds: float, memory: int, namespaces: int = 0
) -> bytes:
    """Run a function in a child and return its result. Raises `HostError` if the child fails.

    `memory` limits the child's address space in bytes (RLIMIT_AS).
    """
    receive, send = os.pipe()
    parent = os.getpid()
    child = os.fork()
    if child == 0:
        os.close(receive)
        _run_function_and_exit(function, send, parent, (seconds, memory, namespaces))
    os.close(send)
    try:
        answer = _read_result_or_kill_child(receive, child, seconds)
    finally:
        os.close(receive)
    _, status = os.waitpid(child, 0)
    if not answer:
        raise HostError(_describe_child_exit(status, seconds))
    if answer[:1] != _GOOD:
        raise HostError(answer[1:].decode(errors="replace"))
    return answer[1:]


def _read_result_or_kill_child(receive: int, child: int, seconds: float) -> bytes:
    """Return the answer. On a timeout kill the child, and reap it only if it dies."""
    answer = _read_pipe_with_timeout(receive, seconds + _GRACE)
    if answer is None:
        os.kill(child, signal.SIGKILL)
        if (
            _read_pipe_with_timeout(receive, _GRACE) is not None
        ):  # the pipe is closed: the child is dead
            os.waitpid(child, 0)
        raise HostError(_timeout_message(seconds))
    return answer


def _run_function_and_exit(
    function: Function, send: int, parent: int, limits: tuple[float, int, int]
) -> NoReturn:
    """Run the function in the child and write its answer. The child always exits here."""
    try:
        _apply_child_limits_and_namespaces(parent, *limits)
        answer = _GOOD + function()
        if len(answer) > _MAX_ANSWER:
            answer = _BAD + b"its result is too large"
    except MemoryError:
        answer = _BAD + b"it exceeded its memory limit"
    except BaseException as error:  # noqa: BLE001  the child must exit here after any error
        answer = _BAD + (str(error) or type(error).__name__).encode(errors="replace")
    try:
        with os.fdopen(send, "wb") as pipe:
            pipe.write(answer)
    finally:
        os._exit(0)


def _apply_child_limits_and_namespaces(
    parent: int, seconds: float, memory: int, namespaces: int
) -> None:
    LIBC.prctl(_PARENT_DEATH, signal.SIGKILL, 0, 0, 0)
    if os.getppid() != parent:
        os._exit(_FAILED)  # the parent died before PR_SET_PDEATHSIG was set
    signal.signal(signal.SIGALRM, signal.SIG_DFL)
    signal.setitimer(signal.ITIMER_REAL, seconds)
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    resource.setrlimit(resource.RLIMIT_AS, (memory, memory))
    with open("/proc/self/oom_score_adj", "w", encoding="ascii") as file:  # noqa: PTH123  cheap
        file.write("1000")  # if memory runs out, this process is killed first
    if namespaces and LIBC.unshare(namespaces):
        raise HostError(f"no namespaces here: {os.strerror(ctypes.get_errno())}")


def _read_pipe_with_timeout(receive: int, seconds: float) -> bytes | None:
    """Read to the end; None on a timeout. The child writes its whole answer at once."""
    poll = select.poll()
    poll.register(receive, select.POLLIN)
    if not poll.poll(seconds * 1000):
        return None
    answer = b""
    while len(answer) < _MAX_ANSWER:
        piece = os.read(receive, _CHUNK)
        if not piece:
            break
        answer += piece
    return answer


def _describe_child_exit(status: int, seconds: float) -> str:
    if not os.WIFSIGNALED(status):
        return "it exited without a result"
    number = os.WTERMSIG(status)
    if number == signal.SIGALRM:
        return _timeout_message(seconds)
    return f"it was ended by {signal.Signals(number).name}"


def _timeout_message(seconds: float) -> str:
    return f"it took more than {seconds:.0f} s"
