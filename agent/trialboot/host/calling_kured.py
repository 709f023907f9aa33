"""Reads the options of the kured that has started this process."""

from contextlib import suppress
from typing import Final

from trialboot.core.kured_alerts import is_paused_by_any_alert

_ANCESTORS: Final = 4
"""How far up kured is looked for. A shell or a script may be in between."""


def is_calling_kured_paused(root: str) -> bool | None:
    """Return whether any alert would pause that kured, which shares the host's process ids.

    Return None if no ancestor of this process is kured.
    """
    process = f"{root}/proc/self"
    with suppress(OSError):
        for _ in range(_ANCESTORS):
            parent = _read(f"{process}/stat").rpartition(")")[2].split()[1]
            process = f"{root}/proc/{parent}"
            program, *arguments = _read(f"{process}/cmdline").split("\0")
            if program.rpartition("/")[2] == "kured":
                return is_paused_by_any_alert(arguments, _read(f"{process}/environ").split("\0"))
    return None


def _read(path: str) -> str:
    with open(path, encoding="utf-8", errors="replace") as file:
        return file.read()
