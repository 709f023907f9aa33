"""Updates on a real cluster, with drains, kured's commands and the board."""

import pytest

from tests.system import toys
from tests.system.cluster import faults
from tests.system.cluster.running import TRYING, Cluster

ON_TRIAL = ("Unknown", "TrialRunning")
IN_VAIN = 3
"""What «trialboot may-reboot» answers where a reboot would boot the known-good."""
PATIENT = "[verify]\ncheck_seconds = 120\n"
"""For a node whose verdict a check of the operator's holds back."""


def waits_for_n1(cluster: Cluster, name: str) -> bool:
    """Tell whether a node's reboot would be in vain, and it says that this is for n1's sake."""
    code, said = cluster.nodes[name].ask("may-reboot")
    return code == IN_VAIN and "n1" in said


def is_proven(entry: dict, release: str) -> bool:
    """Tell whether a node's entry has a success of this kernel. An older failure comes first."""
    reports = (entry, *entry.get("earlier", ()))
    return any(one.get("is") == "sound" and release in one["parts"][0] for one in reports)


def test_good_update_is_tried_by_one_node_while_the_next_waits(cluster: Cluster) -> None:
    release, first = cluster.new_release(), cluster.nodes["n1"]
    cluster.install("n1", toys.kernel(release))
    cluster.reboot_by_kured("n1")
    cluster.wait("the trial runs", lambda: cluster.condition("n1") == ON_TRIAL)
    cluster.install("n2", toys.kernel(release))
    cluster.wait("n2 waits", lambda: waits_for_n1(cluster, "n2"))
    cluster.wait("n1 is proven", lambda: is_proven(cluster.said("n1"), release))

    assert cluster.booted["n1"] == [release]
    state = first.state()
    assert state["known_good"]["release"] == release
    assert state["verdict"]["undecided"] == {}
    assert state["verdict"]["checks"]["proof"] == "pass"
    log = first.machine.run(("journalctl", "--boot", "--unit=trialboot-reach@*"))
    assert "Finished trialboot-reach@" in log
    assert "Failed" not in log
    assert cluster.is_cordoned("n1")
    cluster.start_kured("n1")
    assert cluster.broken_for_pods("n1") == set()


@pytest.mark.long
def test_good_update_goes_over_all_nodes_in_turn(cluster: Cluster) -> None:
    release, old = cluster.new_release(), cluster.nodes["n2"].state()["known_good"]["release"]
    for name in TRYING:
        cluster.install(name, toys.kernel(release))
    cluster.configure("n1", PATIENT)
    with cluster.nodes["n1"].held():
        cluster.reboot_by_kured("n1")
        cluster.wait("the trial runs", lambda: cluster.condition("n1") == ON_TRIAL)
        cluster.reboot("n2")  # by somebody who does not ask
    cluster.start_kured("n1")
    for name in ("n2", "n3"):
        cluster.reboot_by_kured(name)
        cluster.start_kured(name)
    assert [cluster.booted[name] for name in TRYING] == [[release], [old, release], [release]]
    assert {cluster.nodes[name].state()["known_good"]["release"] for name in TRYING} == {release}


@pytest.mark.long
def test_node_that_is_drained_during_its_trial_stays_cordoned(cluster: Cluster) -> None:
    cluster.server.kubectl("rollout", "restart", "deployment/web")  # earlier drains have moved it
    cluster.server.kubectl("rollout", "status", "deployment/web")
    assert any(pod["metadata"]["name"].startswith("web-") for pod in cluster.pods("n3"))
    cluster.install("n3", toys.kernel(cluster.new_release()))
    cluster.configure("n3", PATIENT)
    cluster.wait_for_sentinel("n3")
    with cluster.nodes["n3"].held():
        cluster.reboot("n3")
        cluster.wait("the trial runs", lambda: cluster.condition("n3") == ON_TRIAL)
        assert cluster.is_cordoned("n3")
        cluster.drain("n3")
    cluster.wait("it is proven", lambda: cluster.condition("n3")[0] == "True")
    cluster.wait("it has told so", lambda: cluster.has_told_the_cluster("n3"))
    assert cluster.is_cordoned("n3")
    cluster.uncordon("n3")


@pytest.mark.long
def test_bad_update_takes_one_node_and_the_others_remember(cluster: Cluster) -> None:
    bad, second = cluster.new_release(), cluster.nodes["n2"]
    old = {name: cluster.nodes[name].state()["known_good"]["release"] for name in ("n1", "n2")}
    for name in ("n1", "n2"):
        cluster.install(name, faults.kernel_with(faults.NO_CONTAINER_STARTS, bad))
    cluster.reboot_by_kured("n1")
    cluster.wait("n1 went back", lambda: cluster.booted["n1"] == [bad, old["n1"]], timeout=300)
    cluster.start_kured("n1")
    cluster.wait("the board has it", lambda: cluster.said("n1").get("is") == "worse")

    cluster.install("n1", toys.kernel(cluster.new_release()))
    cluster.reboot_by_kured("n1")
    cluster.wait("n1 tries another", lambda: cluster.said("n1").get("is") == "trying")
    cluster.reboot("n2")
    assert second.booted.release == old["n2"]
    cluster.start_kured("n1")
    cluster.wait("n2 is sound", lambda: cluster.outcome("n2") == "sound")
    cluster.wait("n2 remembers", lambda: waits_for_n1(cluster, "n2"))
