"""Describes a JSON value by its edits to an earlier one. Two samples of a node hardly differ.

An edit is `[PATH, VALUE]`. A path lists keys and indexes, and may end with a range `[FROM, TO]`.
"""

from collections.abc import Iterator
from dataclasses import is_dataclass
from typing import Any

from trialboot.core.record_codec import to_shallow_json


def list_edits(old: Any, new: Any, path: tuple[Any, ...] = ()) -> Iterator[list[Any]]:
    """Yield the edits that turn `old` into `new`. Records are converted only where they differ."""
    if old == new:
        return
    old, new = _to_outer_json(old), _to_outer_json(new)
    if isinstance(old, dict) and isinstance(new, dict) and old.keys() == new.keys():
        for key in new:
            yield from list_edits(old[key], new[key], (*path, key))
    elif not (isinstance(old, list) and isinstance(new, list)):
        yield [[*path], new]
    elif len(old) == len(new):
        for index, item in enumerate(new):
            yield from list_edits(old[index], item, (*path, index))
    else:
        start = _count_equal_items(old, new)
        end = _count_equal_items(old[start:][::-1], new[start:][::-1])
        yield [[*path, [start, len(old) - end]], new[start : len(new) - end]]


def _to_outer_json(value: Any) -> Any:
    if isinstance(value, tuple):
        return list(value)
    return to_shallow_json(value) if is_dataclass(value) else value


def _count_equal_items(old: list[Any], new: list[Any]) -> int:
    shorter = min(len(old), len(new))
    return next((index for index in range(shorter) if old[index] != new[index]), shorter)


def apply_edits(value: Any, edits: Any) -> Any:
    """Edit a value in place, and return it. Raises `ValueError` if an edit does not fit."""
    root = [value]
    try:
        for path, new in edits:
            place: Any = root
            steps: list[Any] = [0, *path]
            last = steps.pop()
            for step in steps:
                place = place[step]
            place[slice(*last) if isinstance(last, list) else last] = new
    except (LookupError, TypeError) as error:
        raise ValueError("a sample does not fit the one before it") from error
    return root[0]
