"""Runs programs, and returns their output and exit status."""

import errno
import os
import select
import signal
import subprocess
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, Final

from trialboot.core.errors import HostError
from trialboot.core.text.secret_masking import mask_secrets

SEARCH_PATH: Final = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
_ENVIRONMENT: Final = {"PATH": SEARCH_PATH, "LC_ALL": "C.UTF-8", "HOME": "/root"}


def run_command(argv: Sequence[str], *, timeout: float = 120.0) -> str:
    """Run a command to completion, and return its standard output.

    `timeout` is in seconds. Raises `HostError` with the command, ready to be pasted, and the
    last line that it wrote to standard error.
    """
    try:
        done = subprocess.run(
            list(argv),
            env=_ENVIRONMENT,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            encoding="utf-8",
            errors="replace",  # logs, rule comments and disk labels may hold any bytes
            timeout=timeout,
            check=True,
        )
    except subprocess.CalledProcessError as error:
        last = (error.stderr or error.stdout or "").strip().splitlines()[-1:]
        why = f": {mask_secrets(last[0])}" if last else ""
        raise HostError(f"«{' '.join(argv)}» exited with {error.returncode}{why}") from error
    except subprocess.TimeoutExpired as error:
        raise HostError(f"«{' '.join(argv)}» took more than {timeout:.0f} s") from error
    except OSError as error:
        raise HostError(f"«{' '.join(argv)}» cannot be started: {error.strerror}") from error
    return done.stdout


@dataclass(frozen=True, slots=True, kw_only=True)
class ProgramResult:
    """The exit status and output of a program."""

    code: int | None
    """The exit code; the negated number of a fatal signal; None after a timeout."""
    output: bytes
    """The last bytes that it wrote, to either stream."""
    seconds: float


_POLL_SECONDS: Final = 0.05
"""Seconds between two checks whether a program has ended."""
_PIPE_BYTES: Final = 1 << 16
"""The capacity of a pipe, in bytes."""
_FINAL_READS: Final = 16
"""The maximum number of reads after the program exits: a child may still be writing."""
_KILL_SECONDS: Final = 2.0
"""Seconds to wait after SIGKILL; a process that survives longer is stuck in the kernel."""


def run_program_with_limits(
    argv: Sequence[str], *, seconds: float, most_bytes: int, environment: Mapping[str, str]
) -> ProgramResult:
    """Run a program for at most `seconds`, with `environment` added, and return how it ended.

    The program has ended when its process exits, not when its output is closed: it may close the
    pipe early, or a child may keep it open. The rest of its process group is killed. Raises
    `HostError` if it cannot be started.
    """
    began = time.monotonic()
    process = _spawn_in_new_session(argv, environment)
    with process.stdout:
        output = _OutputTail(process.stdout.fileno(), most_bytes)
        ended = False
        while not ended and time.monotonic() < began + seconds:
            output.wait_and_read(_POLL_SECONDS)
            ended = _has_process_exited(process.pid)
        _kill_process_group(process)
        for _ in range(_FINAL_READS):
            if not output.wait_and_read(0):
                break
    code = process.returncode if ended else None
    return ProgramResult(code=code, output=output.last, seconds=time.monotonic() - began)


def _spawn_in_new_session(argv: Sequence[str], environment: Mapping[str, str]) -> Any:
    try:
        return subprocess.Popen(
            list(argv),
            env={**_ENVIRONMENT, **environment},
            cwd="/",
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            start_new_session=True,
            bufsize=0,
        )
    except OSError as error:
        # If the interpreter is missing, ENOENT names the script instead.
        is_script = error.errno == errno.ENOENT and os.path.exists(argv[0])  # noqa: PTH110  saves importing pathlib
        why = "the interpreter in its first line is not there" if is_script else error.strerror
        raise HostError(f"cannot be started: {why}") from error


def _has_process_exited(pid: int) -> bool:
    """Return whether a process has ended. It stays a zombie, so its pid is not reused."""
    return os.waitid(os.P_PID, pid, os.WEXITED | os.WNOHANG | os.WNOWAIT) is not None


def _kill_process_group(process: Any) -> None:
    os.killpg(process.pid, signal.SIGKILL)
    with suppress(subprocess.TimeoutExpired):
        process.wait(timeout=_KILL_SECONDS)


class _OutputTail:
    """The last bytes read from a pipe."""

    def __init__(self, pipe: int, most_bytes: int) -> None:
        self._pipe = pipe
        self._max_bytes = most_bytes
        self._open = True
        self.last = b""

    def wait_and_read(self, seconds: float) -> bool:
        """Wait up to `seconds` for output and read it; return whether there was any."""
        if not self._open:
            time.sleep(seconds)
            return False
        if not select.select([self._pipe], [], [], seconds)[0]:
            return False
        chunk = os.read(self._pipe, _PIPE_BYTES)
        self._open = bool(chunk)
        self.last = (self.last + chunk)[-self._max_bytes :]
        return self._open
