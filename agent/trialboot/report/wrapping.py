"""Wraps lines at the width of a terminal: between words, with continuation lines indented."""

import textwrap
from collections.abc import Iterable
from typing import Final

from trialboot.core.regex import regex

WIDTH = 80
"""The width of the console, and of a terminal that does not report its own."""
_UNBREAKABLE: Final = regex(r"«[^»]*»|→ ")
"""Text that is never broken: a command, so that it can be copied, and an arrow with its target."""
_FINGERPRINT_IN_PATH: Final = regex(r"(?<=/)([0-9a-f]{12})[0-9a-f]{52}(?=/)")
"""A boot set's fingerprint in a path, which is shortened to a glob: its first digits and `*`."""
_NO_BREAK_SPACE: Final = "\N{NO-BREAK SPACE}"


def wrapped(lines: Iterable[str], width: int = WIDTH) -> list[str]:
    """Return lines of at most this width. A longer name, such as a path, stays whole."""
    return [part for line in lines for part in _parts(line, width)]


def _parts(line: str, width: int) -> list[str]:
    if len(line) <= width:
        return [line]
    text = line.lstrip()  # the margin stays
    margin = line[: len(line) - len(text)]
    return fill(text, width, first=margin, others=f"{margin}  ")


def fill(text: str, width: int, *, first: str = "", others: str = "", most: int = 0) -> list[str]:
    """Wrap a text with these margins; with `most`, cut it after that many lines."""
    short = _FINGERPRINT_IN_PATH.sub(r"\1*", text) if len(first + text) > width else text
    lines = textwrap.wrap(
        _UNBREAKABLE.sub(lambda found: found[0].replace(" ", _NO_BREAK_SPACE), short),
        width,
        initial_indent=first,
        subsequent_indent=others,
        break_long_words=False,
        break_on_hyphens=False,
        max_lines=most or None,
        placeholder=" …",
    )
    return [line.replace(_NO_BREAK_SPACE, " ") for line in lines]
