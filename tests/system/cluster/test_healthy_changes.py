"""What administrators change between two boots: each node works, and stays in service."""

import json
from collections.abc import Mapping
from pathlib import Path

import pytest

from tests.fakes.folder import write
from tests.system.cluster import registry
from tests.system.cluster.plain_boots import (
    PlainBoot,
    play_at_each_boot,
    reboot_until_judged,
    repair,
    wait_until_in_service,
)
from tests.system.cluster.running import TRYING, Cluster
from tests.system.switch import GATEWAY, SERVER

pytestmark = pytest.mark.long

MIRROR_CHECK = "etc/trialboot/checks.d/required.d/40-registry-mirror"
TUNNEL = """\
ip link add vx-dc2 up type vxlan id 7 dev eth0 remote 10.0.2.77 dstport 4790
ip address add 192.168.80.1/24 dev vx-dc2"""
BRIDGE_AND_MACVLAN = """\
ip link add stor0 up link eth0 type macvlan
ip address add 192.168.60.1/24 dev stor0
ip link add lab1 up link eth0 type macvlan
ip link add br-lab up type bridge
ip link set lab1 master br-lab
ip address add 192.168.70.1/24 dev br-lab"""


def assert_in_service(boots: Mapping[str, PlainBoot]) -> None:
    for boot in boots.values():
        assert (bool(boot.state["broken"]), boot.was_cordoned) == (False, False), boot.why


def accept_what_is_offered(cluster: Cluster, boots: Mapping[str, PlainBoot]) -> None:
    for name, boot in boots.items():
        offered = boot.state["losses"]["offered"]
        cluster.nodes[name].machine.run(("trialboot", "accept", *offered), timeout=300)
    wait_until_in_service(cluster, [*boots])


def deploy(cluster: Cluster, name: str, node: str, container: Mapping[str, object]) -> None:
    """Start a DaemonSet of the system's namespace on one node."""
    labels = {"app": name}
    pod = {
        "nodeSelector": {"kubernetes.io/hostname": node},
        "terminationGracePeriodSeconds": 1,
        "containers": [container],
    }
    template = {"metadata": {"labels": labels}, "spec": pod}
    body = {
        "metadata": {"name": name},
        "spec": {"selector": {"matchLabels": labels}, "template": template},
    }
    path = "/apis/apps/v1/namespaces/kube-system/daemonsets"
    status, answer = cluster.server.ask("POST", path, body)
    assert status == 201, answer


def deploy_with_moving_tag(cluster: Cluster, node: str) -> None:
    cluster.registry.tag("exporter:latest", "busybox")
    image = f"{registry.ADDRESS}/exporter:latest"
    container = {"name": "exporter", "image": image, "command": ["busybox", "sleep", "inf"]}
    deploy(cluster, "exporter", node, container)


def wait_until_learned(cluster: Cluster, lines: Mapping[str, str]) -> None:
    """Wait until each of these nodes has a line in its baseline."""

    def have_learned() -> bool:
        late = [x for x in lines if lines[x] not in cluster.nodes[x].ask("contract")[1]]
        for name in late:
            verify = ("systemctl", "start", "--no-block", "trialboot-verify.service")
            cluster.nodes[name].machine.run(verify)
        return not late

    cluster.wait(f"the baselines have {json.dumps(lines)}", have_learned, timeout=400)


def delete(cluster: Cluster, name: str) -> None:
    cluster.server.kubectl("delete", "--namespace=kube-system", f"daemonset/{name}")


def test_new_gateway_and_removed_links_leave_the_nodes_in_service(cluster: Cluster) -> None:
    for name, script in (("n2", TUNNEL), ("n3", BRIDGE_AND_MACVLAN)):
        cluster.nodes[name].machine.run(("sh", "-ec", script))
    wait_until_learned(cluster, {"n2": "link: vx-dc2", "n3": "link: br-lab"})
    play_at_each_boot(cluster, "n1", f"ip route replace default via {SERVER}")
    boots = reboot_until_judged(cluster, TRYING)
    accept_what_is_offered(cluster, {name: boots[name] for name in ("n2", "n3")})
    repair(cluster, ["n1"])

    assert_in_service(boots)
    for boot, lost in zip(boots.values(), ("default via", "vx-dc2", "br-lab"), strict=True):
        assert (lost in boot.reasons, boot.broken_for_pods) == (True, set())
        assert "trialboot accept" in boot.why


