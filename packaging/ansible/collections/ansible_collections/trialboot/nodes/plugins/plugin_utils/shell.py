"""Runs commands on a node, and waits for a node that does not answer."""

import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import NamedTuple

from .errors import StopError, UnreachableError


class Result(NamedTuple):
    """How a command has ended."""

    code: int
    out: str
    err: str

    @property
    def text(self) -> str:
        """All that the command has printed."""
        return "\n".join(part for part in (self.out, self.err) if part)


def poll(repeats: int, pause: float) -> Iterator[int]:
    """Yield 0 at once, and then the number of each repeat after a pause of some seconds."""
    for number in range(repeats + 1):
        if number:
            time.sleep(pause)
        yield number


@dataclass(frozen=True)
class Shell:
    """The root shell of a node."""

    run_once: Callable[[str], Result]
    """Runs a script. Raises `UnreachableError`."""
    say: Callable[[str], None]
    patience: int
    pause: float

    def poll(self, repeats: int | None = None) -> Iterator[int]:
        """Yield at once, and again after each short pause, until the patience is used up."""
        return poll(self.patience if repeats is None else repeats, self.pause)

    def run(self, script: str) -> Result:
        """Run a script that may safely be repeated. Raises `UnreachableError` after a while."""
        why = ""
        for number in self.poll():
            try:
                return self.run_once(script)
            except UnreachableError as error:
                why = str(error)
            if number == 0 < self.patience:
                self.say("does not answer, and the play waits for it")
        raise UnreachableError(f"It does not answer: {why}")

    def check(self, script: str) -> str:
        """Return the output of a script that has to succeed. Raises `StopError`."""
        result = self.run(script)
        if result.code:
            raise StopError(f"'{script}' has failed: {result.text}")
        return result.out
