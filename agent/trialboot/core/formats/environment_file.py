"""Parses the files that systemd reads for `EnvironmentFile=` (systemd.exec(5))."""

import re
from typing import Final

_JOINED: Final = re.compile(r"(?<!\\)((?:\\\\)*)\\\n")
_SETTING: Final = re.compile(r"\s*([A-Za-z_][A-Za-z0-9_]*)[ \t]*=[ \t]*", re.ASCII)
_QUOTED: Final = re.compile(
    r"""
    (?: '(?P<single>[^']*)'
      | "(?P<double>(?:[^"\\]|\\.)*)"
    ) [ \t]*
    """,
    re.VERBOSE | re.DOTALL,
)
_ESCAPED: Final = re.compile(r"\\(.)", re.DOTALL)
_ESCAPED_IN_QUOTES: Final = re.compile(r'\\(["\\$`])')


def parse_environment_file(text: str) -> dict[str, str]:
    """Return the variables of a file. Like systemd, ignore lines that are not assignments."""
    found: dict[str, str] = {}
    text = _JOINED.sub(r"\1", text)
    at = 0
    while at < len(text):
        setting = _SETTING.match(text, at)
        if setting:
            value, at = _parse_value(text, setting.end())
            found[setting[1]] = value
        else:
            at = _find_line_end(text, at)
        at += 1
    return found


def _parse_value(text: str, at: int) -> tuple[str, int]:
    """Return the value at offset `at` (quoted pieces, then plain text) and where it ends."""
    value = ""
    while quoted := _QUOTED.match(text, at):
        at = quoted.end()
        single, double = quoted["single"], quoted["double"]
        value += single if double is None else _ESCAPED_IN_QUOTES.sub(r"\1", double)
    end = _find_line_end(text, at)
    return value + _ESCAPED.sub(r"\1", text[at:end].rstrip()), end


def _find_line_end(text: str, at: int) -> int:
    end = text.find("\n", at)
    return len(text) if end < 0 else end