def test_change_from_vxlan_to_plain_routes_leaves_all_nodes_in_service(cluster: Cluster) -> None:
    files = [node.place / "etc/default/pod-network" for node in cluster.nodes.values()]

    def replace_in_all(old: str, new: str) -> None:
        for file in files:
            file.write_text(file.read_text().replace(old, new))

    replace_in_all("TUNNEL=yes", "TUNNEL=no")
    boots = reboot_until_judged(cluster, [*cluster.nodes])
    replace_in_all("TUNNEL=no", "TUNNEL=yes")
    repair(cluster, [*cluster.nodes])

    assert_in_service(boots)
    for boot in boots.values():
        assert ("link overlay" in boot.reasons, boot.broken_for_pods) == (True, set())


def test_bad_image_and_removed_agents_leave_the_nodes_in_service(cluster: Cluster) -> None:
    deploy_with_moving_tag(cluster, "n1")
    router = {"name": "kube-router", "image": f"{registry.ADDRESS}/kube-router:2"}
    deploy(cluster, "policies", "n2", router)
    wait_until_learned(cluster, {"n1": "kube-system/exporter", "n2": "agent: kube-router"})
    cluster.registry.tag("exporter:latest", "pause")
    cluster.nodes["n3"].machine.run(("systemctl", "disable", "device-plugin.service"))

    def delete_once_n2_is_down() -> None:  # a running node would learn that it is gone
        if cluster.booted["n2"]:
            cluster.each_second.remove(delete_once_n2_is_down)
            delete(cluster, "policies")

    cluster.each_second.append(delete_once_n2_is_down)
    boots = reboot_until_judged(cluster, TRYING)
    delete(cluster, "exporter")
    cluster.nodes["n3"].machine.run(("systemctl", "enable", "device-plugin.service"))
    repair(cluster, TRYING)

    assert_in_service(boots)
    assert "executable file not found" in boots["n1"].reasons
    assert boots["n2"].state["verdict"]["outcome"] == "sound"
    assert "example.com/card" in boots["n3"].reasons


def test_absent_registry_leaves_the_nodes_in_service(cluster: Cluster) -> None:
    deploy_with_moving_tag(cluster, "n1")
    wait_until_learned(cluster, {"n1": "kube-system/exporter"})
    cluster.registry.stop()
    place = cluster.nodes["n2"].place
    example = Path("packaging/examples/checks.d", Path(MIRROR_CHECK).name)
    write(place, MIRROR_CHECK, (Path(__file__).parents[3] / example).read_text()).chmod(0o755)
    mirror = f'[host."http://{registry.ADDRESS}"]\n'
    write(place, "etc/containerd/hosts.d/mirror.test/hosts.toml", mirror)
    try:
        # The kubelet names the failed pull only at each attempt, and its pauses grow to minutes.
        boots = reboot_until_judged(cluster, ["n1", "n2"], with_default_deadline=["n1"])
    finally:
        cluster.registry.start()
        (place / MIRROR_CHECK).unlink()
    delete(cluster, "exporter")
    repair(cluster, [*boots])

    assert_in_service(boots)
    assert boots["n1"].state["verdict"]["outcome"] == "sound"
    assert "no mirror of mirror.test answers" in boots["n2"].reasons


def test_absent_router_leaves_the_nodes_in_service(cluster: Cluster) -> None:
    with cluster.switch.without_gateway():
        boots = reboot_until_judged(cluster, TRYING)
    repair(cluster, TRYING)

    assert_in_service(boots)
    assert any(f"gateway {GATEWAY} does not answer" in boot.reasons for boot in boots.values())
