"""Public outages in which the network looked whole, as data: see tests/incidents.md."""

from dataclasses import replace

import pytest

from tests.unit.core.checks.cluster_views import as_init, crashing, down, pod, unready, view
from tests.unit.core.checks.host_states import ROOT, SERVER, card, fstab, gpu, mounted
from tests.unit.core.checks.nodes import CALICO, CILIUM
from tests.unit.core.checks.stories import WORSE, Story, expected, told, worse

DRIVER, PLUGIN = pod("nvidia-driver"), pod("nvidia-device-plugin")
CALICO_NODE = pod("calico-node", in_host_network=True)
LOGS = pod("fluent-bit")
SUBPATH = 'failed to prepare subPath for volumeMount "config"'
RUNTIME = "container runtime is down"
READY = replace(CILIUM, cluster=view())
NOT_READY = replace(CILIUM, cluster=replace(view(), unready=RUNTIME))
SATELLITE, AGENT = pod("linstor-satellite"), pod("cilium", in_host_network=True)
WITH_BOOT = replace(SERVER, mounts=(ROOT, mounted("/boot")), boot_mounts=fstab("/boot"))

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
    "zitseng.com: the network card is dead": worse(
        replace(READY, host=SERVER),
        replace(READY, host=replace(SERVER, devices=(card(""), card(port=1), gpu()))),
        "device network 8086:1572 at 0000:3b:00.0 has no driver, had i40e",
        at=130,
    ),
    "piraeus-operator#872: DRBD's loader fails, even for a pod that is left to the soak": worse(
        replace(CILIUM, cluster=view(SATELLITE)),
        replace(
            CILIUM,
            cluster=replace(
                view(as_init(crashing(SATELLITE))), left_to_soak=(SATELLITE.workload,)
            ),
        ),
        "daemonset ns/linstor-satellite is not ready, it was before: "
        "container init: CrashLoopBackOff",
        elsewhere=True,
    ),
    "fedora-coreos-tracker#322: the unit of /boot vanishes": worse(
        replace(READY, host=WITH_BOOT),
        replace(READY, host=replace(WITH_BOOT, mounts=(ROOT,), boot_mounts=())),
        "file system /boot (xfs) is not mounted",
    ),
    "ClusterCreator#64: Cilium restarts again and again": worse(
        replace(CILIUM, cluster=view(AGENT)),
        replace(CILIUM, cluster=view(crashing(AGENT))),
        "daemonset ns/cilium is not ready, it was before: container main: CrashLoopBackOff",
        elsewhere=True,
    ),
}


@pytest.mark.parametrize("story", OUTAGES.values(), ids=OUTAGES)
def test_known_public_outage_gets_worse_verdict(story: Story) -> None:
    assert told(story) == expected(story)
