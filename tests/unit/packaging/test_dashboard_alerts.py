"""promtool runs the dashboard's first table beside the rules: it is empty only if all is well."""

import json

import pytest
import yaml

from tests.unit.packaging.alert_rules import GATE, ROOT, RULES, groups, promtool, rules

DASHBOARD = json.loads(
    (ROOT / "packaging/cluster/grafana/trialboot.json").read_text(encoding="utf-8")
)
QUERY = DASHBOARD["panels"][0]["targets"][0]["expr"]
NODE = 'job="trialboot",instance="n1"'
HEALTHY = {
    f'trialboot_info{{{NODE},running="6.1"}}': "1x12",
    f"trialboot_may_reboot{{{NODE}}}": "1x12",
    f"trialboot_node_broken{{{NODE}}}": "0x12",
    f"trialboot_work_failing{{{NODE}}}": "0x12",
}


def assert_rows(folder, samples, names, *, minute=60, chosen=".*", files=RULES):
    """Check the column of alerts, with this choice of nodes. Samples are five minutes apart."""
    query = QUERY.replace("$cluster", ".*").replace("$instance", chosen)
    case = {
        "interval": "5m",
        "input_series": [{"series": name, "values": values} for name, values in samples.items()],
        "promql_expr_test": [
            {
                "expr": f"group by (alertname) ({query})",
                "eval_time": f"{minute}m",
                "exp_samples": [{"labels": f'{{alertname="{x}"}}', "value": 1} for x in names],
            }
        ],
    }
    test = {"rule_files": [*map(str, files)], "evaluation_interval": "5m", "tests": [case]}
    (folder / "test.yml").write_text(yaml.safe_dump(test))
    promtool("test", "rules", str(folder / "test.yml"))


@pytest.mark.parametrize(
    ("series", "alert"),
    [
        (f"trialboot_soak_failing{{{NODE}}}", "TrialbootUpdateHeld"),
        (f'trialboot_return_pending{{{NODE},reason="unwell"}}', "TrialbootRollbackOverdue"),
        (
            f'trialboot_package_wait{{{NODE},what="upgrade",reason="failed",package="a"}}',
            "TrialbootPackageStopped",
        ),
    ],
)
def test_failed_soak_or_package_is_listed_once_its_alert_fires(tmp_path, series, alert):
    assert_rows(tmp_path, HEALTHY | {series: "1x12"}, [], minute=10)
    assert_rows(tmp_path, HEALTHY | {series: "1x12"}, [alert], minute=45)


def test_each_alert_for_people_is_listed_and_no_gate_of_kured(tmp_path):
    names = (*rules(), "RebootGateNodeNotReady")
    firing = {f'ALERTS{{alertname="{x}",alertstate="firing",{NODE}}}': "1x12" for x in names}
    assert_rows(tmp_path, HEALTHY | firing, [*rules()])


@pytest.mark.parametrize("group", groups(*RULES, GATE), ids=lambda group: group["name"])
def test_alert_stays_listed_until_its_group_is_evaluated_again(tmp_path, group):
    """That evaluation may be half a minute late. Prometheus's own interval is a minute."""
    series = f'ALERTS{{alertname="TrialbootGone",alertstate="firing",{NODE}}}'
    query = QUERY.replace("$cluster", ".*").replace("$instance", ".*")
    check = {
        "expr": f"count(({query}) and on (alertname) {series})",
        "eval_time": f"{group.get('interval', '1m')}30s",
        "exp_samples": [{"labels": "{}", "value": 1}],
    }
    case = {"input_series": [{"series": series, "values": "1"}], "promql_expr_test": [check]}
    (tmp_path / "test.yml").write_text(yaml.safe_dump({"tests": [case | {"interval": "1m"}]}))
    promtool("test", "rules", str(tmp_path / "test.yml"))


def test_promtool_finds_no_fault_in_the_rules():
    promtool("check", "rules", "--lint-fatal", *map(str, (*RULES, GATE)))


def test_choice_of_a_node_hides_other_nodes_but_not_the_clusters_alerts(tmp_path):
    faults = {f"trialboot_{x}{{{NODE}}}": "1x12" for x in ("soak_failing", "upgrade_skipped")}
    assert_rows(tmp_path, HEALTHY | faults, ["TrialbootUpgradeSkipped"], chosen="(n2|n3)")


def test_table_is_not_empty_if_no_alert_could_fire(tmp_path):
    assert_rows(tmp_path, HEALTHY, [])
    assert_rows(tmp_path, HEALTHY, ["Not known: trialboot.rules.yml is not loaded"], files=())
    assert_rows(tmp_path, {"up": "1x12"}, ["Not known: no node is scraped"])
