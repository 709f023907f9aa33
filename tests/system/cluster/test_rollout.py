"""Updates on a real cluster, with drains, kured's commands, the board and kubectl."""

import json
import re
import time

import pytest

from tests.system import toys
from tests.system.cluster import faults
from tests.system.cluster.reboots import Kured
from tests.system.cluster.running import QUICK, TRYING, Cluster, is_ready
from trialboot.core.daemon_paths import MANAGER

ON_TRIAL = ("Unknown", "TrialRunning")
IN_VAIN = 3
"""What «trialboot may-reboot» answers where a reboot would boot the known-good."""
PATIENT = f"{QUICK}check_seconds = 120\n"
"""For a node whose verdict a check of the operator's holds back."""
IMPATIENT = f"{QUICK}deadline_seconds = 110\n"
LABELS = ",".join(f"trialboot.io/{name}" for name in ("phase", "known-good", "waiting"))


def labels(cluster: Cluster, name: str) -> list[str]:
    """Return the values that `kubectl get nodes -L` shows for a node, after its five columns."""
    return cluster.type(f"kubectl get nodes --no-headers -L {LABELS} {name}").split()[5:]


def show(cluster: Cluster, line: str = "kubectl trialboot status") -> str:
    """Run a command on the administrator's machine; print and return its output."""
    said = cluster.type(line)
    print(said, flush=True)
    return said


def row(status: str, name: str) -> str:
    """Return a node's row of the plugin's status, without its name and with single spaces."""
    (found,) = re.findall(rf"(?m)^  {name} +(.*)$", status)
    return " ".join(found.split())


def waits_for_n1(cluster: Cluster, name: str) -> bool:
    """Tell whether a node's reboot would be in vain, and it says that this is for n1's sake."""
    code, said = cluster.nodes[name].ask("may-reboot")
    return code == IN_VAIN and "n1" in said


def check_closed_window_holds_no_turn(cluster: Cluster, kured: Kured) -> None:
    for name in TRYING:
        kured.wait_for_sentinel(name)
    kured.start(*TRYING)
    cluster.wait("kured has polled", lambda: all(kured.wanted[name] for name in TRYING))
    assert [cluster.said(name).get("is") == "trying" for name in TRYING] == [False] * 3
    assert [cluster.nodes[name].ask("may-reboot", "--no-reserve")[0] for name in TRYING] == [0] * 3


def check_n2_waits_for_trial_of_n1(cluster: Cluster, release: str) -> None:
    status, old = show(cluster), cluster.known_good("n2")
    assert row(status, "n1").startswith("trying ")
    assert row(status, "n2").startswith(f"waiting {old} {release} n1 tries it first")
    assert cluster.nodes["n2"].ask("fleet")[1].startswith("WAITING: n1 tries it first")
    assert waits_for_n1(cluster, "n2")
    assert labels(cluster, "n2") == ["armed", old, release]


def check_trial_tried_everything(cluster: Cluster, name: str, since: float) -> None:
    node = cluster.nodes[name]
    verdict = node.state()["verdict"]
    assert (verdict["undecided"], verdict["checks"]["proof"]) == ({}, "pass")
    # Not --boot: in a container, journald may record the boot id of the host.
    log = node.machine.run(("journalctl", f"--since=@{since:.0f}", "--unit=trialboot-reach@*"))
    assert "Finished trialboot-reach@" in log
    assert "Failed" not in log


@pytest.mark.long
def test_control_plane_nodes_reboot_one_at_a_time_once_window_opens(
    cluster: Cluster, kured: Kured
) -> None:
    """n1 has all DNS pods. Neither kured's lock nor the gate keeps the other two apart."""
    release, since = cluster.new_release(), time.time()

    def is_back(name: str) -> bool:
        return (
            cluster.known_good(name) == release and cluster.condition(name, "Ready")[0] == "True"
        )

    def all_are_back() -> bool:
        away = [name for name in kured.rebooted if not is_back(name)]
        assert len(away) <= 1, cluster.evidence()
        return all(map(is_back, TRYING)) and not kured.lock

    cluster.place_dns("n1")
    with cluster.control_plane_role(*TRYING):
        for name in ("n2", "n3"):
            cluster.configure(name, QUICK)
        cluster.install_on(TRYING, toys.kernel(release))
        cluster.wait_until_armed(TRYING, release)
        check_closed_window_holds_no_turn(cluster, kured)
        cluster.server.kubectl("rollout", "status", "--namespace=kube-system", "deploy/coredns")

        kured.reboot("n1")
        assert "dns" in cluster.broken_for_pods("n2")
        cluster.wait("the trial runs", lambda: cluster.condition("n1") == ON_TRIAL)
        check_n2_waits_for_trial_of_n1(cluster, release)

        cluster.set_board(gate="open")
        kured.concurrency = len(TRYING)
        kured.open_window(*TRYING)
        cluster.wait("all are back", all_are_back, timeout=900)

    assert [cluster.booted[name] for name in TRYING] == [[release]] * 3
    assert cluster.seconds_between(f"n1: {release} starts", "n1 takes pods") <= 120
    assert "n1" not in kured.uncordoned, "the init container has left the cordon to kured"
    check_trial_tried_everything(cluster, kured.rebooted[-1], since)
    cluster.wait("n1 is proven", lambda: cluster.has_proven("n1", release))
    cluster.wait("n1 is labelled", lambda: labels(cluster, "n1") == ["steady", release])
    assert cluster.broken_for_pods("n1") == set()


