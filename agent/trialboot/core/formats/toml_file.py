"""Parses hand-written TOML, and reports the line of each mistake.

A byte-order mark and any line endings are accepted. A statement that cannot be parsed is skipped
and the rest is still parsed, so that one run finds all mistakes.
"""

import re
import sys
from bisect import bisect_left
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import Any, Final, TypeAlias

from trialboot.core.errors import ConfigError
from trialboot.core.formats.typo_suggestions import suggest_corrected_lines

if sys.version_info >= (3, 11):
    import tomllib
else:  # pragma: no cover  the tests of Python 3.10 do not measure
    import tomli as tomllib

Key: TypeAlias = tuple[str, ...]
"""A key with the sections that it is in: `("verify", "units")`."""

_BOM: Final = b"\xef\xbb\xbf"
_UTF_16: Final = (b"\xff\xfe", b"\xfe\xff")
_MAX_MISTAKES: Final = 20
"""The search stops at this many, and sooner in a large file: each one costs several parses."""
_MAX_BYTES: Final = 128 * 1024
"""The maximum file size: no hand-written file is larger, and each mistake takes several parses."""
_MAX_DEPTH: Final = 32
"""The most levels of a key and its value. The time of `tomllib` grows with their square."""
_TOKEN: Final = re.compile(
    r'"""(?:[^\\]|\\.)*?"{3,5}'
    r"|'''.*?'{3,5}"
    r'|"(?:[^"\\\n]|\\.)*"'
    r"|'[^'\n]*'"
    r"|#[^\n]*"
    r'|\\[\\"]'  # or each escaped quote of an unclosed string would begin another search
    r"|[\[\]{}\n.,]",
    re.DOTALL,
)
_PLACE: Final = re.compile(r" \(at (?:line (\d+), column \d+|end of document)\)$")
"""The position of a mistake, at the end of a `tomllib` error message."""
_INVALID_BYTE: Final = re.compile("[\udc80-\udcff]")
"""The surrogate that `decode` produces for a byte that is not valid UTF-8."""


@dataclass(frozen=True, slots=True, order=True)
class ConfigMistake:
    """A mistake, and what to write instead, in one line."""

    line: int
    why: str

    def format_with_path(self, path: str) -> str:
        """Return the mistake in the format that compilers use, for people and editors."""
        return f"{path}:{self.line}: {self.why}"


@dataclass(frozen=True, slots=True)
class _Statement:
    """The whole lines of a header, of a key with its value, or of a comment."""

    line: int
    text: str

    @property
    def is_header(self) -> bool:
        return self.text.lstrip().startswith("[")


@dataclass(frozen=True)
class TomlDocument:
    """A parsed file, without the lines that are not valid TOML."""

    table: Mapping[str, Any] = field(default_factory=dict)
    mistakes: tuple[ConfigMistake, ...] = ()
    text: str = ""

    def find_line_number(self, key: Key, item: str | None = None) -> int:
        """Return the line of a key, or of a string in its list."""
        statement = self._statements_by_key[key]
        if item is None:
            return statement.line
        forms = (f'"{item}"', f"'{item}'", item)  # escapes or blanks defeat the quoted forms
        places = (at for at in map(statement.text.find, forms) if at >= 0)
        return statement.line + statement.text.count("\n", 0, next(places, 0))

    @cached_property
    def _statements_by_key(self) -> Mapping[Key, _Statement]:
        """The first statement of each key and section; only used to report a mistake."""
        found: dict[Key, _Statement] = {}
        section: Key = ()
        for statement in _split_statements(self.text):
            keys = tuple(_iter_nested_keys(tomllib.loads(statement.text)))
            if statement.is_header:
                section = keys[-1]
                keys = tuple(section[: n + 1] for n in range(len(section)))
            else:
                keys = tuple((*section, *key) for key in keys)
            for key in keys:
                found.setdefault(key, statement)
        return found


def decode_toml_bytes(raw: bytes) -> str:
    """Decode a file for `tomllib`: without byte-order mark, and with line feeds as line ends.

    A byte that is not valid UTF-8 becomes a surrogate, which `encode` changes back.
    """
    text = raw.removeprefix(_BOM).decode("utf-8", "surrogateescape")
    return text.replace("\r\n", "\n").replace("\r", "\n")


def encode_with_original_bom_and_eol(text: str, before: bytes) -> bytes:
    """Encode a text with the byte-order mark and line endings of the file's old content."""
    if before.count(b"\r\n") * 2 > before.count(b"\n"):
        text = text.replace("\n", "\r\n")
    mark = _BOM if before.startswith(_BOM) else b""
    return mark + text.encode("utf-8", "surrogateescape")


def raise_first_config_error(path: str, mistakes: Sequence[ConfigMistake]) -> None:
    """Raise `ConfigError` with the first mistake of a file, if it has one."""
    if mistakes:
        more = len(mistakes) - 1
        others = f" ({more} more: «trialboot config --check»)" if more else ""
        raise ConfigError(f"{mistakes[0].format_with_path(path)}{others}")


