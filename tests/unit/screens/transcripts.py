"""Runs commands on a node, and returns what its terminal shows."""

import io
from collections.abc import Sequence
from contextlib import redirect_stderr, redirect_stdout
from typing import Final

from tests.unit.screens.life import Life
from tests.unit.screens.reader import Terminal
from trialboot.cli import commands as cli

COMMANDS: Final = ("status", "next", "why", "may-reboot", "history")


def run(node: Life, command: str, screen: io.StringIO | None = None) -> str:
    """Run a command, in a terminal unless told otherwise, and give what stands there then."""
    screen = screen or Terminal()
    with redirect_stdout(screen), redirect_stderr(screen):
        code = cli.main(command.split(), node.host)
    return f"$ trialboot {command}\n{screen.getvalue()}" + (
        f"[ends with {code}]\n" if code else ""
    )


def screens_of(node: Life, commands: Sequence[str]) -> str:
    """Give what the commands say, and what is said at the login and after a package run."""
    commands = [*commands, "fleet"] if node.board else commands
    parts = [run(node, command) for command in commands]
    login, notice = (
        (node.root / f"run/trialboot/{name}").read_text(encoding="utf-8")
        for name in ("motd", "notice")
    )
    parts.append("At the login:\n" + (login or "nothing\n"))
    if notice != login:
        parts.append(f"At the end of a package run:\n{notice}")
    return "\n".join(parts)
