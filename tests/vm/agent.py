"""Speaks with the guest agent over its socket: what a guest does for a test passes here.

The guest may reboot between any two bytes. So every conversation starts by agreeing on a number
(``guest-sync-delimited``), which throws away answers that were meant for an earlier one.
"""

from __future__ import annotations

import base64
import json
import random
import socket
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from io import BufferedRWPair
from pathlib import Path
from typing import Any

from tests.vm.errors import AgentGone, CommandFailed

_DELIMITER = b"\xff"
# Under TCG a busy guest takes seconds for an answer; one that takes longer is not there.
_ANSWER_SECONDS = 20.0
_CHUNK = 1 << 16


@dataclass(frozen=True)
class Completed:
    """A command that ran in the guest."""

    stdout: str
    stderr: str
    code: int


class Agent:
    """The guest agent behind a socket: runs commands, reads files and shuts down."""

    def __init__(self, path: Path, slowness: int = 1) -> None:
        self._path, self._slowness = path, slowness

    def present(self) -> bool:
        """Say whether the agent answers right now."""
        try:
            with self._conversation(patience=2):
                return True
        except AgentGone:
            return False

    def shut_down(self) -> None:
        """Ask the guest to power itself off."""
        with self._conversation() as talk:
            _say(talk, "guest-shutdown", mode="powerdown")

    def run(self, command: str, given: bytes, timeout: float) -> Completed:
        """Run a shell command in the guest to its end."""
        words = {
            "path": "/bin/sh",
            "arg": ["-c", command],
            "input-data": base64.b64encode(given).decode(),
            "capture-output": True,
        }
        with self._conversation() as talk:
            job = _ask(talk, "guest-exec", **words)["pid"]
            status = _status(talk, job, command, timeout)
        out, err = (
            base64.b64decode(status.get(key, "")).decode(errors="replace")
            for key in ("out-data", "err-data")
        )
        # A shell says 128 + N of a child that died by signal N; say it of the shell, too.
        return Completed(out, err, status.get("exitcode", 128 + status.get("signal", 0)))

    def read(self, path: str) -> bytes:
        """Read a file without starting a process, which would slow an emulated guest down."""
        with self._conversation() as talk:
            handle = _ask(talk, "guest-file-open", path=path)
            parts = [_ask(talk, "guest-file-read", handle=handle, count=_CHUNK)]
            while parts[-1]["count"] == _CHUNK:
                parts.append(_ask(talk, "guest-file-read", handle=handle, count=_CHUNK))
            _ask(talk, "guest-file-close", handle=handle)
        return b"".join(base64.b64decode(part["buf-b64"]) for part in parts)

    @contextmanager
    def _conversation(self, patience: float = _ANSWER_SECONDS) -> Iterator[BufferedRWPair]:
        """Connect, and make sure that the next answer is to our next question."""
        try:
            with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as line:
                line.settimeout(patience * self._slowness)
                line.connect(str(self._path))
                with line.makefile("rwb") as talk:
                    number = random.getrandbits(32)
                    talk.write(_DELIMITER)
                    _say(talk, "guest-sync-delimited", id=number)
                    while _synchronised(talk) != number:
                        pass
                    yield talk
        except OSError as error:
            raise AgentGone(f"no answer of the agent behind {self._path}: {error}") from error


def _synchronised(talk: BufferedRWPair) -> object:
    """What the next delimited line returns; None for the torn rest of an earlier conversation."""
    while (byte := talk.read(1)) != _DELIMITER:
        if not byte:
            raise AgentGone("the machine closed the agent's line")
    try:
        return json.loads(_line(talk)).get("return")
    except (ValueError, AttributeError):
        return None


def _line(talk: BufferedRWPair) -> bytes:
    line = talk.readline()
    if not line.endswith(b"\n"):
        raise AgentGone("the machine closed the agent's line")
    return line


def _say(talk: BufferedRWPair, command: str, **arguments: object) -> None:
    talk.write(json.dumps({"execute": command, "arguments": arguments}).encode() + b"\n")
    talk.flush()


def _ask(talk: BufferedRWPair, command: str, **arguments: object) -> Any:
    """Ask one question and return the answer; an error of the agent is a failed test."""
    _say(talk, command, **arguments)
    reply = json.loads(_line(talk))
    if "error" in reply:
        raise CommandFailed(f"{command}: {reply['error'].get('desc')}")
    return reply["return"]


def _status(talk: BufferedRWPair, job: int, command: str, timeout: float) -> dict[str, Any]:
    until = time.monotonic() + timeout
    pause = 0.02
    while time.monotonic() < until:
        try:
            status: dict[str, Any] = _ask(talk, "guest-exec-status", pid=job)
        except CommandFailed as error:
            # Only an agent that was started anew does not know its own child.
            raise AgentGone(f"the guest restarted during: {command}") from error
        if status["exited"]:
            return status
        time.sleep(pause)
        pause = min(pause * 1.5, 0.5)
    raise CommandFailed(f"still running after {timeout:.0f} s: {command}")
