"""Evaluates the conditions in GRUB's scripts, as far as they are known before the boot.

If a condition is only known at boot time, the answer is None. The rules are those of
grub-core/commands/test.c (GRUB 2.06): adjacent terms must all hold, `-o` separates alternatives,
and an empty condition is true.
"""

import re
from collections.abc import Callable, Mapping, Sequence
from typing import Final

from trialboot.core.menus.grub_lexer import VARIABLE

FileCheck = Callable[[str, str], bool | None]
"""An option of `[` and a file -> whether it holds."""

_LEADING_NUMBER: Final = re.compile(
    r"(-?)\s*(?:0[xX]([0-9a-fA-F]{1,15})|(0[0-7]{1,18})|([0-9]{1,18}))", re.ASCII
)
_TEXT: Final[Mapping[str, Callable[[str, str], bool]]] = {
    "=": lambda one, two: one == two,
    "==": lambda one, two: one == two,
    "!=": lambda one, two: one != two,
    "<": lambda one, two: one < two,
    "<=": lambda one, two: one <= two,
    ">": lambda one, two: one > two,
    ">=": lambda one, two: one >= two,
}
_NUMBERS: Final[Mapping[str, Callable[[int, int], bool]]] = {
    "-eq": lambda one, two: one == two,
    "-ne": lambda one, two: one != two,
    "-lt": lambda one, two: one < two,
    "-le": lambda one, two: one <= two,
    "-gt": lambda one, two: one > two,
    "-ge": lambda one, two: one >= two,
}
_FILE_TIMES: Final = ("-nt", "-ot")
_OPERATORS: Final = frozenset({*_TEXT, *_NUMBERS, "-pgt", "-plt"})
_SIGNS: Final = frozenset({")", "!", "-a", "-o"})
_NEVER_EMPTY: Final = frozenset(
    {"${root}", "${prefix}", "${config_directory}", "${grub_platform}"}
)
_FILES: Final = frozenset({"-d", "-e", "-f", "-s"})


def is_word_known_before_boot(word: str) -> bool:
    """Return whether the whole word is known before the boot."""
    return "$" not in word or VARIABLE.search(word) is None


def evaluate_condition(words: Sequence[str], file_check: FileCheck) -> bool | None:
    """Evaluate the words between `[` and `]`."""
    return _evaluate_until_closing_paren(list(words)[::-1], file_check)


def _evaluate_until_closing_paren(rest: list[str], file_check: FileCheck) -> bool | None:
    """Evaluate words up to a closing parenthesis; the next word is the last one of `rest`."""
    alternative: bool | None = False
    both: bool | None = True
    negated = False
    while rest:
        word = rest.pop()
        if word not in _SIGNS or _is_operator_next(rest):
            holds = _evaluate_term(word, rest, file_check)
            both = _three_valued_and(both, holds if holds is None or not negated else not holds)
            negated = False
        elif word == ")":
            break
        elif word == "!":
            negated = not negated
        elif word == "-o":
            alternative, both = _three_valued_or(alternative, both), True
    return _three_valued_or(alternative, both)


def _is_operator_next(rest: Sequence[str]) -> bool:
    """Return whether an operator follows: GRUB then treats any word before it as a value.

    So `[ a = b -o $x = y ]` compares `-o` with `y` where `$x` is empty.
    """
    return len(rest) > 1 and (rest[-1] in _OPERATORS or rest[-1].startswith(_FILE_TIMES))


def _evaluate_term(word: str, rest: list[str], file_check: FileCheck) -> bool | None:
    if _is_operator_next(rest):
        return _evaluate_comparison(word, rest.pop(), rest.pop())
    if rest and word in {"-n", "-z"}:
        return _evaluate_empty_or_non_empty(rest.pop(), empty=word == "-z")
    if rest and word in _FILES:
        return file_check(word, rest.pop())
    return (
        _evaluate_until_closing_paren(rest, file_check)
        if word == "("
        else _evaluate_empty_or_non_empty(word, empty=False)
    )


def _evaluate_comparison(one: str, operator: str, two: str) -> bool | None:
    if not (is_word_known_before_boot(one) and is_word_known_before_boot(two)):
        return None
    if operator in _TEXT:
        return _TEXT[operator](one, two)
    return (
        _NUMBERS[operator](_parse_leading_number(one), _parse_leading_number(two))
        if operator in _NUMBERS
        else None
    )


def _parse_leading_number(word: str) -> int:
    """Return the number at the start of a word, as C's strtoul with base 0; 0 without one."""
    match = _LEADING_NUMBER.match(word)
    if match is None:
        return 0
    sign, hexadecimal, octal, decimal = match.groups()
    value = int(hexadecimal or octal or decimal, 16 if hexadecimal else 8 if octal else 10)
    return -value if sign else value


def _evaluate_empty_or_non_empty(word: str, *, empty: bool) -> bool | None:
    """Return whether a word is (not) empty; text around an unknown value makes it non-empty."""
    if is_word_known_before_boot(word):
        return (word == "") == empty
    may_be_empty = VARIABLE.sub("", word) == "" and _NEVER_EMPTY.isdisjoint(VARIABLE.findall(word))
    return None if may_be_empty else not empty


def _three_valued_and(*values: bool | None) -> bool | None:
    return False if False in values else None if None in values else True


def _three_valued_or(*values: bool | None) -> bool | None:
    return True if True in values else None if None in values else False
