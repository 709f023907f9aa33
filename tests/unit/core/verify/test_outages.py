"""Public outages in which the network looked whole, as data: docs/incidents.md has their rows."""

from dataclasses import replace

import pytest

from tests.unit.core.verify.cluster_views import down, pod, unready, view
from tests.unit.core.verify.nodes import CALICO, CILIUM
from tests.unit.core.verify.stories import WORSE, Story, expected, told, worse

DRIVER, PLUGIN = pod("nvidia-driver"), pod("nvidia-device-plugin")
CALICO_NODE = pod("calico-node", in_host_network=True)
LOGS = pod("fluent-bit")
SUBPATH = 'failed to prepare subPath for volumeMount "config"'
RUNTIME = "container runtime is down"
READY = replace(CILIUM, cluster=view())
NOT_READY = replace(CILIUM, cluster=replace(view(), unready=RUNTIME))

OUTAGES: dict[str, Story] = {
    "gpu-operator#1220: the driver's pod crashes on kernel 6.5": worse(
        replace(CILIUM, cluster=view(DRIVER, PLUGIN, LOGS, gpus=8)),
        replace(
            CILIUM,
            cluster=view(down(DRIVER, "CrashLoopBackOff"), down(PLUGIN, "PodInitializing"), LOGS),
        ),
        "daemonset ns/nvidia-device-plugin is not ready, it was before: "
        "container main: PodInitializing",
        "daemonset ns/nvidia-driver is not ready, it was before: container main: CrashLoopBackOff",
        "0 of nvidia.com/gpu are allocatable, 8 before",
        elsewhere=True,
    ),
    "calico#9551, #11051: calico-node stays up and never gets ready": worse(
        replace(CALICO, cluster=view(CALICO_NODE)),
        replace(CALICO, cluster=view(unready(CALICO_NODE))),
        "daemonset ns/calico-node is not ready, it was before",
        elsewhere=True,
    ),
    "containerd#11186: Ready at first, then NotReady": Story(
        learned=READY,
        shows=(READY, READY, READY, NOT_READY),
        outcome=WORSE,
        reasons=(f"the Node is not Ready, it was before: {RUNTIME}",),
    ),
    "amazon-eks-ami#1071: the Node goes NotReady after its blessing": worse(
        READY, NOT_READY, f"the Node is not Ready, it was before: {RUNTIME}", on_trial=False
    ),
    "kube-hetzner#1780: no pod with a subPath starts": worse(
        replace(CILIUM, cluster=view(LOGS, PLUGIN)),
        replace(CILIUM, cluster=view(down(LOGS, "CreateContainerConfigError", SUBPATH), PLUGIN)),
        "daemonset ns/fluent-bit is not ready, it was before: "
        f"container main: CreateContainerConfigError: {SUBPATH}",
        elsewhere=True,
    ),
}


@pytest.mark.parametrize("story", OUTAGES.values(), ids=OUTAGES)
def test_known_public_outage_gets_worse_verdict(story: Story) -> None:
    assert told(story) == expected(story)
