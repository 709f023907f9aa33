"""Boots that lead nowhere are judged within three minutes, with default settings.

The file has a cluster of its own, because one node keeps its broken runc. It prints the seconds
of each verdict, and the load of the machine.
"""

import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.system.cluster import faults, running
from tests.system.cluster.bundles import replay_kept_verdicts
from tests.system.cluster.running import Cluster
from tests.system.cluster.trials import Trial, arm, follow

pytestmark = pytest.mark.long

LIMIT_SECONDS = 180


@pytest.fixture(scope="module")
def own_cluster(package: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    with running.cluster(package, tmp_path_factory.mktemp("ends"), reboots_once=False) as made:
        made.wait_until_settled()
        yield made


@pytest.fixture(scope="module")
def mute_trial(own_cluster: Cluster) -> Trial:
    """n1 tries a kernel whose card cannot send, while n2 reboots after an upgrade of runc."""
    (trial,) = arm(own_cluster, {"n1": faults.UPLINK_MUTE})
    own_cluster.install("n2", faults.runc_that_starts_no_pod(spares_kube_proxy=False), "1.2.0")
    follow(own_cluster, [trial], meanwhile=lambda: own_cluster.reboot("n2"))
    own_cluster.wait("n2 is cordoned", lambda: own_cluster.is_cordoned("n2"))
    return trial


@pytest.fixture(scope="module")
def later_trials(own_cluster: Cluster) -> list[Trial]:
    trials = arm(own_cluster, {"n1": faults.SLOW_SWITCH_PORT, "n3": faults.NOT_READY})
    follow(own_cluster, trials)
    return trials


def seconds_until_worse(cluster: Cluster, name: str, release: str) -> float:
    seconds = cluster.seconds_between(f"{name}: {release} starts", f"{name}: its verdict is worse")
    print(f"{seconds:.0f} s from the boot to the verdict, at a load of {os.getloadavg()[1]:.1f}")
    return seconds


def test_card_that_cannot_send_is_rolled_back(own_cluster: Cluster, mute_trial: Trial) -> None:
    assert mute_trial.booted == [mute_trial.release, mute_trial.known_good]
    assert seconds_until_worse(own_cluster, "n1", mute_trial.release) < LIMIT_SECONDS
    assert mute_trial.reasons[0] == "gateway 10.0.2.2 does not answer on eth0, it did before"
    assert mute_trial.state["condemned"][-1]["in_doubt"]


@pytest.mark.usefixtures("mute_trial")
def test_runtime_that_starts_nothing_cordons_its_node(own_cluster: Cluster) -> None:
    node = own_cluster.nodes["n2"]
    assert seconds_until_worse(own_cluster, "n2", node.booted.release) < LIMIT_SECONDS
    assert node.state()["verdict"]["reasons"][0].startswith("the container runtime starts no pod")
    replay_kept_verdicts(node)


def test_port_that_forwards_late_is_no_fault(later_trials: list[Trial]) -> None:
    trial, _ = later_trials
    assert (trial.booted, trial.is_blessed) == ([trial.release], True), trial.why


def test_node_that_stays_unready_is_rolled_back(
    own_cluster: Cluster, later_trials: list[Trial]
) -> None:
    _, trial = later_trials
    assert trial.booted == [trial.release, trial.known_good]
    assert seconds_until_worse(own_cluster, "n3", trial.release) < LIMIT_SECONDS
    assert trial.reasons[0].startswith("the Node is not Ready")
