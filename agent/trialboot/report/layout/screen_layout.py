"""Lays out a screen: a headline, aligned rows, and a command to type.

A screen is a list of blocks, and `render` turns it into lines:

    Headline(TextColor.BAD, "FAILING", "trial of 7.2.13") FAILING: trial of 7.2.13
    ""
    Table([("links", bad("fail"), "eth0 is down"),          links  fail  eth0 is down
           ("dns", good("pass"))])                          dns    pass
    ""
    SuggestedCommand("trialboot why")                     Run: trialboot why

Color only repeats what a word says. All text is sanitized here, so callers pass it as it is.
Text in «these quotes» is never broken, and is printed in plain quotes.

The kubectl plugin contains this module, so it imports only the standard library, `core.text`
and `text_wrapping`.
"""

import os
import sys
from collections.abc import Callable, Iterable, Sequence
from enum import Enum
from typing import Final, NamedTuple, TextIO, TypeAlias

from trialboot.core.text.safe_text import escape_for_screen, with_ascii_quotes
from trialboot.report.layout.text_wrapping import WIDTH, wrap_text

_GAP: Final = "  "
_NARROWEST: Final = 24
"""A last cell with less room than this moves below its row, unless it fits."""
_NO_COMMAND: Final = "No command is shown: a name in it has characters that cannot be printed."


class TextColor(Enum):
    """What a word means for the reader. The value is its SGR parameter."""

    PLAIN = ""
    GOOD = "32"
    WARNING = "33"
    BAD = "31"
    STRONG = "1"
    FAINT = "2"


class ColoredText(NamedTuple):
    """A word in color, and the plain text that directly follows it."""

    tone: TextColor
    word: str
    rest: str = ""
    most: int = 0
    """As the last cell of a row, it is cut after this many lines."""


Cell: TypeAlias = str | ColoredText


class Headline(NamedTuple):
    """The first line of a screen: a state word in color, and what it is about."""

    tone: TextColor
    state: str
    text: str = ""


class Table(NamedTuple):
    """Rows with aligned columns; labels and values are a table without a header.

    The last cell of a row may run past the later columns, and is wrapped. With `most`, it is cut
    after that many lines.
    """

    rows: Sequence[Sequence[Cell]]
    header: Sequence[str] = ()
    indent: int = 2
    most: int = 0


class SuggestedCommand(NamedTuple):
    """A command to type. It is printed exactly, or not at all: never broken, quoted or escaped."""

    command: str
    label: str = "Run:"


Block: TypeAlias = Headline | Table | SuggestedCommand | Cell
"""A cell on its own is a paragraph, which keeps its margin. An empty one is a blank line."""


class TerminalStyle(NamedTuple):
    """What the reader's terminal can show. The default suits a pipe: whole lines, no color."""

    width: int = sys.maxsize
    color: bool = False
    edit: Callable[[str], str] = str
    """Applied to each text before it is wrapped. A command is passed in «these quotes»."""


def success_text(word: str, rest: str = "") -> ColoredText:
    """Return a word in green: all is well."""
    return ColoredText(TextColor.GOOD, word, rest)


def warning_text(word: str, rest: str = "") -> ColoredText:
    """Return a word in yellow: it is waiting, not known, or worth a look."""
    return ColoredText(TextColor.WARNING, word, rest)


def error_text(word: str, rest: str = "") -> ColoredText:
    """Return a word in red: it has failed, or needs a person."""
    return ColoredText(TextColor.BAD, word, rest)


def dimmed_text(text: str) -> ColoredText:
    """Return a text that the reader may skip."""
    return ColoredText(TextColor.FAINT, text)


def cell_with_max_lines(cell: Cell, most: int) -> ColoredText:
    """Return a cell that is cut after `most` lines; with 0 it stays whole."""
    return _as_colored_text(cell)._replace(most=most)


def detect_terminal_style(stream: TextIO) -> TerminalStyle:
    """Return the style for a stream. NO_COLOR (no-color.org) and TERM=dumb turn color off."""
    if not stream.isatty():
        return TerminalStyle()
    try:
        width = os.get_terminal_size(stream.fileno()).columns or WIDTH
    except OSError:  # the terminal does not report its size
        width = WIDTH
    plain = os.environ.get("TERM", "") in {"", "dumb"} or os.environ.get("NO_COLOR")
    return TerminalStyle(width, color=not plain)


