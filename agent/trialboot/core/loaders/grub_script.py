"""Parses GRUB's scripts into commands, conditions, loops and functions.

The grammar is that of grub-core/script/parser.y (GRUB 2.06), and is equally strict. Nothing is run
here: see `grub_interpreter.py`.
"""

import re
from functools import lru_cache
from typing import Final, NamedTuple, TypeAlias

from trialboot.core.dataclass import dataclass
from trialboot.core.errors import LoaderError
from trialboot.core.loaders.grub_lexer import Token, Words, shown, tokens_of
from trialboot.core.regex import regex

DEEPEST: Final = 60
"""The maximum nesting depth of blocks; a generated menu reaches five."""
_KEYWORDS: Final = frozenset({
    *("if", "then", "elif", "else", "fi", "for", "in", "while", "until", "do", "done"),
    *("function", "case", "esac", "select", "[[", "]]"),
})  # fmt: skip
"""Keywords, which cannot be commands."""
_SIGNS: Final = frozenset({"[[", "]]"})
"""Keywords that cannot be arguments either."""
_END: Final = "\0"
"""The sign after the last token."""
_SHOWN: Final = {"\n": "the end of the line", _END: "the end of the file"}
_NAME: Final = regex(r"[A-Za-z_]\w*", re.ASCII)


class Simple(NamedTuple):
    """A command with its words; `menuentry` and `submenu` have a block, which runs later."""

    line: int
    words: Words
    block: "Block | None" = None


class If(NamedTuple):
    """Conditions, each with the block that it guards; `else` is a block without a condition."""

    branches: tuple[tuple["Block", "Block"], ...]


class ScriptLoop(NamedTuple):
    """`for`, which has a variable and words, `while` or `until`."""

    kind: str
    condition: "Block"
    block: "Block"
    name: str = ""
    words: Words = ()


class Function(NamedTuple):
    """The definition of a function: it runs when its name is a command."""

    name: str
    block: "Block"


Node: TypeAlias = Simple | If | ScriptLoop | Function
Block: TypeAlias = tuple[Node, ...]


@lru_cache(maxsize=8)  # the host's menu is read several times for one snapshot
def parse_script(text: str) -> Block:
    """Parse a script.

    Raises `LoaderError` with the line number if blocks are nested too deeply, or if GRUB would
    find a syntax error. GRUB then skips the whole enclosing block, but may run the lines after it.
    """
    tokens = [*tokens_of(text)]
    return _Parser([Token(tokens[-1].line, _END), *tokens[::-1]]).script()


@dataclass(slots=True)
class _Parser:
    """The tokens that are left, the next one last."""

    rest: list[Token]
    depth: int = 1

    def script(self) -> Block:
        """Parse all remaining tokens. Functions can only be defined here, not inside a block."""
        nodes: list[Node] = []
        begin = 0
        self._skip_lines()
        while self._next() != _END:
            if self._next() == "function":
                # GRUB parses a whole line, and defines its functions, before it runs it.
                nodes.insert(begin, self._function())
                begin += 1
            else:
                nodes.append(self._command())
            ends = self._take(";", "\n")
            if self._skip_lines() or ends == "\n":
                begin = len(nodes)
        return tuple(nodes)

    def _function(self) -> Function:
        self._take("function")
        name = self._name()
        self._skip_lines()
        self._take("{")
        block = self._commands("}")
        self._take("}")
        return Function(name, block)

    def _commands(self, *ends: str, may_run_on: bool = False) -> Block:
        """Parse one or more commands up to a word of `ends`, which is not consumed.

        With `may_run_on`, that word may follow the last command without a separator.
        """
        self._skip_lines()
        self.depth += 1
        if self.depth > DEEPEST:
            line = self.rest[-1].line
            raise LoaderError(f"line {line}: more than {DEEPEST} blocks are nested")
        nodes = [self._command()]
        while not (may_run_on and self._next() in ends):
            self._take(";", "\n")
            self._skip_lines()
            if self._next() in ends:
                break
            nodes.append(self._command())
        self.depth -= 1
        return tuple(nodes)

    def _command(self) -> Node:
        verb = self._next()
        if verb == "if":
            return self._if()
        if verb == "for":
            return self._for()
        if verb in {"while", "until"}:
            self._take(verb)
            condition = self._commands("do")
            return ScriptLoop(verb, condition, self._loop_body())
        if self.rest[-1].sign or verb in _KEYWORDS:
            raise self._error()
        line, words = self.rest[-1].line, self._words()
        if self._next() != "{":
            return Simple(line, words)
        self._take("{")
        block = self._commands("}", may_run_on=True)
        self._take("}")
        return Simple(line, words, block)

    def _if(self) -> If:
        branches: list[tuple[Block, Block]] = []
        while self._take("if", "elif", "fi") in {"if", "elif"}:
            condition = self._commands("then")
            self._take("then")
            branches.append((condition, self._commands("elif", "else", "fi")))
            if self._next() == "else":
                self._take("else")
                branches.append(((), self._commands("fi")))
        return If(tuple(branches))

    def _for(self) -> ScriptLoop:
        self._take("for")
        name = self._name()
        self._take("in")
        words = self._words()
        self._take(";", "\n")
        self._skip_lines()
        return ScriptLoop("for", (), self._loop_body(), name, words)

    def _loop_body(self) -> Block:
        """Parse the body of a loop."""
        self._take("do")
        block = self._commands("done")
        self._take("done")
        return block

    def _words(self) -> Words:
        """Parse the words up to the next sign; after the first, keywords are ordinary words."""
        words = []
        while not self.rest[-1].sign:
            if self._next() in _SIGNS:
                raise self._error()
            words.append(self.rest.pop().word)
        return tuple(words)

    def _name(self) -> str:
        name = self._next()
        if name in _KEYWORDS or not _NAME.fullmatch(name):
            raise self._error()
        return self._take(name)

    def _next(self) -> str:
        """Return the next sign or plain word; empty for a word with quotes or variables."""
        token = self.rest[-1]
        return token.sign or (str(token.word) if token.is_plain else "")

    def _take(self, *expected: str) -> str:
        """Remove the next sign or word, which must be one of these, and return it."""
        found = self._next()
        if found not in expected:
            raise self._error()
        self.rest.pop()
        return found

    def _skip_lines(self) -> bool:
        """Skip newlines; return whether there were any."""
        before = len(self.rest)
        while self._next() == "\n":
            self.rest.pop()
        return len(self.rest) < before

    def _error(self) -> LoaderError:
        token = self.rest[-1]
        if token.sign == '$"':
            return LoaderError(f"line {token.line}: a translated text is not followed")
        found = _SHOWN.get(token.sign) or f"«{token.sign or shown(token.word)}»"
        return LoaderError(f"line {token.line}: {found} is a syntax error to GRUB there")
