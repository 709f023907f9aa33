"""promtool simulates a cluster for the alerts that hold reboots back."""

import re
from pathlib import Path

import pytest
import yaml

from tests.fakes import kured
from tests.unit.packaging.alert_rules import GATE, ROOT, promtool, rules

NODE, AGENT = "RebootGateNodeNotReady", "RebootGateDaemonSetIncomplete"
LONGHORN, CEPH = "RebootGateLonghornDegraded", "RebootGateCephNotClean"
TRAFFIC = "RebootGateNodeUnreachable"
EXAMPLE = ROOT / "packaging/examples/reboot-gate-traffic.yml"
PAUSED, BLIND = "TrialbootRebootsPaused", "TrialbootStorageGateBlind"

READY = 'kube_node_status_condition{node="n1",condition="Ready",status="true"}'
CILIUM = 'kube_daemonset_status_number_unavailable{namespace="kube-system",daemonset="cilium"}'
POD = 'namespace="kube-system",pod="cilium-x"'
OWNER = 'created_by_kind="DaemonSet",created_by_name="cilium"'
POD_READY = f'kube_pod_status_ready{{{POD},condition="true"}}'
WORSE = 'trialboot_verdict{instance="n1",outcome="worse"}'
PENDING = 'trialboot_reboot_pending{instance="n1"}'
BROKEN = {
    READY: "0x70",
    CILIUM: "1x70",
    f'kube_pod_info{{{POD},{OWNER},node="n1"}}': "1x70",
    POD_READY: "0x70",
    WORSE: "1x70",
    PENDING: "1x70",
}
"""A node whose kernel has broken its CNI, and was recalled."""
VOLUME = 'longhorn_volume_robustness{volume="v"}'
STORAGE = {VOLUME: "2x130", "ceph_mon_quorum_status": "0x130"}
UNWELL = {'trialboot_return_pending{instance="n1",reason="unwell"}': "1x130", PENDING: "1x130"}
RECALLED = {name.replace("unwell", "recalled"): values for name, values in UNWELL.items()}
OTHER_PENDING = {PENDING.replace("n1", "n2"): "1x70"}
OTHER_DOWN = {READY.replace("n1", "n2"): "0x70", CILIUM: "1x70"}
NO_BOARD = 'trialboot_fleet{instance="n1",answer="off"}'
PROBE, EXPORTER = (f'{name}{{job="node-traffic",node="n1"}}' for name in ("probe_success", "up"))
CLOSED = [LONGHORN, CEPH]
MANAGER = '{namespace="longhorn-system",daemonset="longhorn-manager"}'
HAS_LONGHORN = {f"kube_daemonset_status_desired_number_scheduled{MANAGER}": "3x70"}
HAS_ROOK = {'kube_deployment_spec_replicas{deployment="rook-ceph-mgr-a"}': "1x70"}


def volume(**states: str) -> dict[str, str]:
    return {VOLUME.replace("}", f',state="{name}"}}'): values for name, values in states.items()}


