"""What the commands of cluster.md have made of the cluster that all tests here share."""

import json
from pathlib import Path
from typing import Any, Final

from tests.system.cluster.laptop import commands_of_manual
from tests.system.cluster.running import Cluster

PROMETHEUS: Final = Path(__file__).with_name("prometheus.yaml")
API: Final = "/api/v1/namespaces/trialboot-system/pods/prometheus:9090/proxy/api/v1"
MOST_COMMANDS: Final = 5


def ask(cluster: Cluster, path: str) -> dict[str, Any]:
    """Return an answer of Prometheus; empty while it does not listen."""
    status, answer = cluster.server.ask("GET", f"{API}/{path}")
    return dict(answer["data"]) if status == 200 else {}


def test_documented_setup_commands_arm_all_nodes_and_join_fleet(cluster: Cluster) -> None:
    commands = commands_of_manual()
    assert len(commands) <= MOST_COMMANDS
    table = cluster.type(commands[-1])
    for name, node in cluster.nodes.items():
        state = node.state()
        assert (state["mode"], state["pinned"]) == ("armed", True)
        assert json.loads(node.ask("fleet", "--json")[1])["fleet"]["answer"] != "off"
        assert name in table


def test_prometheus_scrapes_all_nodes_and_loads_alert_rules(cluster: Cluster) -> None:
    def health() -> dict[str, str]:
        targets = ask(cluster, "targets").get("activeTargets", ())
        return {target["labels"]["instance"]: target["health"] for target in targets}

    cluster.server.kubectl("apply", "--filename", PROMETHEUS)
    try:
        cluster.wait("all targets are up", lambda: health() == dict.fromkeys(cluster.nodes, "up"))
        rows = [row["metric"] for row in ask(cluster, "query?query=trialboot_info")["result"]]
        rules = {
            one["name"] for group in ask(cluster, "rules")["groups"] for one in group["rules"]
        }
    finally:
        cluster.server.kubectl("delete", "--filename", PROMETHEUS)
    kernels = {name: node.booted.release for name, node in cluster.nodes.items()}
    assert {row["instance"]: row["running"] for row in rows} == kernels
    assert {"TrialbootRecovered", "RebootGateNodeNotReady"} <= rules
