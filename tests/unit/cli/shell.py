"""An operator's shell: it runs commands on a folder, and keeps what they have printed."""

from __future__ import annotations

import json
import sys
from contextlib import redirect_stderr, redirect_stdout
from dataclasses import dataclass, field
from io import StringIO
from typing import TYPE_CHECKING, Any, Final

from tests.fakes.folder import Clock, folder_host, write
from trialboot.cli import commands
from trialboot.config import PATH, Config, read_config
from trialboot.core.errors import HostError
from trialboot.report import state_file

if TYPE_CHECKING:
    from collections.abc import Sequence
    from pathlib import Path

    from trialboot.host.host import Host

BUS: Final = ("org.trialboot1", "/org/trialboot1", "org.trialboot1.Manager")


class Screen:
    """What the last command has printed; who captures the test's own output has it as well."""

    out = err = ""

    def main(self, host: Host, *argv: str) -> int:
        out, err = StringIO(), StringIO()
        try:
            with redirect_stdout(out), redirect_stderr(err):
                return commands.main(argv, host)
        finally:
            self.out, self.err = out.getvalue(), err.getvalue()
            sys.stdout.write(self.out)


@dataclass
class Shell(Screen):
    """A host with a daemon that answers, and what went over the bus."""

    root: Path
    calls: list[tuple[Any, ...]] = field(default_factory=list)
    broken: BaseException | None = None
    daemon: dict[str, Any] = field(default_factory=dict)
    """What `Status` answers."""
    refuses: str = ""
    """Why the daemon would refuse what it is asked for."""
    becomes: list[dict[str, Any]] = field(default_factory=list)
    """The states that the daemon writes, one each time that somebody has waited for it."""
    clock: Clock = field(default_factory=Clock)

    @property
    def host(self) -> Host:
        clock = {"now": self.clock.now, "monotonic": self.clock.monotonic, "sleep": self._sleep}
        return folder_host(self.root, call=self._call, run=self._run, **clock)

    def _run(self, argv: Sequence[str], **_: Any) -> str:
        raise HostError(f"this host has no program {argv[0]}")

    def _sleep(self, seconds: float) -> None:
        self.clock.sleep(seconds)
        if self.becomes:
            self.knows(self.becomes.pop(0))

    def run(self, *argv: str) -> int:
        return self.main(self.host, *argv)

    def _call(self, *words: Any, **_: Any) -> Any:
        if words[:3] != BUS:
            return 0  # systemd, that knows no watchdog
        if self.broken:
            raise self.broken
        if words[3] == "WhyNot":
            return self.refuses
        self.calls.append(words)
        return json.dumps(self.daemon)

    @property
    def asked(self) -> list[str]:
        """Say what the daemon was told; its status is asked by who only looks."""
        return [words[3] for words in self.calls if words[3] != "Status"]

    @property
    def file(self) -> Path:
        return self.root / PATH.lstrip("/")

    def write(self, path: str, text: str | bytes) -> Path:
        return write(self.root, path, text)

    def configure(self, text: str) -> None:
        self.write(PATH, text)

    def knows(self, made: dict[str, Any]) -> None:
        state_file.write_state_and_login_message(self.host, made)

    def config(self) -> Config:
        return read_config(self.host)
