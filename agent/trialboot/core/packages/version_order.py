"""Tells a downgrade of a package from an upgrade.

The order is that of rpm. dpkg's differs only where it compares two signs, such as `+` and `.`.
"""

import re
from typing import Final

_PIECES: Final = re.compile(r"~|[0-9]+|[A-Za-z]+|$")


def is_older_version(one: str, other: str) -> bool:
    """Return whether a version of the form `[EPOCH:]VERSION[-RELEASE]` is older than another."""
    return _make_sort_key(one) < _make_sort_key(other)


def _make_sort_key(version: str) -> list[list[tuple[int, int, str]]]:
    epoch, _, rest = version.rpartition(":")
    return [[*map(_rank, _PIECES.findall(x))] for x in (epoch or "0", *rest.rsplit("-", 1))]


def _rank(piece: str) -> tuple[int, int, str]:
    """Put a tilde first, then the end and letters, then numbers by their value."""
    digits = piece.lstrip("0")
    return (2, len(digits), digits) if piece.isdigit() else (int(piece != "~"), 0, piece)
