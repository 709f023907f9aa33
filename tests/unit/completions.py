"""Makes the completions for bash, zsh and fish from the parser of the command."""

import argparse
from collections.abc import Iterator
from pathlib import Path

from trialboot.cli.commands import GROUPS
from trialboot.cli.parser import build_parser

FOLDER = Path(__file__).parents[2] / "packaging/node/completion"
HEAD = "# Made by tests/unit/completions.py from the command's own parser: do not edit.\n"


def commands() -> dict[str, argparse.ArgumentParser]:
    """Return the parser of each command and of each alias."""
    parser = build_parser(GROUPS)[0]
    (verbs,) = (a for a in parser._actions if isinstance(a, argparse._SubParsersAction))
    return dict(verbs.choices)


def options(parser: argparse.ArgumentParser) -> Iterator[tuple[str, str, list[str] | None]]:
    """Yield each long option: its name, its help, and its values; None if it takes none."""
    for action in parser._actions:
        for name in action.option_strings:
            if name.startswith("--"):
                values = [*map(str, action.choices)] if action.choices else []
                yield name, action.help or "", None if action.nargs == 0 else values


def arguments(parser: argparse.ArgumentParser) -> list[str]:
    """Return the words that can stand behind a command without an option."""
    bare = (a for a in parser._actions if not a.option_strings and a.choices)
    return [str(target) for action in bare for target in action.choices or ()]


def takes_file(parser: argparse.ArgumentParser, name: str) -> bool:
    """Return whether the value of an option is a file."""
    return any(name in a.option_strings and a.metavar == "FILE" for a in parser._actions)


def bash() -> str:
    lines = [HEAD.rstrip(), "_trialboot() {", '    local current="${COMP_WORDS[COMP_CWORD]}"']
    lines += ['    local before="${COMP_WORDS[COMP_CWORD-1]}" words= files=']
    lines += ['    if [ "$COMP_CWORD" -eq 1 ]; then', f'        words="{" ".join(commands())}"']
    lines += ["    else", '        case "${COMP_WORDS[1]} $before" in']
    for verb, parser in commands().items():
        for name, _, values in options(parser):
            if values:
                lines.append(f'            "{verb} {name}") words="{" ".join(values)}" ;;')
            if takes_file(parser, name):
                lines.append(f'            "{verb} {name}") files=yes ;;')
    for verb, parser in commands().items():
        names = " ".join([*arguments(parser), *(name for name, _, _ in options(parser))])
        lines.append(f'            "{verb} "*) words="{names}" ;;')
    lines += ["        esac", "    fi"]
    lines += ['    mapfile -t COMPREPLY < <(compgen ${files:+-f} -W "$words" -- "$current")', "}"]
    return "\n".join([*lines, "complete -o filenames -F _trialboot trialboot", ""])


def zsh() -> str:
    lines = ["#compdef trialboot", HEAD.rstrip(), "local -a verbs", "verbs=("]
    lines += [f"    {_quoted(f'{verb}:{p.description}')}" for verb, p in commands().items()]
    lines += [
        ")",
        "if (( CURRENT == 2 )); then",
        "    _describe command verbs",
        "    return",
        "fi",
    ]
    lines += ["case $words[2] in"]
    for verb, parser in commands().items():
        lines += [f"    {verb})", "        _arguments \\"]
        for name, text, values in options(parser):
            value = (
                "" if values is None else f":value:({' '.join(values)})" if values else ":value:"
            )
            if takes_file(parser, name):
                value = ":file:_files"
            told = text.replace("[", "(").replace("]", ")").replace(":", "\\:")
            lines.append(f"            {_quoted(f'{name}[{told}]{value}')} \\")
        words = arguments(parser)
        rest = f"'*::value:({' '.join(words)})'" if words else "'*::'"
        lines += [f"            {rest}", "        ;;"]
    return "\n".join([*lines, "esac", ""])


def fish() -> str:
    first = "not __fish_seen_subcommand_from " + " ".join(commands())
    lines = [HEAD.rstrip(), "complete -c trialboot -f"]
    for verb, parser in commands().items():
        lines.append(
            f"complete -c trialboot -n '{first}' -a {verb} -d {_quoted(parser.description)}"
        )
    for verb, parser in commands().items():
        seen = f"complete -c trialboot -n '__fish_seen_subcommand_from {verb}'"
        if words := arguments(parser):
            lines.append(f"{seen} -a '{' '.join(words)}'")
        for name, text, values in options(parser):
            value = "" if values is None else f" -x -a '{' '.join(values)}'" if values else " -x"
            if takes_file(parser, name):
                value = " -r -F"
            lines.append(f"{seen} -l {name[2:]}{value} -d {_quoted(text)}")
    return "\n".join([*lines, ""])


def _quoted(text: str | None) -> str:
    return "'" + (text or "").replace("'", "’") + "'"


FILES = {"bash/trialboot": bash, "zsh/_trialboot": zsh, "fish/trialboot.fish": fish}
