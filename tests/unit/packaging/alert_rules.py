"""The alert rules that we ship, and promtool to run them."""

import subprocess
from pathlib import Path
from typing import Any, Final

import pytest
import yaml

from tests.unit.packaging.fleet import (
    program_of,
)

ROOT: Final = Path(__file__).parents[3]
RULES: Final = sorted((ROOT / "packaging/prometheus").glob("*.rules.yml"))
GATE: Final = ROOT / "packaging/prometheus/reboot-gate.yml"


def rules() -> dict[str, dict[str, Any]]:
    """Return the alerts that are meant for people, by name."""
    files = [yaml.safe_load(path.read_text(encoding="utf-8")) for path in (*RULES, GATE)]
    found = [rule for file in files for group in file["groups"] for rule in group["rules"]]
    return {rule["alert"]: rule for rule in found if rule.get("alert", "").startswith("Trialboot")}


def promtool(*argv: str) -> None:
    program = program_of("promtool")
    if program is None:
        pytest.skip("promtool is missing: packaging/set-up brings it")
    done = subprocess.run(
        [program, *argv], capture_output=True, text=True, check=False, timeout=120
    )
    assert done.returncode == 0, done.stdout + done.stderr