CASES: dict[str, tuple[dict[str, str], dict[int, list[str]]]] = {
    "unready node": ({READY: "1 0 1"}, {0: [], 1: [NODE], 2: []}),
    "missing agent": ({CILIUM: "0 1 0"}, {0: [], 1: [AGENT], 2: []}),
    "an application's DaemonSet": ({CILIUM.replace("kube-system", "shop"): "1"}, {0: []}),
    "node without trialboot": ({CILIUM.replace("cilium", "my-kured"): "1"}, {0: []}),
    "test pod without its image": ({CILIUM.replace("cilium", "trialboot-pod"): "3"}, {0: []}),
    "broken node awaits its reboot": (BROKEN, {59: [NODE, AGENT], 61: []}),
    "no reboot would repair it": (BROKEN | {PENDING: "0x70"}, {61: [NODE, AGENT]}),
    "it is down": (BROKEN | {PENDING: "1x59 stale"}, {61: [NODE, AGENT]}),
    "it was sound in between": (BROKEN | {WORSE: "1x30 0 1x40"}, {61: [NODE, AGENT]}),
    "another node lacks the agent too": (BROKEN | {CILIUM: "2x70"}, {61: [AGENT]}),
    "only another node lacks it": (BROKEN | {POD_READY: "1x70"}, {61: [AGENT]}),
    "Longhorn by value": (
        {VOLUME: "0 1 2 stale 1x5 3"},
        {1: [], 2: [LONGHORN], 3: [LONGHORN], 8: [], 10: [LONGHORN]},
    ),
    "Longhorn by label": (
        volume(unknown="1 0x9", healthy="0 1 0 1x6 0", degraded="0 0 1 0x7", faulted="0x9 1"),
        {1: [], 2: [LONGHORN], 8: [], 10: [LONGHORN]},
    ),
    "a manager of Longhorn is down": (
        {f"kube_daemonset_status_number_unavailable{MANAGER}": "0 3 0"},
        {0: [], 1: [AGENT], 2: []},
    ),
    "the broken node lacks that manager": (
        {
            name.replace("cilium", "longhorn-manager").replace("kube-", "longhorn-"): values
            for name, values in BROKEN.items()
        },
        {59: [NODE, AGENT], 61: []},
    ),
    "Longhorn is never scraped": (HAS_LONGHORN, {29: [], 31: [BLIND]}),
    "its scrapes end while a volume is degraded": (
        HAS_LONGHORN | {VOLUME: "2x10 stale _x40 1x10"},
        {10: [LONGHORN], 40: [], 42: [BLIND], 55: []},
    ),
    "Longhorn has no volume": (HAS_LONGHORN | {"longhorn_node_count_total": "3x70"}, {31: []}),
    "only another cluster's is scraped": (
        HAS_LONGHORN | {'longhorn_node_count_total{cluster="other"}': "3x70"},
        {31: [BLIND]},
    ),
    "Ceph is scraped late": (
        HAS_ROOK | {"ceph_health_status": "_x40 0x10"},
        {29: [], 31: [BLIND], 41: []},
    ),
    "Ceph recovers": (
        {'ceph_pg_total{pool_id="1"}': "32x9", 'ceph_pg_clean{pool_id="1"}': "32 20 stale 32x6"},
        {0: [], 1: [CEPH], 2: [CEPH], 8: []},
    ),
    "Ceph lacks a monitor": ({"ceph_mon_quorum_status": "1 0 1x7"}, {0: [], 1: [CEPH], 8: []}),
    "Ceph warns, then fails": ({"ceph_health_status": "0 1 2"}, {1: [], 2: [CEPH]}),
    "broken node with storage": (BROKEN | STORAGE, {59: [NODE, AGENT, *CLOSED], 61: []}),
    "bad soak with storage": (BROKEN | UNWELL | STORAGE | {WORSE: "0x70"}, {61: []}),
    "a sound node is recalled": (BROKEN | RECALLED | STORAGE | {WORSE: "0x70"}, {61: CLOSED}),
    "a healthy node would pass too": (UNWELL | STORAGE | OTHER_PENDING, {61: CLOSED}),
    "the healthy node has no turn": (
        UNWELL | STORAGE | OTHER_PENDING | {'trialboot_may_reboot{instance="n2"}': "0x70"},
        {59: CLOSED, 61: []},
    ),
    "the healthy node's turn has expired": (
        UNWELL
        | STORAGE
        | OTHER_PENDING
        | {'trialboot_reboot_offer_expiry_timestamp_seconds{instance="n2"}': "3800x70"},
        {61: CLOSED, 65: []},
    ),
    "the broken node has no turn": (
        UNWELL | STORAGE | {'trialboot_may_reboot{instance="n1"}': "0x70"},
        {61: CLOSED},
    ),
    "a healthy node has a new libc": (
        UNWELL | STORAGE | {'kured_reboot_required{node="n2"}': "1x70"},
        {61: CLOSED},
    ),
    "another node was away": (
        UNWELL | STORAGE | {'up{job="trialboot",instance="n2"}': "1x61 0 1x70"},
        {61: [], 62: CLOSED, 120: CLOSED, 125: []},
    ),
    "another node rebooted between two scrapes": (
        UNWELL | STORAGE | {'trialboot_boot_duration_seconds{instance="n2"}': "50x61 51x70"},
        {61: [], 62: CLOSED, 125: []},
    ),
    "a frozen node holds no repair": (UNWELL | OTHER_DOWN | {NO_BOARD: "0x70"}, {61: []}),
    "it does without a board": (UNWELL | OTHER_DOWN | {NO_BOARD: "1x70"}, {61: [NODE, AGENT]}),
    "a dead NodePort": ({PROBE: "1 0 1", EXPORTER: "1x2"}, {0: [], 1: [TRAFFIC], 2: []}),
    "a dead exporter": ({PROBE: "1 stale", EXPORTER: "1 0"}, {0: [], 1: [TRAFFIC]}),
    "another job's probe": ({PROBE.replace("node-traffic", "shop"): "0"}, {0: []}),
    "the unreached node is recalled": (RECALLED | {PROBE: "0x70"}, {59: [TRAFFIC], 61: []}),
    "another node is unreached": (RECALLED | {PROBE.replace("n1", "n2"): "0x70"}, {61: [TRAFFIC]}),
    "that holds no repair": (
        UNWELL | {PROBE.replace("n1", "n2"): "0x70", NO_BOARD: "0x70"},
        {59: [TRAFFIC], 61: []},
    ),
    "long pause": ({READY: "0x365 1x5"}, {359: [NODE], 362: [NODE, PAUSED], 368: []}),
}
"""The samples of each minute, and all alerts that fire in some of the minutes."""


