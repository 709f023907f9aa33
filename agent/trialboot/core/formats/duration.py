"""Parses durations as people write them: 2d, 1h30m, 90s."""

import re
from typing import Final

_PART: Final = re.compile(r"([0-9]{1,4})([dhms])")
_SECONDS: Final = {"d": 86400, "h": 3600, "m": 60, "s": 1}


def parse_duration(text: str) -> float | None:
    """Return a duration in seconds; None if the text is not one."""
    parts = _PART.findall(text)
    if not parts or "".join(number + unit for number, unit in parts) != text:
        return None
    return float(sum(int(number) * _SECONDS[unit] for number, unit in parts))
