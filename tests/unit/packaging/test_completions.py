"""The shells complete what the command has, and nothing else."""

import shutil

import pytest

from tests.unit import completions
from tests.unit.packaging.scripts import SILENT, run
from tests.unit.recorded import compare

BASH = completions.FOLDER / "bash/trialboot"


def test_completion_files_match_argument_parser() -> None:
    for name, make in completions.FILES.items():
        compare(completions.FOLDER / name, make())


@pytest.mark.parametrize(
    ("typed", "offered"),
    [
        (["ho"], "hold"),
        (["next", "--e"], "--exit-code"),
        (
            ["doctor", "--set", ""],
            "panic watchdog watchdog-in-initrd metrics cluster-metrics networkd upgrades",
        ),
        (["hold", "--until", "2d", "--y"], "--yes"),
        (["drill", "p"], "panic"),
        (["report", "--output", str(BASH)[:-3]], str(BASH)),
        (["config", "--check", str(BASH)[:-3]], str(BASH)),
    ],
)
def test_bash_completes_commands_options_and_paths(typed: list[str], offered: str) -> None:
    words = " ".join(f"'{word}'" for word in ["trialboot", *typed])
    script = f"source {BASH}; COMP_WORDS=({words}); COMP_CWORD={len(typed)}; _trialboot"
    done = run("/bin/bash", "-c", f'{script}; echo "${{COMPREPLY[@]}}"')
    assert done == (0, f"{offered}\n", "")


@pytest.mark.parametrize(
    ("shell", "name"), [("zsh", "zsh/_trialboot"), ("fish", "fish/trialboot.fish")]
)
def test_zsh_and_fish_completions_have_valid_syntax(shell: str, name: str) -> None:
    if not shutil.which(shell):
        pytest.skip(f"{shell} is not installed")
    assert run(shell, "-n", completions.FOLDER / name) == SILENT
