"""promtool runs the alerts for upgrades and reboots that wait because of a package."""

import pytest
import yaml

from tests.unit.packaging.alert_rules import RULES, promtool


def wait(node, what, reason):
    labels = f'instance="{node}",what="{what}",reason="{reason}",package="systemd"'
    return f'trialboot_package_wait{{job="trialboot",{labels}}}'


@pytest.mark.parametrize(
    ("alert", "samples", "firing"),
    [
        (
            "TrialbootPackageStopped",
            {
                wait("n1", "upgrade", "failed"): "1x20 stale",
                wait("n2", "reboot", "failed"): "1x9 stale",
            },
            {20: 0, 40: 1, 120: 0},
        ),
        ("TrialbootPackageStopped", {wait("n1", "upgrade", "turn"): "1x20"}, {60: 0}),
        ("TrialbootPackageWaits", {wait("n1", "upgrade", "turn"): "1x300"}, {1400: 0, 1450: 1}),
    ],
)
def test_alert_names_the_package_once_for_the_cluster(tmp_path, alert, samples, firing):
    alerts = f'ALERTS{{alertname="{alert}",alertstate="firing",package="systemd"}}'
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
