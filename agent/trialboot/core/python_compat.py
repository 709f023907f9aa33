"""Adds what Python 3.10 lacks: an enum that prints as its value, and `assert_never`."""

from enum import Enum
from typing import NoReturn


class TextEnum(str, Enum):
    """An enum that is written as its value, in text, in JSON and in the journal."""

    __str__ = str.__str__


def assert_never(value: NoReturn) -> NoReturn:
    """Make the type checker report a forgotten case."""
    raise AssertionError(f"no case for {value!r}")
