"""What the commands of cluster.md have made of the cluster that all tests here share."""

import json

from tests.system.cluster.laptop import commands_of_manual
from tests.system.cluster.prometheus import Prometheus
from tests.system.cluster.running import Cluster


def test_manual_observes_everywhere_then_arms_one_node_then_all(cluster: Cluster) -> None:
    assert cluster.armed_during_setup == [[], ["n1"], list(cluster.nodes)]
    table = cluster.type(commands_of_manual()[-1])
    for name, node in cluster.nodes.items():
        state = node.state()
        assert (state["mode"], state["pinned"]) == ("armed", True)
        assert json.loads(node.ask("fleet", "--json")[1])["fleet"]["answer"] != "off"
        assert name in table


def test_prometheus_scrapes_all_nodes_and_loads_alert_rules(
    cluster: Cluster, prometheus: Prometheus
) -> None:
    def health() -> dict[str, str]:
        targets = prometheus.ask("targets").get("activeTargets", ())
        return {target["labels"]["instance"]: target["health"] for target in targets}

    cluster.wait("all targets are up", lambda: health() == dict.fromkeys(cluster.nodes, "up"))
    rows = prometheus.query("trialboot_info") or []
    rules = {one["name"] for group in prometheus.ask("rules")["groups"] for one in group["rules"]}
    kernels = {name: node.booted.release for name, node in cluster.nodes.items()}
    assert {row["instance"]: row["running"] for row in rows} == kernels
    assert {"TrialbootRecovered", "RebootGateNodeNotReady"} <= rules
