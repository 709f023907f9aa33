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
RULES: Final = sorted((ROOT / "packaging/cluster/prometheus").glob("*.rules.yml"))
GATE: Final = ROOT / "packaging/cluster/prometheus/reboot-gate.yml"


def groups(*files: Path) -> list[dict[str, Any]]:
    """Return the groups of rules in these files."""
    texts = (path.read_text(encoding="utf-8") for path in files)
    return [group for text in texts for group in yaml.safe_load(text)["groups"]]


def rules() -> dict[str, dict[str, Any]]:
    """Return the alerts that are meant for people, by name."""
    found = [rule for group in groups(*RULES, GATE) for rule in group["rules"]]
    return {rule["alert"]: rule for rule in found if rule.get("alert", "").startswith("Trialboot")}


def promtool(*argv: str) -> None:
    program = program_of("promtool")
    if program is None:
        pytest.skip("promtool is missing: packaging/set-up brings it")
    done = subprocess.run(
        [program, *argv], capture_output=True, text=True, check=False, timeout=120
    )
    assert done.returncode == 0, done.stdout + done.stderr


def assert_alert_counts(
    folder: Path, labels: str, samples: dict[str, str], firing: dict[int, int]
) -> None:
    """Check how many alerts with these labels fire in some minutes. Samples are five apart."""
    alerts = f'ALERTS{{{labels},alertstate="firing"}}'
    case = {
        "interval": "5m",
        "input_series": [{"series": name, "values": values} for name, values in samples.items()],
        "promql_expr_test": [
            {
                "expr": f"count({alerts}) or vector(0)",
                "eval_time": f"{minute}m",
                "exp_samples": [{"labels": "{}", "value": count}],
            }
            for minute, count in firing.items()
        ],
    }
    test = {
        "rule_files": [*map(str, RULES)],
        "evaluation_interval": "5m",
        # In another order, a rule would look for a record that is five minutes old, and gone.
        "group_eval_order": [group["name"] for group in groups(*RULES)],
        "tests": [case],
    }
    (folder / "test.yml").write_text(yaml.safe_dump(test))
    promtool("test", "rules", str(folder / "test.yml"))
