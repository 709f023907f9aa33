"""The rollout board on a real cluster: the soak, a recall, and the only control plane node."""

import pytest

from tests.system import toys
from tests.system.cluster.reboots import Kured
from tests.system.cluster.running import Cluster
from tests.system.cluster.silence import frozen, waits_because
from tests.system.switch import SERVER

pytestmark = pytest.mark.long

PODS = "/api/v1/namespaces/default/pods"


def try_change(kured: Kured, name: str) -> None:
    kured.reboot(name)
    kured.wait_until_unlocked()


def lose_api_server_at_shutdown(cluster: Cluster, name: str) -> None:
    """Make the API server unreachable before the shutdown asks, as when it is this node's pod."""
    cluster.nodes[name].machine.run(
        (
            *("systemd-run", "--remain-after-exit", "--property=After=trialboot-ask.service"),
            f"--property=ExecStop=ip route add unreachable {SERVER}/32",
            "true",
        )
    )


def add_pod_whose_volume_does_not_mount(cluster: Cluster, name: str, node: str) -> None:
    container = {
        "name": name,
        "image": f"{SERVER}:5000/busybox:1",
        "command": ["busybox", "sleep", "inf"],
        "volumeMounts": [{"name": "data", "mountPath": "/data"}],
    }
    volume = {"name": "data", "csi": {"driver": "absent.example.com"}}
    spec = {"nodeName": node, "containers": [container], "volumes": [volume]}
    status, answer = cluster.server.ask("POST", PODS, {"metadata": {"name": name}, "spec": spec})
    assert status == 201, answer


def delete_pod(cluster: Cluster, name: str) -> None:
    cluster.server.ask("DELETE", f"{PODS}/{name}?gracePeriodSeconds=0")


def test_recall_rolls_nodes_back_one_at_a_time_via_kured(cluster: Cluster, kured: Kured) -> None:
    release, names = cluster.new_release(), ("n1", "n2")
    before = [cluster.nodes[name].state()["known_good"]["release"] for name in names]
    for name in names:
        cluster.install(name, toys.kernel(release))
        try_change(kured, name)

    def has_heard(name: str) -> bool:
        cluster.nodes[name].ask("fleet")  # instead of waiting for its hourly poll
        return bool(cluster.nodes[name].state()["known_good"]["release"] != release)

    def has_flag(name: str) -> bool:
        return (cluster.nodes[name].machine.inside() / "run/reboot-required").exists()

    cluster.set_board(recall=release)
    try:
        cluster.wait("both have heard of the recall", lambda: all(map(has_heard, names)))
        # Either may be the first: a node also reads the board by itself after its trial.
        cluster.wait("one wants a reboot", lambda: any(map(has_flag, names)))
        first, second = names if has_flag("n1") else reversed(names)
        kured.wait_for_sentinel(first)
        reason = f"{first} is to be rebooted"
        cluster.wait(f"{second} waits", lambda: waits_because(cluster, second, reason))
        assert (has_flag(first), has_flag(second)) == (True, False)
        assert [cluster.booted[name] for name in names] == [[release], [release]]
        for name in (first, second):
            try_change(kured, name)
    finally:
        cluster.set_board(recall="")
    assert [cluster.booted[name] for name in names] == [[release, old] for old in before]
    assert [cluster.nodes[name].ask("next", "--exit-code")[0] for name in names] == [0, 0]


def test_sole_control_plane_node_uses_its_reservation_to_try_change(
    cluster: Cluster, kured: Kured
) -> None:
    release, node = cluster.new_release(), cluster.nodes["n3"]
    with cluster.control_plane_role("n3"):
        cluster.install("n3", toys.kernel(release))
        kured.wait_for_sentinel("n3")
        assert cluster.said("n3").get("is") != "trying"
        lose_api_server_at_shutdown(cluster, "n3")
        try_change(kured, "n3")
    assert cluster.booted["n3"] == [release]
    assert node.state()["known_good"]["release"] == release
    assert "reserved its turn before" in node.machine.run(("journalctl", "-t", "trialboot-take"))


def test_rollout_waits_while_first_node_is_frozen_during_soak(
    cluster: Cluster, kured: Kured
) -> None:
    release = cluster.new_release()
    cluster.set_board(soak="1m")
    try:
        cluster.install("n1", toys.kernel(release))
        try_change(kured, "n1")
        cluster.wait("the soak of n1 runs", lambda: cluster.said("n1").get("boot"))
        with frozen(cluster, "n1"):
            cluster.install("n2", toys.kernel(release))
            cluster.wait(
                "n2 names the silent node",
                lambda: waits_because(cluster, "n2", "n1 is not reporting"),
                timeout=420,
            )
            assert cluster.nodes["n2"].ask("fleet")[1].startswith("WAITING: n1 is not reporting")
            cluster.reboot("n2")  # by somebody who does not ask
            assert release not in cluster.booted["n2"]
        cluster.wait("n1 confirms", lambda: cluster.has_proven("n1", release), timeout=420)
    finally:
        cluster.set_board(soak="0")
    try_change(kured, "n2")
    assert cluster.booted["n2"][-1] == release


def test_volumes_that_have_never_mounted_do_not_block_soak(cluster: Cluster, kured: Kured) -> None:
    release, applications = cluster.new_release(), ("database", "queue")
    cluster.set_board(soak="1m")
    try:
        cluster.install("n1", toys.kernel(release))
        try_change(kured, "n1")
        for name in applications:
            add_pod_whose_volume_does_not_mount(cluster, name, "n1")
        cluster.install("n2", toys.kernel(release))
        cluster.wait("n1 confirms", lambda: cluster.has_proven("n1", release), timeout=420)
    finally:
        cluster.set_board(soak="0")
        for name in applications:
            delete_pod(cluster, name)
    try_change(kured, "n2")
    assert cluster.booted["n1"] == cluster.booted["n2"] == [release]
