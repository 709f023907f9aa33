"""Guesses what a user meant by a wrong line, word or value, to suggest a correction."""

import json
import re
import unicodedata
from collections.abc import Iterable, Iterator
from difflib import get_close_matches
from typing import Any, Final

from trialboot.core.text.secret_masking import mask_secrets

_QUOTES: Final = str.maketrans(dict.fromkeys("“”„‟«»″", '"') | dict.fromkeys("‘’‚‛′", "'"))
_HEADER: Final = re.compile(r"\s*\[+\s*([\w.-]+)\W*", re.ASCII)
_SETTING: Final = re.compile(
    r"\s*([\w.-]+)\s*[:=]+\s*(.*?)[\s;,]*(?:\s#.*)?", re.ASCII | re.DOTALL
)
_MAX_LINE_LENGTH: Final = 200
"""A longer line is not a typo, and would not help in a message."""
_MAX_BITS: Final = 64
_BOOLEANS: Final = {
    **dict.fromkeys(("true", "yes", "on", "1"), True),
    **dict.fromkeys(("false", "no", "off", "0"), False),
}
_TIME: Final = re.compile(r"([0-9]+(?:\.[0-9]+)?)\s*([a-z]*)")
_UNITS: Final = {
    **dict.fromkeys(("", "s", "sec", "second", "seconds"), 1),
    **dict.fromkeys(("m", "min", "minute", "minutes"), 60),
    **dict.fromkeys(("h", "hour", "hours"), 3600),
}


def format_toml_value(value: Any) -> str:
    """Return a value as it is written in TOML."""
    if isinstance(value, list | tuple):
        return f"[{', '.join(map(format_toml_value, value))}]"
    if isinstance(value, str | bool):
        return json.dumps(value, ensure_ascii=False)
    return _to_str_with_huge_int_as_hex(value)


def _to_str_with_huge_int_as_hex(value: Any) -> str:
    # Python refuses to write a number of thousands of digits, but not if it is hexadecimal.
    is_huge = isinstance(value, int) and value.bit_length() > _MAX_BITS
    return hex(value) if is_huge else str(value)


def suggest_corrected_lines(row: str) -> Iterator[str]:
    """Yield what a line such as `mode: armed` may mean, likeliest first; not all are valid."""
    if len(row) > _MAX_LINE_LENGTH or mask_secrets(row) != row:  # it would repeat the secret
        return
    row = unicodedata.normalize("NFKC", row).translate(_QUOTES)
    if header := _HEADER.fullmatch(row):
        yield f"[{header[1]}]"
    elif setting := _SETTING.fullmatch(row):
        yield from (f"{setting[1]} = {value}" for value in _suggest_corrected_values(setting[2]))


def _suggest_corrected_values(text: str) -> Iterator[str]:
    if not text:
        return
    yield text
    yield text.lower()
    if text.startswith("["):
        items = (item.strip(" \"'") for item in text.strip("[]").split(","))
        yield format_toml_value([item for item in items if item])
    else:
        yield format_toml_value(text.strip("\"'`"))


def find_closest_word(word: str, known: Iterable[str]) -> str | None:
    """Return the known word that is most like this one; case and kind of dash do not matter."""
    plain = {_normalize_word(each): each for each in known}
    found = get_close_matches(_normalize_word(word), plain, n=1)
    return plain[found[0]] if found else None


def find_closest_word_with_same_initial(value: Any, known: Iterable[str]) -> str | None:
    """Like `find_closest_word`, but the first letter must match: «unarmed» is not «armed»."""
    word = _to_str_with_huge_int_as_hex(value)
    return find_closest_word(
        word, [each for each in known if _normalize_word(word)[:1] == each[:1]]
    )


def _normalize_word(word: str) -> str:
    return unicodedata.normalize("NFKC", word).strip().casefold().replace("-", "_")


def guess_boolean(value: Any) -> bool | None:
    """Return the boolean meant by a value such as `"yes"` or `1`; None if unclear."""
    return _BOOLEANS.get(_to_str_with_huge_int_as_hex(value).strip().lower())


def guess_seconds(value: Any) -> float | None:
    """Return the seconds meant by a value such as `"30"` or `"5min"`; None if unclear."""
    time = _TIME.fullmatch(value.strip().lower()) if isinstance(value, str) else None
    factor = _UNITS.get(time[2]) if time else None
    if not time or not factor:
        return None
    amount = float(time[1]) * factor
    return int(amount) if amount.is_integer() else amount


def guess_days(value: Any) -> float | None:
    """Return the days meant by a value such as `"3"` or `"3 days"`; None if unclear."""
    time = _TIME.fullmatch(value.strip().lower()) if isinstance(value, str) else None
    return guess_seconds(time[1]) if time and time[2] in {"", "d", "day", "days"} else None


def guess_string(value: Any) -> str | None:
    """Return the string meant by an unquoted number; None for any other value."""
    is_number = isinstance(value, int | float) and not isinstance(value, bool)
    return _to_str_with_huge_int_as_hex(value) if is_number else None


def guess_list(value: Any) -> list[str] | None:
    """Return the list meant by a string such as `"a, b"`; None for any other value."""
    return [name.strip() for name in value.split(",")] if isinstance(value, str) else None
