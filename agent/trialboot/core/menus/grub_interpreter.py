"""Runs a GRUB script as GRUB would, as far as that is known before the boot.

If a condition is only known at boot time, all its branches are run. A variable that differs
between them afterwards is unknown, and appears as `${name}` in values that use it.
"""

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Final, NamedTuple, TypeAlias

from trialboot.core.menus.grub_conditions import is_word_known_before_boot
from trialboot.core.menus.grub_lexer import GlobText, Variable, Words
from trialboot.core.menus.grub_script import Block, IfStatement, ScriptLoop, SimpleCommand

BOOT_ENTRIES: Final = "blscfg"
SUBMENU: Final = "submenu"
MENU_ITEMS: Final = frozenset({"menuentry", SUBMENU, BOOT_ENTRIES})
_FEATURES: Final = (
    *("chainloader_bpb", "ntldr", "platform_search_hint", "default_font_path"),
    *("all_video_module", "menuentry_id", "menuentry_options", "200_final", "nativedisk_cmd"),
    "timeout_style",
)  # grub-core/normal/main.c
_DECIDED_BY_BOOT: Final = (
    "root",
    "prefix",
    "cmdpath",
    "fw_path",
    "grub_platform",
    "grub_cpu",
    "config_directory",
)
_MAX_STEPS: Final = 20_000
"""The maximum number of commands in a run, without its entries; a generated menu has hundreds."""
_MAX_CALL_DEPTH: Final = 40
_SET_OPTIONS: Final = ("--set", "-s")
_NO_BLANKS: Final = re.compile(r"[^ \t\n\r\f\v]+")
_BLOCK: Final = "${block}"
"""Placeholder for a block that is passed to a command other than the menu commands."""
_FILES: Final = "${files}"
"""Placeholder for the files that match a pattern."""
_IS_PATTERN: Final = re.compile(r"[/(].*[*?]", re.DOTALL)
_STATUS: Final[Mapping[bool | None, str]] = {True: "0", False: "1", None: "${status}"}


class ScriptMenuItem(NamedTuple):
    """A `menuentry`, a `submenu` or a `blscfg` of the menu, with its words and its block."""

    kind: str
    words: tuple[str, ...]
    block: Block
    perhaps: bool
    """Whether it is in the menu is only known at boot time."""
    script: str
    """The file that contains it."""
    place: str
    variables: Mapping[str, str]
    """The variables that `blscfg` expands in boot entries; empty for other kinds."""


@dataclass(slots=True)
class ScriptState:
    """The variables and functions at one point of a run, and GRUB's environment block."""

    variables: dict[str, str]
    block: dict[str, str]
    functions: dict[str, Block] = field(default_factory=dict)
    exported: set[str] = field(default_factory=set)
    status: bool | None = True
    words: tuple[str, ...] | None = None
    """`$1`, `$2` and so on; None outside of functions and entries."""

    def copy(self) -> "ScriptState":
        """Return an independent copy."""
        return replace(
            self,
            variables=dict(self.variables),
            block=dict(self.block),
            functions=dict(self.functions),
            exported=set(self.exported),
        )


def initial_script_state(environment: Mapping[str, str], platform: str = "") -> ScriptState:
    """Return the state in which GRUB begins its menu: the script loads the environment block."""
    variables = {name: f"${{{name}}}" for name in _DECIDED_BY_BOOT}
    variables |= {f"feature_{name}": "y" for name in _FEATURES}
    # 00_header sets this if GRUB has the feature.
    variables["menuentry_id_option"] = "--id"
    if platform:
        variables["grub_platform"] = platform
    return ScriptState(variables, dict(environment), exported=set(variables))


class ParsedScript(NamedTuple):
    """A file that GRUB reads as a script, with the name that messages give it."""

    name: str
    block: Block


Source: TypeAlias = Callable[[str], ParsedScript | None]
"""The path of a sourced file -> its script; None without one. Raises `LookupError` if unknown."""


