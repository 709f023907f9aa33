"""The time limit under which the tests boot a guest."""

import os
import sys
from pathlib import Path

from tests.vm import command

ON_ONE_CORE = ("taskset", "--cpu-list", str(min(os.sched_getaffinity(0))))
WORK = "import time\nwhile time.process_time() < 0.5: pass\nprint('done')"
HANG = "import time; time.sleep(30); print('done')"


def test_program_that_hangs_is_killed(tmp_path: Path) -> None:
    command.run_for(0.1, [sys.executable, "-c", HANG], tmp_path / "log")
    assert (tmp_path / "log").read_text() == ""


def test_program_that_waits_for_a_core_is_not_killed(tmp_path: Path) -> None:
    rival = command.start([*ON_ONE_CORE, "sh", "-c", "while :; do :; done"], tmp_path / "rival")
    try:
        slowed = [*ON_ONE_CORE, "nice", "-n", "10", sys.executable, "-c", WORK]
        command.run_for(2, slowed, tmp_path / "log")
    finally:
        rival.kill()
        rival.wait()
    assert (tmp_path / "log").read_text() == "done\n"
