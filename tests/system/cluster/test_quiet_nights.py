"""The real unattended-upgrades brings runc to a cluster on which no pod starts by itself.

Only the reboots that the first nodes ask for test it. The second story goes on from the first.
"""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.system.cluster import debian_updates as updates
from tests.system.cluster import faults
from tests.system.cluster.applications import DEPLOYMENTS, deployment
from tests.system.cluster.prometheus import Prometheus
from tests.system.cluster.reboots import Kured
from tests.system.cluster.running import QUICK, TRYING, Cluster
from tests.system.cluster.upgrade_nights import (
    ALL,
    FIRST,
    ask_plugin,
    begin_night,
    begin_night_in_order,
    learn_applications,
    read_version,
    upgrading_cluster,
    wait_for_update,
    wait_until_night_ends,
    wait_until_plugin_says,
    wait_until_turns_end,
)

pytestmark = pytest.mark.long

BAD_RUNC = "1.2.0"


@pytest.fixture(scope="module")
def cluster(package: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    with upgrading_cluster(package, tmp_path_factory.mktemp("quiet")) as made:
        status, answer = made.server.ask("POST", DEPLOYMENTS, deployment("mail", works_if="true"))
        assert status == 201, answer
        learn_applications(made)
        made.set_board(soak="90s")
        for name in ALL:
            made.configure(name, f"{QUICK}deadline_seconds = 130\n")
        yield made


@pytest.fixture
def prometheus(cluster: Cluster) -> Prometheus:
    return Prometheus(cluster.server)


def test_good_runc_costs_two_reboots_and_reaches_all_nodes(cluster: Cluster, kured: Kured) -> None:
    kured.open_window(*TRYING)
    begin_night_in_order(cluster, *updates.HARMLESS)
    wait_for_update(cluster, "runc", ALL)
    wait_until_turns_end(cluster)
    kured.wait_until_unlocked()
    assert kured.rebooted == ["n1", "n2"]
    assert "failed" not in ask_plugin(cluster)


def test_runc_that_starts_no_pod_stays_on_the_first_node(cluster: Cluster, kured: Kured) -> None:
    kured.open_window(*TRYING)
    for node in cluster.nodes.values():
        updates.offer_toy(node, faults.runc_that_starts_no_pod(), BAD_RUNC)
    begin_night(cluster)
    status = wait_until_plugin_says(cluster, rf"failed +on {FIRST}: ")
    wait_until_night_ends(cluster)
    assert f"runc@{BAD_RUNC}" in status
    assert [x for x in ALL if read_version(cluster, x, "runc") == BAD_RUNC] == [FIRST]
    assert (kured.rebooted, cluster.is_cordoned(FIRST)) == ([FIRST], True)
