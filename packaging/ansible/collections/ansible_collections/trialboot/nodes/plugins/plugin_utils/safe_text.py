"""Makes text safe to print, whoever has written it: a log, a pod, a server or a login's banner."""

import re
from collections.abc import Mapping
from typing import Any, Final

_KEPT: Final = "\n\t\N{ZERO WIDTH NON-JOINER}\N{ZERO WIDTH JOINER}"
"""Persian, Hindi and many emoji are written with the two joiners."""


def make_harmless(text: str) -> str:
    """Return a text with an escape for each character that could control a terminal.

    Line breaks stay. A carriage return, with which dpkg draws its progress, becomes one.
    """
    return "".join(
        each if each.isprintable() or each in _KEPT else each.encode("unicode_escape").decode()
        for each in re.sub(r"\r+\n?", "\n", text)
    )


def make_harmless_throughout(result: Mapping[str, Any]) -> dict[str, Any]:
    """Return a task's result in which each text is harmless."""
    return {make_harmless(key): _make_value_harmless(value) for key, value in result.items()}


def _make_value_harmless(value: object) -> object:
    if isinstance(value, Mapping):
        return make_harmless_throughout(value)
    if isinstance(value, list | tuple):
        return [_make_value_harmless(each) for each in value]
    return make_harmless(value) if isinstance(value, str) else value
