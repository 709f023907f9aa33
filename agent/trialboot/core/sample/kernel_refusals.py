"""Finds the kernel's refusals in log lines: what to quote, and which of them go on.

Lines are matched whole and cut afterwards, because agents log their cause behind long fields.
"""

import re
from collections import defaultdict
from collections.abc import Iterable
from dataclasses import dataclass
from itertools import groupby
from typing import ClassVar, Final

from trialboot.core.sample.cni_profiles import DECISIVE, PROGRAMS, REFUSAL
from trialboot.core.text.safe_text import shorten_text
from trialboot.core.text.secret_masking import mask_log_line

MAX_QUOTES: Final = 3
QUIET_SECONDS: Final = 60.0
"""A refusal has ended after this long without a repetition. kube-proxy retries every 30 s."""
LASTING_SECONDS: Final = 55.0
"""A refusal that is repeated for this long will not end by itself: three tries of kube-proxy."""
_MAX_STREAKS: Final = 16
LONGEST_QUOTE: Final = 300
_LEAD: Final = 100
"""How many characters before a refusal are searched for the beginning of its sentence."""
_SUBJECT: Final = re.compile(
    r"\bprog(?:ram)? '?\w+'?: |\bip(?:6?tables[-a-z]*|set) v[\d.]+(?: \(\w+\))?: "
)
"""The refused program, or the tool that was refused."""
_ERROR_NAME: Final = re.compile(
    r"(?<=load program:) (?:cannot allocate memory|resource temporarily|interrupted"
    r"|permission denied|invalid argument|argument list too long)"
)
_QUOTE_MARK: Final = re.compile(r'(?<!\\)"')


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class RepeatedKernelRefusal:
    """The latest repetitions of a decisive refusal, with no pause longer than `QUIET_SECONDS`."""

    STORED_AS: ClassVar[str] = "RefusalStreak"
    kind: str
    """The part of its sentence that is the same on each boot."""
    quote: str
    ago: float
    """Seconds since it was last logged."""
    lasted: float
    """Seconds from the first of these repetitions to the last."""


def extract_refusal_quote(line: str) -> str:
    """Return a line from its refusal to the end of that log field; empty if it has no refusal."""
    match = DECISIVE.search(line) or REFUSAL.search(line)
    if not match:
        return ""
    lead = max(0, match.start() - _LEAD)
    earlier = (sign.search(line, lead) for sign in (_SUBJECT, REFUSAL))
    start = min(found.start() for found in (match, *earlier) if found)
    is_in_field = len(_QUOTE_MARK.findall(line, 0, start)) % 2
    closing = _QUOTE_MARK.search(line, match.end()) if is_in_field else None
    sentence = line[start : closing.start() if closing else None]
    quote = mask_log_line(sentence[: 4 * LONGEST_QUOTE])
    return shorten_text(quote.strip().removesuffix("\\n"), LONGEST_QUOTE)


def strip_refusal_details(quote: str) -> str:
    """Return a quote without the details that follow its decisive words; empty if it has none."""
    match = DECISIVE.search(quote)
    return quote[: match.end()] if match else ""


def keep_only_known_words(quote: str) -> str:
    """Return a quote with «…» for all but the words by which a verdict judges it."""
    names = (re.escape(name) for name in sorted(PROGRAMS, key=len, reverse=True))
    signs = (REFUSAL, _SUBJECT, _ERROR_NAME, "|".join(names))
    kept = {at for sign in signs for x in re.finditer(sign, quote) for at in range(*x.span())}
    runs = groupby(range(len(quote)), kept.__contains__)
    return "".join("".join(quote[at] for at in run) if is_kept else " … " for is_kept, run in runs)


def select_refusal_quotes(quotes: Iterable[str]) -> tuple[str, ...]:
    """Return the first `MAX_QUOTES` quotes, the decisive ones first.

    Agents log one refusal in several lines, so a quote that is part of an earlier one is dropped,
    and so is one that only adds words in front of it.
    """
    chosen: list[str] = []
    for quote in sorted(
        filter(None, dict.fromkeys(quotes)), key=lambda one: not strip_refusal_details(one)
    ):
        is_new = not any(quote in other or quote.endswith(other) for other in chosen)
        if is_new and len(chosen) < MAX_QUOTES:
            chosen.append(quote)
    return tuple(chosen)


def find_repeated_kernel_refusals(
    quotes: Iterable[tuple[float, str]],
) -> tuple[RepeatedKernelRefusal, ...]:
    """Return the latest streak of each decisive refusal; each quote comes with its age."""
    by_kind = defaultdict(list)
    for ago, quote in sorted(quotes):
        by_kind[strip_refusal_details(quote)].append((ago, quote))
    streaks = [_latest_streak(kind, logged) for kind, logged in by_kind.items() if kind]
    return tuple(streaks[:_MAX_STREAKS])


def _latest_streak(kind: str, logged: list[tuple[float, str]]) -> RepeatedKernelRefusal:
    newest, quote = logged[0]
    oldest = newest
    for ago, _ in logged:
        if ago - oldest <= QUIET_SECONDS:
            oldest = ago
    return RepeatedKernelRefusal(kind=kind, quote=quote, ago=newest, lasted=oldest - newest)
