"""Rollouts with drains and a soak, on nodes that have applications."""

import time
from collections.abc import Iterator
from functools import partial

import pytest

from tests.system import toys
from tests.system.cluster import faults
from tests.system.cluster.applications import DEPLOYMENTS, deployment
from tests.system.cluster.reboots import Kured
from tests.system.cluster.running import QUICK, TRYING, Cluster, is_ready
from tests.system.cluster.silence import frozen, waits_because
from trialboot.core.checks.application_health import START_SECONDS

pytestmark = pytest.mark.long

APPLICATIONS = ("mail", "search", "shop")
SOAK_SECONDS = 60


@pytest.fixture(scope="module")
def applications(started: Cluster) -> Iterator[None]:
    """Applications that each node has learned as its usual work."""
    for name in APPLICATIONS:
        status, answer = started.server.ask("POST", DEPLOYMENTS, deployment(name))
        assert status == 201, answer
    started.wait("all pods are ready", started.all_pods_are_ready)
    # Each verification learns anew, and leaves younger pods out.
    started.sleep(START_SECONDS)
    started.wait_until_settled()
    yield
    started.server.kubectl("delete", "deployments", *APPLICATIONS)


@pytest.fixture(autouse=True)
def short_soak(cluster: Cluster) -> None:
    cluster.set_board(soak=f"{SOAK_SECONDS}s")
    for name in TRYING:
        cluster.configure(name, QUICK)


def list_failing(cluster: Cluster, node: str) -> set[str]:
    return {pod["metadata"]["labels"]["app"] for pod in cluster.pods(node) if not is_ready(pod)}


@pytest.mark.usefixtures("applications")
def test_bad_release_during_soak_causes_no_reboot(cluster: Cluster, kured: Kured) -> None:
    """The broken pods are the first applications that the drained canary gets."""
    release, broken = cluster.new_release(), {"search", "shop"}
    cluster.install_on(TRYING, toys.kernel(release))
    cluster.wait_until_armed(TRYING, release)
    kured.reboot("n1")
    kured.wait_until_unlocked()
    for name in broken:
        cluster.patch(f"{DEPLOYMENTS}/{name}", deployment(name, works_if="false"))
    # A soak that has failed is rolled back after twice its time.
    rollback_overdue = time.monotonic() + 4 * SOAK_SECONDS
    try:
        kured.open_window(*TRYING)
        cluster.wait("all run it", lambda: cluster.all_run(release), timeout=1200)
        cluster.sleep(rollback_overdue - time.monotonic())
        # A pod that keeps crashing is Ready for a moment at each restart.
        cluster.wait("both still fail on n1", lambda: list_failing(cluster, "n1") == broken)
    finally:
        for name in broken:
            cluster.patch(f"{DEPLOYMENTS}/{name}", deployment(name))
    assert cluster.all_run(release)
    assert [cluster.booted[name] for name in TRYING] == [[release]] * 3


@pytest.mark.usefixtures("applications")
def test_budget_bounds_a_bad_kernel_and_the_next_one_arrives(
    cluster: Cluster, kured: Kured
) -> None:
    """The first node freezes for a while, and no application runs under the bad kernel."""
    bad, old = cluster.new_release(), cluster.known_good("n1")
    cluster.install_on(TRYING, faults.kernel_with(faults.APPLICATIONS_FAIL, bad))
    cluster.wait_until_armed(TRYING, bad)
    kured.reboot("n1")
    cluster.wait("the soak of n1 runs", lambda: cluster.said("n1").get("boot"), timeout=600)
    with frozen(cluster, "n1"):
        for name in ("n2", "n3"):
            holds = partial(waits_because, cluster, name, "n1 is not reporting")
            cluster.wait(f"{name} names the silent node", holds, timeout=420)
        status = cluster.type("kubectl trialboot status")
        print(status)
        assert "1 of 2 in use" in status

    kured.open_window(*TRYING)
    cluster.wait("n1 has gone back", lambda: cluster.booted["n1"] == [bad, old], timeout=1200)
    cluster.wait("n1 is sound", lambda: cluster.outcome("n1") == "sound")
    why = cluster.nodes["n1"].ask("why")[1]
    print(why, cluster.nodes["n1"].ask("status")[1], cluster.type("kubectl trialboot status"))
    assert "default/mail" in why
    cluster.wait(
        "all are back",
        lambda: not kured.lock and all(cluster.booted[name][-1:] != [bad] for name in TRYING),
        timeout=900,
    )

    good = cluster.new_release()
    cluster.install_on(TRYING, toys.kernel(good))
    cluster.wait("all run the good kernel", lambda: cluster.all_run(good), timeout=1800)
    # The second drain sends n1 the pods that fail. If n1 reports them before that node's shutdown
    # asks the board, the bad kernel stays on n1 alone.
    assert [good] in (cluster.booted["n2"], cluster.booted["n3"])
