"""Records all that the nodes of a world decide, to show that a change of code changes nothing.

Values are written as they are stored on disk, so a renamed field or class makes no difference.
"""

import gzip
import json
from collections.abc import Iterator
from itertools import zip_longest
from pathlib import Path
from typing import TextIO

from trialboot.core.record_codec import to_shallow_json


class Recording:
    """Writes one line for each event. A value that is the same as last time is not repeated."""

    def __init__(self, stream: TextIO) -> None:
        self._stream = stream
        self._last: dict[tuple[str, str], str] = {}

    def add(self, seconds: float, name: str, what: str, value: object) -> None:
        text = json.dumps(value, default=_to_json)
        shown = "=" if self._last.get((name, what)) == text else text
        self._last[name, what] = text
        self._stream.write(f"{seconds:.3f} {name} {what}: {shown}\n")


def _to_json(value: object) -> object:
    return sorted(value) if isinstance(value, frozenset) else to_shallow_json(value)


def open_recording(file: Path, mode: str = "rt") -> TextIO:
    return gzip.open(file, mode, compresslevel=1, encoding="utf-8")


def list_differences(old: Path, new: Path) -> Iterator[str]:
    """Yield the first difference of each world that two folders of recordings have."""
    for name in sorted({file.name for folder in (old, new) for file in folder.glob("*.gz")}):
        if not ((old / name).exists() and (new / name).exists()):
            yield f"{name} is in only one of the folders"
            continue
        with open_recording(old / name) as before, open_recording(new / name) as after:
            for number, (first, second) in enumerate(zip_longest(before, after, fillvalue=""), 1):
                if first != second:
                    yield f"{name}, line {number}:\n- {first.rstrip()}\n+ {second.rstrip()}"
                    break
