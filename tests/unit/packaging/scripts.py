"""Runs the shell scripts that our packages bring, with places of a test instead of their own."""

import re
import shutil
import subprocess
from collections.abc import Mapping
from pathlib import Path
from typing import Final

ROOT: Final = Path(__file__).parents[3]
DASH: Final = shutil.which("dash") or "/bin/sh"
SILENT: Final = (0, "", "")
"""What becomes of a script that does its work, or has none."""


def with_places(script: str, **places: object) -> str:
    """Return the text of a script in which these variables are others.

    It sets them itself, and to no value of its caller's: package managers run it as root.
    """
    text = (ROOT / script).read_text(encoding="utf-8")
    for name, place in places.items():
        text, found = re.subn(rf"(?m)^{name}=[^$]*?$", f"{name}={place}", text)
        assert found == 1, name
    return text


def write_program(path: Path, text: str) -> Path:
    path.write_text(f"#!/bin/sh\n{text}\n", encoding="utf-8")
    path.chmod(0o755)
    return path


def run(*words: object, given: str = "", **environment: str) -> tuple[int, str, str]:
    """Run a command; return what it ended with, what it said, and what it complained about."""
    done = subprocess.run(
        [str(word) for word in words],
        input=given,
        env={"PATH": "/usr/bin:/bin", **environment},
        capture_output=True,
        text=True,
        timeout=20,
        check=False,
    )
    return done.returncode, done.stdout, done.stderr


class Hook:
    """A copy of the hook that package managers call: nothing but a test moves its places."""

    def __init__(self, folder: Path, **places: object) -> None:
        self.bin = folder / "bin"
        self.bin.mkdir()
        self.script = folder / "package-hook"
        self.spool = folder / "spool"
        self._places = {"PATH": f"{self.bin}:/usr/bin:/bin", "spool": self.spool, **places}
        self.move()

    def move(self, **places: object) -> None:
        self._places |= places
        self.script.write_text(with_places("packaging/node/dpkg/package-hook", **self._places))
        self.script.chmod(0o755)

    def run(self, event: str, plan: str = "", env: Mapping[str, str] | None = None) -> None:
        """Run it as apt would; whatever happens it must be silent and end with 0."""
        assert run(DASH, self.script, event, given=plan, **(env or {})) == SILENT
