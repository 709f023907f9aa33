"""Splits text into commands and words as GRUB's shell does, and quotes words for it.

The rules are those of grub-core/script/yylex.l and grub-core/lib/cmdline.c (GRUB 2.06).
"""

import re
from collections.abc import Iterator
from typing import Final, NamedTuple, TypeAlias

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.text.secret_masking import mask_secrets

Command = tuple[str, ...]
"""The words of one command. A brace is a command of its own; a variable stays `${name}`."""

VARIABLE: Final = re.compile(r"\$\{\w+\}")


class Variable(NamedTuple):
    """A variable in a word. If it is unquoted, GRUB splits its value at blanks."""

    name: str
    is_quoted: bool


class GlobText(str):
    """Unquoted text with `*` or `?`, which GRUB may expand to file names."""

    __slots__ = ()


TextEnum: TypeAlias = str | tuple[str | Variable, ...]
Words: TypeAlias = tuple[TextEnum, ...]


class Token(NamedTuple):
    """A word of a script, or a sign between words: a brace, `;`, a newline or an error."""

    line: int
    sign: str
    """Empty for a word."""
    word: TextEnum = ""
    is_plain: bool = False
    """The word has neither quotes nor variables: it may be a keyword, such as `if`."""


_NAME: Final = r"(?:[A-Za-z_]\w*(?!\w)|[0-9]+(?![0-9])|[?*@\#])"
_VARIABLE: Final = rf"\$(?:\{{{_NAME}\}}|{_NAME})"
_TOKEN: Final = re.compile(
    rf"""
      (?P<blank>[ \t]+|\#.*)
    | (?P<word>(?:[^{{}}|&$;<> \t\n'"\\] | \\[\s\S] | '[^']*' | {_VARIABLE}
                | "(?:[^"\\$] | \\[\s\S] | {_VARIABLE})*" )+)
    | (?P<sign>;;|\$"|[\s\S])
    """,
    re.VERBOSE | re.ASCII,
)
_PART: Final = re.compile(
    rf"""
      '(?P<single>[^']*)'
    | "(?P<double>(?:[^"\\] | \\[\s\S])*)"
    | \\(?P<escaped>[\s\S])
    | \$\{{?(?P<name>{_NAME})\}}?
    | (?P<plain>[^'"\\$]+)
    """,
    re.VERBOSE | re.ASCII,
)
_IN_DOUBLE: Final = re.compile(rf"""\\([$"\\]|\n)|\$(?:\{{({_NAME})\}}|({_NAME}))""", re.ASCII)
_WILD: Final = re.compile("[*?]")
_ENDS: Final = frozenset({";", "\n"})
_UNSAFE: Final = re.compile(r"[^\w@%+=:,./-]", re.ASCII)
_UNSAFE_IN_DOUBLE: Final = re.compile(r'["$\\]')
_ESCAPED: Final = re.compile(r"[\\'\"]")
_PASSED_WORD: Final = re.compile(r'"(?:\\.|[^"\\])*"|(?:\\[^ ]|[^ "\\])+')
_UNESCAPED: Final = re.compile(r"\\([\\'\"])")


def split_commands(text: str) -> list[Command]:
    """Split text into commands, and each command into words without quotes."""
    commands: list[Command] = [()]
    for token in tokenize(text):
        if not token.sign:
            commands[-1] += (format_word(token.word),) if token.word != () else ()
        else:
            commands += [()] if token.sign in _ENDS else [(token.sign,), ()]
    return [command for command in commands if command]


def format_word(word: TextEnum) -> str:
    """Return the text of a word, with its variables as `${name}`."""
    if isinstance(word, str):
        return word
    return "".join(p if isinstance(p, str) else f"${{{p.name}}}" for p in word)


def tokenize(text: str) -> Iterator[Token]:
    """Yield the words of a script and the signs between them."""
    line = 1
    for token in _TOKEN.finditer(text.replace("\r", "") + "\n"):
        written = token["word"]
        if token["sign"]:
            yield Token(line, token["sign"])
        elif written:
            parts = [*_parse_word_parts(written)]
            # A line continuation on its own has no parts: it is no word, not an empty one.
            is_text = bool(parts) and all(type(part) is str for part in parts)
            word = "".join(map(str, parts)) if is_text else tuple(parts)
            yield Token(line, "", word, is_plain=word == written)
        line += token[0].count("\n")


def to_kernel_command_line(arguments: Command) -> str:
    r"""Return the command line that GRUB 2.06 passes to a kernel (grub_create_loader_cmdline).

    Newer versions do not double the backslash of `\xHH`: `find_booted_entry` accepts both.
    Variables are treated as unset, and GRUB drops a word that is then empty.
    """
    plain = (VARIABLE.sub("", word) for word in arguments)
    escaped = (_ESCAPED.sub(r"\\\g<0>", word) for word in plain if word)
    return " ".join(f'"{word}"' if " " in word else word for word in escaped)


def quote_command_line(command_line: str) -> str | Unknown:
    """Quote a kernel command line so that GRUB passes on exactly the same one.

    Return Unknown for a command line that GRUB cannot pass to a kernel.
    """
    script = " ".join(_quote_argument(word) for word in _PASSED_WORD.findall(command_line))
    if [to_kernel_command_line(words[1:]) for words in split_commands(f"linux {script}")] != [
        command_line
    ]:
        return Unknown(f"GRUB cannot hand over this command line: {mask_secrets(command_line)}")
    return script


def _quote_argument(passed: str) -> str:
    word = _UNESCAPED.sub(r"\1", passed[1:-1] if passed.startswith('"') else passed)
    if " " in word:
        return '"' + _UNSAFE_IN_DOUBLE.sub(r"\\\g<0>", word) + '"'
    return _UNSAFE.sub(r"\\\g<0>", word)


def _parse_word_parts(written: str) -> Iterator[str | Variable]:
    """Yield the parts of a word: text, and variables that are expanded when the script runs."""
    for part in _PART.finditer(written):
        kind = str(part.lastgroup)
        if kind == "name":
            yield Variable(part["name"], is_quoted=False)
        elif kind == "double":
            yield from _parse_double_quoted(part["double"])
        elif part[0] != "\\\n":  # a line continuation does not end the word
            is_pattern = kind == "plain" and _WILD.search(part[kind])
            yield GlobText(part[kind]) if is_pattern else part[kind]  # an empty text makes a word


def _parse_double_quoted(text: str) -> Iterator[str | Variable]:
    begin = 0
    for match in _IN_DOUBLE.finditer(text):
        escaped, braced, name = match.groups()
        yield text[begin : match.start()]
        yield escaped.strip("\n") if escaped else Variable(braced or name, is_quoted=True)
        begin = match.end()
    yield text[begin:]
