"""Matches the patterns of systemd-boot, which choose an entry (`efi_fnmatch`: no `!` in sets)."""

import re
from typing import Final

_Ranges = tuple[tuple[str, str], ...]
"""One character of a pattern: the lowest and the highest character of each matching range."""
Pattern = list[list[_Ranges]]
"""The parts of a pattern between its `*`."""
_ANY: Final[_Ranges] = (("\0", "\U0010ffff"),)
_TOKEN: Final = re.compile(
    r"\\(?P<escaped>.)|(?P<any>\?)|(?P<star>\*)|\[(?P<set>\]?(?:\\.|[^\]\\])*)\]|(?P<plain>[^\\\[])",
    re.DOTALL,
)
_SPECIAL: Final = re.compile(r"[\\\[*?]")
_ESCAPED: Final = r"\\\g<0>"
_RANGE: Final = re.compile(r"\\?(.)(?:-\\?(.))?", re.DOTALL)


def escape_glob(text: str) -> str:
    """Return a pattern that matches only this text."""
    return _SPECIAL.sub(_ESCAPED, text)


def parse_glob_pattern(pattern: str) -> Pattern | None:
    """Parse a pattern; None if it is invalid."""
    segments: Pattern = [[]]
    at = 0
    while at < len(pattern):
        token = _TOKEN.match(pattern, at)
        if token is None:
            return None
        at = token.end()
        if token["star"]:
            segments.append([])
        else:
            segments[-1].append(_parse_character_ranges(token))
    return segments


def _parse_character_ranges(token: re.Match[str]) -> _Ranges:
    if token["any"]:
        return _ANY
    if token["set"] is None:
        character = token["escaped"] or token["plain"]
        return ((character, character),)
    return tuple((match[1], match[2] or match[1]) for match in _RANGE.finditer(token["set"]))


def matches_pattern(pattern: Pattern, name: str) -> bool:
    """Return whether a name matches a pattern."""
    first, *others = pattern
    if not others:
        return len(first) == len(name) and _segment_matches_at(first, name, 0)
    if not _segment_matches_at(first, name, 0):
        return False
    *middle, last = others
    at = len(first)
    for segment in middle:  # the leftmost match is always the best
        places = range(at, len(name) - len(segment) + 1)
        place = next((p for p in places if _segment_matches_at(segment, name, p)), None)
        if place is None:
            return False
        at = place + len(segment)
    end = len(name) - len(last)
    return at <= end and _segment_matches_at(last, name, end)


def _segment_matches_at(segment: list[_Ranges], name: str, at: int) -> bool:
    part = name[at : at + len(segment)]
    return len(part) == len(segment) and all(
        any(low <= character <= high for low, high in ranges)
        for character, ranges in zip(part, segment, strict=True)
    )
