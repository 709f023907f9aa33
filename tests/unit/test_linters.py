"""The linters, as tests: that pytest passes means everything."""

import os
import subprocess
import sysconfig
from pathlib import Path

import pytest

from tests.programs import require_program

ROOT = Path(__file__).parents[2]
SCRIPTS = Path(sysconfig.get_path("scripts"))
SPELLED = ("agent", "debian", "docs", "packaging", "systemd", "tests", ".ci", "Makefile")
# tr is meant to replace sets of characters; names of systemd's units hold no blanks.
UNHEEDED = "SC2020,SC2044"
# Netlink's input interface, a cloud's Kubernetes, and words that tests spell wrongly on purpose.
NO_MISTAKES = "crypted,ned,iif,notin,aks,fase,caf,triggerin,couldn"
_FOLDERS_WITH_SHELL = ("packaging", "debian", "tests", ".ci")


def run(program: Path | str, *words: Path | str) -> None:
    """Run a linter on the checkout; what it says is the failure."""
    done = subprocess.run(
        [str(program), *map(str, words)],
        cwd=ROOT,
        env={**os.environ, "PYTHONPATH": str(ROOT / "agent")},
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr


def beside_python(name: str) -> Path:
    """Find a tool of the extra `dev`, installed where this Python is."""
    tool = SCRIPTS / name
    assert tool.exists(), f"{name} is missing: pip install -e '.[dev]'"
    return tool


def is_shell(path: Path) -> bool:
    """Tell a shell script by its first line, also one that is only sourced."""
    with path.open("rb") as file:
        first = file.readline()
    return first.startswith((b"#!/bin/sh", b"#!/usr/bin/env bash", b"# shellcheck shell=sh"))


def is_python(path: Path) -> bool:
    with path.open("rb") as file:
        return file.readline().startswith(b"#!/usr/bin/python3")


def shell_scripts() -> list[Path]:
    found = (path for folder in _FOLDERS_WITH_SHELL for path in (ROOT / folder).rglob("*"))
    return sorted(path for path in found if path.is_file() and is_shell(path))


def test_ruff_check_passes() -> None:
    run(beside_python("ruff"), "check", "--quiet", ".")


def test_ruff_covers_every_python_script() -> None:
    argv = [str(beside_python("ruff")), "check", "--show-files", "."]
    seen = subprocess.run(argv, cwd=ROOT, capture_output=True, text=True, check=True).stdout
    files = (path for folder in _FOLDERS_WITH_SHELL for path in (ROOT / folder).rglob("*"))
    programs = [path for path in files if path.is_file() and is_python(path)]
    assert programs
    assert [path for path in programs if str(path) not in seen.splitlines()] == []


def test_ruff_format_check_passes() -> None:
    run(beside_python("ruff"), "format", "--check", "--quiet", ".")


def test_mypy_passes() -> None:
    run(beside_python("mypy"), "--no-error-summary")


def test_import_linter_passes() -> None:
    run(beside_python("lint-imports"), "--no-cache")


def test_codespell_passes() -> None:
    pages = sorted(path.name for path in ROOT.glob("*.md"))
    there = [name for name in (*SPELLED, *pages) if (ROOT / name).exists()]
    words = (f"--ignore-words-list={NO_MISTAKES}", "--skip=*.pyc,*.json")
    run(beside_python("codespell"), *words, *there)


@pytest.mark.parametrize("script", shell_scripts(), ids=lambda path: str(path.relative_to(ROOT)))
def test_shellcheck_passes(script: Path) -> None:
    shellcheck = require_program("shellcheck")
    run(shellcheck, "--external-sources", f"--exclude={UNHEEDED}", script)
