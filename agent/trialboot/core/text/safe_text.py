"""Makes text safe to show, whoever has written it.

Much of trialboot's output comes from elsewhere: reasons that people type, names of links, titles
of boot menus, answers of servers. It is stored as received. All output passes through this module,
so that no text can show a secret, control a terminal, add a line to a log or reverse the writing
direction.
"""

import json
import re
from typing import Any, Final

from trialboot.core.text.secret_masking import mask_json, mask_secrets

_QUOTED: Final = re.compile("«([^»]*)»")
_MAX_REASON_LENGTH: Final = 1000
"""The maximum characters of a reason. It is shown at each login and stored with each decision."""
_JOINERS: Final = "\N{ZERO WIDTH NON-JOINER}\N{ZERO WIDTH JOINER}"
"""Persian, Hindi and many emoji are written with them."""
_ESCAPED_BYTES: Final = range(0xDC80, 0xDD00)
"""The surrogates by which Python represents bytes that are not UTF-8 (PEP 383)."""


def escape_to_single_line(text: str) -> str:
    """Return a text as one line, with an escape for each character that cannot be shown."""
    return escape_unprintable("".join(" " if c.isspace() else c for c in text))


def escape_unprintable(text: str, kept: str = "") -> str:
    """Return a text with an escape for each unprintable character that is not in `kept`.

    This covers control characters, lone surrogates, and marks that change the writing direction.
    Secrets are masked.
    """
    text = mask_secrets(text)
    if text.isprintable():
        return text
    kept += _JOINERS
    return "".join(c if c.isprintable() or c in kept else _escape_character(c) for c in text)


def shorten_text(text: str, most: int, *, end: int = 0) -> str:
    """Return at most `most` characters of a text, cut between words; `end` of them from its end.

    Secrets are masked first, because a part of one may not be recognised.
    """
    text = mask_secrets(text)
    if len(text) <= most:
        return text
    head, tail = text[: most - end - 1], text[len(text) - end :]
    words = head.rpartition(" ")[0]
    head = f"{words} " if len(words) > len(head) // 2 else head
    return f"{head}…{tail[max(tail.find(' '), 0) :]}"


def with_ascii_quotes(line: str) -> str:
    """Return a line with ASCII quotes instead of «these», because people copy the quoted text."""
    return _QUOTED.sub(_wrap_in_ascii_quotes, line)


def _wrap_in_ascii_quotes(found: re.Match[str]) -> str:
    quote = '"' if "'" in found[1] else "'"
    return f"{quote}{found[1]}{quote}"


def to_printable_json(value: Any, indent: int | None = None) -> str:
    """Return JSON that is also safe to show. Parsing it returns the value, less its secrets."""
    text = json.dumps(mask_json(value), ensure_ascii=False, indent=indent)
    if text.replace("\n", "").isprintable():
        return text
    return "".join(c if c.isprintable() or c == "\n" else json.dumps(c)[1:-1] for c in text)


def sanitize_user_reason(text: str) -> str:
    """Return a reason that a person typed as one line, truncated if it is too long."""
    line = escape_to_single_line(text[:_MAX_REASON_LENGTH])
    return line if len(text) <= _MAX_REASON_LENGTH else f"{line} ..."


def _escape_character(character: str) -> str:
    code = ord(character)
    if code in _ESCAPED_BYTES:
        return f"\\x{code & 0xFF:02x}"
    return character.encode("unicode_escape").decode("ascii")
