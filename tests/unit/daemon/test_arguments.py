"""Whoever asks trialbootd for help gets an answer, and no second daemon."""

import os
import subprocess
import sys

import pytest

from trialboot import __version__


@pytest.mark.parametrize(
    ("word", "code", "said"),
    [
        ("--help", 0, "systemctl start trialbootd"),
        ("--version", 0, f"trialbootd {__version__}"),
        ("start", 2, "unrecognized arguments: start"),
    ],
)
def test_daemon_handles_help_version_and_unknown_arguments(
    word: str, code: int, said: str
) -> None:
    done = subprocess.run(
        [sys.executable, "-m", "trialboot.daemon", word],
        env={**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)},
        capture_output=True, text=True, check=False, timeout=60,
    )  # fmt: skip
    assert done.returncode == code
    assert said in " ".join((done.stdout + done.stderr).split())
