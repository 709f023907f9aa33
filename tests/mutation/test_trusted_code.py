"""Tests that a broken guard in the trusted code fails a test.

One mutant in ten is tried (`make test-long`), with TRIALBOOT_MUTATIONS=1 each of them
(`make test-exhaustive`).
"""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.mutation.trusted import GROUPS

pytestmark = [pytest.mark.deep, pytest.mark.long]

ROOT = Path(__file__).parents[2]
STRIDE = int(os.environ.get("TRIALBOOT_MUTATIONS", "10"))


@pytest.mark.parametrize("group", [name for name, group in GROUPS.items() if group.MODULES])
def test_all_sampled_mutants_of_trusted_code_are_killed(group: str) -> None:
    done = subprocess.run(
        [sys.executable, "-m", "tests.mutation", group, f"--stride={STRIDE}"],
        cwd=ROOT,
        env={**os.environ, "PYTHONPATH": str(ROOT / "agent")},
        capture_output=True,
        text=True,
        check=False,
    )
    print(done.stderr)
    assert done.returncode == 0, done.stdout + done.stderr
