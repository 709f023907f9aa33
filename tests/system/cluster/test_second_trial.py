"""Trials that end inconclusively. kured reboots, and nobody types a command."""

import pytest

from tests.system import toys
from tests.system.cluster import faults
from tests.system.cluster.reboots import Kured
from tests.system.cluster.running import QUICK, TRYING, Cluster

pytestmark = pytest.mark.long

PAUSE_SECONDS = 60


@pytest.fixture(autouse=True)
def short_pause(cluster: Cluster) -> None:
    for name in TRYING:
        cluster.configure(name, f"{QUICK}[boot]\nsecond_trial_pause_seconds = {PAUSE_SECONDS}\n")


def test_good_update_reaches_all_nodes_after_passing_fault(cluster: Cluster, kured: Kured) -> None:
    release, old = cluster.new_release(), cluster.known_good("n1")
    cluster.install("n1", faults.kernel_with(faults.once(faults.KUBELET_EXITS), release))
    cluster.install_on(("n2", "n3"), toys.kernel(release))
    cluster.wait_until_armed(TRYING, release)
    kured.reboot("n1")
    kured.open_window(*TRYING)
    cluster.wait("all run it", lambda: cluster.all_run(release), timeout=1200)
    assert cluster.booted["n1"] == [release, old, release]
    assert cluster.booted["n2"] == cluster.booted["n3"] == [release]


def test_bad_update_stays_stopped_after_second_inconclusive_failure(
    cluster: Cluster, kured: Kured
) -> None:
    release, old = cluster.new_release(), cluster.known_good("n1")
    cluster.install_on(TRYING, faults.kernel_with(faults.KUBELET_EXITS, release))
    cluster.wait_until_armed(TRYING, release)
    kured.reboot("n1")
    kured.open_window(*TRYING)
    cluster.wait("the second trial begins", lambda: len(kured.rebooted) > 1, timeout=900)
    kured.wait_until_unlocked()
    cluster.sleep(1.5 * PAUSE_SECONDS)
    assert [cluster.booted[name] for name in TRYING] == [[release, old] * 2, [], []]
    assert not any(map(cluster.is_cordoned, TRYING))
    assert cluster.type("kubectl trialboot status").startswith(f"STOPPED: kernel {release} ")
