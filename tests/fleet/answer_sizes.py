"""Estimates the bytes of the API server's answers."""

from typing import Final

from tests.fakes.apiserver import GZIP_ABOVE

VERSION_BYTES: Final = 1500
ENTRY_TEXT: Final = 225
"""tests/system/test_traffic.py compares these sizes, and those below, with a real server's."""


def board_bytes(entries: int) -> int:
    plain = 1500 + 360 * entries
    return plain if plain <= GZIP_ABOVE else 1500 + 32 * entries


def table_bytes(nodes: int) -> int:
    plain = 3000 + 225 * nodes
    return plain if plain <= GZIP_ABOVE else 1500 + 8 * nodes
