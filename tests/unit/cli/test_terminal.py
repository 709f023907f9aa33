"""Lines end at the width of a terminal; elsewhere they stay whole, and a user is told of sudo."""

import fcntl
import os
import pty
import struct
import termios
from collections.abc import Iterator
from contextlib import redirect_stderr, redirect_stdout
from io import StringIO, TextIOWrapper
from typing import Final

import pytest

from tests.unit.screens.reader import Terminal, as_nobody
from trialboot.cli.terminal import log, print_lines
from trialboot.report.wrapping import fill

LONG: Final = (
    "  - this node keeps what it had promised; if it does not, see «trialboot why --json»"
)


@pytest.fixture
def terminal() -> Iterator[tuple[int, TextIOWrapper]]:
    """Give both ends of a terminal of 50 columns."""
    ours, theirs = pty.openpty()
    fcntl.ioctl(theirs, termios.TIOCSWINSZ, struct.pack("HHHH", 24, 50, 0, 0))
    with os.fdopen(theirs, "w", encoding="utf-8") as stream:
        yield ours, stream
    os.close(ours)


def test_a_terminal_has_its_own_width(terminal: tuple[int, TextIOWrapper]) -> None:
    ours, stream = terminal
    with redirect_stdout(stream):
        print_lines([LONG])
        stream.flush()
    assert os.read(ours, 4096).decode().split("\r\n") == [
        "  - this node keeps what it had promised; if it",
        "    does not, see 'trialboot why --json'",
        "",
    ]


def test_a_pipe_gets_whole_lines() -> None:
    pipe = StringIO()
    with redirect_stdout(pipe), redirect_stderr(pipe):
        print_lines([LONG])
        log(LONG)
    assert pipe.getvalue() == f"{LONG}\n" * 2


def test_a_command_is_never_broken_and_a_name_that_is_too_long_stays_whole() -> None:
    assert fill(f"see «trialboot why» {'x' * 30}", 12) == ["see", "«trialboot why»", "x" * 30]
    assert fill("from a → b", 8) == ["from a", "→ b"]


def test_a_fingerprint_in_a_path_is_cut_so_that_a_shell_still_finds_it() -> None:
    path = f"/boot/trialboot/{'0123456789ab' * 5}0123/vmlinuz"
    assert fill(f"{path} is gone", 120) == [f"{path} is gone"]
    assert fill(f"{path} is gone", 60) == ["/boot/trialboot/0123456789ab*/vmlinuz is gone"]


def test_a_text_can_be_cut_after_some_lines() -> None:
    assert fill("one two three four", 9, others=" ", most=2) == ["one two", " three …"]


def test_only_a_user_is_told_of_sudo() -> None:
    text = "«trialboot retry», «trialboot next» («systemctl start trialbootd»)"
    pipe = StringIO()
    with redirect_stdout(pipe):
        print_lines([text])
        with as_nobody():
            print_lines([text])
    by_root, by_nobody = pipe.getvalue().splitlines()
    assert by_root == text
    assert by_nobody == (
        "«sudo trialboot retry», «trialboot next» («sudo systemctl start trialbootd»)"
    )


# --- colour --------------------------------------------------------------------------------------


LINES = ["no:", "  condemned: indented", "stranded: no way back", "note: fine"]
RED = "\x1b[31mno\x1b[m:\n  condemned: indented\nstranded: no way back\nnote: fine\n"


@pytest.mark.parametrize(
    ("screen", "term", "no_colour", "coloured"),
    [
        (Terminal(), "xterm", "", True),
        (Terminal(), "xterm", "1", False),
        (Terminal(), "dumb", "", False),
        (Terminal(), "", "", False),
        (StringIO(), "xterm", "", False),
    ],
)
def test_colour_is_for_terminals_whose_users_want_it(
    monkeypatch: pytest.MonkeyPatch,
    screen: StringIO,
    term: str,
    no_colour: str,
    *,
    coloured: bool,
) -> None:
    monkeypatch.setenv("TERM", term)
    monkeypatch.setenv("NO_COLOR", no_colour)
    with redirect_stdout(screen):
        print_lines(LINES)
    assert screen.getvalue() == (RED if coloured else "\n".join(LINES) + "\n")