@pytest.mark.long
def test_good_update_rolls_out_to_all_nodes_one_at_a_time(cluster: Cluster, kured: Kured) -> None:
    release, old = cluster.new_release(), cluster.known_good("n2")
    for name in TRYING:
        cluster.backdate_successes(name)
        cluster.configure(name, PATIENT)
        cluster.install(name, toys.kernel(release))
    cluster.set_board(soak="30m")

    def soaks() -> bool:
        cluster.nodes["n1"].ask("fleet")  # instead of waiting for its next poll
        return bool(cluster.said("n1").get("boot"))

    try:
        with cluster.nodes["n1"].held():
            kured.reboot("n1")
            cluster.wait("the trial runs", lambda: cluster.condition("n1") == ON_TRIAL)
            show(cluster)
            cluster.reboot("n2")  # by somebody who does not ask
        kured.wait_until_unlocked()
        cluster.wait("the soak of n1 runs", soaks)
        assert re.search(r"^waiting .* n1 .*; not before .*\(in 30m\)", row(show(cluster), "n3"))
        show(cluster, "kubectl trialboot pause")
        assert "rollout is paused" in cluster.nodes["n3"].ask("fleet")[1]
        show(cluster, "kubectl trialboot resume")
    finally:
        cluster.set_board(soak="0")
    cluster.nodes["n1"].ask("fleet")
    for name in ("n2", "n3"):
        kured.reboot(name)
        kured.wait_until_unlocked()
        cluster.nodes[name].ask("fleet")
        show(cluster)
    assert [cluster.booted[name] for name in TRYING] == [[release], [old, release], [release]]
    assert {cluster.known_good(name) for name in TRYING} == {release}


@pytest.mark.long
def test_node_stays_cordoned_after_trial_if_disruption_budget_blocks_drain(
    cluster: Cluster, kured: Kured
) -> None:
    image = cluster.get("/api/v1/namespaces/default/pods/steady")["spec"]["containers"][0]["image"]
    spec = json.dumps({"spec": {"nodeName": "n3", "terminationGracePeriodSeconds": 1}})
    options = f"--image={image} --overrides='{spec}'"
    for pod in ("evictable", "protected"):
        cluster.type(f"kubectl run {pod} {options} --command -- busybox sleep 9999")
    cluster.type("kubectl create pdb protected --selector=run=protected --min-available=1")
    cluster.install("n3", toys.kernel(cluster.new_release()))
    cluster.configure("n3", PATIENT)
    kured.wait_for_sentinel("n3")
    cluster.wait("the pods are ready", lambda: all(map(is_ready, cluster.pods("n3"))))
    drain = "kubectl drain --ignore-daemonsets --force n3"
    with cluster.nodes["n3"].held():
        cluster.reboot("n3")
        cluster.wait("the trial runs", lambda: cluster.condition("n3") == ON_TRIAL)
        assert cluster.is_cordoned("n3")
        assert "disruption budget" in cluster.type(f"! {drain} --timeout=8s 2>&1")
    cluster.wait("it is proven", lambda: cluster.condition("n3")[0] == "True")
    cluster.wait("it has told so", lambda: cluster.has_told_the_cluster("n3"))
    assert cluster.is_cordoned("n3")
    cluster.type(f"kubectl delete pdb protected && {drain}")
    cluster.wait(
        "the cordon is handed over",
        lambda: (
            "trialboot.io/cordoned" not in cluster.node_object("n3")["metadata"]["annotations"]
        ),
    )
    assert cluster.is_cordoned("n3")
    cluster.uncordon("n3")


@pytest.mark.long
def test_bad_update_fails_on_one_node_and_stays_blocked_on_others(
    cluster: Cluster, kured: Kured
) -> None:
    bad, second = cluster.new_release(), cluster.nodes["n2"]
    old = {name: cluster.known_good(name) for name in ("n1", "n2")}
    for name in TRYING:
        cluster.configure(name, IMPATIENT if name == "n1" else QUICK)
        cluster.install(name, faults.kernel_with(faults.NO_CONTAINER_STARTS, bad))
    kured.reboot("n1")
    cluster.wait("n1 went back", lambda: cluster.booted["n1"] == [bad, old["n1"]], timeout=300)
    show(cluster)
    kured.wait_until_unlocked()
    cluster.configure("n1", QUICK)
    cluster.wait("the board has it", lambda: cluster.said("n1").get("is") == "worse")
    assert show(cluster).startswith(f"STOPPED: kernel {bad} has failed on n1; 2 nodes will not")
    assert "TrialFailed" in show(cluster, "kubectl trialboot why n1")
    show(cluster, f"kubectl get nodes -L {LABELS}")
    assert labels(cluster, "n1") == ["recovered", old["n1"]]

    cluster.install("n1", toys.kernel(cluster.new_release()))
    kured.reboot("n1")
    cluster.wait("n1 tries another", lambda: cluster.said("n1").get("is") == "trying")
    cluster.reboot("n2")
    assert second.booted.release == old["n2"]
    kured.wait_until_unlocked()
    cluster.wait("n2 is sound", lambda: cluster.outcome("n2") == "sound")
    cluster.wait("n2 remembers", lambda: waits_for_n1(cluster, "n2"))

    show(cluster, "kubectl trialboot retry n1 --yes")
    # Instead of waiting for its next verification:
    cluster.nodes["n1"].machine.run(("busctl", "call", *MANAGER, "LookAtNode"))
    cluster.wait("n1 forgives it", lambda: not cluster.nodes["n1"].state()["condemned"])
    cluster.nodes["n1"].ask("fleet")
    assert row(show(cluster), "n3").startswith("cleared ")
    # n2 and n3 still wait with the bad kernel.
    show(cluster, f"kubectl trialboot recall {bad} --yes")
    assert second.ask("fleet")[1].startswith("BLOCKED: the operator has recalled")
