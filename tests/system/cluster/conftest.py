"""The one cluster that the tests of this folder share. Each test leaves its nodes in service."""

from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from tests.system.cluster import running
from tests.system.cluster.bundles import replay_kept_verdicts
from tests.system.cluster.prometheus import Prometheus
from tests.system.cluster.reboots import Kured
from tests.system.cluster.running import Cluster

_ORDER = {
    # They have clusters of their own, and two clusters must not run at once.
    Path(__file__).with_name("test_real_upgrades.py"): -1,
    Path(__file__).with_name("test_left_out_packages.py"): -1,
    Path(__file__).with_name("test_two_plays.py"): -1,
    Path(__file__).with_name("test_incoming_traffic.py"): -1,
    Path(__file__).with_name("test_upgrade_play.py"): -1,
    Path(__file__).with_name("test_upgrade_play_with_workers.py"): -2,
    Path(__file__).with_name("test_runtime_upgrades.py"): -1,
    Path(__file__).with_name("test_quiet_nights.py"): -1,
    Path(__file__).with_name("test_innocent_updates.py"): -1,
    Path(__file__).with_name("test_plain_routes.py"): -1,
    Path(__file__).with_name("test_dead_ends.py"): -1,
    # It adds an agent to the nodes' baselines.
    Path(__file__).with_name("test_cni_upgrade.py"): 1,
}


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Move the tests that must run first or last."""
    items.sort(key=lambda item: _ORDER.get(item.path, 0))


@pytest.fixture(scope="package")
def started(
    package: Path, tmp_path_factory: pytest.TempPathFactory, request: pytest.FixtureRequest
) -> Iterator[Cluster]:
    """The short tests begin with a trial. The long ones also ask for reboots without an update."""
    has_long = any(item.get_closest_marker("long") for item in request.session.items)
    with running.cluster(
        package, tmp_path_factory.mktemp("cluster"), reboots_once=has_long
    ) as made:
        made.wait_until_settled()
        yield made


@pytest.fixture(scope="package")
def prometheus(started: Cluster) -> Prometheus:
    return Prometheus(started.server)


@pytest.fixture
def cluster(started: Cluster) -> Iterator[Cluster]:
    """The cluster with default settings, all its pods ready, and nodes that take turns."""
    started.reset()
    yield started
    for node in started.nodes.values():
        replay_kept_verdicts(node)


@pytest.fixture
def kured(cluster: Cluster, prometheus: Prometheus) -> Iterator[Kured]:
    """The stand-in for kured, which runs on no node yet."""
    with closing(Kured(cluster, prometheus)) as made:
        yield made
