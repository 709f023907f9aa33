"""Evaluates the part of PromQL that the shipped alerts about failed updates use.

Anything else raises `ValueError`. `test_alerts.py` compares the results with promtool's.
"""

import operator
import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial
from typing import Final, TypeAlias

from trialboot.core.formats.duration import parse_duration

Labels: TypeAlias = frozenset[tuple[str, str]]
Vector: TypeAlias = Mapping[Labels, float]
Scrapes: TypeAlias = Sequence[tuple[float, Mapping[str, Vector]]]
"""The time and the metrics of each scrape, the newest last."""
Query: TypeAlias = Callable[[Scrapes], Vector]

_TOKEN: Final = re.compile(r'"[^"]*"|[\w:.]+|[=!<>][=~]?|\S')
_COMPARISONS: Final = {
    "==": operator.eq,
    "!=": operator.ne,
    ">": operator.gt,
    ">=": operator.ge,
    "<": operator.lt,
}
_LEVELS: Final = (("or",), ("and", "unless"), tuple(_COMPARISONS), ("*",))
_AGGREGATES: Final = {"count": len, "group": lambda _: 1, "max": max, "min": min, "sum": sum}
_OVER_TIME: Final = {"max_over_time": max, "last_over_time": lambda _, last: last}


def compile_query(text: str) -> Query:
    tokens = ["", *_TOKEN.findall(text)[::-1]]
    query = _parse(tokens)
    _expect(tokens, "")
    return query


def _expect(tokens: list[str], token: str) -> None:
    if (found := tokens.pop()) != token:
        raise ValueError(f"«{found}» is not supported in place of «{token}»")


def _take_list(tokens: list[str], begin: str, end: str) -> list[str]:
    _expect(tokens, begin)
    return [word for word in iter(tokens.pop, end) if word != ","]


def _take_clause(tokens: list[str], word: str) -> list[str] | None:
    return _take_list(tokens, "(", ")") if tokens[-1] == word and tokens.pop() else None


def _parse(tokens: list[str], level: int = 0) -> Query:
    if level == len(_LEVELS):
        return _parse_operand(tokens)
    left = _parse(tokens, level + 1)
    while tokens[-1] in _LEVELS[level]:
        word = tokens.pop()
        if word in _COMPARISONS:
            left = partial(_compare, left, _COMPARISONS[word], float(tokens.pop()))
        else:
            on, copied = _take_clause(tokens, "on"), _take_clause(tokens, "group_left")
            left = partial(_join, word, on, copied or [], left, _parse(tokens, level + 1))
    return left


def _parse_operand(tokens: list[str]) -> Query:
    if tokens[-1].isdigit():
        factor, _, vector = int(tokens.pop()), _expect(tokens, "*"), _parse_operand(tokens)
        return lambda scrapes: {labels: factor * n for labels, n in vector(scrapes).items()}
    if tokens[-1] in _AGGREGATES:
        reduce, by = _AGGREGATES[tokens.pop()], _take_clause(tokens, "by")
        return partial(_aggregate, reduce, by or [], _parse_operand(tokens))
    function = tokens.pop() if tokens[-1] in {*_OVER_TIME, "label_replace"} else ""
    if not function and tokens[-1] != "(":
        return _parse_selector(tokens)
    _expect(tokens, "(")
    query = _parse(tokens)
    if function == "label_replace":
        name, value, *source = (word.strip('"') for word in _take_list(tokens, ",", ")"))
        if any(source):
            raise ValueError("label_replace may only set a constant")
        return lambda scrapes: {
            frozenset({**dict(labels), name: value}.items()): number
            for labels, number in query(scrapes).items()
        }
    if function:
        seconds = parse_duration(*_take_list(tokens, "[", "]"))
        query = partial(_over_time, _OVER_TIME[function], seconds, query)
    _expect(tokens, ")")
    return query


def _parse_selector(tokens: list[str]) -> Query:
    name = tokens.pop()
    words = _take_list(tokens, "{", "}") if tokens[-1] == "{" else []
    matchers = [
        (label, re.compile(text[1:-1] if "~" in how else re.escape(text[1:-1])), how[0] == "=")
        for label, how, text in zip(words[::3], words[1::3], words[2::3], strict=True)
    ]
    offset = parse_duration(tokens.pop()) if tokens[-1] == "offset" and tokens.pop() else 0

    def select(scrapes: Scrapes) -> Vector:
        earlier = (page for at, page in reversed(scrapes) if at <= scrapes[-1][0] - offset)
        return {
            labels: number
            for labels, number in next(earlier, {}).get(name, {}).items()
            if all(bool(x.fullmatch(dict(labels).get(key, ""))) is y for key, x, y in matchers)
        }

    return select


def _keep(labels: Labels, names: Iterable[str] | None) -> Labels:
    return labels if names is None else frozenset(pair for pair in labels if pair[0] in names)


def _compare(query: Query, holds: Callable[..., bool], limit: float, scrapes: Scrapes) -> Vector:
    return {labels: number for labels, number in query(scrapes).items() if holds(number, limit)}


def _join(  # noqa: PLR0917  all but the last are bound when the query is compiled
    word: str, on: list[str] | None, copied: list[str], left: Query, right: Query, scrapes: Scrapes
) -> Vector:
    ours = left(scrapes)
    if word == "or":
        taken = {_keep(labels, on) for labels in ours}
        return {**ours, **{x: n for x, n in right(scrapes).items() if _keep(x, on) not in taken}}
    theirs = {_keep(x, on): (x, n) for x, n in right(scrapes).items()} if ours else {}
    if word != "*":
        return {x: n for x, n in ours.items() if (_keep(x, on) in theirs) is (word == "and")}
    pairs = ((x, n, *theirs[_keep(x, on)]) for x, n in ours.items() if _keep(x, on) in theirs)
    return {x | _keep(y, copied): n * m for x, n, y, m in pairs}


def _aggregate(
    reduce: Callable[[list[float]], float], by: list[str], query: Query, scrapes: Scrapes
) -> Vector:
    groups: dict[Labels, list[float]] = {}
    for labels, number in query(scrapes).items():
        groups.setdefault(_keep(labels, by), []).append(number)
    return {labels: reduce(numbers) for labels, numbers in groups.items()}


def _over_time(
    reduce: Callable[[float, float], float], seconds: float, query: Query, scrapes: Scrapes
) -> Vector:
    found: dict[Labels, float] = {}
    for scrape in (one for one in scrapes if one[0] >= scrapes[-1][0] - seconds):
        for labels, number in query([scrape]).items():
            found[labels] = reduce(found.get(labels, number), number)
    return found
