"""What a CNI does differently on another kernel, and which new image counts as a changed CNI."""

import pytest

from tests.unit.core.checks.node_changes import CHANGED
from tests.unit.core.checks.nodes import CILIUM, Node, agent, cni
from tests.unit.core.checks.stories import Story, expected, same, told, worse
from trialboot.core.baseline.baseline import BaselineCni
from trialboot.core.checks.network.running_agents import check_cni_agents
from trialboot.core.sample.cni_profiles import is_same_image
from trialboot.core.sample.kernel_refusals import find_repeated_kernel_refusals

VETH = CILIUM.changed("links", "lxc*", mac_origin="set")
NO_MAC = "00:00:00:00:00:00"
BARE = CILIUM.less("attachments", "dev:eth0 egress *")
MISSING = "eBPF cil_to_netdev is missing at dev:eth0 egress (skb)"


def netkit(mac: str, origin: str = "permanent") -> Node:
    return CILIUM.changed("links", "lxc*", kind="netkit", mac=mac, mac_origin=origin)


def beside(node: Node, name: str, image: str = "", pod: str = "") -> Node:
    return node.with_cni(agents=(agent("cilium-agent"), agent(name, image, pod=pod)))


STORIES = {
    "veth becomes netkit": same(VETH, netkit(NO_MAC)),
    "veth becomes netkit, which shows no MAC": same(VETH, netkit("")),
    "netkit becomes veth": same(netkit(NO_MAC), VETH),
    "netkit carries Ethernet, and something else sets its MACs": worse(
        VETH,
        netkit("0a:00:00:00:00:01", "random"),
        "MACs of pod interfaces lxc* are random now, were set: something else names or sets them",
    ),
    "the MACs of a veth count even where the sample lacks them": worse(
        VETH,
        CILIUM.changed("links", "lxc0*", mac=""),
        "MACs of pod interfaces lxc* are random now, were set: something else names or sets them",
    ),
    "the health endpoint is of another kind": worse(
        CILIUM,
        CILIUM.changed("links", "lxc_health", kind="dummy"),
        "link lxc_health (veth) is gone or has no carrier",
    ),
    **{
        f"a new image of {name} excuses nothing": worse(
            beside(CILIUM, name, "k8s:v1"), beside(BARE, name, "k8s:v2"), MISSING
        )
        for name in ("kube-proxy", "kubelet", "kubelite", "k3s-server", "k3s-agent")
    },
    "a new pod of kube-proxy excuses nothing": worse(
        beside(CILIUM, "kube-proxy", pod="a"),
        beside(BARE, "kube-proxy", pod="b"),
        MISSING,
        on_trial=False,
    ),
    "the CNI's image from a mirror excuses nothing": worse(
        CILIUM.with_agent(image="a.test/cilium/cilium:v1"),
        BARE.with_agent(image="b.test:5000/mirror/cilium:v1"),
        MISSING,
    ),
    "another tag of the CNI does": same(
        CILIUM.with_agent(image="a.test/cilium:v1"),
        BARE.with_agent(image="a.test/cilium:v2"),
        notes=(f"{MISSING} {CHANGED}",),
    ),
}


@pytest.mark.parametrize("story", STORIES.values(), ids=STORIES)
def test_only_the_cni_itself_may_change_its_datapath(story: Story) -> None:
    assert told(story) == expected(story)


@pytest.mark.parametrize(
    ("one", "other", "is_same"),
    [
        ("calico/node:v3", "docker.io/calico/node:v3", True),
        ("calico/node:v3", "calico/node:v3@sha256:aa", True),
        ("node:v3@sha256:aa", "a.test/other@sha256:aa", True),
        ("node:v3@sha256:aa", "node:v3@sha256:bb", False),
        ("node:v3@sha256:aa", "node:v4", False),
        ("cilium:v1", "cilium-fips:v1", False),
    ],
)
def test_image_is_known_by_digest_or_by_name_and_tag(one: str, other: str, is_same: bool) -> None:
    assert is_same_image(one, other) is is_same_image(other, one) is is_same


def test_either_image_of_a_rolling_update_is_known_to_the_baseline() -> None:
    learned_from = BaselineCni(agents=("a",), images=(("a", "a:v1"), ("a", "a:v2")), refusals=())
    refused = agent("a", "a:v2", streaks=find_repeated_kernel_refusals([(1.0, "Verifier error")]))
    check = check_cni_agents(learned_from, cni("a", refused))
    assert check.reasons == ("the kernel has just refused a: ⟦Verifier error⟧",)
