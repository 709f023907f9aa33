"""The real unattended-upgrades brings a good runtime and two bad ones, whose faults hit new pods.

The stories share a cluster, and each goes on from the one before.
"""

import time
from collections.abc import Iterator
from contextlib import contextmanager
from itertools import cycle
from pathlib import Path

import pytest

from tests.system.cluster import debian_updates as updates
from tests.system.cluster import faults
from tests.system.cluster.applications import DEPLOYMENTS, deployment
from tests.system.cluster.running import Cluster, is_ready
from tests.system.cluster.upgrade_nights import (
    ALL,
    BUDGET,
    FIRST,
    OTHERS,
    PATIENCE,
    ask_plugin,
    begin_night,
    find_command,
    having,
    in_turn,
    read_version,
    run_on,
    upgrading_cluster,
    verify_now,
    wait_for_update,
    wait_until_in_service,
    wait_until_night_ends,
    wait_until_plugin_says,
    wait_until_turns_end,
)
from trialboot.core.checks.application_health import START_SECONDS

pytestmark = pytest.mark.long

APPLICATIONS = {"mail": "true", "search": '[ "`ulimit -n`" -gt 1024 ]'}
"""What each needs to start. containerd 2 leaves its containers only 1,024 open files."""
LONGER_SOAK = 90
"""Seconds. A new pod counts as failing after half of that."""
POD_LIFE = 40
"""Seconds after which a pod of these applications is replaced, if it works."""
BAD_RUNC = "1.2.0"


@pytest.fixture(scope="module")
def cluster(package: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    with upgrading_cluster(package, tmp_path_factory.mktemp("runtimes")) as made:
        for name, need in APPLICATIONS.items():
            wanted = deployment(name, works_if=need, nodes=ALL)
            status, answer = made.server.ask("POST", DEPLOYMENTS, wanted)
            assert status == 201, answer
        made.note("the applications are deployed")
        yield made


@pytest.fixture(scope="module")
def known_applications(cluster: Cluster) -> None:
    """Let each node learn that the applications work. It leaves younger pods out."""
    deployed = next(at for at, what in cluster.seen if what == "the applications are deployed")
    cluster.wait("all pods are ready", cluster.all_pods_are_ready)
    cluster.sleep(START_SECONDS - (cluster.seen[-1][0] - deployed))
    cluster.wait_until_settled()
    cluster.set_board(soak=f"{LONGER_SOAK}s")


@contextmanager
def pods_start_now_and_then(cluster: Cluster) -> Iterator[None]:
    """Delete the working pods of the applications on one node after another."""
    names, due = cycle(ALL), 0.0

    def replace_pods() -> None:
        nonlocal due
        if time.monotonic() >= due:
            due = time.monotonic() + POD_LIFE / len(ALL)
            for pod in filter(is_ready, cluster.pods(next(names))):
                if (name := pod["metadata"]["name"]).partition("-")[0] in APPLICATIONS:
                    cluster.server.ask("DELETE", f"/api/v1/namespaces/default/pods/{name}")

    cluster.each_second.append(replace_pods)
    try:
        yield
    finally:
        cluster.each_second.remove(replace_pods)


def downgrade_first_node(cluster: Cluster, command: str) -> None:
    """Type a downgrade, and wait until all pods work again."""
    run_on(cluster, FIRST, command)
    cluster.wait("all pods are ready", cluster.all_pods_are_ready, timeout=PATIENCE)
    verify_now(cluster, FIRST)
    wait_until_in_service(cluster, ALL)


def test_healthy_upgrade_reaches_all_nodes_unaided(cluster: Cluster) -> None:
    turns, cordoned = set[frozenset[str]](), set[str]()

    def watch() -> None:
        turns.add(frozenset(in_turn(cluster)))
        cordoned.update(filter(cluster.is_cordoned, ALL))

    cluster.each_second.append(watch)
    try:
        begin_night(cluster, *updates.HARMLESS)
        for package in updates.HARMLESS:
            wait_for_update(cluster, package, ALL)
        wait_until_turns_end(cluster)
    finally:
        cluster.each_second.remove(watch)
    assert [names for names in turns if FIRST in names] == [{FIRST}]
    assert (max(map(len, turns)), cordoned) == (BUDGET, set())


@pytest.mark.usefixtures("known_applications")
def test_containerd_that_crashes_an_application_stays_on_the_first_node(cluster: Cluster) -> None:
    """It needs the good runc of the story before: Debian 12's raises the limit again."""
    good = read_version(cluster, FIRST, updates.CONTAINERD)
    with pods_start_now_and_then(cluster):
        begin_night(cluster, updates.CONTAINERD)
        wait_until_night_ends(cluster)
        assert having(cluster, updates.CONTAINERD) == {FIRST}
        status = wait_until_plugin_says(cluster, rf"failed +on {FIRST}: .*default/search")
    assert status.startswith("STOPPED: containerd@2.")
    assert "default/mail" not in status
    assert f"Applications fail on {FIRST}. Begin there with: trialboot why" in status
    assert "default/search" in run_on(cluster, FIRST, "trialboot why || true")

    downgrade_first_node(cluster, f"apt-get install --allow-downgrades containerd={good}")
    wait_until_turns_end(cluster)
    wait_until_plugin_says(cluster, rf"\ASTOPPED: containerd@2\S+ failed on {FIRST}\n")


@pytest.mark.usefixtures("known_applications")
def test_runc_that_starts_no_pod_stays_on_the_first_node(cluster: Cluster) -> None:
    for node in cluster.nodes.values():
        updates.offer_toy(node, faults.runc_that_starts_no_pod(), BAD_RUNC)
    with pods_start_now_and_then(cluster):
        begin_night(cluster)
        wait_until_night_ends(cluster)
        assert [x for x in ALL if read_version(cluster, x, "runc") == BAD_RUNC] == [FIRST]
        ask_plugin(cluster)
        cluster.wait(f"{FIRST} is cordoned", lambda: cluster.is_cordoned(FIRST), timeout=PATIENCE)
        status = wait_until_plugin_says(cluster, rf"failed +on {FIRST}: no pod starts")
    assert f"runc@{BAD_RUNC}" in status
    assert f"{', '.join(OTHERS)}: other updates go on" in status
    assert f"Repair {FIRST}. Begin there with: trialboot why" in status

    why = run_on(cluster, FIRST, "trialboot why || true")
    downgrade_first_node(cluster, find_command(why, "apt-get install"))
    assert f"runc@{BAD_RUNC}" in ask_plugin(cluster).partition("\n")[0]
