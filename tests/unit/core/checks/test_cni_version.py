"""How the CNI is named in advice."""

import pytest

from trialboot.core.checks.cni_version import describe_cni_version


@pytest.mark.parametrize(
    ("agent", "image", "name"),
    [
        ("cilium-agent", "mirror.example:5000/cilium:v1.20.1@sha256:0a", "Cilium v1.20.1"),
        ("calico-node", "mirror.example:5000/calico/node@sha256:0a", "Calico"),
        ("calico-node", "sha256:0a", "Calico"),
        ("flanneld", "flannel:v0.27.0", "flannel v0.27.0"),
        ("kubelet", "kubelet:v1", ""),
    ],
)
def test_cni_is_named_with_the_tag_of_its_image(agent, image, name):
    assert describe_cni_version([("kube-proxy", "kube-proxy:v1.34.3"), (agent, image)]) == name