def render_blocks(blocks: Iterable[Block], style: TerminalStyle) -> list[str]:
    """Return the lines of a screen, without blank lines at its ends or next to each other."""
    lines: list[str] = []
    for block in blocks:
        for line in _render_block(block, style):
            if line or (lines and lines[-1]):
                lines.append(line)
    return lines if lines and lines[-1] else lines[:-1]


def _render_block(block: Block, style: TerminalStyle) -> list[str]:
    if isinstance(block, Table):
        return _render_table(block, style)
    if isinstance(block, SuggestedCommand):
        return _render_command(block, style)
    if isinstance(block, Headline):
        cell = _sanitize_cell(
            ColoredText(block.tone, block.state, block.text and f": {block.text}"), style
        )
        return _render_cell(cell, style, "", _GAP, bold=True)
    cell = _sanitize_cell(block, style)
    word = cell.word.lstrip()
    margin = cell.word.removesuffix(word)
    return _render_cell(cell._replace(word=word), style, margin, margin + _GAP)


def _render_command(block: SuggestedCommand, style: TerminalStyle) -> list[str]:
    if escape_for_screen(block.command) != block.command:
        return [_NO_COMMAND]
    label, command = escape_for_screen(block.label), style.edit(f"«{block.command}»")[1:-1]
    shown = _colorize(command, TextColor.STRONG.value, style)
    if len(label) + len(command) < style.width:
        return [f"{label} {shown}".lstrip()]
    return [*wrap_text(label, style.width), f"{_GAP}{shown}"]


def _render_table(table: Table, style: TerminalStyle) -> list[str]:
    header = (
        [[ColoredText(TextColor.STRONG, name) for name in table.header]] if table.header else []
    )
    rows = [[_sanitize_cell(cell, style) for cell in row] for row in (*header, *table.rows) if row]
    widths = [
        max(_cell_width(row[column]) for row in rows if column < len(row) - 1)
        for column in range(max(map(len, rows), default=0) - 1)
    ]
    return [line for row in rows for line in _render_row(row, widths, table, style)]


def _render_row(
    row: list[ColoredText], widths: list[int], table: Table, style: TerminalStyle
) -> list[str]:
    *cells, last = row
    most = last.most or table.most
    start = margin = " " * table.indent
    for cell, width in zip(cells, widths, strict=False):
        text = _colorize(cell.word, cell.tone.value, style) + cell.rest
        start += with_ascii_quotes(text) + " " * (width - _cell_width(cell)) + _GAP
        margin += " " * width + _GAP
    if cells and style.width - len(margin) < min(_NARROWEST, _cell_width(last)):
        below = " " * table.indent + _GAP
        return [start.rstrip(), *_render_cell(last, style, below, below, most=most)]
    first, *others = _render_cell(last, style, margin, margin, most=most)
    return [(start + first[len(margin) :]).rstrip(), *others]


def _render_cell(
    cell: ColoredText,
    style: TerminalStyle,
    first: str,
    others: str,
    *,
    most: int = 0,
    bold: bool = False,
) -> list[str]:
    """Wrap a cell, and color its word on as many lines as the word takes."""
    code = ";".join(filter(None, [TextColor.STRONG.value * bold, cell.tone.value]))
    left = len(cell.word)
    lines = []
    for line in wrap_text(
        cell.word + cell.rest, style.width, first=first, others=others, most=most
    ):
        text = line.lstrip()
        word, rest = text[:left], text[left:]
        left = max(0, left - len(text) - 1)
        margin = line.removesuffix(text)
        lines.append(with_ascii_quotes(margin + _colorize(word, code, style) + rest))
    return lines or [""]


def _sanitize_cell(cell: Cell, style: TerminalStyle) -> ColoredText:
    tone, word, rest, most = _as_colored_text(cell)
    return ColoredText(
        tone,
        style.edit(escape_for_screen(word)),
        style.edit(escape_for_screen(rest)),
        most,
    )


def _as_colored_text(cell: Cell) -> ColoredText:
    return ColoredText(TextColor.PLAIN, cell) if isinstance(cell, str) else cell


def _cell_width(cell: ColoredText) -> int:
    return len(cell.word) + len(cell.rest)


def _colorize(text: str, code: str, style: TerminalStyle) -> str:
    return f"\x1b[{code}m{text}\x1b[m" if style.color and code and text else text
