"""A kernel breaks an application, whose disruption budget then blocks the rollback's drain."""

import re
from collections.abc import Iterator

import pytest

from tests.fakes import kured as values
from tests.system import toys
from tests.system.cluster import faults
from tests.system.cluster.applications import DEPLOYMENTS, deployment
from tests.system.cluster.controlplane import requests_of_trialboot
from tests.system.cluster.reboots import Kured
from tests.system.cluster.running import QUICK, Cluster
from trialboot.core.checks.application_health import START_SECONDS
from trialboot.core.kubernetes.drain_blockers import DRAIN_PATIENCE, LOOK_SOON

pytestmark = pytest.mark.long

BUDGETS = "/apis/policy/v1/namespaces/default/poddisruptionbudgets"
NAMED = "the disruption budget keep-ledger protects default/ledger-"


@pytest.fixture
def ledger(cluster: Cluster) -> Iterator[None]:
    """One replica on n1. Its budget lets a healthy pod go, but not a broken one."""
    spec = {"maxUnavailable": 1, "selector": {"matchLabels": {"app": "ledger"}}}
    for path, body in (
        (DEPLOYMENTS, deployment("ledger", nodes=["n1"])),
        (BUDGETS, {"metadata": {"name": "keep-ledger"}, "spec": spec}),
    ):
        status, answer = cluster.server.ask("POST", path, body)
        assert status == 201, answer
    cluster.wait("all pods are ready", cluster.all_pods_are_ready)
    cluster.sleep(START_SECONDS)
    cluster.wait_until_settled()
    yield
    cluster.server.kubectl("delete", "deployment/ledger", "pdb/keep-ledger")


def list_untouched_pods(cluster: Cluster) -> list[str]:
    every = (pod["metadata"] for pod in cluster.pods("n1"))
    ours = (pod for pod in every if pod["name"].startswith("ledger-"))
    return [pod["uid"] for pod in ours if "deletionTimestamp" not in pod]


def update_to_a_good_kernel(cluster: Cluster, kured: Kured) -> None:
    """Leave no second trial behind for the next test."""
    good = cluster.new_release()
    cluster.set_board(soak="0")
    cluster.install_on(["n1"], toys.kernel(good))
    cluster.wait_until_armed(["n1"], good)
    kured.reboot("n1")
    cluster.wait("n1 keeps the good kernel", lambda: cluster.known_good("n1") == good)
    kured.wait_until_unlocked()


@pytest.mark.usefixtures("ledger")
def test_budget_is_named_and_its_command_lets_the_rollback_finish(
    cluster: Cluster, kured: Kured
) -> None:
    bad, old, node = cluster.new_release(), cluster.known_good("n1"), cluster.nodes["n1"]
    cluster.set_board(soak="60s")
    cluster.configure("n1", QUICK)
    kured.drain_timeout = f"{DRAIN_PATIENCE + 2 * LOOK_SOON:.0f}s"
    cluster.install_on(["n1"], faults.kernel_with(faults.APPLICATIONS_FAIL, bad))
    cluster.wait_until_armed(["n1"], bad)
    kured.reboot("n1")
    cluster.wait("n1 wants to roll back", lambda: node.state().get("wants_reboot"), timeout=900)
    (crashed,) = list_untouched_pods(cluster)

    # Nobody asks the node meanwhile: it has to notice the drain by itself.
    kured.open_window("n1")
    cluster.wait("kured has given the drain up", lambda: kured.given_up, timeout=1200)
    kured.wait_until_unlocked()
    assert (kured.given_up, list_untouched_pods(cluster)) == (["n1"], [crashed])
    assert node.machine.try_run(values.sentinel())[0] == 1
    plugin, status = cluster.type("kubectl trialboot status"), node.ask("status")[1]
    events = cluster.server.kubectl("get", "events", "--field-selector=reason=DrainBlocked")
    print(plugin, status, events)
    for text in (plugin, status, events):
        assert NAMED in " ".join(text.split())
    requests = requests_of_trialboot(cluster.folder, "n1")
    sent = {(each.get("objectRef", {}).get("resource"), each["verb"]) for each in requests}
    assert ("poddisruptionbudgets", "list") in sent
    assert {verb for resource, verb in sent if resource == "pods"} <= {"get", "list", "watch"}

    (command,) = re.findall(r"(?m)^Run: (.+)$", plugin)
    cluster.type(command)
    cluster.wait("n1 has gone back", lambda: cluster.booted["n1"] == [bad, old], timeout=600)
    kured.window.clear()
    cluster.wait("the application works", cluster.all_pods_are_ready, timeout=600)
    assert NAMED not in cluster.type("kubectl trialboot status")
    update_to_a_good_kernel(cluster, kured)
