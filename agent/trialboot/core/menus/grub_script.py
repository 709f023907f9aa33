"""Parses GRUB's scripts into commands, conditions, loops and functions.

The grammar is that of grub-core/script/parser.y (GRUB 2.06), and is equally strict. Nothing is run
here: see `grub_interpreter.py`.
"""

import re
from dataclasses import dataclass
from functools import lru_cache
from typing import Final, NamedTuple, TypeAlias

from trialboot.core.errors import LoaderError
from trialboot.core.menus.grub_lexer import Token, Words, format_word, tokenize
from trialboot.core.text.secret_masking import mask_secrets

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
_NAME: Final = re.compile(r"[A-Za-z_]\w*", re.ASCII)


class SimpleCommand(NamedTuple):
    """A command with its words; `menuentry` and `submenu` have a block, which runs later."""

    line: int
    words: Words
    block: "Block | None" = None


class IfStatement(NamedTuple):
    """Conditions, each with the block that it guards; `else` is a block without a condition."""

    branches: tuple[tuple["Block", "Block"], ...]


class ScriptLoop(NamedTuple):
    """`for`, which has a variable and words, `while` or `until`."""

    kind: str
    condition: "Block"
    block: "Block"
    name: str = ""
    words: Words = ()


class FunctionDefinition(NamedTuple):
    """The definition of a function: it runs when its name is a command."""

    name: str
    block: "Block"


Node: TypeAlias = SimpleCommand | IfStatement | ScriptLoop | FunctionDefinition
Block: TypeAlias = tuple[Node, ...]


@lru_cache(maxsize=8)  # the host's menu is read several times for one snapshot
def parse_script(text: str) -> Block:
    """Parse a script.

    Raises `LoaderError` with the line number if blocks are nested too deeply, or if GRUB would
    find a syntax error. GRUB then skips the whole enclosing block, but may run the lines after it.
    """
    tokens = [*tokenize(text)]
    return _Parser([Token(tokens[-1].line, _END), *tokens[::-1]]).parse_all_tokens()


@dataclass(slots=True)
class _Parser:
    """The tokens that are left, the next one last."""

    rest: list[Token]
    depth: int = 1

    def parse_all_tokens(self) -> Block:
        """Parse all remaining tokens. Functions can only be defined here, not inside a block."""
        nodes: list[Node] = []
        begin = 0
        self._skip_newlines()
        while self._peek() != _END:
            if self._peek() == "function":
                # GRUB parses a whole line, and defines its functions, before it runs it.
                nodes.insert(begin, self._parse_function())
                begin += 1
            else:
                nodes.append(self._parse_command())
            ends = self._expect(";", "\n")
            if self._skip_newlines() or ends == "\n":
                begin = len(nodes)
        return tuple(nodes)

    def _parse_function(self) -> FunctionDefinition:
        self._expect("function")
        name = self._parse_name()
        self._skip_newlines()
        self._expect("{")
        block = self._parse_commands("}")
        self._expect("}")
        return FunctionDefinition(name, block)

    def _parse_commands(self, *ends: str, may_run_on: bool = False) -> Block:
        """Parse one or more commands up to a word of `ends`, which is not consumed.

        With `may_run_on`, that word may follow the last command without a separator.
        """
        self._skip_newlines()
        self.depth += 1
        if self.depth > DEEPEST:
            line = self.rest[-1].line
            raise LoaderError(f"line {line}: more than {DEEPEST} blocks are nested")
        nodes = [self._parse_command()]
        while not (may_run_on and self._peek() in ends):
            self._expect(";", "\n")
            self._skip_newlines()
            if self._peek() in ends:
                break
            nodes.append(self._parse_command())
        self.depth -= 1
        return tuple(nodes)

    def _parse_command(self) -> Node:
        verb = self._peek()
        if verb == "if":
            return self._parse_if()
        if verb == "for":
            return self._parse_for()
        if verb in {"while", "until"}:
            self._expect(verb)
            condition = self._parse_commands("do")
            return ScriptLoop(verb, condition, self._parse_loop_body())
        if self.rest[-1].sign or verb in _KEYWORDS:
            raise self._syntax_error()
        line, words = self.rest[-1].line, self._parse_words()
        if self._peek() != "{":
            return SimpleCommand(line, words)
        self._expect("{")
        block = self._parse_commands("}", may_run_on=True)
        self._expect("}")
        return SimpleCommand(line, words, block)

    def _parse_if(self) -> IfStatement:
        branches: list[tuple[Block, Block]] = []
        while self._expect("if", "elif", "fi") in {"if", "elif"}:
            condition = self._parse_commands("then")
            self._expect("then")
            branches.append((condition, self._parse_commands("elif", "else", "fi")))
            if self._peek() == "else":
                self._expect("else")
                branches.append(((), self._parse_commands("fi")))
        return IfStatement(tuple(branches))

    def _parse_for(self) -> ScriptLoop:
        self._expect("for")
        name = self._parse_name()
        self._expect("in")
        words = self._parse_words()
        self._expect(";", "\n")
        self._skip_newlines()
        return ScriptLoop("for", (), self._parse_loop_body(), name, words)

    def _parse_loop_body(self) -> Block:
        """Parse the body of a loop."""
        self._expect("do")
        block = self._parse_commands("done")
        self._expect("done")
        return block

    def _parse_words(self) -> Words:
        """Parse the words up to the next sign; after the first, keywords are ordinary words."""
        words = []
        while not self.rest[-1].sign:
            if self._peek() in _SIGNS:
                raise self._syntax_error()
            words.append(self.rest.pop().word)
        return tuple(words)

    def _parse_name(self) -> str:
        name = self._peek()
        if name in _KEYWORDS or not _NAME.fullmatch(name):
            raise self._syntax_error()
        return self._expect(name)

    def _peek(self) -> str:
        """Return the next sign or plain word; empty for a word with quotes or variables."""
        token = self.rest[-1]
        return token.sign or (str(token.word) if token.is_plain else "")

    def _expect(self, *expected: str) -> str:
        """Remove the next sign or word, which must be one of these, and return it."""
        found = self._peek()
        if found not in expected:
            raise self._syntax_error()
        self.rest.pop()
        return found

    def _skip_newlines(self) -> bool:
        """Skip newlines; return whether there were any."""
        before = len(self.rest)
        while self._peek() == "\n":
            self.rest.pop()
        return len(self.rest) < before

    def _syntax_error(self) -> LoaderError:
        token = self.rest[-1]
        if token.sign == '$"':
            return LoaderError(f"line {token.line}: a translated text is not followed")
        found = (
            _SHOWN.get(token.sign) or f"«{token.sign or mask_secrets(format_word(token.word))}»"
        )
        return LoaderError(f"line {token.line}: {found} is a syntax error to GRUB there")
