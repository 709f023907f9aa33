"""Names a node's CNI and its version for people, from the images of its agents."""

from collections.abc import Iterable
from typing import Final

from trialboot.core.sample.cni_profiles import PROFILES

_SPELLINGS: Final = {"aws": "the Amazon VPC CNI", "ovn-kubernetes": "OVN-Kubernetes"}
_LOWER_CASE: Final = frozenset({"flannel", "kube-router"})


def describe_cni_version(images: Iterable[tuple[str, str]]) -> str:
    """Return a name such as `Cilium v1.20.1`; empty if no agent with an image is a CNI's.

    An image without a tag has no version.
    """
    names = {agent: each.name for each in PROFILES for _, agent in each.containers}
    for agent, image in images:
        if name := names.get(agent):
            shown = _SPELLINGS.get(name, name if name in _LOWER_CASE else name.capitalize())
            last = "" if image.startswith("sha256:") else image.partition("@")[0]
            return f"{shown} {last.rpartition('/')[2].partition(':')[2]}".rstrip()
    return ""
