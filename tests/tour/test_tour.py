"""The README's first command shows a rollback, and then a kernel that is kept."""

import os
import re
import subprocess
import sys
from pathlib import Path

from tests.unit.scenarios.node import NEW, OLD

ROOT = Path(__file__).parents[2]


def test_tour_rolls_back_bad_firmware_and_keeps_good_kernel():
    done = subprocess.run(
        [sys.executable, "-m", "tests.tour"],
        cwd=ROOT,
        env={**os.environ, "PYTHONPATH": str(ROOT / "agent")},
        capture_output=True,
        text=True,
        check=False,
    )
    assert (done.returncode, done.stderr) == (0, "")
    assert "simulated node" in done.stdout
    assert re.findall(r"GRUB starts (\S+), and the card loads ice (\S+)\.", done.stdout) == [
        (OLD, "1.3.36.0"),
        (OLD, "1.3.30.0"),
        (NEW, "1.3.41.0"),
    ]
    assert re.findall(r"(?m)^([A-Z ]+):", done.stdout) == [
        "TRIAL",
        "RECOVERED",
        "TRIAL",
        "OK",
        "HISTORY",
    ]
    assert re.search(r"cause +link eth0", done.stdout)
