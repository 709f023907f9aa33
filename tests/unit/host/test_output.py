"""Output goes to whoever reads it, and a reader that has gone is no error."""

import os
import subprocess
import sys
from contextlib import redirect_stderr, redirect_stdout

import pytest

from trialboot.core.errors import HostError
from trialboot.host.output import print_error, print_line


def test_message_is_printed_on_one_line_with_control_characters_escaped(
    capfd: pytest.CaptureFixture[str],
) -> None:
    print_line("a\nb\x1b[31m")
    print_error("c\x07")
    assert capfd.readouterr() == ("a b\\x1b[31m\n", "c\\x07\n")


def test_broken_pipe_exits_silently_with_zero() -> None:
    script = "from trialboot.host.output import print_line\n"
    script += "for n in range(100000): print_line(f'line {n}')"
    with subprocess.Popen(
        [sys.executable, "-c", script],
        env={**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)},
        stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
    ) as writer:  # fmt: skip
        assert writer.stdout
        assert writer.stderr
        assert writer.stdout.readline() == "line 0\n"
        writer.stdout.close()
        assert writer.stderr.read() == ""
    assert writer.returncode == 0


def test_write_error_is_fatal_on_stdout_but_ignored_on_stderr() -> None:
    with os.fdopen(os.open("/dev/full", os.O_WRONLY), "w") as full, redirect_stderr(full):
        print_error("nobody reads this")
    with (
        os.fdopen(os.open("/dev/full", os.O_WRONLY), "w") as full,
        redirect_stdout(full),
        pytest.raises(HostError, match="No space left on device"),
    ):
        print_line("the answer")
