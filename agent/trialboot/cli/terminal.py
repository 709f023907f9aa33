"""Prints answers to standard output, and messages to standard error.

On a terminal, lines are wrapped between words and have color. Elsewhere they stay whole and plain,
so that grep finds them.
"""

import os
import re
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import Any, Final, TextIO

from trialboot.core.errors import HostError
from trialboot.core.text.safe_text import escape_to_single_line, to_printable_json
from trialboot.host.output import write_and_flush
from trialboot.report.layout.screen_layout import (
    Block,
    TerminalStyle,
    detect_terminal_style,
    render_blocks,
)
from trialboot.report.state_file import FORMAT

_FOR_ROOT: Final = re.compile(
    r"(?<=[«(])(?=trialboot (?:accept|allow|arm|bless|contract|disarm|drill|go-alone|history|"
    r"hold|install|observe|release|report|retry|roll-back|uninstall|verify)\b"
    r"|trialboot may-reboot &&"
    r"|systemctl (?:reboot|reset-failed|restart|start|stop)\b|journalctl\b"
    r")|(?<=«)(?=(?:apt-get|apt-mark|dnf|dpkg) )"
    r"|(?<=&& )(?=systemctl |trialboot (?:may-reboot|roll-back) )"
)
"""Matches the position before a command in a message, if only root can use that command."""


_BAD: Final = re.compile(r"^(?:no|trialbootd does not run)(?=[:;.]|$)")
"""Matches the start of a refusal, in an answer that is only lines."""
_CLEAR: Final = "\x1b[H\x1b[J"
_ERASE_LINE: Final = "\r\x1b[K"
_RED: Final = "\x1b[31m\\g<0>\x1b[m"


class LiveScreen:
    """Standard output for a screen that changes.

    A terminal is redrawn. Anything else gets a screen only if more than its clock has changed.
    """

    def __init__(self) -> None:
        self._shown: Sequence[Block] | None = None

    def show(self, blocks: Sequence[Block], *, is_last: bool = False) -> None:
        """Replace the screen that was shown before."""
        before, self._shown = self._shown, blocks
        if _can_redraw(sys.stdout) and not (is_last and before is None):
            write_and_flush(sys.stdout, _CLEAR)
        elif before is not None:
            if not is_last and before[1:] == blocks[1:]:
                return
            write_and_flush(sys.stdout, "\n")
        print_screen(blocks)


@contextmanager
def open_progress_line() -> Iterator[Callable[[str, str], None]]:
    """Yield a function that shows a clock and a text on standard error, until the block ends.

    A terminal has one line that is rewritten. Anything else gets a line for each new text.
    """
    texts = [""]

    def show(clock: str, text: str) -> None:
        if _can_redraw(sys.stderr):
            line = escape_to_single_line(f"{clock}  {text}")[: terminal_width(sys.stderr) - 1]
            write_and_flush(sys.stderr, f"{_ERASE_LINE}{line}")
        elif text != texts[0]:
            print_message_to_stderr(f"{clock}  {text}")
        texts[0] = text

    try:
        yield show
    finally:
        if texts[0] and _can_redraw(sys.stderr):
            write_and_flush(sys.stderr, _ERASE_LINE)


def _can_redraw(stream: TextIO) -> bool:
    return stream.isatty() and os.environ.get("TERM", "") not in {"", "dumb"}


def print_screen(blocks: Sequence[Block]) -> None:
    """Print a screen of `report.layout.screen_layout`."""
    write_and_flush(
        sys.stdout,
        "".join(f"{line}\n" for line in render_blocks(blocks, style_for_stream(sys.stdout))),
    )


def print_lines(lines: Sequence[str]) -> None:
    """Print an answer for people."""
    _write_lines(sys.stdout, lines)


def print_json(answer: Mapping[str, Any]) -> None:
    """Print an answer for tools, with the number of its format."""
    write_and_flush(sys.stdout, f"{to_printable_json({'format': FORMAT, **answer}, indent=1)}\n")


def print_text_or_json(
    lines: Sequence[str], answer: Mapping[str, Any], *, for_tools: bool
) -> None:
    """Print an answer for people, or the same for tools."""
    print_json(answer) if for_tools else print_lines(lines)


def print_message_to_stderr(text: str) -> None:
    """Print a message that is not part of the answer."""
    _write_lines(sys.stderr, [text])


def style_for_stream(stream: TextIO) -> TerminalStyle:
    """Return the style of a stream, which adds sudo to commands unless the reader is root."""
    style = detect_terminal_style(stream)
    if os.geteuid() == 0:
        return style
    return style._replace(edit=lambda text: _FOR_ROOT.sub("sudo ", text))


def _write_lines(stream: TextIO, lines: Sequence[str]) -> None:
    style = style_for_stream(stream)
    if stream.isatty():
        lines = [part for line in lines for part in render_blocks([line], style) or [""]]
    else:
        lines = [style.edit(escape_to_single_line(line)) for line in lines]
    if style.color:
        lines = [_BAD.sub(_RED, line) for line in lines]
    write_and_flush(stream, "".join(f"{line}\n" for line in lines))


def terminal_width(stream: TextIO) -> int:
    """Return the columns of a terminal; `sys.maxsize` for any other stream."""
    return detect_terminal_style(stream).width


def require_confirmation(*, yes: bool) -> None:
    """Ask whether to do what was announced, unless `yes`. Raises `HostError` if not."""
    if not yes and not prompt_yes_no("Go on?"):
        raise HostError("nothing was done; --yes skips the question")


def warn_and_confirm(warning: Sequence[str], *, yes: bool) -> None:
    """Print a warning, if there is one, and ask a person whether to go on. A script goes on."""
    for line in warning:
        print_message_to_stderr(line)
    if warning and _is_interactive():
        require_confirmation(yes=yes)


def _is_interactive() -> bool:
    return sys.stdin.isatty() and sys.stderr.isatty()


def prompt_yes_no(question: str) -> bool:
    """Ask a yes-or-no question. Without a terminal the answer is no."""
    if not _is_interactive():
        return False
    write_and_flush(sys.stderr, f"{escape_to_single_line(question)} [y/N] ")
    return sys.stdin.readline().strip().lower() in {"y", "yes"}
