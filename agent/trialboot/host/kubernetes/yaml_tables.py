"""Parses YAML with PyYAML, and describes its errors without quoting the text."""

import re
from collections.abc import Mapping
from typing import Any, Final

import yaml

_LOADER: Final = getattr(yaml, "CSafeLoader", yaml.SafeLoader)  # ten times as fast, if it is there
_CONVERSION_ERRORS: Final = (ValueError, TypeError, AttributeError, OverflowError, RecursionError)
"""What PyYAML raises for dates, numbers and nesting that it cannot convert."""
_WRONG_BLANKS: Final = {"\t": "a tab", "\N{NO-BREAK SPACE}": "a no-break space"}
_QUOTED: Final = re.compile(r"'[^' ]{2,}'")
"""Matches the words of the file that PyYAML repeats in a message, such as the name of a tag."""


def parse_yaml_table(text: str) -> Mapping[Any, Any]:
    """Return the keys of a file. Raises `ValueError` with the end of a sentence about the file."""
    try:
        values = yaml.load(text, Loader=_LOADER)  # noqa: S506  both are safe
    except yaml.YAMLError as error:
        raise ValueError(f"is not YAML: {_describe_yaml_error(error, text)}") from error
    except _CONVERSION_ERRORS as error:
        raise ValueError("has an invalid date or number, or is nested too deeply") from error
    if isinstance(values, Mapping):
        return values
    raise ValueError("is empty" if values is None else "is not a table of keys")


def _describe_yaml_error(error: yaml.YAMLError, text: str) -> str:
    """Return the line and the cause of a syntax error, without quoting the file's secrets."""
    if not isinstance(error, yaml.MarkedYAMLError) or error.problem_mark is None:
        return str(error).partition("\n")[0]
    last = error.problem_mark.line + 1
    # A wrong blank is often noticed only in a later line.
    for number, line in reversed(list(enumerate(text.split("\n")[:last], 1))[-2:]):
        for blank, name in _WRONG_BLANKS.items():
            if blank in line:
                return f"line {number} has {name}; write plain spaces"
    problem = _QUOTED.sub("…", error.problem or error.context or "syntax error")
    return f"line {last}, column {error.problem_mark.column + 1}: {problem}"