def parse_document(raw: bytes) -> TomlDocument:
    """Parse a file. The result is valid only if it has no mistakes."""
    if raw.startswith(_UTF_16) or b"\0" in raw:
        why = "this file is in UTF-16, or damaged: save it as UTF-8"
        return TomlDocument(mistakes=(ConfigMistake(1, why),))
    if len(raw) > _MAX_BYTES:
        why = f"this file has more than {_MAX_BYTES >> 10} KiB: too large for a configuration"
        return TomlDocument(mistakes=(ConfigMistake(1, why),))
    text = decode_toml_bytes(raw)
    if line := _find_line_nested_too_deeply(text):
        why = f"this is nested more than {_MAX_DEPTH} levels deep, by its dots or open brackets"
        return TomlDocument(mistakes=(ConfigMistake(line, why),))
    mistakes: list[ConfigMistake] = []
    most = min(_MAX_MISTAKES, 2 * _MAX_BYTES // (len(raw) + 1) + 1)
    while len(mistakes) < most:
        table = _try_parse_toml(text)
        if not isinstance(table, str):
            return TomlDocument(table, (*mistakes, *_iter_encoding_errors(text)), text)
        mistake, text = _extract_first_syntax_error(text, table)
        mistakes.append(mistake)
    return TomlDocument(mistakes=tuple(mistakes))


def _find_line_nested_too_deeply(text: str) -> int:
    """Return the first line with too many levels of dotted keys and brackets; 0 without one."""
    depth, outer = 0, [0]
    for token in _TOKEN.finditer(text):
        if token[0] in {"[", "{", "."}:
            depth += 1
            if token[0] != ".":
                outer.append(depth)
        elif token[0] in {"]", "}", ",", "\n"}:
            if token[0] in {"]", "}"} and len(outer) > 1:
                outer.pop()
            depth = outer[-1]
        if depth > _MAX_DEPTH:
            return text.count("\n", 0, token.start()) + 1
    return 0


def _try_parse_toml(text: str) -> dict[str, Any] | str:
    """Return the table of a text, or why it is not valid TOML."""
    try:
        table: dict[str, Any] = tomllib.loads(text)
    except (ValueError, RecursionError) as error:  # also a number with thousands of digits
        return str(error)
    return table


def _extract_first_syntax_error(text: str, error: str) -> tuple[ConfigMistake, str]:
    """Return the first mistake of a text, and the text without it."""
    statements = list(_split_statements(text))
    at = _first_invalid_statement_index(statements)
    wrong = statements[at]
    alone = _try_parse_toml(wrong.text)
    what, line, instead = _PLACE.sub("", error), wrong.line, ""
    if _has_invalid_utf8(wrong.text):
        what = _not_utf8_message(what)
    elif "\n" in wrong.text:
        place = _PLACE.search(error)
        line = int(place[1]) if place and place[1] else line
        what += f", in what begins in line {wrong.line}" if line != wrong.line else ""
    elif isinstance(alone, str):
        instead = next(
            (row for row in suggest_corrected_lines(wrong.text) if not _is_invalid_toml(row)), ""
        )
        advice = instead or "KEY = VALUE, and # before a comment"
        what = f"{_PLACE.sub('', alone)}: write {advice}"
    else:
        what += ": this is in the file twice; keep one of them"
    end = at + 1
    if wrong.is_header and not instead:  # its keys must not land in another section
        while end < len(statements) and not statements[end].is_header:
            end += 1
    gap = "\n".join(statement.text for statement in statements[at:end]).count("\n")
    kept = [statement.text for statement in statements]
    return ConfigMistake(line, what), "\n".join([*kept[:at], instead + "\n" * gap, *kept[end:]])


def _first_invalid_statement_index(statements: Sequence[_Statement]) -> int:
    """Return the index of the first statement that makes the text invalid TOML."""

    def is_prefix_invalid(last: int) -> bool:
        return _is_invalid_toml("\n".join(each.text for each in statements[: last + 1]))

    return bisect_left(range(len(statements) - 1), x=True, key=is_prefix_invalid)


def _is_invalid_toml(text: str) -> bool:
    return isinstance(_try_parse_toml(text), str)


def _iter_encoding_errors(text: str) -> Iterator[ConfigMistake]:
    if _INVALID_BYTE.search(text):
        for statement in _split_statements(text):
            if _has_invalid_utf8(statement.text):
                yield ConfigMistake(statement.line, _not_utf8_message("a value is misread"))


def _not_utf8_message(what: str) -> str:
    return f"{what}: this is not in UTF-8; save the file as UTF-8"


def _has_invalid_utf8(text: str) -> bool:
    """Return whether a text has a byte that is not valid UTF-8, outside of comments."""
    without_comments = _TOKEN.sub(lambda it: "" if it[0].startswith("#") else it[0], text)
    return _INVALID_BYTE.search(without_comments) is not None


def _split_statements(text: str) -> Iterator[_Statement]:
    """Yield the statements of a text; joined with line feeds they are the text again."""
    line, start, depth, is_header = 1, 0, 0, False
    for token in _TOKEN.finditer(text):
        if token[0] in {"[", "{"}:
            is_header = is_header or not (depth or text[start : token.start()].strip())
            depth += 1
        elif token[0] in {"]", "}"}:
            depth = max(0, depth - 1)
        elif token[0] == "\n" and (is_header or not depth):
            yield _Statement(line, text[start : token.start()])
            line += text.count("\n", start, token.end())
            start, depth, is_header = token.end(), 0, False
    yield _Statement(line, text[start:])


def _iter_nested_keys(table: Mapping[str, Any]) -> Iterator[Key]:
    """Yield each key of a table and its nested tables, the innermost last."""
    for name, value in table.items():
        yield (name,)
        if isinstance(value, Mapping):
            yield from ((name, *key) for key in _iter_nested_keys(value))