@pytest.mark.parametrize(("samples", "firing"), CASES.values(), ids=CASES)
def test_gate_fires_exactly_while_a_reboot_would_harm(
    tmp_path: Path, samples: dict[str, str], firing: dict[int, list[str]]
) -> None:
    case = {
        "interval": "1m",
        "input_series": [{"series": name, "values": values} for name, values in samples.items()],
        "promql_expr_test": [
            {
                "expr": 'count by (alertname) (ALERTS{alertstate="firing"})',
                "eval_time": f"{minute}m",
                "exp_samples": [{"labels": f'{{alertname="{one}"}}', "value": 1} for one in names],
            }
            for minute, names in firing.items()
        ],
    }
    test = {"rule_files": [str(GATE), str(EXAMPLE)], "evaluation_interval": "1m", "tests": [case]}
    (tmp_path / "test.yml").write_text(yaml.safe_dump(test))
    promtool("test", "rules", str(tmp_path / "test.yml"))


def test_prometheus_accepts_the_examples_job_for_the_blackbox_exporter(tmp_path: Path) -> None:
    jobs = "".join(re.findall(r"(?m)^#   (.*\n)", EXAMPLE.read_text()))
    assert jobs.startswith("- job_name: node-traffic\n")
    # Debian builds Prometheus without that discovery.
    jobs = jobs.replace("kubernetes_sd_configs: [{role: node}]", "static_configs: [targets: [n1]]")
    (tmp_path / "prometheus.yml").write_text(f"scrape_configs:\n{jobs}")
    promtool("check", "config", str(tmp_path / "prometheus.yml"))


def test_values_hold_over_an_unprivileged_kured_that_reboots_by_signal() -> None:
    ours = kured.values()
    assert ours["configuration"]["rebootMethod"] == "command"
    # The API server refuses a privileged container that may not escalate.
    privileges = {"privileged": True, "allowPrivilegeEscalation": True}
    assert ours["containerSecurityContext"] == privileges


def test_only_gate_alerts_pause_kured() -> None:
    settings = kured.values()["configuration"]
    assert settings["alertFilterMatchOnly"] is True
    gates = {NODE, AGENT, LONGHORN, CEPH, TRAFFIC}
    alerts = {*gates, *rules(), "Watchdog", "TargetDown", "KubeProxyDown", "CPUThrottlingHigh"}
    assert {name for name in alerts if re.search(settings["alertFilterRegexp"], name)} == gates
