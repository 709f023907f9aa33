"""promtool plays a cluster to the alerts that hold reboots back."""

import re
from pathlib import Path
from typing import Any

import yaml

from tests.fakes import kured
from tests.unit.packaging.alert_rules import ROOT, promtool, rules

GATE = ROOT / "packaging/prometheus/reboot-gate.yml"


def series(metric: str, values: str, **labels: str) -> dict[str, str]:
    words = ",".join(f'{name}="{value}"' for name, value in labels.items())
    return {"series": f"{metric}{{{words}}}", "values": values}


def fires(name: str, minute: int, summary: str = "", **labels: str) -> dict[str, Any]:
    alert = {
        "exp_labels": {"severity": "none", **labels},
        "exp_annotations": {"summary": summary},
    }
    return {"alertname": name, "eval_time": f"{minute}m", "exp_alerts": [alert] if summary else []}


def test_alerts_that_block_reboots_fire_for_unready_node_or_daemonset(tmp_path: Path) -> None:
    ready = {"condition": "Ready", "status": "true"}
    agents = {"namespace": "kube-system", "daemonset": "cilium"}
    node, daemon_set = "kube_node_status_condition", "kube_daemonset_status_number_unavailable"
    not_ready = "n1 is not Ready: no other node is rebooted"
    lacks = "cilium does not run on 1 nodes: no node is rebooted"
    story = {
        "interval": "1m",
        "input_series": [
            series(node, "1 1 0 0 1", node="n1", **ready),
            series(node, "1 1 1 1 1", node="n2", **ready),
            series(node, "0 0 1 1 0", node="n1", condition="Ready", status="unknown"),
            series(daemon_set, "0 0 0 1 0", **agents),
            series(daemon_set, "1 1 1 1 1", namespace="shop", daemonset="cart"),
        ],
        "alert_rule_test": [
            *(fires("RebootGateNodeNotReady", minute) for minute in (1, 4)),
            fires("RebootGateNodeNotReady", 2, not_ready, node="n1", **ready),
            fires("RebootGateDaemonSetIncomplete", 2),
            fires("RebootGateDaemonSetIncomplete", 3, lacks, **agents),
        ],
    }
    test = {"rule_files": [str(GATE)], "evaluation_interval": "1m", "tests": [story]}
    (tmp_path / "test.yml").write_text(yaml.safe_dump(test))
    promtool("test", "rules", str(tmp_path / "test.yml"))


def test_only_gate_alerts_pause_kured() -> None:
    settings = kured.values()["configuration"]
    assert settings["alertFilterMatchOnly"] is True
    gates = set(re.findall(r"alert: (RebootGate\w+)", GATE.read_text()))
    alerts = {*gates, *rules(), "Watchdog", "TargetDown", "KubeProxyDown", "CPUThrottlingHigh"}
    assert {name for name in alerts if re.search(settings["alertFilterRegexp"], name)} == gates
