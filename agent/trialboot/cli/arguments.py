"""Describes arguments and options of commands, and parses their values.

Times are written as 2d, 1h30m, 90s, or as a date with a time.
"""

from argparse import SUPPRESS, ArgumentParser, ArgumentTypeError
from collections.abc import Callable
from datetime import datetime, timedelta
from typing import Any, Final, TypeAlias

from trialboot.core.formats.duration import parse_duration

Option: TypeAlias = Callable[[Any], object]
"""Adds itself to a parser, or to a group of one."""


def make_option(*names: str, **how: Any) -> Option:
    """Return an argument or option, with the parameters of `ArgumentParser.add_argument`."""
    return lambda parser: parser.add_argument(*names, **how)


def make_flag(name: str, text: str, **how: Any) -> Option:
    """Return an option without a value."""
    return make_option(name, action="store_true", help=text, **how)


def make_exclusive_group(*options: Option) -> Option:
    """Return a group of mutually exclusive options."""

    def add(parser: ArgumentParser) -> None:
        group = parser.add_mutually_exclusive_group()
        for each in options:
            each(group)

    return add


JSON: Final = make_flag("--json", "JSON, with a format number", dest="as_json")
VERBOSE: Final = make_flag("--verbose", "show all details", default=SUPPRESS)
YES: Final = make_flag("--yes", "do not ask")
REASON: Final = make_option(
    "reason", nargs="+", metavar="REASON", help="recorded for other operators"
)
"""Several words, which become one text."""


def parse_port(text: str) -> int:
    """Parse a TCP port number; 0 lets the system choose."""
    if text.isascii() and text.isdigit() and len(text) <= len("65535") and int(text) <= 65535:  # noqa: PLR2004  the last port
        return int(text)
    raise ArgumentTypeError(f"{text} is not a port from 0 to 65535")


def parse_seconds(text: str) -> float:
    """Parse a duration, such as 1h30m."""
    length = parse_duration(text)
    if length is None:
        raise ArgumentTypeError(f"{text} is not a duration such as 2d, 1h30m or 90s")
    return length


def parse_hold_end(text: str) -> timedelta | datetime | None:
    """Parse the end of a hold: a duration or a local time. Return None for an empty text."""
    if not text:
        return None
    if length := parse_duration(text):
        return timedelta(seconds=length)
    try:
        return datetime.fromisoformat(text.replace("Z", "+00:00"))
    except ValueError:
        raise ArgumentTypeError(
            f"«{text}» is neither a duration (2d, 1h30m, 90s) nor a time (2026-12-24T06:00)"
        ) from None
