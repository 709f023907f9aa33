"""The services that a trial starts for each sample spend most of their time on imports."""

import subprocess
import sys
from pathlib import Path

import pytest

AGENT = Path(__file__).parents[3] / "agent"


@pytest.mark.parametrize("worker", ["view_cluster", "prove", "reach"])
def test_service_of_a_sample_does_not_load_the_trial(worker: str) -> None:
    code = f"import sys, trialboot.workers.{worker}; print(*sys.modules)"
    loaded = subprocess.check_output([sys.executable, "-c", code], cwd=AGENT, text=True).split()
    assert "trialboot.workers.service" in loaded
    assert "trialboot.core.trial.state" not in loaded
