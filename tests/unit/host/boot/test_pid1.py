"""The program of a rehearsal's guest cannot switch off the node itself."""

import os
import subprocess
import sys

import pytest


@pytest.mark.parametrize("function", ["mount_essential_file_systems", "power_off"])
def test_mounting_and_power_off_are_refused_unless_process_is_pid_1(function: str) -> None:
    # In a user namespace both system calls fail, so a missing check cannot harm this machine.
    script = f"from trialboot.host.boot import pid1\npid1.{function}()"
    run = subprocess.run(
        ["unshare", "--user", sys.executable, "-c", script],
        env={**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)},
        capture_output=True,
        text=True,
        check=False,
    )
    assert "HostError: only the first process" in run.stderr
