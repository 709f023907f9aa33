"""What a node of a real cluster promises, with nothing configured."""

from tests.system.cluster.running import Cluster

ITEMS = (
    "node: Ready",
    "workload: daemonset default/agent",
    "workload: daemonset kube-system/kube-proxy",
    "workload: static kube-system/keeper",
    "containers: start",
    "resource: example.com/card: 2",
    "reach: own pods",
    "reach: other nodes",
    "reach: other nodes from pods",
    "reach: full MTU",
    "reach: API Service",
    "reach: cluster DNS",
    "reach: pod egress",
)


def test_default_baseline_covers_workloads_resources_and_reachability(cluster: Cluster) -> None:
    for name, node in cluster.nodes.items():
        lines = node.ask("contract")[1].splitlines()
        missing = [one for one in ITEMS if not any(line.startswith(one) for line in lines)]
        assert missing == [], "\n".join((name, *lines))
        assert cluster.broken_for_pods(name) == set()
