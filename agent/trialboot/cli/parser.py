"""Parses the command line, with grouped help, examples, and suggestions for typing mistakes."""

import argparse
import re
import sys
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Final, NoReturn

from trialboot import __version__
from trialboot.cli.arguments import Option
from trialboot.core.text.safe_text import escape_unprintable
from trialboot.host.output import write_and_flush
from trialboot.report.layout.screen_layout import (
    Block,
    ColoredText,
    Table,
    TextColor,
    detect_terminal_style,
    render_blocks,
)

_DEFAULT: Final = "status"
_OWN_OPTIONS: Final = ("-h", "--help", "--version")
_OPTION: Final = re.compile(r"--[a-z-]+")
_USAGE: Final = "trialboot [COMMAND] [OPTION]..."
_ABOUT: Final = "Automatic rollback for kernel, firmware and boot updates."
_PLUGIN: Final = "For the whole cluster, use the plugin «kubectl trialboot»:"
_PLUGIN_ROWS: Final = (
    ("status, why, retry", "show all nodes, explain one, or withdraw its failures"),
    ("pause, resume", "stop new trials and automatic upgrades, or go on"),
    ("recall", "take an update back from all nodes"),
)
_ONLY_IN_PLUGIN: Final = ("pause", "resume", "recall")


class Subcommand:
    """A command as `--help` shows it, and the function that carries it out.

    The function is called with the host, and with each argument and option by name. Only its own
    module is imported, so that the other commands cost no time.
    """

    def __init__(self, function: str, text: str, example: str, *options: Option) -> None:
        self.function = function
        self.name = function.rpartition(".")[2].removesuffix("_command").replace("_", "-")
        self.text = text
        """What it does. The list of all commands shows it up to the first semicolon."""
        self.example = example
        self.options = options


Groups = Mapping[str, Sequence[Subcommand]]


class _Parser(argparse.ArgumentParser):
    """A parser whose help and errors go out as all other text does."""

    example = ""
    groups: Groups | None = None

    def _print_message(self, message: str, file: Any = None) -> None:
        write_and_flush(file or sys.stderr, escape_unprintable(message, kept="\n"))

    def format_help(self) -> str:
        """Return the help of one command with its example, or the list of all commands."""
        if self.groups is None:
            return f"{super().format_help()}\nexample:\n  {self.example}\n"
        blocks: list[Block] = [f"usage: {_USAGE}", "", _ABOUT]
        width = max(len(each.name) for group in self.groups.values() for each in group)
        for title, group in self.groups.items():
            rows = [(one.name.ljust(width), one.text.partition(";")[0]) for one in group]
            blocks += ["", ColoredText(TextColor.STRONG, f"{title}:"), Table(rows)]
        blocks += ["", ColoredText(TextColor.STRONG, _PLUGIN), Table(_PLUGIN_ROWS)]
        blocks += ["", "«trialboot COMMAND --help» shows options and an example."]
        blocks += ["«trialboot --version» shows the version."]
        style = detect_terminal_style(sys.stdout)._replace(color=False)
        return "".join(f"{line}\n" for line in render_blocks(blocks, style))


def build_parser(groups: Groups) -> tuple[_Parser, Mapping[str, _Parser]]:
    """Return the parser of the command line, and that of each command by its name."""
    parser = _Parser(prog="trialboot", usage=_USAGE)
    parser.groups = groups
    parser.add_argument("--version", action="version", version=f"trialboot {__version__}")
    adding = parser.add_subparsers(required=True, metavar="COMMAND", prog="trialboot")
    for command in (command for group in groups.values() for command in group):
        one = adding.add_parser(command.name, description=command.text)
        one.example = command.example
        one.set_defaults(function=command.function)
        for add in command.options:
            add(one)
    return parser, adding.choices


def parse_command_line(groups: Groups, words: Sequence[str]) -> dict[str, Any]:
    """Return the function and the options of a command line. Exits with 2 if it is wrong."""
    words = _normalize_argv(words)
    named = [one for group in groups.values() for one in group if words[0] == one.name]
    parser, commands = build_parser({"": named} if named else groups)
    if words[0] in _ONLY_IN_PLUGIN:
        _exit_with_pointer_to_plugin(parser, words[0])
    if not named and not words[0].startswith("-"):
        _exit_with_suggestion(parser, "no such command:", words[0], [*commands, "help", "version"])
    options, unknown = parser.parse_known_args(words)
    if unknown:
        one = commands.get(words[0], parser)
        _exit_with_suggestion(
            one, "unrecognized arguments:", unknown[0], _OPTION.findall(one.format_usage())
        )
    return vars(options)


def _normalize_argv(words: Sequence[str]) -> list[str]:
    """Return the words with the default command, and with `help` and `version` as options."""
    first, *others = words or [_DEFAULT]
    if first == "help":
        return [*others[:1], "--help"]
    if first == "version":
        return ["--version"]
    is_own = any(option.startswith(first) for option in _OWN_OPTIONS)  # they can be abbreviated
    return [_DEFAULT, *words] if first.startswith("-") and not is_own else [first, *others]


def _exit_with_pointer_to_plugin(parser: _Parser, command: str) -> NoReturn:
    hint = f"Run 'kubectl trialboot {command}' on your own machine. It acts on the whole cluster."
    parser.error(f"no such command on a node: {command}\n{hint}")


def _exit_with_suggestion(parser: _Parser, what: str, word: str, known: Iterable[str]) -> NoReturn:
    from difflib import get_close_matches  # noqa: PLC0415  only a mistyped word needs it

    similar = " or ".join(f"'{each}'" for each in get_close_matches(word, [*known], 2, 0.7))
    hint = f"Did you mean {similar}?" if similar else f"See '{parser.prog} --help'."
    parser.error(f"{what} {word}\n{hint}")
