"""Control groups and the files of container runtimes show where a process runs."""

import pytest

from tests.unit.readers.cni.nodes import CILIUM, identity, slice_of
from trialboot.readers.cni.containers import (
    CgroupMembership,
    parse_cgroup_membership,
    parse_container_name_and_image,
)

A = identity("a")
STATIC = "0123456789abcdef" * 2


@pytest.mark.parametrize(
    ("case", "text", "place"),
    [
        ("containerd", slice_of(CILIUM, A), CgroupMembership(pod=CILIUM, container=A)),
        ("CRI-O", slice_of(CILIUM, A, "crio"), CgroupMembership(pod=CILIUM, container=A)),
        (
            "the cgroupfs driver",
            f"0::/kubepods/burstable/pod{CILIUM}/{A}\n",
            CgroupMembership(pod=CILIUM, container=A),
        ),
        ("a static pod", slice_of(STATIC, A), CgroupMembership(pod=STATIC, container=A)),
        (
            "cgroups of version 1",
            f"11:memory:/kubepods/pod{CILIUM}/{A}\n1:name=systemd:/kubepods/pod{CILIUM}/{A}\n0::/\n",
            CgroupMembership(pod=CILIUM, container=A),
        ),
        (
            "a node that is a container itself",
            f"0::/kubelet.slice/kubelet-kubepods.slice/kubelet-kubepods-pod{CILIUM}.slice/x-{A}.scope",
            CgroupMembership(pod=CILIUM, container=A),
        ),
        (
            "a group that the container made",
            f"0::/kubepods/pod{CILIUM}/{A}/init.scope",
            CgroupMembership(pod=CILIUM, container=A),
        ),
        ("docker alone", f"0::/system.slice/docker-{A}.scope", CgroupMembership(container=A)),
        ("a service", "0::/system.slice/ovs.service", CgroupMembership(unit="ovs.service")),
        (
            "a part of a service",
            "0::/system.slice/ovs.service/x",
            CgroupMembership(unit="ovs.service"),
        ),
        (
            "a service of a user",
            "0::/user.slice/user-0.slice/user@0.service/app.slice/x.service",
            CgroupMembership(),
        ),
        ("a session", "0::/user.slice/user-0.slice/session-1.scope", CgroupMembership()),
        ("nothing", "", CgroupMembership()),
        ("a pod that is none", "0::/kubepods/pod../x", CgroupMembership()),
        ("too long for an id", f"0::/docker-{A}a.scope", CgroupMembership()),
    ],
)
def test_cgroup_path_is_parsed_into_pod_container_or_unit(
    case: str, text: str, place: CgroupMembership
) -> None:
    assert parse_cgroup_membership(text) == place, case


def test_control_characters_in_image_name_are_sanitized() -> None:
    found = parse_container_name_and_image(
        b'{"annotations": {"io.kubernetes.cri.image-name": "a\\u001bb"}}'
    )
    assert found.image == "a b"
