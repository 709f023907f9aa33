"""promtool runs the alert for reboots that wait for storage."""

from pathlib import Path

import pytest
import yaml

from tests.unit.packaging.alert_rules import RULES, promtool

HOLD = 'trialboot_reboot_hold{job="trialboot",instance="n1",hold="storage"}'
BOOT = 'trialboot_boot_duration_seconds{job="trialboot",instance="n3"}'
CASES: dict[str, tuple[dict[str, str], dict[int, int]]] = {
    "two nodes wait, and it is one alert": (
        {HOLD: "1x80 stale", HOLD.replace("n1", "n2"): "1x80 stale", BOOT: "50x90"},
        {350: 0, 370: 1, 420: 0},
    ),
    "a rebuild ends in time": ({HOLD: "1x60 stale _ 1x30"}, {290: 0, 400: 0}),
    "a rollout goes on from rebuild to rebuild": (
        {HOLD: "1x160", BOOT: "50x29 51x29 52x100"},
        {370: 0, 600: 0, 740: 1},
    ),
    "another hold": ({HOLD.replace("storage", "rollout"): "1x90"}, {370: 0}),
    "the alert would pause an old kured": (
        {HOLD: "1x90", "trialboot_kured_paused_by_alerts": "1x90"},
        {370: 0},
    ),
}
"""A sample for each five minutes, and the number of alerts in some of the minutes."""


@pytest.mark.parametrize(("samples", "firing"), CASES.values(), ids=CASES)
def test_alert_fires_once_storage_has_held_reboots_for_hours(
    tmp_path: Path, samples: dict[str, str], firing: dict[int, int]
) -> None:
    alerts = 'ALERTS{alertname="TrialbootRebootWaitsForStorage",alertstate="firing"}'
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
    test = {"rule_files": [*map(str, RULES)], "evaluation_interval": "5m", "tests": [case]}
    (tmp_path / "test.yml").write_text(yaml.safe_dump(test))
    promtool("test", "rules", str(tmp_path / "test.yml"))