@dataclass(slots=True)
class ScriptRun:
    """One run of a script, and what it has collected so far."""

    state: ScriptState
    source: Source
    script: str
    """The name of the file that is being run."""
    commands: "Mapping[str, Command]"
    """The simulated commands. The result of any other command is unknown."""
    items: list[ScriptMenuItem] = field(default_factory=list)
    values: dict[str, list[str]] = field(default_factory=dict)
    """All values that a variable may have at the end."""
    places: dict[str, str] = field(default_factory=dict)
    """Where a variable was set last."""
    troubles: list[str] = field(default_factory=list)
    """What is not understood, each with its file and line."""
    line: int = 0
    undecided: int = 0
    """The number of enclosing conditions that are only known at boot time."""
    called: int = 0
    """The value of `undecided` when the current function was called."""
    calls: int = 0
    functions: int = 0
    """The depth of nested function calls."""
    steps: int = 0
    returns: bool = False

    def run_block(self, block: Block) -> None:
        """Run a block of commands."""
        for node in block:
            if self.returns or self._record_error_if_over_step_limit():
                return
            if isinstance(node, SimpleCommand):
                self._run_command(node)
            elif isinstance(node, IfStatement):
                self._run_if(node.branches)
            elif isinstance(node, ScriptLoop):
                self._run_loop(node)
            else:
                self.state.functions[node.name] = node.block

    def _record_error_if_over_step_limit(self) -> bool:
        if self.steps > _MAX_STEPS and not self.troubles:
            self.troubles.append(f"{self.file_and_line}: its loops do not end")
        return self.steps > _MAX_STEPS

    @property
    def file_and_line(self) -> str:
        """The current file and line."""
        return f"{self.script}, line {self.line}"

    def run_entry_block(
        self, item: ScriptMenuItem, words: Sequence[str], variables: Mapping[str, str]
    ) -> "ScriptRun":
        """Run the block of a menu entry or a submenu, as GRUB does when it is chosen.

        `words` are its arguments, and `variables` those that GRUB sets for it.
        """
        state = self.state.copy()
        if item.kind == SUBMENU:
            names = state.exported & state.variables.keys()
            state.variables = {name: state.variables[name] for name in names}
        state.variables |= variables
        state.words = tuple(words)
        inner = ScriptRun(state, self.source, item.script, self.commands)
        inner.run_block(item.block)
        return inner

    # --- conditions and loops ---------------------------------------------------------------

    def _run_if(self, branches: Sequence[tuple[Block, Block]]) -> None:
        """Run the branch whose condition holds; from an unknown one on, all possible ones."""
        for number, (condition, block) in enumerate(branches):
            holds = self._run_condition(condition)
            if holds is None:
                self._run_both_branches(block, branches[number + 1 :])
                return
            if holds:
                self.run_block(block)
                return
        self.state.status = True

    def _run_condition(self, condition: Block) -> bool | None:
        """Run a condition. Its last command decides; an empty condition is true."""
        self.run_block(condition)
        return self.state.status if condition else True

    def _run_both_branches(self, block: Block, others: Sequence[tuple[Block, Block]]) -> None:
        before = self.state
        self.undecided += 1
        self.state = before.copy()
        self.run_block(block)
        taken, self.state = self.state, before.copy()
        self._run_if(others)
        self.undecided -= 1
        self.state = _merge_states(taken, self.state)

    def _run_loop(self, loop: ScriptLoop) -> None:
        if loop.kind == "for":
            values = self.expand_words(loop.words)
            if all(is_word_known_before_boot(value) for value in values):
                for value in values:
                    if not self.returns:
                        self.set_variable(loop.name, value)
                        self.run_block(loop.block)
                return
            self.set_variable(loop.name, f"${{{loop.name}}}")
            self._run_both_branches(loop.block, ())
            return
        while not self.returns and not self._record_error_if_over_step_limit():
            holds = self._run_condition(loop.condition)
            if holds is None:
                self._run_both_branches(loop.block, ())
                return
            if holds is (loop.kind == "until"):
                return
            self.steps += 1
            self.run_block(loop.block)

    # --- commands ---------------------------------------------------------------------------

    def _run_command(self, command: SimpleCommand) -> None:
        self.steps += 1
        words = self.expand_words(command.words)
        if not words:
            return
        self.line = command.line
        is_negated = words[0] == "!" and len(words) > 1
        self._dispatch_command(words[is_negated:], command.block)
        if is_negated and self.state.status is not None:
            self.state.status = not self.state.status

    def _dispatch_command(self, words: Sequence[str], block: Block | None) -> None:
        """Run a GRUB command, a function or an assignment, in this order of precedence."""
        verb, *arguments = words
        if verb in MENU_ITEMS:
            self._add_menu_item(verb, arguments, block)
            return
        if block is not None:
            arguments = [*arguments, _BLOCK]
        if verb in self.commands:
            self.state.status = self.commands[verb](self, arguments)
        elif verb in self.state.functions:
            self._call_function(verb, arguments)
        elif "=" in verb:
            name, _, value = verb.partition("=")
            self.set_variable(name, value)
            self.state.status = True
        else:
            self.mark_result_unknown(arguments)

    def _add_menu_item(self, kind: str, arguments: list[str], block: Block | None) -> None:
        if kind != BOOT_ENTRIES and block is None:
            if any(word.startswith("--source") for word in arguments):
                self.troubles.append(f"{self.file_and_line}: an entry from a text is not followed")
            self.state.status = False
            return
        variables = dict(self.state.variables) if kind == BOOT_ENTRIES else {}
        perhaps = self.undecided > 0
        words, place = tuple(arguments), self.file_and_line
        item = ScriptMenuItem(kind, words, block or (), perhaps, self.script, place, variables)
        self.items.append(item)
        self.state.status = True

    def run_nested_block(self, block: Block) -> None:
        """Run the block of a function or a sourced file, unless the recursion is too deep."""
        self.calls += 1
        if self.calls <= _MAX_CALL_DEPTH:
            self.run_block(block)
        self.calls -= 1

    def _call_function(self, name: str, arguments: list[str]) -> None:
        before, self.state.words = self.state.words, tuple(arguments)
        self.state.status = True
        caller, self.called = self.called, self.undecided
        self.functions += 1
        self.run_nested_block(self.state.functions[name])
        self.functions -= 1
        self.returns, self.called = False, caller
        self.state.words = before

    def mark_result_unknown(self, arguments: Sequence[str]) -> None:
        """Mark the status and the `--set` variables of a command as unknown before the boot."""
        self.state.status = None
        words = iter(arguments)
        for word in words:
            option, equals, value = word.partition("=")
            if option in _SET_OPTIONS:
                name = (value if equals else next(words, "")).rpartition(":")[2]
                self.set_variable(name, f"${{{name}}}")

    def set_variable(self, name: str, value: str) -> None:
        """Set a variable."""
        self.state.variables[name] = value
        self.places[name] = self.file_and_line
        if self.undecided:
            self.values.setdefault(name, []).append(value)
        else:
            self.values[name] = [value]

    def expand_words(self, words: Words) -> list[str]:
        """Return words with the values of their variables, as GRUB splits them."""
        expanded: list[str] = []
        for word in words:
            if isinstance(word, str):
                expanded.append(word)
            else:
                expanded += self._expand_word(word)
        return expanded

    def _expand_word(self, parts: tuple[str | Variable, ...]) -> Iterator[str]:
        current: str | None = None
        for part in parts:
            if isinstance(part, str):
                current = (current or "") + part
                if isinstance(part, GlobText) and _IS_PATTERN.match(current):
                    current = _FILES
                continue
            for number, piece in enumerate(self._expand_variable(part)):
                if number:
                    yield current or ""
                    current = None
                current = (current or "") + piece
                if not part.is_quoted and _IS_PATTERN.match(current):
                    current = _FILES
        if current is not None:
            yield current

    def _expand_variable(self, variable: Variable) -> list[str]:
        """Return the words that a variable expands to; the first joins the surrounding word."""
        words = self.state.words or ()
        values = (
            list(words) if variable.name in {"@", "*"} else [self._variable_value(variable.name)]
        )
        if not variable.is_quoted:
            return [piece for value in values for piece in _NO_BLANKS.findall(value)]
        return [" ".join(values)] if variable.name == "*" else values

    def _variable_value(self, name: str) -> str:
        words = self.state.words or ()
        if name == "?":
            return _STATUS[self.state.status]
        if name == "#":
            return str(len(words)) if self.state.words is not None else ""
        if name.isdigit():
            return {str(n): word for n, word in enumerate(words, 1)}.get(name.lstrip("0"), "")
        return self.state.variables.get(name, "")


Command: TypeAlias = Callable[[ScriptRun, Sequence[str]], bool | None]
"""Runs one command with its arguments -> whether it succeeds; None if unknown before the boot."""


def _merge_states(one: ScriptState, other: ScriptState) -> ScriptState:
    """Merge the states of two branches; values that differ become unknown."""
    names = one.variables.keys() | other.variables.keys()
    keys = one.block.keys() | other.block.keys()
    return ScriptState(
        variables={n: _merge_variable_values(n, one.variables, other.variables) for n in names},
        block={n: _merge_variable_values(n, one.block, other.block) for n in keys},
        functions={**other.functions, **one.functions},
        exported=one.exported | other.exported,
        status=one.status if one.status is other.status else None,
        words=one.words,
    )


def _merge_variable_values(name: str, one: Mapping[str, str], other: Mapping[str, str]) -> str:
    value = one.get(name, "")
    return value if value == other.get(name, "") else f"${{{name}}}"
