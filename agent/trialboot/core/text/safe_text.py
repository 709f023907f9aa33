"""Makes text safe to show, whoever has written it.

Much of trialboot's output comes from elsewhere: reasons that people type, names of links, titles
of boot menus, answers of servers. All output passes through this module, so that no text can
control a terminal, add a line to a log, reverse the writing direction or publish what a pod has
printed. Secrets are masked earlier, where a value enters: see `secret_masking`.
"""

import json
import re
from typing import Any, Final

from trialboot.core.text.pod_quotes import drop_quotes, drop_quotes_from_json, show_quotes
from trialboot.core.text.secret_masking import mask_secrets

_QUOTED: Final = re.compile("«([^»]*)»")
_MAX_REASON_LENGTH: Final = 1000
"""The maximum characters of a reason. It is shown at each login and stored with each decision."""
_JOINERS: Final = "\N{ZERO WIDTH NON-JOINER}\N{ZERO WIDTH JOINER}"
"""Persian, Hindi and many emoji are written with them."""
_ESCAPED_BYTES: Final = range(0xDC80, 0xDD00)
"""The surrogates by which Python represents bytes that are not UTF-8 (PEP 383)."""


def escape_to_single_line(text: str) -> str:
    """Return a text as one line, with an escape for each character that cannot be shown."""
    return escape_unprintable(_join_lines(text))


def escape_for_screen(text: str) -> str:
    """Do the same, but keep the quotes of pods. Only root's records have any."""
    return _escape(_join_lines(show_quotes(text)))


def _join_lines(text: str) -> str:
    return "".join(" " if c.isspace() else c for c in text)


def escape_unprintable(text: str, kept: str = "") -> str:
    """Return a text with an escape for each unprintable character that is not in `kept`.

    This covers control characters, lone surrogates, and marks that change the writing direction.
    The quotes of pods are dropped.
    """
    return _escape(drop_quotes(text), kept)


def _escape(text: str, kept: str = "") -> str:
    if text.isprintable():
        return text
    kept += _JOINERS
    return "".join(c if c.isprintable() or c in kept else _escape_character(c) for c in text)


def shorten_text(text: str, most: int, *, end: int = 0) -> str:
    """Return at most `most` characters of another program's text; `end` of them from its end.

    Secrets are masked first, because a part of one may not be recognised.
    """
    return _cut_between_words(mask_secrets(text), most, end)


def shorten_sentence(sentence: str, most: int) -> str:
    """Return at most `most` characters of one of our sentences, without the quotes of pods."""
    # The cut may leave something that looks like the beginning of an unmarked quote.
    return drop_quotes(_cut_between_words(drop_quotes(sentence), most, 0))


def _cut_between_words(text: str, most: int, end: int) -> str:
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
    """Return JSON that is also safe to show. Parsing it returns the value, less its quotes."""
    text = json.dumps(drop_quotes_from_json(value), ensure_ascii=False, indent=indent)
    if text.replace("\n", "").isprintable():
        return text
    return "".join(c if c.isprintable() or c == "\n" else json.dumps(c)[1:-1] for c in text)


def sanitize_user_reason(text: str) -> str:
    """Return a reason that a person typed as one line, masked, and truncated if it is long."""
    line = escape_for_screen(mask_secrets(_join_lines(text[:_MAX_REASON_LENGTH])))
    return line if len(text) <= _MAX_REASON_LENGTH else f"{line} ..."


def _escape_character(character: str) -> str:
    code = ord(character)
    if code in _ESCAPED_BYTES:
        return f"\\x{code & 0xFF:02x}"
    return character.encode("unicode_escape").decode("ascii")
