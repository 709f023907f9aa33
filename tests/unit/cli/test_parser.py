"""Tests the help, the default command, and the answers to typing mistakes."""

import re
import shlex
from itertools import chain
from pathlib import Path

import pytest

from tests.unit import recorded
from tests.unit.cli.shell import Shell
from trialboot import __version__
from trialboot.cli.commands import GROUPS
from trialboot.cli.parser import Subcommand, parse_command_line
from trialboot.features.fleet.kubectl import arguments as plugin


def exit_code_of(shell: Shell, *words: str) -> object:
    with pytest.raises(SystemExit) as left:
        shell.run(*words)
    return left.value.code


@pytest.mark.parametrize("words", [[], ["--json"], ["--short", "--exit-code"], ["--verbose"]])
def test_default_command_is_status(words: list[str]) -> None:
    assert parse_command_line(GROUPS, words) == parse_command_line(GROUPS, ["status", *words])


@pytest.mark.parametrize("word", ["--help", "-h", "help"])
def test_help_lists_the_commands_in_groups(shell: Shell, word: str) -> None:
    assert exit_code_of(shell, word) == 0
    recorded.compare(Path(__file__).with_name("help.txt"), shell.out)
    assert max(map(len, shell.out.splitlines())) <= 80


def test_help_begins_with_the_daily_commands_and_names_all_of_the_plugin(shell: Shell) -> None:
    assert exit_code_of(shell, "--help") == 0
    own, _, of_plugin = shell.out.partition("'kubectl trialboot'")
    listed = re.findall(r"(?m)^  ([\w-]+) ", own)
    assert listed[:5] == ["status", "why", "next", "doctor", "may-reboot"]
    assert set(plugin._COMMANDS) <= set(re.findall(r"\w+", of_plugin))


def test_each_command_that_only_the_plugin_has_points_there(shell: Shell) -> None:
    own = {command.name for command in chain(*GROUPS.values())}
    names = sorted(plugin._COMMANDS.keys() - own)
    assert "pause" in names
    for name in names:
        assert exit_code_of(shell, name) == 2
        assert (shell.out, shell.calls) == ("", [])
        assert f"Run 'kubectl trialboot {name}'" in shell.err


@pytest.mark.parametrize("command", [*chain(*GROUPS.values())], ids=lambda command: command.name)
def test_command_help_includes_valid_example(shell: Shell, command: Subcommand) -> None:
    assert exit_code_of(shell, "help", command.name) == 0
    assert shell.out.startswith(f"usage: trialboot {command.name} ")
    assert shell.out.endswith(f"\nexample:\n  {command.example}\n")
    calls = [shlex.split(part) for part in command.example.replace("|", "&&").split("&&")]
    used = [
        parse_command_line(GROUPS, words[1:])["function"]
        for words in calls
        if words[0] == "trialboot"
    ]
    assert command.function in used


def test_version_subcommand_prints_version(shell: Shell) -> None:
    assert exit_code_of(shell, "version") == 0
    assert shell.out == f"trialboot {__version__}\n"


@pytest.mark.parametrize(
    ("words", "hint"),
    [
        (["rollback", "why"], "Did you mean 'roll-back'?"),
        (["statsu"], "Did you mean 'status'?"),
        (["status", "--jsno"], "Did you mean '--json'?"),
        (["explode"], "See 'trialboot --help'."),
        (["why", "now"], "See 'trialboot why --help'."),
    ],
)
def test_mistyped_command_prints_a_hint_and_runs_nothing(
    shell: Shell, words: list[str], hint: str
) -> None:
    assert exit_code_of(shell, *words) == 2
    assert (shell.out, shell.calls, shell.err.splitlines()[-1]) == ("", [], hint)
