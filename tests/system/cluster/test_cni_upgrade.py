"""A kernel breaks the CNI's agent, and an upgrade of the agent lets the kernel arrive.

The operator installs the kernel and upgrades the agent. kured reboots, and nothing else is typed.
"""

from pathlib import Path

import pytest

from tests.system.cluster import faults, registry
from tests.system.cluster.images import AGENT_ERROR
from tests.system.cluster.reboots import Kured
from tests.system.cluster.running import QUICK, TRYING, Cluster

pytestmark = pytest.mark.long

AGENT = "--namespace=kube-system daemonset/router"
OFTEN = "repeat_seconds = 60\n"
"""A node sees the agent's new image in its next verification, by default after ten minutes."""
DEADLINE_SECONDS = 600


@pytest.fixture(autouse=True)
def agent(cluster: Cluster) -> None:
    """The agent's first version, which all nodes have learned."""
    cluster.server.kubectl("apply", "--filename", Path(__file__).with_name("cni-agent.yaml"))
    cluster.type(f"kubectl rollout status {AGENT}")
    cluster.configure("n1", f"[verify]\n{OFTEN}")
    for name in ("n2", "n3"):
        cluster.configure(name, QUICK + OFTEN)
    cluster.wait_until_settled()


def test_kernel_that_broke_cni_arrives_after_cni_upgrade(cluster: Cluster, kured: Kured) -> None:
    release, old = cluster.new_release(), cluster.known_good("n1")
    cluster.install_on(TRYING, faults.kernel_with(faults.OLD_AGENT_EXITS, release))
    cluster.wait_until_armed(TRYING, release)
    kured.reboot("n1")
    kured.open_window(*TRYING)
    cluster.wait("n1 has rolled back", lambda: cluster.booted["n1"] == [release, old], timeout=900)
    seconds = cluster.seconds_between(f"n1: {release} starts", "n1: its verdict is worse")
    print(f"{seconds:.0f} s from the boot to the verdict")
    kured.wait_until_unlocked()
    cluster.wait("the board has the failure", lambda: cluster.said("n1").get("is") == "worse")
    explanations = (
        cluster.nodes["n1"].ask("why")[1],
        cluster.type("kubectl get events --all-namespaces --field-selector=reason=TrialFailed"),
        cluster.type("kubectl trialboot why n1"),
    )
    print(*explanations, cluster.type("kubectl trialboot status"), sep="\n")
    assert [cluster.booted[name] for name in TRYING] == [[release, old], [], []]

    cluster.type(f"kubectl set image {AGENT} kube-router={registry.ADDRESS}/kube-router:2")
    # Less than the pause after which an inconclusive failure gets a second trial in any case.
    cluster.wait("a node tries it again", lambda: len(kured.rebooted) > 1, timeout=420)
    cluster.wait("all run it", lambda: cluster.all_run(release), timeout=1200)
    assert cluster.booted["n1"] == [release, old, release]
    assert cluster.booted["n2"] == cluster.booted["n3"] == [release]
    assert seconds < DEADLINE_SECONDS / 2
    for_root, *for_the_cluster = (" ".join(text.split()) for text in explanations)
    assert f"kube-router keeps exiting: {AGENT_ERROR}" in for_root
    for text in for_the_cluster:  # only root reads what a pod has printed
        assert "kube-router keeps exiting" in text
        assert AGENT_ERROR not in text
