"""Wraps a text between words. The daemon needs this for its notice, and no other layout."""

import re
import textwrap
from typing import Final

WIDTH: Final = 80
"""The width of the console, and of a terminal that does not report its own."""
_UNBREAKABLE: Final = re.compile(r"«[^»]*»|→ ")
"""Text that is never broken: a command, so that it can be copied, and an arrow with its target."""
_FINGERPRINT_IN_PATH: Final = re.compile(r"(?<=/)([0-9a-f]{12})[0-9a-f]{52}(?=/)")
"""A boot set's fingerprint in a path, which is shortened to a glob: its first digits and `*`."""
_NO_BREAK_SPACE: Final = "\N{NO-BREAK SPACE}"


def wrap_text(
    text: str, width: int, *, first: str = "", others: str = "", most: int = 0
) -> list[str]:
    """Wrap a text between words, with these margins; with `most`, cut it after that many lines.

    A name that is longer than a line, such as a path, stays whole.
    """
    if len(first + text) <= width:
        return [first + text] if text else []
    short = _FINGERPRINT_IN_PATH.sub(r"\1*", text)
    lines = textwrap.wrap(
        _UNBREAKABLE.sub(lambda found: found[0].replace(" ", _NO_BREAK_SPACE), short),
        max(width, len(first) + 2, len(others) + 2),  # room for the placeholder
        initial_indent=first,
        subsequent_indent=others,
        break_long_words=False,
        break_on_hyphens=False,
        max_lines=most or None,
        placeholder=" …",
    )
    return [line.replace(_NO_BREAK_SPACE, " ") for line in lines]
