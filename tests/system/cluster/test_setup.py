"""What the commands of cluster.md have made of the cluster that all tests here share."""

import json
import re

import pytest

from tests.system.cluster.laptop import command_of_manual
from tests.system.cluster.nodes import PASSWORD, address_of
from tests.system.cluster.prometheus import Prometheus
from tests.system.cluster.running import Cluster


def test_one_command_arms_all_nodes_and_brings_board_and_plugin(cluster: Cluster) -> None:
    assert command_of_manual("ansible-playbook") == "ansible-playbook -K -i hosts.ini install.yml"
    table = cluster.type("kubectl trialboot status")
    for name, node in cluster.nodes.items():
        state = node.state()
        assert (state["mode"], state["pinned"]) == ("armed", True)
        assert json.loads(node.ask("fleet", "--json")[1])["fleet"]["answer"] != "off"
        assert name in table


def test_play_ends_with_what_the_nodes_recover_from(cluster: Cluster) -> None:
    end = cluster.set_up_output.rpartition("TASK [")[2]
    for name in cluster.nodes:
        assert re.search(rf"(?m)^{address_of(name)} +armed +yes +yes +yes +NO$", end)
    assert end.count("for all nodes: hang: the node stays down until you reset it") == 1
    assert "no rollout board" not in end


@pytest.mark.parametrize("line", ["install.yml", "-K upgrade.yml"], ids=["missing", "wrong"])
def test_plays_ask_for_the_sudo_password(cluster: Cluster, line: str) -> None:
    play = f"ansible-playbook -i hosts.ini --limit {address_of('n1')} {line}"
    said = cluster.laptop.type(play, code=2, password=PASSWORD.upper())
    assert "--ask-become-pass" in said
    assert "reboot" not in said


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
