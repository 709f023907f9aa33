"""Lines end at the width of a terminal; elsewhere they stay whole, and a user is told of sudo."""

import fcntl
import os
import pty
import struct
import termios
from collections.abc import Iterator
from contextlib import redirect_stderr, redirect_stdout, suppress
from io import StringIO, TextIOWrapper
from typing import Final

import pytest

from tests.unit.screens.reader import Terminal, as_nobody
from trialboot.cli.terminal import print_lines, print_message_to_stderr
from trialboot.report.layout.text_wrapping import wrap_text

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


def read_to_end(terminal: int) -> str:
    """Read until the other end is closed: the kernel may hand over one line at a time."""
    output = b""
    with suppress(OSError):  # EIO is a terminal's end of file
        while part := os.read(terminal, 4096):
            output += part
    return output.decode()


def test_output_is_wrapped_at_terminal_width(terminal: tuple[int, TextIOWrapper]) -> None:
    ours, stream = terminal
    with redirect_stdout(stream):
        print_lines([LONG])
    stream.close()
    assert read_to_end(ours).split("\r\n") == [
        "  - this node keeps what it had promised; if it",
        "    does not, see 'trialboot why --json'",
        "",
    ]


def test_output_to_pipe_is_not_wrapped() -> None:
    pipe = StringIO()
    with redirect_stdout(pipe), redirect_stderr(pipe):
        print_lines([LONG])
        print_message_to_stderr(LONG)
    assert pipe.getvalue() == f"{LONG}\n" * 2


def test_wrapping_never_splits_commands_or_long_words() -> None:
    assert wrap_text(f"see «trialboot why» {'x' * 30}", 12) == ["see", "«trialboot why»", "x" * 30]
    assert wrap_text("from a → b", 8) == ["from a", "→ b"]


def test_fingerprint_in_long_path_is_shortened_to_a_glob() -> None:
    path = f"/boot/trialboot/{'0123456789ab' * 5}0123/vmlinuz"
    assert wrap_text(f"{path} is gone", 120) == [f"{path} is gone"]
    assert wrap_text(f"{path} is gone", 60) == ["/boot/trialboot/0123456789ab*/vmlinuz is gone"]


def test_text_beyond_line_limit_is_cut_with_ellipsis() -> None:
    assert wrap_text("one two three four", 9, others=" ", most=2) == ["one two", " three …"]


def test_suggested_commands_get_sudo_only_for_non_root_user() -> None:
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


LINES = ["no:", "  condemned: indented", "stranded: no fallback", "note: fine"]
RED = "\x1b[31mno\x1b[m:\n  condemned: indented\nstranded: no fallback\nnote: fine\n"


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
def test_colour_is_used_only_on_capable_terminal_without_no_color(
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
